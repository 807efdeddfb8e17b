"""Settings that are Outputs, such as the kubeconfig of a cluster that the same program creates.

Such a setting can be passed to a resource unchanged. Code that computes something from settings must be called through
`resolved`.
"""

from collections import ChainMap
from collections.abc import Callable, Iterator, Mapping
from typing import cast

import pulumi

from ha_counter.config.settings import Settings


def resolved[Result](settings: Settings, compute: Callable[[Settings], Result]) -> Result | pulumi.Output[Result]:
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
    computed: pulumi.Output[Result] = output.apply(lambda value: resolved(with_setting(settings, name, value), compute))
    return computed


def with_setting(settings: Settings, name: str, value: object) -> Settings:
    """Return the settings with one value replaced. Unlike a copy, this reads none of the others."""
    return cast(Settings, ChainMap({name: value}, cast(dict[str, object], settings)))


async def cluster_address(settings: Settings) -> tuple[str, str] | None:
    """Return the kubeconfig and the context, for use in a hook, or None in a preview in which they are unknown."""
    values = await pulumi.Output.all(settings["kubeconfig"], settings["context"]).future()
    return (values[0], values[1]) if values else None


class _UnresolvedError(BaseException):
    """The signal that a setting is still an Output. It is a BaseException, so that `except Exception` lets it pass."""


class _PlainSettings(Mapping[str, object]):
    """A view of the settings that raises _UnresolvedError instead of returning an Output."""

    def __init__(self, settings: Mapping[str, object]) -> None:
        self._settings = settings

    def __getitem__(self, name: str) -> object:
        value = self._settings[name]
        if isinstance(value, pulumi.Output):
            raise _UnresolvedError(name, value)
        return value

    def __iter__(self) -> Iterator[str]:
        return iter(self._settings)

    def __len__(self) -> int:
        return len(self._settings)
