"""`pulumi up` makes the system from the stack's config. `ha_counter/system.py` lists what it consists of."""

import pulumi

from ha_counter.config.parsing import from_config
from ha_counter.system import deploy

# The first CLI that can report its version. (Older ones don't know the key in Pulumi.yaml that would require one.)
pulumi.require_pulumi_version(">=3.217.0")

for name, value in deploy(from_config()).items():
    pulumi.export(name, value)
