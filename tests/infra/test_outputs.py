import asyncio

import pulumi
import pytest

from ha_counter.config.outputs import resolved
from tests.ops.engine.small_programs import run_isolated


@pytest.mark.parametrize(
    "read",
    [
        lambda plain: plain["context"],
        lambda plain: plain.get("context"),
        lambda plain: dict(plain.items())["context"],
        lambda plain: {**plain}["context"],
    ],
)
def test_every_way_to_read_gives_plain_value(read):
    async def compute():
        settings = {"context": pulumi.Output.from_input("prod")}
        return await resolved(settings, lambda plain: type(read(plain))).future()

    assert run_isolated(lambda: asyncio.run(compute())) is str
