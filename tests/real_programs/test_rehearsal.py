"""The runbook's commands that configure a rehearsal, with the real Pulumi CLI."""

import json
import subprocess
import textwrap
from types import SimpleNamespace

import pytest

from ha_counter.config.parsing import _parse
from ha_counter.config.settings import config_key
from tests.docs.pages import RUNBOOK, script, steps

PRODUCTION = {
    "context": "prod",
    "registry": "localhost",
    "monitoring": "operator",
    "offsiteUrl": "s3://numbers",
    "offsiteAccessKeyId": "me",
    "offsiteSecretAccessKey": "sesame",
}


@pytest.mark.parametrize(
    "volume",
    [
        {"snapshotVolume": "export", "snapshotExport": "nas:/snapshots"},
        {"snapshotVolume": "claim", "snapshotClaim": "ours", "offsiteFormerOwner": "ha-counter/old"},
    ],
    ids=["export", "claim"],
)
def test_rehearsal_gets_new_claim_and_no_alerts(project, tmp_path, monkeypatch, volume):
    def config_of(*options):
        entries = json.loads(project.type("config", "--json", "--show-secrets", *options))
        return {key.partition(":")[2]: entry["value"] for key, entry in entries.items()}

    monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", "mine")
    monkeypatch.setenv("PULUMI_SKIP_UPDATE_CHECK", "true")
    project.type("login", tmp_path.as_uri())
    project.type("stack", "init", "prod")
    project.type("config", "set-all", *(f"--secret={key}={value}" for key, value in (PRODUCTION | volume).items()))
    commands = script(steps(RUNBOOK, "Rehearse a recovery")[1], STACK="prod", CONTEXT="other")

    subprocess.run(["bash", "-e", "-c", commands], cwd=project.folder, check=True)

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
    code = steps(RUNBOOK, "Rehearse a recovery")[2].split("```")[1].removeprefix("python").replace("CONTEXT", "other")
    variables = {"pulumi": SimpleNamespace(get_stack=lambda: stack), "settings": {}}
    exec(textwrap.dedent(code), variables)
    return {config_key(name): value for name, value in variables["settings"].items()}


def test_check_of_rehearsal_shows_an_error(project, tmp_path, monkeypatch):
    monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", "mine")
    project.type("login", tmp_path.as_uri())
    project.type("stack", "init", "rehearsal")
    project.type("config", "set", "fails", "yes")
    command = script(steps(RUNBOOK, "Rehearse a recovery")[3])

    check = subprocess.run(["bash", "-c", command], cwd=project.folder, stdout=subprocess.PIPE, text=True)

    assert "the program fails" in check.stdout
