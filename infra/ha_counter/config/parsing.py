"""Reading the settings from a stack's config, or from the component's arguments."""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from difflib import get_close_matches
from functools import partial
from typing import cast, get_type_hints

import pulumi
import yaml
from pulumi.runtime.config import CONFIG, get_config_env

from ha_counter.config.args import HaCounterArgs
from ha_counter.config.clients import Client, client_problems, parse_clients
from ha_counter.config.conflicts import conflicts, rehearsal_on_export, required_bucket_keys, required_keys
from ha_counter.config.durations import Seconds, parse_duration
from ha_counter.config.keys import KEYS, MIN_STORAGE, clean
from ha_counter.config.quantities import parse_quantity
from ha_counter.config.rules import as_text, parse_annotations
from ha_counter.config.settings import Settings, config_key
from ha_counter.source import SOURCE

_MUST_BE_PLAIN = "it decides which resources or pods exist, so it must be a plain value, as `config.require` returns it"

_PARSERS: Mapping[type, Callable[[str], object]] = {
    int: int,
    Seconds: parse_duration,
    bool: lambda text: text == "true",
    dict[str, str]: parse_annotations,
    dict[str, Client]: parse_clients,
}


def from_config(project: str | None = None) -> Settings:
    """Read the stack's config. `context` is required, so that nothing is deployed to the wrong cluster by accident.

    Raises pulumi.RunError as `add_defaults` does.
    """
    config = pulumi.Config(project)
    # Collect all keys that are set, to report misspelled ones. Pulumi ignores those, and its Config can't list keys.
    keys = [key.removeprefix(f"{config.name}:") for key in {**get_config_env(), **CONFIG.get()}]
    return _parse({key: config.get(key) for key in keys if ":" not in key}, required=["context"])


def add_defaults(args: HaCounterArgs) -> Settings:
    """Return all settings, with defaults for the omitted ones.

    Raises pulumi.RunError with a list of all problems. Each problem names the key, its value and what is allowed.

    Outputs stay Outputs (see `outputs.py`). Each one is validated separately, as soon as its value is known.
    """
    return _parse({config_key(name): value for name, value in args.items() if value is not None}, required=[])


def _has_output(value: object) -> bool:
    if isinstance(value, Mapping | list | tuple):
        return any(map(_has_output, value.values() if isinstance(value, Mapping) else value))
    return isinstance(value, pulumi.Output)


def _parse(given: Mapping[str, object], required: Sequence[str]) -> Settings:
    schema = yaml.safe_load((SOURCE / "Pulumi.yaml").read_text(encoding="utf-8"))["config"]
    texts = {key: entry["default"] for key, entry in schema.items()}
    texts |= {key: clean(key, as_text(value)) for key, value in given.items() if not _has_output(value)}
    outputs = {key: value for key, value in given.items() if _has_output(value)}
    invalid = {key: _problems(key, texts.get(key, "")) for key in texts | outputs}
    valid = {key: text for key, text in texts.items() if not invalid[key] and key not in outputs}
    required = [*required, *required_keys(valid), *required_bucket_keys(texts, outputs)]
    if problems := [
        *(f"{key} is an Output: {_MUST_BE_PLAIN}" for key in outputs if key in KEYS and KEYS[key].is_structural),
        *(problem for problems_of_key in invalid.values() for problem in problems_of_key),
        *_missing(valid, required),
        *conflicts(valid, required),
    ]:
        raise _settings_error(problems)
    settings: dict[str, object] = {}
    for name, type_ in get_type_hints(Settings).items():
        key, parse = config_key(name), _PARSERS.get(type_, str)
        if key in outputs:
            parse_output = partial(_parse_output, key, parse, required, valid)
            settings[name] = pulumi.Output.from_input(outputs[key]).apply(parse_output)
        else:
            settings[name] = parse(texts[key])
    return cast(Settings, settings)


def _parse_output(
    key: str, parse: Callable[[str], object], required: Sequence[str], plain_texts: Mapping[str, str], value: object
) -> object:
    """Validate and parse an Output's resolved value. Raises pulumi.RunError, whose message never quotes a secret."""
    text = clean(key, as_text(value))
    if problems := [*_problems(key, text), *_missing({key: text}, required)]:
        if key != "clients":  # messages about `clients` never quote a token
            problems = [f"{key} is an Output with an invalid value: it must be {KEYS[key].rule.allowed}"]
        raise _settings_error(problems)
    if problems := [*rehearsal_on_export({**plain_texts, key: text})]:
        raise _settings_error(problems)
    return parse(text)


def volume_size_problems(texts: Mapping[str, str]) -> Iterator[str]:
    """Yield a problem for each volume below the minimum size.

    This is separate from the other rules, because stacks from earlier releases may have smaller volumes.
    """
    for key, text in texts.items():
        if key.endswith("Storage") and parse_quantity(text) < parse_quantity(MIN_STORAGE):
            yield f"{key} is {text!r}: {KEYS[key].rule.reason(text)}"


def _settings_error(problems: Sequence[str]) -> pulumi.RunError:
    return pulumi.RunError("\n  ".join(["These settings can't be used:", *problems]))


def _problems(key: str, text: str) -> list[str]:
    """Return a message for each reason why a setting is invalid, regardless of the other settings."""
    if key not in KEYS:
        nearest = " and ".join(get_close_matches(key, KEYS, n=2, cutoff=0))
        return [f"{key} is not a setting; the nearest are {nearest}, and Pulumi.yaml lists all"]
    if key == "clients":
        return [*client_problems(text)]
    rule = KEYS[key].rule
    if key == "registry" and not rule.accepts(text) and rule.accepts(text.lower()):
        return [f"registry is {text!r}: it must be {text.lower()!r}, because image names can't have capital letters"]
    # Don't quote values that may contain a secret. Users may put access keys into a bucket URL, before an @ or after a
    # ?, or pass a CA's private key instead of its certificate.
    may_be_secret = KEYS[key].is_secret or (key.startswith("offsite") and re.search("[@?]|-----BEGIN", text))
    return [] if rule.accepts(text) else [f"{key} is {'invalid' if may_be_secret else repr(text)}: {rule.reason(text)}"]


def _missing(texts: Mapping[str, str], required: Iterable[str]) -> Iterator[str]:
    for key in dict.fromkeys(required):
        if texts.get(key) == "":
            problem = f"{key} is not set: it must be {KEYS[key].rule.allowed}"
            if key == "registry" and texts.get("imageDelivery") == "push":
                problem += ". With kind, k3d or minikube, you can set imageDelivery to load instead"
            yield problem
