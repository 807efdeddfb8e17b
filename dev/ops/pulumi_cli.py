"""`ENGINE=pulumi`: the real Pulumi CLI, run so that it changes nothing in the checkout and never prompts.

The state is in a local file backend, one for each context, unless PULUMI_BACKEND_URL names another backend. The CLI
gets a copy of the stack file, because it writes the backend's salt into that file.
"""

import json
import os
import pwd
import shlex
import shutil
import socket
import sys
import tempfile
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from subprocess import CalledProcessError
from typing import Any
from urllib.parse import urlsplit

import docker
import yaml
from pulumi.automation import PulumiCommand

from ha_counter.errors import CommandError
from ha_counter.kube.cluster import describe
from local.docker_images import docker_client
from ops.stack_config import PROJECT, PROJECT_FOLDER, StackConfig, read_stack_file
from tools import files
from tools.arguments import Parser
from tools.commands import run, run_interactive
from tools.folders import path_component, user_state_root
from tools.kube.kube import Kube, delete_and_wait

Json = dict[str, Any]


def path() -> str | None:
    """Return the path of the CLI, from PATH or from where `make pulumi-cli` installs it, or None if there is none."""
    return shutil.which("pulumi") or shutil.which("pulumi", path=str(Path.home() / ".pulumi" / "bin"))


def install() -> None:
    """Install the CLI version that matches the program's packages, and print its path.

    Raises CommandError if that fails.
    """
    try:
        print(PulumiCommand.install(root=str(Path.home() / ".pulumi")).command)
    except (OSError, CalledProcessError) as error:
        raise CommandError(f"the Pulumi CLI can't be installed from get.pulumi.com: {error}") from error


