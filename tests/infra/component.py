"""Helpers to run programs that use the component, and to collect the validation errors for its arguments."""

import pulumi
import pytest

from ha_counter.config.parsing import add_defaults
from tests.infra.program_run import run_program

ARGS = {"namespace": "ha-counter", "context": "ha-counter", "registry": "localhost:5001", "platform": "linux/amd64"}


def run_with(code, folder, **options):
    """Run a program with this code, which may use ARGS."""
    imports = "import pulumi, pulumi_kubernetes\nfrom ha_counter import HaCounter"
    (folder / "__main__.py").write_text(f"{imports}\nARGS = {ARGS}\n{code}\n")
    return run_program({}, program=folder, **options)


REQUIRED = {"namespace": "orders", "registry": "localhost:5000"}


def problems_of(**changes):
    """Return the problems that are reported for these settings."""
    with pytest.raises(pulumi.RunError) as error:
        add_defaults({**REQUIRED, **changes})
    return [line.strip() for line in str(error.value).splitlines()[1:]]
