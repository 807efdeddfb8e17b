"""The runbook's steps that remove the counter from a stack's state, with the real Pulumi CLI.

The state is imported, so the CLI needs no providers. It has the resources and dependencies that the program registers.
"""

import json
import re

import pytest
import yaml
from pulumi.runtime.rpc import _special_secret_sig, _special_sig_key

from tests.docs.pages import RUNBOOK, script, steps
from tests.infra.component import ARGS, run_with
from tests.infra.program_run import run_program
from tests.real_programs.pulumi_project import resource
from tests.shell import PASSPHRASE

STEPS = steps(RUNBOOK, "Forget a deployment")

SECRET = {_special_sig_key: _special_secret_sig, "plaintext": '"a key"'}

LARGER_PROGRAM = """
database = pulumi.CustomResource("shop:index:Database", "database")
counter = HaCounter("our counter", ARGS, pulumi.ResourceOptions(depends_on=[database], protect=IS_PROTECTED))
pulumi.CustomResource("shop:index:App", "HaCounter client", {"url": counter.url})
"""


@pytest.fixture(autouse=True)
def stack(project, tmp_path):
    """Create a stack with a passphrase. As in a new checkout, no stack is selected."""
    project.type("login", tmp_path.as_uri())
    project.type("stack", "init", "dev", "--no-select", PULUMI_CONFIG_PASSPHRASE=PASSPHRASE)


def import_run(project, run):
    root = resource("pulumi:pulumi:Stack", "ha-counter-dev")
    # Pulumi's mocks put only the parent's type into a URN, while its engine lists the types of all ancestors.
    entries, ancestors = {}, {}
    for each in run.resources:
        options = each.options
        ancestors[each.urn] = [*ancestors.get(options.parent, []), each.type]
        entry = entries[each.urn] = resource("$".join(ancestors[each.urn]), each.name, type=each.type)
        entry["parent"] = entries.get(options.parent, root)["urn"]
        entry["dependencies"] = [entries[urn]["urn"] for urn in options.dependencies]
        entry["protect"] = options.protect
        if options.custom:
            entry |= {"custom": True, "id": "id"}
            if options.provider:
                entry["provider"] = entries[options.provider.rpartition("::")[0]]["urn"] + "::id"
    # As in a real deployment, the state has a secret, so it opens only with the passphrase.
    resources = [root | {"outputs": {"key": SECRET}}, *entries.values()]
    salt = yaml.safe_load(project.stack_file("dev").read_text())["encryptionsalt"]
    deployment = {"secrets_providers": {"type": "passphrase", "state": {"salt": salt}}, "resources": resources}
    state = {"version": 3, "deployment": deployment}
    project.type("stack", "import", "--stack=dev", stdin=json.dumps(state), PULUMI_CONFIG_PASSPHRASE=PASSPHRASE)


def follow(project, *numbers, flags=""):
    """Run some steps, with `flags` added to the last command. Returns all that they print."""
    commands = script(*(STEPS[number] for number in numbers), STACK="dev")
    return project.run_at_terminal(f"({commands} {flags}) || true")


def names_in_state(project):
    """Return the names of all resources except components, which only group other resources."""
    state = project.type("stack", "export", "--stack=dev", PULUMI_CONFIG_PASSPHRASE=PASSPHRASE)
    resources = json.loads(state)["deployment"]["resources"]
    return [each["urn"].rpartition("::")[2] for each in resources if each["custom"]]


@pytest.mark.parametrize(("is_protected", "flags"), [(False, ""), (True, "--force")])
def test_unrelated_resource_stays_in_the_state(project, tmp_path, is_protected, flags):
    import_run(project, run_with(f"IS_PROTECTED = {is_protected}{LARGER_PROGRAM}", tmp_path))
    before = names_in_state(project)

    listing = follow(project, 1, 2)
    assert "the following resources depend on it" in listing
    assert re.findall(r'\* "(.*?)"', listing) == ["HaCounter client"]
    assert names_in_state(project) == before

    for _ in range(2):  # an operator may start over
        follow(project, *STEPS, flags=flags)
        assert names_in_state(project) == ["database"]


def test_listing_shows_pulumis_error(project, monkeypatch):
    import_run(project, run_program(ARGS))
    monkeypatch.setenv("urn", "urn:pulumi:dev::shop::ha-counter:index:HaCounter$pulumi:index:Stash::fixed-settings")

    assert follow(project, 2).startswith("error: ")


def test_steps_stop_without_a_counter(project):
    assert "urn: parameter null or not set" in follow(project, 1, 4)


@pytest.mark.parametrize("settings", [{}, {"createNamespace": "false", "snapshotVolume": "claim"}])
def test_checkout_forgets_all_its_resources(project, settings):
    import_run(project, run_program(ARGS | settings))

    follow(project, *STEPS)

    assert names_in_state(project) == []
    assert yaml.safe_load(project.stack_file("dev").read_text())["config"]["ha-counter:hold"] == "strict"
