"""Stacks that users created with the Pulumi CLI, with their own backend and passphrase."""

import json
import re
import shlex

import pytest

from ha_counter.errors import CommandError
from tests.docs.pages import ROOT, code_lines
from tests.real_programs.pulumi_project import files_below
from tests.shell import PASSPHRASE


@pytest.fixture
def login(project, tmp_path):
    """Create the stack `mine` as docs/pulumi.md shows, and return the URL of its backend."""
    (folder := tmp_path / "backend").mkdir()
    project.type("login", folder.as_uri())
    project.type("stack", "init", "mine", PULUMI_CONFIG_PASSPHRASE=PASSPHRASE)
    return folder.as_uri()


@pytest.mark.parametrize(
    ("variable", "reason"),
    [
        (None, "`make` does not have its passphrase"),
        ("PULUMI_BACKEND_URL", "`make` does not have its passphrase"),
        ("PULUMI_CONFIG_PASSPHRASE", "its state is in the backend of your `pulumi login`"),
    ],
)
def test_missing_backend_or_passphrase_is_named(project, login, home, monkeypatch, variable, reason):
    if variable:
        monkeypatch.setenv(variable, login if variable == "PULUMI_BACKEND_URL" else PASSPHRASE)

    with pytest.raises(CommandError, match=f"stack mine was created with the Pulumi CLI, and {reason}") as caught:
        project.cli("mine").up()

    assert f"export PULUMI_BACKEND_URL={login}\n" in str(caught.value)
    assert files_below(home / ".local") == {}, "`make` must not begin a second state"


def test_advised_commands_ask_for_the_passphrase(project, login):
    with pytest.raises(CommandError) as caught:
        project.cli("mine").up()
    commands = re.findall("(?m)^  (.*)", str(caught.value))

    output = project.run_at_terminal("\n".join([*commands, "printenv PULUMI_BACKEND_URL PULUMI_CONFIG_PASSPHRASE"]))

    assert output.endswith(f"{login}\n{PASSPHRASE}\n")


@pytest.mark.parametrize("variable", ["PULUMI_CONFIG_PASSPHRASE", "PULUMI_CONFIG_PASSPHRASE_FILE"])
def test_advised_variables_deploy_to_user_backend(project, login, tmp_path, monkeypatch, variable):
    with pytest.raises(CommandError) as caught:
        project.cli("mine").up()
    monkeypatch.setenv(*shlex.split(re.search("export (.*)", str(caught.value))[1])[0].split("=", 1))
    (tmp_path / "passphrase").write_text(f"{PASSPHRASE}\n")
    monkeypatch.setenv(variable, str(tmp_path / "passphrase") if variable.endswith("FILE") else PASSPHRASE)

    project.cli("mine").up()

    monkeypatch.delenv("PULUMI_BACKEND_URL")
    assert project.type("stack", "output", "key", "--show-secrets") == "a certificate's key\n"


def test_stack_of_other_context_gets_own_state(project, login, monkeypatch):
    monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", PASSPHRASE)
    with monkeypatch.context() as patch:
        patch.setenv("PULUMI_BACKEND_URL", login)
        project.import_state(project.cli("mine", "prod"))
    before = project.type("stack", "export")

    project.cli("mine").up()

    assert project.type("stack", "export") == before


def test_copied_stack_file_works_with_its_passphrase(project, login, monkeypatch):
    project.stack_file("copy").write_bytes(project.stack_file("mine").read_bytes())
    monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", PASSPHRASE)

    project.cli("copy").up()

    assert [each["name"] for each in json.loads(project.type("stack", "ls", "--json"))] == ["mine"]


def test_password_in_backend_url_is_not_printed(project, login, home):
    (home / ".pulumi/credentials.json").write_text(json.dumps({"current": "postgres://me:secret@127.0.0.1:1/states"}))

    with pytest.raises(CommandError, match="export PULUMI_BACKEND_URL=URL\n"):
        project.cli("mine").up()


def test_printed_redirect_needs_no_passphrase(project, login):
    [command] = [line for line in code_lines(ROOT / "docs/durability.md") if re.match("pulumi .* < ", line)]
    (project.folder / "ca.pem").write_text("our CA\n")

    project.type("config", "set", "key", "sesame", "--secret", PULUMI_CONFIG_PASSPHRASE=PASSPHRASE)
    project.type("up", "--yes", PULUMI_CONFIG_PASSPHRASE=PASSPHRASE)

    project.run_at_terminal(command)

    assert "offsiteAuthority: our CA" in project.stack_file("mine").read_text()
