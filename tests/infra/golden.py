"""The golden files: all resources that the program registers for the dev stack, and a diff for each other config.

`make golden` regenerates them. To review a change to the program, start with the diff of these files.
"""

import difflib
from pathlib import Path

import yaml

from ops.engine.program import Resource
from tests.infra.configs import CONFIG_NAMES, DEV, config_run
from tests.infra.program_run import ProgramRun, readable_inputs

FOLDER = Path(__file__).parent / "golden"


def golden_text(name: str) -> str:
    """Return the golden text for a config, generated from the current program."""
    dev = _resources(config_run(DEV))
    if name == DEV:
        return "\n".join(dev.values())
    resources = _resources(config_run(name))
    return "".join(
        f"{urn}\n{_changed_lines(dev.get(urn, ''), resources.get(urn, ''))}"
        for urn in sorted({*dev, *resources})
        if dev.get(urn) != resources.get(urn)
    )


def _changed_lines(before: str, after: str) -> str:
    """Return the removed and added lines, or one line for a resource that is removed as a whole."""
    if not after:
        return "- all of it\n"
    lines = difflib.unified_diff(before.splitlines(), after.splitlines(), n=0, lineterm="")
    return "".join(f"{line}\n" for line in lines if not line.startswith(("---", "+++", "@@")))


def _resources(run: ProgramRun) -> dict[str, str]:
    names = {resource.urn: f"{resource.type} {resource.name}" for resource in run.resources}
    return {
        names[resource.urn]: _text(resource, names) for resource in sorted(run.resources, key=lambda each: each.urn)
    }


def _text(resource: Resource, names: dict[str, str]) -> str:
    """Return a resource as YAML: its parent, its dependencies, its options and its inputs."""
    request = resource.options
    options = {
        "in": names.get(request.parent, "the stack"),
        "after": sorted({names[urn] for urn in request.dependencies}),
        "provider": request.provider.split("::")[-2:-1],
        "retained": request.retainOnDelete,
        "hooks": sorted(moment.name for moment, _ in request.hooks.ListFields()),
        "ignored": sorted(request.ignoreChanges),
        "timeouts": [
            f"{event} {timeout}"
            for event in ("create", "update")
            if (timeout := getattr(request.customTimeouts, event))
        ],
        # Leave out the alerting rules, which would duplicate monitoring/rules.yaml.
        "inputs": readable_inputs(resource) if "PrometheusRule" not in resource.type else "alerts",
    }
    content = {names[resource.urn]: {key: value for key, value in options.items() if value}}
    return yaml.safe_dump(content, width=160)


def main() -> None:
    for file in FOLDER.glob("*.txt"):
        file.unlink()
    FOLDER.mkdir(exist_ok=True)
    for name in CONFIG_NAMES:
        (FOLDER / f"{name}.txt").write_text(golden_text(name))
    print(f"{len(CONFIG_NAMES)} golden files are in {FOLDER}; `git diff` shows what changed")


if __name__ == "__main__":
    main()