@dataclass(frozen=True)
class PulumiCli:
    """The Pulumi CLI, for one stack."""

    executable: str
    config: StackConfig

    def up(self) -> None:
        with self.config.locked():
            self._prepare()
            self._recover_killed_run()
            # Pulumi compares the program with its own state. Only a refresh finds changes that were made by hand.
            self._run_visibly("up", "--yes", "--skip-preview", "--refresh", *self._replace_options())

    def preview(self) -> None:
        """Print what `up` would do, field by field."""
        self._prepare()
        self._run_visibly("preview", "--diff", "--refresh", *self._replace_options())

    def down(self) -> None:
        with self.config.locked():
            self._prepare()
            self._recover_killed_run()
            self._run_visibly("destroy", "--yes", "--skip-preview")

    def output(self, key: str) -> str:
        """Return one output. Raises CommandError if the stack is not deployed."""
        return self._run_quietly("stack", "output", key, "--stack", self.config.stack).strip()

    def stack_with(self, uid: str) -> str | None:
        """Return the stack whose state has the Kubernetes object with this UID, or None if no stack has it.

        Checks this stack first, then the other stacks that `make` has deployed to the same context. Creates no stack.
        """
        copies = self._backend_folder.glob("Pulumi.*.yaml")
        others = {file.name.removeprefix("Pulumi.").removesuffix(".yaml") for file in copies} - {self.config.stack}
        for stack in (self.config.stack, *sorted(others)):
            with suppress(CommandError):  # the stack does not exist, or is in another backend
                if any(_uid_of(resource) == uid for resource in self._read_state(stack).get("resources") or []):
                    return stack
        return None

    def delete_state(self) -> None:
        """Delete the stack's state, without changing its cluster."""
        if (
            self._has_user_backend
            and self._stack_file.exists()
            and _fixed_settings(self._read_state()).get("context") == self.config["context"]
        ):
            self._run_quietly("stack", "rm", "--force", "--yes", "--preserve-config", "--stack", self.config.stack)
        folder, stack = self._backend_folder, self.config.stack
        # `pulumi stack rm` would leave backups, which contain private keys. Delete only this stack's files, because the
        # folder also holds the state of other stacks.
        for kind in ("history", "backups", "locks/organization"):
            shutil.rmtree(folder / ".pulumi" / kind / PROJECT / stack, ignore_errors=True)
        for file in (folder / ".pulumi/stacks" / PROJECT).glob("*"):
            # Compressed, backup and attribute files have a suffix after ".json". Split at the last ".json", because
            # another stack's name may contain it, too.
            if file.name.rpartition(".json")[0] == stack:
                file.unlink()
        self._stack_file.unlink(missing_ok=True)

    def _prepare(self) -> None:
        """Create the stack if it does not exist, and write our copy of its file.

        The copy has the values of the tracked file, the overrides, and the backend's salt.
        """
        self._require_backend_and_passphrase()
        self._backend_folder.mkdir(parents=True, exist_ok=True)
        self._backend_folder.chmod(0o700)  # the state contains private keys, and the default passphrase is empty
        tracked = PROJECT_FOLDER / self._stack_file_name
        original, values = tracked.read_bytes(), read_stack_file(self.config.stack)["config"]
        try:
            self._ensure_stack()
            # When the CLI adds its salt to the file, it also rewrites the values, such as 089 as 89.
            content = read_stack_file(self.config.stack) | {"config": values}
        finally:
            if tracked.read_bytes() != original:
                tracked.write_bytes(original)
        if self._stack_file.exists():
            previous = yaml.safe_load(self._stack_file.read_bytes())
            previous.pop("environment", None)  # the user may have removed it from the tracked file
            content = {**previous, **content}
        content["config"] |= {f"{PROJECT}:{key}": value for key, value in self.config.overrides.items()}
        # Quote all values, because Pulumi reads an unquoted 089 as 89. Only the owner may read the file, because it may
        # contain a password.
        files.write(self._stack_file, yaml.safe_dump(content, default_style='"'), mode=0o600)

    def _require_backend_and_passphrase(self) -> None:
        """Raise CommandError if the user created the stack with a backend or passphrase that `make` does not use."""
        salt = read_stack_file(self.config.stack).get("encryptionsalt")
        if not salt:
            return
        login = _login_backend()
        if not self._is_passphrase_of(salt):
            reason = "`make` does not have its passphrase"
        elif login and not self._has_user_backend and self._belongs_to_backend(login):
            reason = "its state is in the backend of your `pulumi login`, which `make` does not use by default"
        else:
            return
        backend = self._environment()["PULUMI_BACKEND_URL"] if self._has_user_backend else login
        if not backend or urlsplit(backend).password:
            backend = "URL"
        raise CommandError(
            f"stack {self.config.stack} was created with the Pulumi CLI, and {reason}. Set the backend and "
            "passphrase that you used for `pulumi stack init`, and run the command again:\n"
            f"  export PULUMI_BACKEND_URL={shlex.quote(backend)}\n"
            "  printf 'Passphrase: '; IFS= read -rs PULUMI_CONFIG_PASSPHRASE; export PULUMI_CONFIG_PASSPHRASE; echo\n"
            f"`pulumi whoami --verbose` shows the backend. If {self._stack_file_name} is only a copy of another "
            "stack's file, delete its `encryptionsalt` and its encrypted values instead"
        )

    def _is_passphrase_of(self, salt: str) -> bool:
        """Return whether the CLI accepts our passphrase for a salt, by trying it in a temporary project and backend."""
        with tempfile.TemporaryDirectory() as name:
            folder = Path(name)
            files.write(folder / "Pulumi.yaml", yaml.safe_dump({"name": PROJECT, "runtime": "python"}))
            files.write(folder / "Pulumi.check.yaml", yaml.safe_dump({"encryptionsalt": salt}))
            environment = self._environment() | {"PULUMI_BACKEND_URL": folder.as_uri()}
            try:
                run([self.executable, "stack", "init", "--no-select", "check"], cwd=folder, env=environment)
            except CommandError as error:
                if "incorrect passphrase" in str(error):
                    return False
                raise
        return True

    def _belongs_to_backend(self, url: str) -> bool:
        """Return whether the stack exists in the backend at `url` but not in ours, and has no other context there."""
        with suppress(CommandError):
            self._read_state()
            return False
        try:
            settings = _fixed_settings(self._read_state(backend=url))
        except CommandError:
            return False
        return settings.get("context") in (None, self.config["context"])

    def _ensure_stack(self) -> None:
        """Create the stack in the backend if it does not exist.

        `pulumi stack select --create` would do the same, but the user's own `pulumi up` would then act on this stack.
        """
        try:
            self._read_state()
        except CommandError:
            self._run_quietly("stack", "init", "--no-select", self.config.stack)

    def _recover_killed_run(self) -> None:
        """Clean up after a killed run: remove its lock, and the objects that it created but did not record.

        Pulumi would try to create these objects again, and fail because they exist.
        """
        if self._has_stale_lock():
            self._run_quietly("cancel", "--yes", "--stack", self.config.stack)
        state = self._read_state()
        pending = [each["resource"] for each in state.get("pending_operations") or [] if each["type"] == "creating"]
        if not pending or _fixed_settings(state).get("context") != self.config["context"]:
            return
        kube = Kube(self.config["context"], self.config["kubeconfig"])
        known_urns = {resource["urn"] for resource in state["resources"]}
        for resource in pending:
            if resource["urn"] in known_urns:
                continue  # a later run has created it, but Pulumi still lists it as pending
            if resource.get("retainOnDelete") or not resource["type"].startswith("kubernetes:"):
                continue  # Pulumi adopts objects that outlive stacks
            live = kube.get(resource["inputs"])
            managers = live["metadata"].get("managedFields", []) if live else []
            if live and any(entry["manager"].startswith("pulumi-kubernetes") for entry in managers):
                print(f"{describe(live)}: deleted, because the run that was creating it was interrupted", flush=True)
                delete_and_wait(kube, live)
        self._run_visibly("refresh", "--yes", "--skip-preview", "--clear-pending-creates")

    def _replace_options(self) -> list[str]:
        """Return options to rebuild missing images. Pulumi's provider never checks whether an image still exists."""
        image_outputs = {"docker:index/image:Image": "repoDigest", "docker:index/tag:Tag": "targetImage"}
        return [
            f"--replace={resource['urn']}"
            for resource in self._read_state().get("resources") or []
            if resource["type"] in image_outputs
            and self._is_missing(resource["outputs"][image_outputs[resource["type"]]])
        ]

    def _is_missing(self, image: str) -> bool:
        images = docker_client().images
        credentials = {"username": self.config["registryUser"], "password": self.config["registryPassword"]}
        try:
            if "@" in image:
                images.get_registry_data(image, auth_config=credentials if credentials["username"] else None)
            else:
                images.get(image)
        except docker.errors.NotFound:
            return True
        except docker.errors.APIError:
            pass  # the registry does not say whether it has the image
        return False

    def _has_stale_lock(self) -> bool:
        """Return whether our own backend is locked, and all lock holders are local processes that have exited."""
        folder = self._backend_folder / ".pulumi/locks/organization" / PROJECT / self.config.stack
        locks = [json.loads(file.read_bytes()) for file in folder.glob("*.json")]
        return bool(locks) and all(
            lock["hostname"] == socket.gethostname() and _has_ended(lock["pid"]) for lock in locks
        )

    def _read_state(self, stack: str = "", backend: str = "") -> Json:
        """Return the state of `stack` from the backend with the URL `backend`. Both default to our own."""
        text = self._run_quietly("stack", "export", "--stack", stack or self.config.stack, backend=backend)
        exported: dict[str, Json | None] = json.loads(text)
        return exported["deployment"] or {}

    @property
    def _has_user_backend(self) -> bool:
        return self._environment()["PULUMI_BACKEND_URL"] != self._backend_folder.as_uri()

    @property
    def _backend_folder(self) -> Path:
        """The context's folder, with our own backend and our copies of stack files."""
        folder, context = user_state_root() / "pulumi", self.config["context"]
        # Previous versions did not escape slashes in the context name, so it could become a nested or absolute path.
        previous = folder / context
        return previous if (previous / self._stack_file_name).exists() else folder / path_component(context)

    @property
    def _stack_file(self) -> Path:
        return self._backend_folder / self._stack_file_name

    @property
    def _stack_file_name(self) -> str:
        return f"Pulumi.{self.config.stack}.yaml"

    def _environment(self) -> dict[str, str]:
        secrets = {} if "PULUMI_CONFIG_PASSPHRASE_FILE" in os.environ else {"PULUMI_CONFIG_PASSPHRASE": ""}
        defaults = {"PULUMI_BACKEND_URL": self._backend_folder.as_uri(), "PULUMI_SKIP_UPDATE_CHECK": "true", **secrets}
        return {**defaults, **os.environ}

    def _run_quietly(self, *arguments: str, backend: str = "") -> str:
        environment = self._environment() | ({"PULUMI_BACKEND_URL": backend} if backend else {})
        return run([self.executable, *arguments], cwd=PROJECT_FOLDER, env=environment)

    def _run_visibly(self, *arguments: str) -> None:
        arguments += "--stack", self.config.stack, "--config-file", str(self._stack_file)
        failure = f"`pulumi {' '.join(arguments)}` failed; see above. `make status` shows why pods are not ready"
        run_interactive([self.executable, *arguments], failure, cwd=PROJECT_FOLDER, env=self._environment())


