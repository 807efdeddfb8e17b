"""The dashboard's path, and the pytest mark that skips tests if promtool is missing."""

import shutil

import pytest

from tests.docs.pages import ROOT

DASHBOARD = ROOT / "monitoring" / "dashboard.json"

needs_promtool = pytest.mark.skipif(
    shutil.which("promtool") is None, reason="install promtool, or run `make promtool` as root"
)
