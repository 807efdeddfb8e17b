"""A stack's configuration as the Pulumi CLI reads it: the project's defaults, then the stack file, then overrides."""

import argparse
import codecs
import json
import re
from collections.abc import Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from difflib import get_close_matches
from pathlib import Path
from typing import Any

import yaml

from ha_counter.config.keys import SECRET_KEYS, clean
from ha_counter.errors import CommandError
from tools import files, locks
from tools.folders import path_component, user_state_root

PROJECT = "ha-counter"
PROJECT_FOLDER = Path(__file__).parents[2]

# Placeholder for a value that only the Pulumi CLI can read.
ENCRYPTED = "[encrypted]"

# Placeholder key for the values from Pulumi environments. It is set only if the stack file names an environment.
ENVIRONMENT = "pulumi:environment"

# The top-level keys that Pulumi reads in a stack file. See `ProjectStack` in its sdk/go/common/workspace/project.go.
_TOP_LEVEL_KEYS = ("config", "environment", "secretsprovider", "encryptedkey", "encryptionsalt")


@dataclass(frozen=True)
class StackConfig:
    """The configuration of a stack. Keys have the form PROJECT:KEY, and values are strings, as in `pulumi.Config`.

    `overrides` are the values that replace those of the files. Their keys have the form KEY.
    """

    program_folder: Path
    stack: str
    values: Mapping[str, str]
    overrides: Mapping[str, str] = field(default_factory=dict)

    @property
    def state_file(self) -> Path:
        """The file where `ENGINE=local` keeps its state between runs."""
        name, folder = f"{self.stack}@{self['context']}", user_state_root() / "deployments"
        # Previous versions did not escape slashes in the context name, so their files are in subfolders.
        previous = folder / f"{name}.json"
        if previous.exists() or _certificates_file_of(previous).exists():
            return previous
        return folder / f"{path_component(name)}.json"

    @property
    def certificates_file(self) -> Path:
        """The file where `ENGINE=local` keeps the stack's keys and certificates."""
        return _certificates_file_of(self.state_file)

    @property
    def member_count(self) -> int:
        return int(self["etcdMembers"])

    @property
    def has_tls(self) -> bool:
        return self["etcdTls"] == "true"

    @property
    def creates_namespace(self) -> bool:
        return self["createNamespace"] != "false"

    def locked(self) -> AbstractContextManager[None]:
        """Lock the stack, so that only one run at a time can change it.

        Otherwise, the objects that another run is still creating would look like those that a killed run has left.
        """
        return locks.held(self.state_file.with_suffix(".lock"))

    def __getitem__(self, key: str) -> str:
        """Return a value in the standard spelling, as the program sees it."""
        return clean(key, self.values.get(f"{PROJECT}:{key}", ""))


def _certificates_file_of(state: Path) -> Path:
    return state.with_suffix(".tls.json")


def load(stack: str, overrides: Mapping[str, str]) -> StackConfig:
    """Read Pulumi.yaml and Pulumi.STACK.yaml.

    Raises CommandError if the stack has no file, or a name that Pulumi rejects. The program itself checks the values.
    """
    # The name becomes part of file names, and a label value in the cluster.
    if not re.fullmatch(r"[\w.-]{1,100}", stack, re.ASCII):
        raise CommandError(f"stack {stack!r}: a name has up to 100 letters, digits, hyphens, underscores and periods")
    project = _read_yaml(PROJECT_FOLDER / "Pulumi.yaml")
    schema: dict[str, dict[str, Any]] = project.get("config", {})
    defaults = {f"{PROJECT}:{key}": entry["default"] for key, entry in schema.items() if "default" in entry}
    content = read_stack_file(stack)
    # Keys without the project's prefix configure providers or Pulumi itself.
    stack_values = {key: value for key, value in content["config"].items() if key.startswith(f"{PROJECT}:")}
    override_values = {f"{PROJECT}:{key}": value for key, value in overrides.items()}
    for key, value in stack_values.items():
        if _is_structure(value) and schema.get(key.removeprefix(f"{PROJECT}:"), {}).get("type") == "string":
            raise CommandError(f"{key}: is a list or a map, and must be a single value")
    values = {key: _as_text(value) for key, value in {**defaults, **stack_values, **override_values}.items()}
    if content.get("environment"):
        values[ENVIRONMENT] = ENCRYPTED
    return StackConfig(PROJECT_FOLDER / project["main"], stack, values, overrides)


def read_stack_file(stack: str) -> dict[str, Any]:
    """Return the content of Pulumi.STACK.yaml. Numbers stay strings, and every config key gets a namespace prefix.

    Raises CommandError if there is no such file, or if a setting in it would be ignored.
    """
    file = PROJECT_FOLDER / f"Pulumi.{stack}.yaml"
    content = _read_yaml(file)
    values = content.get("config") or {}
    if not isinstance(values, dict):
        raise CommandError(f"{file}: `config` must be a YAML mapping")
    for key in sorted(content.keys() - _TOP_LEVEL_KEYS):
        if not re.search(rf"(?m)^{re.escape(key)}:\s+&", _read_text(file)):  # `config` may refer to an anchor
            raise CommandError(f"{file}: `{key}` is at the top level, where it is ignored. Indent it below `config:`")
    for project, colon, name in (key.partition(":") for key in values):
        if colon and get_close_matches(project.lower(), [PROJECT], cutoff=0.8):
            raise CommandError(f"{file}: `{project}:{name}` would be ignored. Did you mean `{PROJECT}:{name}`?")
    return {**content, "config": {key if ":" in key else f"{PROJECT}:{key}": value for key, value in values.items()}}


