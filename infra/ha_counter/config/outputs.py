"""Settings that are Outputs, such as the kubeconfig of a cluster that the same program creates.

Such a setting can be passed to a resource unchanged. Code that computes something from settings must be called through
`resolved`.
"""

from collections.abc import Callable
from typing import Any, TypeVar, cast

import pulumi

from ha_counter.config.settings import Settings

_Result = TypeVar("_Result")


def resolved(settings: Settings, compute: Callable[[Settings], _Result]) -> "_Result | pulumi.Output[_Result]":
    """Call `compute` with plain setting values, and return its result.

    Whenever `compute` reads a setting that is an Output, it is aborted, and called again once the value is known. So it
    must not declare resources.

    The result is an Output only if `compute` reads an Output. So the result is secret, or unknown in a preview, only if
    one of the settings that it depends on is.
    """
    try:
        return compute(cast(Settings, _PlainSettings(settings)))
    except _UnresolvedError as unresolved:
        name, output = unresolved.args
    computed: pulumi.Output[_Result] = output.apply(
        lambda value: resolved(cast(Settings, {**settings, name: value}), compute)
    )
    return computed


async def cluster_address(settings: Settings) -> tuple[str, str] | None:
    """Return the kubeconfig and the context, for use in a hook, or None in a preview in which they are unknown."""
    values = await pulumi.Output.all(settings["kubeconfig"], settings["context"]).future()
    return (values[0], values[1]) if values else None


class _UnresolvedError(BaseException):
    """The signal that a setting is still an Output. It is a BaseException, so that `except Exception` lets it pass."""


class _PlainSettings(dict[str, Any]):
    def __getitem__(self, name: str) -> Any:  # noqa: ANN401 - each setting has its own type
        value = super().__getitem__(name)
        if isinstance(value, pulumi.Output):
            raise _UnresolvedError(name, value)
        return value
