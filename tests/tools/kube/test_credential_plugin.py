"""Kubeconfig credential plugins. tests/real_programs/test_kubectl.py compares the credentials with kubectl's."""

import json
import os
import pty
import subprocess
import sys

import pytest

from ha_counter.kube.credential_plugin import CredentialPlugin

# A plugin that prompts for a code, and returns it as the token. Without a terminal, the token is "none".
PROMPTING_PLUGIN = """
echo 'Enter your code:' >&2
read -r code
printf '{"status": {"token": "%s"}}' "${code:-none}"
"""

# A program that prints the token, and then any standard input that the plugin has not consumed.
COMMAND = f"""
import sys
from ha_counter.kube.credential_plugin import CredentialPlugin
print(CredentialPlugin({{"command": "sh", "args": ["-c", {PROMPTING_PLUGIN!r}]}}, {{}}).credentials()["token"])
print("" if sys.stdin.isatty() else sys.stdin.read(), end="")
"""


def run_with_piped_output(**options):
    command = [sys.executable, "-c", COMMAND]
    return subprocess.run(command, capture_output=True, text=True, check=True, timeout=60, **options)


def test_prompt_is_shown_while_output_is_piped():
    keyboard, terminal = pty.openpty()
    with os.fdopen(keyboard, "wb", buffering=0) as keys, os.fdopen(terminal, "rb") as stdin:
        keys.write(b"4711\n")
        done = run_with_piped_output(stdin=stdin)

    assert (done.stderr, done.stdout) == ("Enter your code:\n", "4711\n")


def test_plugin_leaves_piped_input_alone():
    assert run_with_piped_output(input="a snapshot\n").stdout == "none\na snapshot\n"


@pytest.mark.parametrize(("expiry", "runs"), [("2000-01-01T00:00:00Z", 2), ("2999-01-01T00:00:00.123456789Z", 1)])
def test_token_is_renewed_only_after_expiry(expiry, runs):
    answer = json.dumps({"status": {"token": "%s", "expirationTimestamp": expiry}})
    plugin = CredentialPlugin({"command": "sh", "args": ["-c", f"printf '{answer}' $$"]}, {})

    assert len({plugin.credentials()["token"] for _ in range(2)}) == runs