def set_value(stack: str, key: str, value: str) -> None:
    """Write a value into the stack's file, as `pulumi config set` does. The rest of the file stays as it is.

    If `config:` is not written in the usual form, raises CommandError with the line that the user has to add.
    """
    file = PROJECT_FOLDER / f"Pulumi.{stack}.yaml"
    line = f'{PROJECT}:{key}: "{value}"'
    text, replaced_count = re.subn(
        rf"^( +)[\"']?({PROJECT}:)?{key}[\"']?:.*",
        rf"\1{line}",
        _read_text(file),
        flags=re.MULTILINE,
    )
    if not replaced_count:
        text = re.sub(r"^(config:.*\n)( +)", rf"\1\2{line}\n\2", text, flags=re.MULTILINE)
    if line not in text:
        raise CommandError(f"{file}: add this line below `config:`, and run the command again:\n  {line}")
    files.write(file, text)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the options `--stack` and `--config`, whose values are the arguments of `load`."""
    parser.add_argument("--stack", default="dev", help="the Pulumi stack (default: %(default)s)")
    parser.add_argument(
        "--config",
        action="append",
        type=parse_setting,
        default=[],
        metavar="KEY=VALUE",
        help="override a value of the stack file",
    )


def parse_setting(text: str) -> tuple[str, str]:
    key, separator, value = text.partition("=")
    if not separator:
        raise argparse.ArgumentTypeError(f"{text!r} must be KEY=VALUE")
    if key in SECRET_KEYS:
        raise argparse.ArgumentTypeError(
            f"{key}=...: all users of this machine could read this secret in the process list; put it into the "
            "stack file instead, and don't commit that file"
        )
    return key, value


class _Loader(yaml.SafeLoader):
    """A YAML loader that behaves like Pulumi's: `<<` merges maps, and duplicate keys are an error.

    A key counts as the same with or without the project prefix.

    Only numbers differ: this loader keeps them as written, while Pulumi reads 0123456 as 42798.
    """

    # The types that an unquoted scalar may have, besides string. The key None matches any first character.
    yaml_implicit_resolvers = {  # noqa: RUF012
        None: [
            ("tag:yaml.org,2002:null", re.compile("(|~|null|Null|NULL)$")),
            ("tag:yaml.org,2002:bool", re.compile("(true|True|TRUE|false|False|FALSE)$")),
        ]
    }

    def construct_mapping(self, node: yaml.MappingNode, deep: bool = True) -> dict[Any, Any]:
        mapping: dict[str, Any] = {}
        for key, value in node.value:
            if (name := str(key.value).removeprefix(f"{PROJECT}:")) in mapping:
                raise yaml.MarkedYAMLError(problem=f"{name} is given twice", problem_mark=key.start_mark)
            mapping[name] = self.construct_object(value, deep=deep)
        merged = mapping.pop("<<", [])
        for source in merged if isinstance(merged, list) else [merged]:
            if not isinstance(source, dict):
                raise yaml.MarkedYAMLError(problem="`<<` can only merge mappings", problem_mark=node.start_mark)
            mapping = {**source, **mapping}
        return mapping


def _read_text(file: Path) -> str:
    """Return a file's text. Windows PowerShell writes UTF-16."""
    is_utf_16 = file.read_bytes().startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    return file.read_text(encoding="utf-16" if is_utf_16 else "utf-8-sig")


def _read_yaml(file: Path) -> dict[str, Any]:
    try:
        content: dict[str, Any] = yaml.load(_read_text(file), _Loader) or {}
    except FileNotFoundError as error:
        raise CommandError(f"{file}: no such file; each stack needs a config file named Pulumi.STACK.yaml") from error
    except yaml.MarkedYAMLError as error:  # its message quotes the line, which may contain a password or a token
        line = error.problem_mark.line + 1 if error.problem_mark else "?"
        raise CommandError(f"{file}: not YAML in UTF-8: line {line}: {error.problem}") from None
    except (yaml.YAMLError, UnicodeError) as error:
        raise CommandError(f"{file}: not YAML in UTF-8: {error}") from error
    if not isinstance(content, dict):
        raise CommandError(f"{file}: must be a YAML mapping")
    return content


def _is_structure(value: object) -> bool:
    """Return whether a value is a list or a map, but not the map that stands for an encrypted value."""
    return isinstance(value, list) or (isinstance(value, dict) and set(value) != {"secure"})


def _has_secret(value: object) -> bool:
    """Return whether a value is encrypted, or has an encrypted part, as from `pulumi config set --secret --path`."""
    if isinstance(value, dict):
        return set(value) == {"secure"} or any(map(_has_secret, value.values()))
    return isinstance(value, list) and any(map(_has_secret, value))


def _as_text(value: object) -> str:
    if _has_secret(value):
        return ENCRYPTED
    if _is_structure(value):
        return json.dumps(value)
    return "" if value is None else str(value).lower() if isinstance(value, bool) else str(value)
