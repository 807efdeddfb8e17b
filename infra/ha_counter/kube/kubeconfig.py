"""The user's kubeconfig, read as kubectl reads it. The Kubernetes Python client follows different rules.

The parameter `kubeconfig` is a path, a file's content, or "" for the files that kubectl would use. All functions raise
CommandError. Source: tools/clientcmd/loader.go and client_config.go in Kubernetes' client-go.
"""

import os
import shlex
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from ha_counter.errors import CommandError

Fields = dict[str, Any]

SERVICE_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")

# Fields with paths that are relative to the kubeconfig file.
_PATH_FIELDS = ("certificate-authority", "client-certificate", "client-key", "tokenFile")

# kubectl's parser is a port of libyaml, which accepts tabs in more places than PyYAML's own parser does.
_LOADER = yaml.CSafeLoader if yaml.__with_libyaml__ else yaml.SafeLoader


@dataclass(frozen=True)
class Context:
    """A context, with the fields of its cluster and its user. The name is "" for a pod's service account.

    `save_user` rewrites the kubeconfig file that defines the user, after its `auth-provider` has refreshed the tokens.
    """

    name: str
    namespace: str
    cluster: Fields
    user: Fields
    save_user: Callable[[], None] | None = None

    def __str__(self) -> str:
        return f"context {self.name}" if self.name else "this pod's cluster"


class _File(NamedTuple):
    path: Path | None  # None if the content was given
    content: Fields

    def save(self) -> None:
        if self.path:
            self.path.write_text(yaml.safe_dump(self.content), encoding="utf-8")


def command_flags(context: str, namespace: str) -> str:
    """Return the `ha-counter` or `kubectl` flags that select a context and a namespace. The context may be ""."""
    return shlex.join([*(["--context", context] if context else []), "--namespace", namespace])


def is_content(kubeconfig: str) -> bool:
    """Return whether this is a file's content, and not its path."""
    return "\n" in kubeconfig or kubeconfig.startswith("{")


def contexts_of(kubeconfig: str) -> dict[str, Fields]:
    """Return the kubeconfig's contexts by name, or {} if no kubeconfig file exists."""
    return {name: fields for name, (fields, _) in _entries(_read(kubeconfig), "context").items()}


def find_context(kubeconfig: str, name: str) -> Context:
    """Return the context with this name, or the current one for ""."""
    files = _read(kubeconfig)
    source = "the kubeconfig" if is_content(kubeconfig) else kubeconfig or os.getenv("KUBECONFIG") or "~/.kube/config"
    contexts = _entries(files, "context")
    if not (kubeconfig or os.getenv("KUBECONFIG") or name or contexts) and (in_pod := _service_account()):
        return in_pod
    if not files:
        raise CommandError(f"there is no kubeconfig {source}")
    name = name or next((str(current) for file in files if (current := file.content.get("current-context"))), "")
    if name not in contexts:
        problem = f"no context {name!r}" if name else "no current context"
        raise CommandError(f"{source} has {problem}. Its contexts are: {', '.join(contexts) or 'none'}")
    context, _ = contexts[name]
    cluster, _ = _entries(files, "cluster").get(str(context.get("cluster")), ({}, None))
    user, user_file = _entries(files, "user").get(str(context.get("user")), ({}, None))
    if "server" not in cluster:
        raise CommandError(f"{source} has no server for the cluster {context.get('cluster')!r} of context {name}")
    return Context(name, str(context.get("namespace", "")), cluster, user, user_file.save if user_file else None)


def _read(kubeconfig: str) -> list[_File]:
    """Return the kubeconfig files that exist, in order of precedence. The first file that sets a value wins."""
    if is_content(kubeconfig):
        return [_File(None, _parse(kubeconfig, "the kubeconfig's content"))]
    if not kubeconfig and (variable := os.getenv("KUBECONFIG")):
        paths = [Path(each) for each in variable.split(os.pathsep) if each]
    else:
        paths = [Path(kubeconfig or "~/.kube/config").expanduser()]
    try:
        return [_File(path, _parse(path.read_bytes(), f"the kubeconfig {path}")) for path in paths if path.exists()]
    except OSError as error:
        raise CommandError(f"the kubeconfig {error.filename} can't be read: {error.strerror}") from error


def _parse(content: str | bytes, title: str) -> Fields:
    """Return the fields of a file's first document. Errors never quote the file, because it contains credentials."""
    try:
        return dict(next(yaml.load_all(content, _LOADER), None) or {})
    except yaml.MarkedYAMLError as error:
        line = f" at line {error.problem_mark.line + 1}" if error.problem_mark else ""
        raise CommandError(f"{title} has invalid YAML or JSON{line}") from None
    except yaml.YAMLError, TypeError, ValueError:
        raise CommandError(f"{title} is not a map in YAML or JSON") from None


def _entries(files: list[_File], kind: str) -> dict[str, tuple[Fields, _File]]:
    """Return the fields of the contexts, clusters or users by name, each with its file. Empty fields are left out."""
    entries: dict[str, tuple[Fields, _File]] = {}
    for file in files:
        try:
            for entry in file.content.get(f"{kind}s") or ():
                fields = {key: value for key, value in (entry.get(kind) or {}).items() if value}
                entries.setdefault(str(entry["name"]), (_with_absolute_paths(fields, file.path), file))
        except AttributeError, KeyError, TypeError:
            raise CommandError(f"the `{kind}s` of {file.path or 'the kubeconfig'} are not a list with names") from None
    return entries


def _with_absolute_paths(fields: Fields, file: Path | None) -> Fields:
    folder = file.absolute().parent if file else Path.cwd()
    fields = fields | {key: str(folder / fields[key]) for key in _PATH_FIELDS if key in fields}
    if "/" in fields.get("exec", {}).get("command", ""):  # other commands are found on PATH
        fields["exec"] = fields["exec"] | {"command": str(folder / fields["exec"]["command"])}
    return fields


def _service_account() -> Context | None:
    """Return the in-cluster context, or None if this process does not run in a pod."""
    host, port = os.getenv("KUBERNETES_SERVICE_HOST"), os.getenv("KUBERNETES_SERVICE_PORT")
    if not (host and port and (SERVICE_ACCOUNT / "token").exists()):
        return None
    server = f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"
    cluster = {"server": server, "certificate-authority": str(SERVICE_ACCOUNT / "ca.crt")}
    namespace = (SERVICE_ACCOUNT / "namespace").read_text(encoding="utf-8").strip()
    return Context("", namespace, cluster, {"tokenFile": str(SERVICE_ACCOUNT / "token")})
