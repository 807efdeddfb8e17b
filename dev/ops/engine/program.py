"""A runner for the unmodified Pulumi program, which uses Pulumi's Python runtime with our own engine.

The runtime determines the order: it registers a resource as soon as all its inputs are known.
"""

import asyncio
import contextlib
import runpy
import signal
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

import grpc
import pulumi
from google.protobuf.json_format import MessageToDict
from google.protobuf.message import Message
from google.protobuf.struct_pb2 import Struct
from pulumi.runtime.mocks import MockMonitor, set_mocks
from pulumi.runtime.proto.callback_pb2 import Callback, CallbackInvokeRequest
from pulumi.runtime.proto.callback_pb2_grpc import CallbacksStub
from pulumi.runtime.proto.resource_pb2 import (
    RegisterResourceHookRequest,
    RegisterResourceRequest,
    RegisterResourceResponse,
    ResourceHookRequest,
    ResourceHookResponse,
    TransformRequest,
    TransformResponse,
)
from pulumi.runtime.rpc import UNKNOWN, _special_output_value_sig, _special_sig_key, is_rpc_secret, unwrap_rpc_secret
from pulumi.runtime.settings import SETTINGS, _get_callbacks, get_root_resource
from pulumi.runtime.stack import Stack, run_pulumi_func

from ha_counter.errors import CommandError
from ops.stack_config import ENVIRONMENT, PROJECT, StackConfig
from tools.errors import exit_on_interrupt

Json = dict[str, Any]


@dataclass(frozen=True)
class Resource:
    """A resource as the program registers it.

    Attributes:
        inputs: The properties that the program sets.
        depth: The depth in the dependency graph, which is greater than the depth of every dependency.
        options: The runtime's request, with the resource's options.
    """

    urn: str
    type: str
    name: str
    inputs: Json
    depth: int
    options: RegisterResourceRequest


@dataclass(kw_only=True)
class ResourceHandler(ABC):
    """Receives the program's resources, in several threads.

    Attributes:
        dry_run: Whether the program runs as a preview, in which outputs may contain `UNKNOWN`.
        failure: The first failure, which is the cause of all others.
        hooks: The program's hooks, by name.
    """

    dry_run: bool = False
    failure: Exception | None = None
    hooks: dict[str, RegisterResourceHookRequest] = field(default_factory=dict)

    @abstractmethod
    def make(self, resource: Resource) -> Json:
        """Create or update the resource, and return its outputs."""

    @contextlib.contextmanager
    def stop_on_error(self) -> Iterator[None]:
        """Record an error raised in the block, so that `stop_if_failed` stops the other threads."""
        try:
            yield
        except Exception as error:
            self.failure = self.failure or error
            raise

    def stop_if_failed(self) -> None:
        """Raise the first failure, if there is one. Slow operations call this regularly to end a failed run early."""
        if self.failure:
            raise self.failure

    def call_hook(self, name: str, resource: Resource, before: Json | None, live: Json | None = None) -> None:
        """Call a hook of the program with a resource's new inputs, before they are applied.

        `before` holds the resource's previous inputs, and `live` holds its current outputs.

        In a dry run, the hook is called only if it is meant for dry runs, too. Raises CommandError if the hook fails.
        """
        hook = self.hooks[name]
        if self.dry_run and not hook.on_dry_run:
            return
        request = ResourceHookRequest(name=resource.name, type=resource.type, new_inputs=resource.options.object)
        if before is not None:
            request.old_inputs.update(before)
        if live is not None:
            request.old_outputs.update(live)
        answer = ResourceHookResponse.FromString(_call_program(hook.callback, request))
        if answer.error:
            raise CommandError(f"{resource.name}: {answer.error}")


def run(config: StackConfig, handler: ResourceHandler) -> Mapping[str, object]:
    """Run the program, and return its exports. In a dry run, the result is empty if any export is unknown.

    Raises CommandError with the resource that failed, or with the program's own error message. Exceptions that show a
    bug in the program are raised unchanged.
    """
    if ENVIRONMENT in config.values:
        raise CommandError(f"Pulumi.{config.stack}.yaml has an `environment`, which only the Pulumi CLI can read")
    pulumi.runtime.set_all_config(dict(config.values))
    # Ctrl-C must also interrupt an image build, which may take minutes.
    previous_sigint_handler = signal.signal(signal.SIGINT, exit_on_interrupt)
    try:
        # The program runs in its own folder, as the real engine runs it.
        with contextlib.chdir(config.program_folder):
            return asyncio.run(_run(config, handler))
    except Exception as error:
        failure = handler.failure or error
        if isinstance(failure, pulumi.RunError):
            raise CommandError(str(failure)) from failure
        raise failure from None
    finally:
        signal.signal(signal.SIGINT, previous_sigint_handler)


