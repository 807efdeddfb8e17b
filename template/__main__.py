"""A highly available counter. ha-counter's docs/configuration.md lists all settings."""

import pulumi

from ha_counter import HaCounter  # if this import fails, run: .venv/bin/pip install git+URL

config = pulumi.Config()
counter = HaCounter(
    "counter",
    {"namespace": "counter", "context": config.require("context"), "registry": config.require("registry")},
)
pulumi.export("nodeport", counter.node_port)
