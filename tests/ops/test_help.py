import subprocess
import sys

import pytest

from ops.stack_config import PROJECT_FOLDER


@pytest.mark.parametrize("module", ["maintenance.diagrams", "maintenance.patches", "tools.etcd_programs"])
def test_help_option_only_prints_usage(module):
    output = subprocess.check_output([sys.executable, "-m", module, "--help"], cwd=PROJECT_FOLDER, encoding="utf-8")

    assert output.startswith(f"usage: python -m {module}")
