"""Settings that are Outputs, such as the kubeconfig of a cluster that the same program creates.

Such a setting can be passed on to a resource as it is. Code that computes something from settings runs in `resolved`.
"""

from collections.abc import Callable
from typing import Any, TypeVar, cast

import pulumi

from ha_counter.config.settings import Settings

_Result = TypeVar("_Result")


def resolved(settings: Settings, compute: Callable[[Settings], _Result]) -> "_Result | pulumi.Output[_Result]":
    """Return what a function computes from plain settings. It must declare no resource, and may be called again.

    The result is an Output only if the function reads one. So it is unknown in a preview, or secret, only if a setting
    that it depends on is.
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
    """Return the kubeconfig and the context, for a hook. Returns None in a preview in which they are unknown."""
    values = await pulumi.Output.all(settings["kubeconfig"], settings["context"]).future()
    return (values[0], values[1]) if values else None


class _UnresolvedError(BaseException):
    """A setting is an Output. No handler of Exception may take this for a failure."""


class _PlainSettings(dict[str, Any]):
    def __getitem__(self, name: str) -> Any:  # noqa: ANN401 - each setting has its own type
        value = super().__getitem__(name)
        if isinstance(value, pulumi.Output):
            raise _UnresolvedError(name, value)
        return value
