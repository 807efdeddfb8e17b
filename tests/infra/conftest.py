"""Fixtures for tests of the program."""

import pulumi
import pytest

from tests.infra.configs import DEV, config_run
from tests.quick_runs import quick_runs  # noqa: F401


@pytest.fixture(scope="session", autouse=True)
def outputs_in_strings_raise():
    """Make formatting an Output as a string raise an error. By default, Pulumi only puts a notice into the string."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PULUMI_ERROR_OUTPUT_STRING", "true")
        yield


@pytest.fixture(scope="session")
def run():
    """The result of running the program for the dev stack."""
    return config_run(DEV)


@pytest.fixture
def warnings(monkeypatch):
    warnings = []
    monkeypatch.setattr(pulumi.log, "warn", lambda text, *_: warnings.append(text))
    return warnings
