"""The manual's commands pass the same arguments in zsh, which macOS uses, as in bash. No program really runs."""

import shutil
import subprocess

import pytest

from tests.docs.pages import PAGES, console_blocks, script

pytestmark = pytest.mark.skipif(shutil.which("zsh") is None, reason="install zsh, or run `make promtool` as root")

# With an empty PATH, each shell calls one of these handlers instead of a program. The two words that it prints show
# whether the shell splits them.
RECORD_CALLS = """
record() { line=$(printf '<%s>' "$@"); printf '%s\\n' "$line" >> "$HOME/calls"; echo one two; }
command_not_found_handle() { record "$@"; }
command_not_found_handler() { record "$@"; }
kill() { record kill "$@"; }
trap '' PIPE
"""


def calls_in(shell, commands, folder):
    (folder / "manifests").mkdir(parents=True)
    for name in ("calls", "manifests/01-service-nfs-service.yaml"):
        (folder / name).touch()
    subprocess.run(
        [shutil.which(shell), "-c", RECORD_CALLS + commands],
        cwd=folder,
        env={"PATH": str(folder / "empty"), "HOME": str(folder)},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        timeout=60,
    )
    return sorted((folder / "calls").read_text().replace(str(folder), "~").splitlines())


@pytest.mark.parametrize("page", PAGES, ids=lambda page: f"{page.parent.name}/{page.name}")
def test_commands_are_the_same_in_zsh(page, tmp_path):
    for number, block in enumerate(console_blocks(page)):
        commands = script(block, TAG="latest")
        bash, zsh = (calls_in(shell, commands, tmp_path / f"{shell}-{number}") for shell in ("bash", "zsh"))
        assert zsh == bash, commands


@pytest.mark.parametrize(
    "commands", ["names=$(list); for name in $names; do delete $name; done", "curl /?by=2", "a=b; push $a:latest"]
)
def test_difference_between_shells_is_found(commands, tmp_path):
    assert calls_in("bash", commands, tmp_path / "bash") != calls_in("zsh", commands, tmp_path / "zsh")
