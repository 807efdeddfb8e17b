"""`ENGINE=local`: the built-in engine, which replaces the Pulumi CLI on machines where the CLI is not installed.

Its state file holds only the outputs of the last run and the values that the program stashed. The objects of a stack
are found by their labels.
"""

import json
from base64 import b64decode
from contextvars import copy_context
from dataclasses import dataclass
from typing import Any

from ha_counter.checks.ownership import STACK_LABEL
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import describe
from ops.engine import program
from ops.engine.certificates import CertificateStore
from ops.engine.changes import ChangeReport
from ops.engine.deployer import Deployer
from ops.engine.objects import owned_objects
from ops.stack_config import StackConfig
from tools import files
from tools.kube.kube import Kube, delete_and_wait


@dataclass(frozen=True)
class BuiltinEngine:
    """The built-in engine, for one stack."""

    config: StackConfig

    def up(self, *, dry_run: bool = False) -> None:
        """Create or update all resources of the program, and delete the objects that it no longer defines.

        Raises CommandError that names the resource that failed. Earlier changes are not rolled back, and the next run
        continues from there. A dry run prints what would be done to each resource, and fails where a real run would.
        """
        config = self.config
        with self.config.locked():
            kube = Kube(config["context"], config["kubeconfig"])
            report = ChangeReport(dry_run=dry_run)
            certificates = CertificateStore(config.certificates_file)
            self._require_known_authority(kube, certificates)
            deployer = Deployer(kube, config.stack, report, self._read_state()["stash"], certificates, dry_run=dry_run)
            # Use a copy of the context, because Pulumi keeps its state in context variables, and `make rotate` runs the
            # program three times in one process.
            outputs = copy_context().run(program.run, config, deployer)
            for item in owned_objects(kube, config.stack, config["namespace"]):
                if describe(item) not in deployer.object_names:
                    with report.track(describe(item)) as change:
                        change.action = "deleted"
                        if not dry_run:
                            delete_and_wait(kube, item)
            report.summarize()
            if not dry_run:
                certificates.delete_unused()
                files.write(config.state_file, json.dumps({"outputs": outputs, "stash": deployer.stash}))
                print(*(f"{name:16} {self.output(name)}" for name in outputs), sep="\n")

    def preview(self) -> None:
        """Print what `up` would do."""
        self.up(dry_run=True)

    def down(self) -> None:
        """Delete all objects of the stack, in reverse order, except those that outlive it."""
        with self.config.locked():
            kube = Kube(self.config["context"], self.config["kubeconfig"])
            report = ChangeReport()
            live_objects = owned_objects(kube, self.config.stack, self.config["namespace"])
            if not live_objects:
                print(f"stack {self.config.stack!r} has nothing in {self.config['context']!r}")
            for item in live_objects:
                with report.track(describe(item)) as change:
                    change.action = "deleted"
                    delete_and_wait(kube, item)
            self.delete_state()

    def output(self, key: str) -> str:
        """Return one output as `pulumi stack output` prints it. Raises CommandError if the stack is not deployed."""
        if not self.config.state_file.exists():
            context = self.config["context"]
            raise CommandError(f"stack {self.config.stack!r} is not deployed to {context!r}: run `make up`")
        value = self._read_state()["outputs"][key]
        return value if isinstance(value, str) else json.dumps(value)

    def delete_state(self) -> None:
        """Delete the files that this engine keeps for the stack."""
        for file in (self.config.state_file, self.config.certificates_file):
            file.unlink(missing_ok=True)

    def _require_known_authority(self, kube: Kube, certificates: CertificateStore) -> None:
        """Raise CommandError if the stack's CA is on another machine, because running pods would not trust a new CA."""
        stack, context = self.config.stack, self.config["context"]
        secrets = kube.list("v1", "Secret", self.config["namespace"], f"{STACK_LABEL}={stack}")
        authorities = b"".join(b64decode(secret["data"].get("ca.crt", "")) for secret in secrets).decode()
        if authorities and not certificates.contains_any(authorities):
            raise CommandError(
                f"stack {stack!r} was deployed to {context!r} from another machine, which has its keys: copy "
                f"its {self.config.state_file.parent} to this one, or run `make down` first, which stops the "
                "counter until the next `make up`"
            )

    def _read_state(self) -> dict[str, dict[str, Any]]:
        """Return the outputs and the stashed values of the last successful run."""
        if not self.config.state_file.exists():
            return {"outputs": {}, "stash": {}}
        state: dict[str, dict[str, Any]] = json.loads(self.config.state_file.read_text(encoding="utf-8"))
        return state
