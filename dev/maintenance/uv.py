"""Run uv with pip's settings, which uv does not read: the package index, the proxy, CAs and trusted hosts.

This module installs the packages that all other modules need, so it uses only the standard library.
"""

import ast
import os
import subprocess
import sys
from pathlib import Path

SETTINGS = {
    "index-url": "UV_DEFAULT_INDEX",
    "cert": "SSL_CERT_FILE",
    "trusted-host": "UV_INSECURE_HOST",
    "proxy": "ALL_PROXY",
}


def environment(pip_config: str) -> dict[str, str]:
    """Return uv's environment variables for the output of `pip config list`."""
    variables = {}
    # The last value wins. The reverse sort puts the values from pip's environment variables (`:env:`) last.
    for line in sorted(pip_config.splitlines(), reverse=True):
        name, _, value = line.partition("=")
        if variable := SETTINGS.get(name.rpartition(".")[2]):
            variables[variable] = " ".join(ast.literal_eval(value).split())  # pip.conf lists one host per line
    return variables


if __name__ == "__main__":
    command = [sys.executable, "-m", "pip", "config", "list"]
    pip_config_output = subprocess.run(command, stdout=subprocess.PIPE, encoding="utf-8", check=True).stdout
    uv = str(Path(sys.executable).with_name("uv"))
    os.execve(uv, [uv, *sys.argv[1:]], {**environment(pip_config_output), **os.environ, "VIRTUAL_ENV": sys.prefix})
