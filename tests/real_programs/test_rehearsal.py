"""The runbook's commands that configure a rehearsal, with the real Pulumi CLI."""

import json
import textwrap
from types import SimpleNamespace

import pytest

from ha_counter.config.parsing import _parse
from ha_counter.config.settings import config_key
from tests.docs.pages import RUNBOOK, script, steps
from tests.shell import PASSPHRASE

STEPS = steps(RUNBOOK, "Rehearse a recovery")

PRODUCTION = {
    "context": "prod",
    "registry": "localhost",
    "monitoring": "operator",
    "offsiteUrl": "s3://numbers",
    "offsiteAccessKeyId": "me",
    "offsiteSecretAccessKey": "sesame",
}


def create_production(project, backend, config):
    """Create the stack `prod`, with a passphrase, and with secrets in its config."""
    project.type("login", backend.as_uri())
    project.type("stack", "init", "prod", PULUMI_CONFIG_PASSPHRASE=PASSPHRASE)
    options = [f"--secret={key}={value}" for key, value in config.items()]
    project.type("config", "set-all", *options, PULUMI_CONFIG_PASSPHRASE=PASSPHRASE)


@pytest.mark.parametrize(
    "volume",
    [
        {"snapshotVolume": "export", "snapshotExport": "nas:/snapshots"},
        {"snapshotVolume": "claim", "snapshotClaim": "ours", "offsiteFormerOwner": "ha-counter/old"},
    ],
    ids=["export", "claim"],
)
def test_rehearsal_gets_new_claim_and_no_alerts(project, tmp_path, volume):
    def config_of(*options):
        entries = json.loads(
            project.type("config", "--json", "--show-secrets", *options, PULUMI_CONFIG_PASSPHRASE=PASSPHRASE)
        )
        return {key.partition(":")[2]: entry["value"] for key, entry in entries.items()}

    create_production(project, tmp_path, PRODUCTION | volume)

    project.run_at_terminal(f"set -e\n{script(STEPS[1], STACK='prod', CONTEXT='other')}")

    settings = _parse(config_of("--stack=rehearsal"), required=[])
    assert (settings["snapshot_volume"], settings["snapshot_claim"], settings["offsite_read_only"]) == (
        "claim",
        "",
        True,
    )
    assert settings["monitoring"] == "none"
    assert config_of() == PRODUCTION | volume, "production is still selected, and unchanged"
    assert _parse(PRODUCTION | volume | changed_arguments("rehearsal"), required=[]) == settings
    assert changed_arguments("prod") == {}


def changed_arguments(stack):
    """Return the component's arguments that the runbook's Python code changes in a stack, by config key."""
    code = STEPS[2].split("```")[1].removeprefix("python").replace("CONTEXT", "other")
    variables = {"pulumi": SimpleNamespace(get_stack=lambda: stack), "settings": {}}
    exec(textwrap.dedent(code), variables)
    return {config_key(name): value for name, value in variables["settings"].items()}


def test_check_of_rehearsal_shows_an_error(project, tmp_path):
    create_production(project, tmp_path, PRODUCTION | {"fails": "yes"})

    output = project.run_at_terminal(script(STEPS[1], STEPS[3], STACK="prod", CONTEXT="other"))

    assert "the program fails" in output
