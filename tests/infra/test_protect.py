"""The component with `protect=True`. Pulumi refuses to delete or replace a protected resource."""

import pytest

from tests.infra.configs import CHANGES, dev_config
from tests.infra.program_run import SECRET, STASH, run_program

# This is what the component does, but with settings from a config.
PROGRAM = """import pulumi
from ha_counter.config.parsing import from_config
from ha_counter.system import deploy
deploy(from_config(), pulumi.ComponentResource("a:b:HaCounter", "mine", opts=pulumi.ResourceOptions(protect=True)))
"""

# Pulumi replaces resources of these types when their inputs change. A rollback replaces the stashes.
REPLACED = ("tls:", "docker:", "kubernetes:core/v1:PersistentVolume", SECRET, STASH)

ROUTINE_CHANGES = {name: change for name, change in CHANGES.items() if name != "snapshots-none"}


@pytest.fixture(scope="module")
def resources_with(tmp_path_factory):
    folder = tmp_path_factory.mktemp("program")
    (folder / "__main__.py").write_text(PROGRAM)
    return lambda change: {each.urn: each for each in run_program(dev_config() | change, program=folder).resources}


@pytest.fixture(scope="module")
def default_protected(resources_with):
    return protected(resources_with({}))


def protected(resources):
    return {urn for urn, resource in resources.items() if resource.options.protect}


def with_dependencies(urns, resources):
    """Return these resources, and those that Pulumi keeps for their sake."""
    kept = set(urns)
    for urn, resource in reversed(resources.items()):
        if urn in kept:
            kept |= {*resource.options.dependencies, resource.options.parent}
    return kept


@pytest.mark.parametrize("name", ROUTINE_CHANGES)
def test_protection_allows_change_but_keeps_everything(resources_with, default_protected, name):
    resources = resources_with(ROUTINE_CHANGES[name])

    assert protected(resources) == default_protected, "the change, or undoing it, deletes a protected resource"
    assert [urn for urn in protected(resources) if resources[urn].type.startswith(REPLACED)] == []
    kept = with_dependencies(protected(resources), resources)
    assert [urn for urn in resources.keys() - kept if resources[urn].options.custom] == [], "destroy deletes these"
