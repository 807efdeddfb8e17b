"""The Pulumi program, which deploys the system from the stack's config. `ha_counter/system.py` lists its parts."""

import pulumi

try:
    from ha_counter.config.parsing import from_config
    from ha_counter.system import deploy
except ImportError as error:  # `pulumi up` does not install the packages that an upgrade has added
    raise pulumi.RunError(f"A Python package is missing or outdated ({error}). Run `pulumi install`") from None

# 3.217 is the first CLI version that can report its version to a program. The requirement can't go into Pulumi.yaml,
# because older CLIs don't know the key for it.
pulumi.require_pulumi_version(">=3.217.0")

for name, value in deploy(from_config()).items():
    pulumi.export(name, value)
