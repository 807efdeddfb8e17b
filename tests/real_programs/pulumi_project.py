"""A Pulumi project with a tiny program, which needs no provider and so no cluster."""

import json
import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

from ops import stack_config
from ops.pulumi_cli import PulumiCli
from tests import shell

PROJECT_FILE = """
name: ha-counter
runtime:
  name: python
  options:
    virtualenv: {virtualenv}
main: program/
"""

# Like our Pulumi program, this one stores the context in the resource `fixed-settings`. Its outputs show the config
# that it received.
PROGRAM = """
import pulumi

config = pulumi.Config()
if config.get("fails"):
    raise pulumi.RunError("the program fails")
pulumi.ComponentResource("test:index:Stash", "fixed-settings").register_outputs(
    {"output": {"context": config.get("context")}}
)
pulumi.export("config", " ".join(str(config.get(key)) for key in ("spread", "registry", "registryPassword")))
pulumi.export("key", pulumi.Output.secret("a certificate's key"))
"""


@dataclass(frozen=True)
class Project:
    """The project's folder, and the path of the CLI."""

    folder: Path
    executable: str

    def stack_file(self, stack):
        return self.folder / f"Pulumi.{stack}.yaml"

    def cli(self, stack="dev", context="test", **overrides):
        """Return the CLI as `make` runs it for a stack. Creates the stack's file if there is none."""
        self.stack_file(stack).touch()
        return PulumiCli(self.executable, stack_config.load(stack, {"context": context, **overrides}))

    def type(self, *words, stdin="", **variables):
        """Run the CLI as a user does, and return what it prints."""
        environment = {**os.environ, "PULUMI_SKIP_UPDATE_CHECK": "true", **variables}
        command = [self.executable, *words]
        return subprocess.check_output(command, cwd=self.folder, env=environment, input=stdin, text=True)

    def run_at_terminal(self, commands):
        """Run shell commands as a user does, and return what they print. The test fails if the last one does."""
        return shell.run_at_terminal(commands, self.folder, PULUMI_SKIP_UPDATE_CHECK="true")

    def import_state(self, cli, *resources, context=None, creating=()):
        """Create a stack as `make` does, and import a state. `creating` lists resources with a pending create."""
        cli._prepare()
        stack = cli.config.stack
        outputs = {"output": {"context": context or cli.config["context"]}}
        fixed = resource("test:index:Stash", "fixed-settings", stack, outputs=outputs)
        deployment = {"resources": [fixed, *resources]}
        if creating:  # `pulumi stack import` would drop these
            deployment["pending_operations"] = [{"type": "creating", "resource": each} for each in creating]
            checkpoint = {"stack": f"organization/ha-counter/{stack}", "latest": deployment}
            file = cli._backend_folder / f".pulumi/stacks/ha-counter/{stack}.json"
            file.write_text(json.dumps({"version": 3, "checkpoint": checkpoint}))
        else:
            state = json.dumps({"version": 3, "deployment": deployment})
            self.type("stack", "import", "--stack", stack, stdin=state, **cli._environment())


def resource(kind, name, stack="dev", **fields):
    """Return a resource entry for a Pulumi state. It is a component, so the CLI needs no provider for it."""
    return {"urn": f"urn:pulumi:{stack}::ha-counter::{kind}::{name}", "type": kind, "custom": False, **fields}


def files_below(folder):
    """Return the content of all files, except for those of `tools.locks`, and Python's compiled modules."""
    files = (file for file in folder.rglob("*") if file.is_file() and file.suffix not in (".lock", ".pyc"))
    return {file: file.read_bytes() for file in files}