def _login_backend() -> str:
    """Return the URL of the backend that `pulumi login` has chosen, or "" if the user is not logged in.

    Reads the CLI's credentials file, because `pulumi whoami` would try to log in to Pulumi Cloud if there is no login.
    """
    folder = os.environ.get("PULUMI_CREDENTIALS_PATH") or os.environ.get("PULUMI_HOME")
    try:
        folder = folder or f"{pwd.getpwuid(os.getuid()).pw_dir}/.pulumi"  # the CLI ignores HOME
        return str(json.loads(Path(folder, "credentials.json").read_bytes()).get("current", ""))
    except KeyError, OSError, ValueError:
        return ""


def _fixed_settings(state: Json) -> Json:
    """Return the immutable settings that a stack was deployed with, or an empty dict if it is not deployed."""
    stashes = [each for each in state.get("resources") or [] if each["urn"].endswith("::fixed-settings")]
    return dict(stashes[0]["outputs"]["output"]) if stashes else {}


def _uid_of(resource: Json) -> str | None:
    """Return the UID of a resource in a Pulumi state, or None if the resource is not a Kubernetes object."""
    metadata = resource.get("outputs", {}).get("metadata")
    return metadata.get("uid") if isinstance(metadata, dict) else None


def _has_ended(pid: int) -> bool:
    """Return whether a process has exited. A zombie counts as exited."""
    try:
        os.kill(pid, 0)
        state = Path("/proc", str(pid), "stat").read_text(encoding="utf-8").rpartition(")")[2].split()[0]
    except ProcessLookupError:
        return True
    except OSError:  # the process is another user's, or the system has no /proc
        return False
    return state == "Z"


def main() -> int:
    parser = Parser(prog="python -m ops.pulumi_cli", description="Install the Pulumi CLI into ~/.pulumi.")
    return parser.run(lambda _: install())


if __name__ == "__main__":
    sys.exit(main())
