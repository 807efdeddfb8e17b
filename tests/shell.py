"""A user at a real terminal, who has set no passphrase variable, and answers the prompts of the manual's commands."""

import os
import re

import pexpect

# A shell would change these characters unless they are quoted.
PASSPHRASE = r"my $own \words"

# The keys that the user presses, by the pattern of the prompt.
_KEYS = {
    r"Passphrase: ": f"{PASSPHRASE}\n",  # the manual's prompt
    r"\? \[y/N\] ": "y\n",
    r"Confirm\?.{0,20}\(y/N\)": "y\r",
    r"\x1b\[6n": "\x1b[24;120R",  # a program asks the terminal itself for the cursor's position
}

_ESCAPE_SEQUENCE = re.compile(r"\x1b(\[[0-9;?]*[A-Za-z]|[78])|\r")


def run_at_terminal(commands, folder, **variables):
    """Run commands in bash, and return what the terminal shows. The test fails unless bash exits with 0."""
    # Pulumi shows no prompts if it finds the variable CI.
    inherited = {name: value for name, value in os.environ.items() if "PASSPHRASE" not in name and name != "CI"}
    bash = pexpect.spawn(
        "bash",
        ["-c", commands],
        cwd=folder,
        env=inherited | {"TERM": "xterm"} | variables,
        dimensions=(24, 120),
        encoding="utf-8",
        codec_errors="replace",
        use_poll=True,  # `select` fails for high file descriptors
        timeout=900,
    )
    output = ""
    with bash:
        while (prompt := bash.expect([*_KEYS, pexpect.EOF])) < len(_KEYS):
            output += bash.before + bash.after
            bash.send([*_KEYS.values()][prompt])
        bash.wait()
    output = _ESCAPE_SEQUENCE.sub("", output + bash.before)
    assert bash.exitstatus == 0, f"{commands} failed with exit code {bash.exitstatus}:\n{output}"
    return output
