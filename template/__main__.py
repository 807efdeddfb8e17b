"""A highly available counter. ha-counter's docs/configuration.md lists all settings."""

import pulumi

from ha_counter import HaCounter, HaCounterArgs  # if this import fails, run: .venv/bin/pip install git+URL

config = pulumi.Config()
# HaCounter does not read the stack's config. Add further settings here, in snake case.
settings: HaCounterArgs = {
    "namespace": "counter",
    "context": config.require("context"),
    "registry": config.require("registry"),
}
counter = HaCounter("counter", settings)
pulumi.export("nodeport", counter.node_port)
