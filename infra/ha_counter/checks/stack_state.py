"""A query of the stack's own state, as the previous run has left it."""

import asyncio

import grpc
import pulumi
from pulumi.runtime.proto.resource_pb2 import ResourceInvokeRequest
from pulumi.runtime.settings import get_monitor

# The function of Pulumi's engine that returns a stack's resources, by URN (pkg/resource/deploy/builtins.go).
READ_STATE = "pulumi:pulumi:readStackResourceOutputs"


async def may_have_stash(name: str) -> bool:
    """Return whether the state has a Stash, or can't be read. Declaring the Stash would show that, but would create it.

    Don't call this in a stack's first run. The Pulumi CLI crashes if there is no state yet.
    """
    # `pulumi.runtime.invoke` would try to resolve the state's references to resources that are not declared yet.
    request = ResourceInvokeRequest(tok=READ_STATE)
    request.args.update({"stackName": f"{pulumi.get_organization()}/{pulumi.get_project()}/{pulumi.get_stack()}"})
    monitor = get_monitor()
    assert monitor is not None
    try:
        response = await asyncio.to_thread(monitor.Invoke, request)
    except grpc.RpcError as error:
        pulumi.log.warn(f"Could not read the stack's state to check for the resource {name}. ({error.details()})")
        return True
    resources = dict(getattr(response, "return").items()).get("outputs", ())  # a unit test's mocks return nothing
    return any(urn.endswith(f":Stash::{name}") for urn in resources)
