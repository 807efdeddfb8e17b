"""HaCounter for Pulumi programs in any language. Pass this folder, or its URL, to `pulumi package add`."""

import sys
from pathlib import Path

from pulumi.provider.experimental import component_provider_host

sys.path.append(str(Path(__file__).resolve().parents[1]))

from ha_counter import HaCounter

component_provider_host(name="ha-counter", components=[HaCounter])
