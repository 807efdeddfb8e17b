"""A run of the Pulumi program against a fake cluster, and the resources that it registers."""

import os
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any
from unittest.mock import patch

from google.protobuf.json_format import MessageToDict
from google.protobuf.struct_pb2 import Struct
from pulumi.runtime.rpc import deserialize_properties, is_rpc_secret

from ops.engine.program import Json, Resource, ResourceHandler, run
from ops.stack_config import PROJECT, StackConfig
from tests.ops.engine.small_programs import run_isolated

ROOT = Path(__file__).parents[2]
DEPLOYMENT = "kubernetes:apps/v1:Deployment"
IMAGE = "docker:index/image:Image"
SECRET = "kubernetes:core/v1:Secret"
SERVICE = "kubernetes:core/v1:Service"
STASH = "pulumi:index:Stash"

# The outputs that the provider `tls` adds to a resource's inputs.
PEM = {
    "tls:index/privateKey:PrivateKey": ("privateKeyPem", "privateKeyPemPkcs8"),
    "tls:index/certRequest:CertRequest": ("certRequestPem",),
    "tls:index/selfSignedCert:SelfSignedCert": ("certPem",),
    "tls:index/locallySignedCert:LocallySignedCert": ("certPem",),
}

# The address of every Service that does not set its own.
CLUSTER_IP = "10.0.0.7"

# The end of each Secret's generated name.
SECRET_SUFFIX = "0a1b2c"


@dataclass(frozen=True)
class ProgramRun:
    """The result of a run: the created resources in registration order, and the stack's outputs."""

    resources: list[Resource]
    outputs: Mapping[str, object]

    def find(self, type_: str, name: str) -> Resource:
        """Return the only resource of a type and name."""
        [match] = [resource for resource in self.of_type(type_) if resource.name == name]
        return match

    def of_type(self, type_: str) -> list[Resource]:
        """Return all resources of a type."""
        return [resource for resource in self.resources if resource.type == type_]


def run_program(
    config: Mapping[str, str],
    *,
    preview: bool = False,
    program: Path = ROOT / "infra",
    registrations: list[Resource] | None = None,
    stashed: Mapping[str, object] | None = None,
) -> ProgramRun:
    """Run a program to its end, `apply`s included.

    Args:
        config: The stack's config. The keys have no project prefix.
        preview: Whether to run a preview, in which values from a real deployment are unknown.
        program: The folder of the program.
        registrations: A list to which each created resource is appended, for tests in which the run fails.
        stashed: The values of existing stashes, by their names.

    Propagates exceptions from the program and its `apply` callbacks. A pulumi.RunError becomes a CommandError.
    """
    cluster = _Cluster(preview, stashed or {}, [] if registrations is None else registrations)
    stack = StackConfig(program, "dev", {f"{PROJECT}:{key}": value for key, value in config.items()})
    # The run must not read this machine's own kubeconfig.
    with patch.dict(os.environ, KUBECONFIG="/nowhere"):
        return ProgramRun(cluster.resources, run_isolated(lambda: run(stack, cluster)))


class _Cluster(ResourceHandler):
    """A fake cluster that creates every resource as requested. Image digests are unknown in a preview.

    A stash keeps its first value. Secrets get generated names, as they do from the engine. Services get an address,
    except in a preview, because Pulumi does not query the cluster while the namespace does not exist yet.
    """

    def __init__(self, preview: bool, stashed: Mapping[str, object], resources: list[Resource]) -> None:
        super().__init__()
        self.dry_run = preview
        self.stashed = stashed
        self.resources = resources

    def make(self, resource: Resource) -> Json:
        inputs = MessageToDict(resource.options.object)  # this form keeps the secret markers
        state = dict(inputs)
        if resource.type == IMAGE and not self.dry_run:
            repository = inputs["imageName"].rpartition(":")[0]
            digest = f"sha256:{'0' * 64}"
            state["repoDigest"] = digest if inputs["skipPush"] else f"{repository}@{digest}"
        if resource.type == SECRET:
            state["metadata"] = {"name": f"{resource.name}-{SECRET_SUFFIX}", **inputs["metadata"]}
        if resource.type == SERVICE and not self.dry_run:
            state["spec"] = {"clusterIP": CLUSTER_IP, **inputs["spec"]}
        state |= {name: f"{name} of {resource.name}" for name in PEM.get(resource.type, ())}
        if resource.type == STASH:
            state["output"] = first = self.stashed.get(resource.name, inputs["input"])
            hooks = resource.options.hooks
            for hook in hooks.before_update if first != inputs["input"] else ():
                self.call_hook(hook, resource, {"input": first})
            for hook in hooks.before_create if resource.name not in self.stashed else ():
                if self.hooks[hook].on_dry_run:  # the other hooks would load images into nodes
                    self.call_hook(hook, resource, None)
        self.resources.append(replace(resource, inputs=state))
        if resource.type == DEPLOYMENT and not self.dry_run:
            return state | {"metadata": {**inputs["metadata"], "uid": resource.name}}
        return state


def readable_inputs(resource: Resource) -> Json:
    """Return a resource's inputs as they are readable in the stack's state, with secrets redacted."""
    secrets = resource.inputs.keys() & {*resource.options.additionalSecretOutputs}
    state = Struct()
    state.update(resource.inputs | dict.fromkeys(secrets, "[secret]"))
    return _redacted(deserialize_properties(state))  # type: ignore[no-any-return]


def _redacted(value: Any) -> Any:
    if is_rpc_secret(value):
        return "[secret]"
    if isinstance(value, dict):
        return {key: _redacted(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_redacted(item) for item in value]
    return value