async def _run(config: StackConfig, handler: ResourceHandler) -> Mapping[str, object]:
    # Don't report the failures that follow from the first one.
    asyncio.get_running_loop().set_exception_handler(lambda _loop, _context: None)
    monitor = _Monitor(handler)
    set_mocks(monitor.mocks, project=PROJECT, stack=config.stack, preview=handler.dry_run, monitor=monitor)
    # There is no CLI that the program could ask for its version. Without an engine, the program's logs go to stderr.
    SETTINGS.engine = None
    # Start the gRPC server for hook callbacks now. Otherwise the runtime would start it for the first hook, and start a
    # second server if another hook were registered meanwhile. gRPC crashes if the program exits while a server is still
    # starting.
    await _get_callbacks()

    def program() -> None:
        with handler.stop_on_error():
            runpy.run_path(str(config.program_folder), run_name="__main__")

    with handler.stop_on_error():
        await run_pulumi_func(program)
    stack = get_root_resource()
    assert isinstance(stack, Stack)
    return _to_json(await pulumi.Output.from_input(stack.outputs).future() or {})  # type: ignore[no-any-return]


class _Monitor(MockMonitor):
    """Stands in for the engine to which Pulumi's runtime sends its requests."""

    def __init__(self, handler: ResourceHandler) -> None:
        super().__init__(mocks=None)  # type: ignore[arg-type]  # only provider function calls need mocks
        self._handler = handler
        self._depths: dict[str, int] = {}  # by URN
        self._transforms: dict[str, list[Callback]] = {}  # by URN, including inherited transforms

    def RegisterResource(self, request: RegisterResourceRequest) -> RegisterResourceResponse:  # noqa: N802
        urn = self.make_urn(request.parent, request.type, request.name)
        depth = self._depths[urn] = 1 + max(
            (self._depths[dependency] for dependency in request.dependencies), default=0
        )
        outputs = Struct()
        if request.type != "pulumi:pulumi:Stack":
            with self._handler.stop_on_error():
                self._handler.stop_if_failed()
                self._transform(urn, request)
                inputs = _to_json(MessageToDict(request.object))
                outputs.update(self._handler.make(Resource(urn, request.type, request.name, inputs, depth, request)))
        return RegisterResourceResponse(urn=urn, id=request.name, object=outputs)

    def RegisterResourceHook(self, request: RegisterResourceHookRequest) -> Any:  # noqa: ANN401, N802
        self._handler.hooks[request.name] = request
        return super().RegisterResourceHook(request)  # type: ignore[no-untyped-call]

    def _transform(self, urn: str, request: RegisterResourceRequest) -> None:
        """Apply a resource's transforms, then its ancestors'. They may change its inputs and `ignore_changes`."""
        self._transforms[urn] = [*request.transforms, *self._transforms.get(request.parent, [])]
        for transform in self._transforms[urn]:
            arguments = TransformRequest(type=request.type, name=request.name, custom=request.custom)
            arguments.properties.update(_with_outputs(MessageToDict(request.object)))
            arguments.options.ignore_changes[:] = request.ignoreChanges
            result = TransformResponse.FromString(_call_program(transform, arguments))
            if result.properties != arguments.properties:
                request.object.CopyFrom(result.properties)
            request.ignoreChanges[:] = result.options.ignore_changes


def _call_program(callback: Callback, request: Message) -> bytes:
    """Call a hook or a transform, and return its response."""
    with grpc.insecure_channel(callback.target) as channel:
        call = CallbackInvokeRequest(token=callback.token, request=request.SerializeToString())
        return bytes(CallbacksStub(channel).Invoke(call).response)


def _with_outputs(value: Any) -> Any:  # noqa: ANN401 - any JSON value
    """Return a value as Pulumi's engine passes it to a transform: with secrets and unknowns wrapped in Outputs."""
    if is_rpc_secret(value):
        return {_special_sig_key: _special_output_value_sig, "value": _to_json(value), "secret": True}
    if isinstance(value, dict):
        return {key: _with_outputs(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_with_outputs(item) for item in value]
    return {_special_sig_key: _special_output_value_sig} if value == UNKNOWN else value


def _to_json(value: Any) -> Any:  # noqa: ANN401 - any JSON value
    """Return a value as Kubernetes expects it: with 3 where the runtime has 3.0, and with unwrapped secrets."""
    if is_rpc_secret(value):
        return _to_json(unwrap_rpc_secret(value))
    if isinstance(value, dict):
        return {key: _to_json(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_to_json(item) for item in value]
    return int(value) if isinstance(value, float) and value.is_integer() else value
