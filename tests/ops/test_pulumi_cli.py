"""Tests of the Pulumi CLI wrapper that don't run the CLI. The tests that do are in tests/real_programs."""

import sys
from unittest.mock import Mock
from urllib.error import URLError

import pytest

from ha_counter.errors import CommandError
from ops import pulumi_cli, stack_config
from ops.pulumi_cli import PulumiCli


def test_state_is_deleted_whatever_its_suffix(home, monkeypatch):
    """CLI 3.260 writes these files if PULUMI_DIY_BACKEND_ZSTD is set. The CLI in tests/real_programs can't."""
    monkeypatch.delenv("PULUMI_BACKEND_URL", raising=False)
    folder = home / ".local/state/ha-counter/pulumi/test/.pulumi/stacks/ha-counter"
    folder.mkdir(parents=True)
    suffixes = [".zst", ".zst.attrs", ".zst.bak", ".zst.bak.attrs", ".zst.1798242380706690324", ""]
    others = {
        f"{stack}.json{suffix}" for stack in ("dev2", "my.dev", "dev.json", "dev.json.zst") for suffix in suffixes
    }
    for name in others | {f"dev.json{suffix}" for suffix in suffixes}:
        (folder / name).touch()

    PulumiCli("unused", stack_config.load("dev", {"context": "test"})).delete_state()

    assert {file.name for file in folder.iterdir()} == others


def test_cli_on_path_is_preferred(install, home, monkeypatch):
    bin_folder = install("pulumi", accepts=()).parent
    monkeypatch.setenv("PATH", "/nowhere")
    assert pulumi_cli.path() is None
    installed = home / ".pulumi" / "bin"
    installed.mkdir(parents=True)
    (installed / "pulumi").touch(mode=0o755)
    assert pulumi_cli.path() == str(installed / "pulumi")

    monkeypatch.setenv("PATH", str(bin_folder))
    assert pulumi_cli.path() == str(bin_folder / "pulumi")


def test_failed_cli_download_is_reported(monkeypatch):
    monkeypatch.setattr("urllib.request.urlopen", Mock(side_effect=URLError("no such host")))
    with pytest.raises(CommandError, match=r"can't be installed from get\.pulumi\.com: .*no such host"):
        pulumi_cli.install()


def test_help_installs_nothing(monkeypatch, capsys):
    monkeypatch.setattr(pulumi_cli, "install", lambda: pytest.fail("it does"))
    monkeypatch.setattr(sys, "argv", ["pulumi_cli", "--help"])

    with pytest.raises(SystemExit, match="0"):
        pulumi_cli.main()
    assert "Install the Pulumi CLI" in capsys.readouterr().out
