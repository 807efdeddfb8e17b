"""A fixture that makes hundreds of runs of the Pulumi program faster."""

import gc
from collections.abc import Iterator

import pytest
import yaml
from pulumi.runtime import resource
from pulumi.runtime.proto.source_pb2 import StackTrace


@pytest.fixture(scope="session", autouse=True)
def quick_runs() -> Iterator[None]:
    """Skip work that no test depends on.

    Pulumi records a stack trace for each resource, so that an engine can show it. That takes a fifth of a run, because
    the trace includes pytest's frames, so this fixture disables it. The fixture also parses YAML in C where possible,
    and excludes the hundreds of thousands of objects in Pulumi's modules from garbage collection.
    """
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(resource, "_get_stack_trace", StackTrace)
        patch.setattr(yaml, "SafeLoader", getattr(yaml, "CSafeLoader", yaml.SafeLoader))
        gc.freeze()
        yield
        gc.unfreeze()
