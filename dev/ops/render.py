"""Write the program's Kubernetes manifests as YAML, to read them or to apply them without Pulumi.

This needs no build and no cluster. Values that are known only after a build or a deployment, and secrets, are replaced
by variables like ${COUNTER_DIGEST}, which comments explain.
"""

import argparse
import re
import sys
from pathlib import Path

import yaml

from ha_counter.config.parsing import volume_size_problems
from ha_counter.errors import CommandError
from ops import stack_config
from ops.engine.listing import Listing, list_resources
from ops.engine.program import Json
from tools import files
from tools.arguments import Parser

# Strings that PyYAML would not quote, but that kubectl reads as a number or a boolean: 1234e56, 089, 0o17, y and n.
_AMBIGUOUS = re.compile(r"[-+]?([0-9_.]+(e[-+]?[0-9]+)?|0[obx][0-9a-f_]+)|[yn]", re.IGNORECASE)

# Annotations for objects that outlive a stack. They make Argo CD and Flux keep an object when it is removed from the
# manifests, or when the Application or Kustomization is deleted.
_RETAINED_ANNOTATIONS = {
    "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
    "kustomize.toolkit.fluxcd.io/prune": "disabled",
    # Otherwise Flux removes the fields that kubectl wrote, such as a manual request in the controller's record.
    "kustomize.toolkit.fluxcd.io/ssa": "Merge",
}


class _Dumper(yaml.SafeDumper):
    """A YAML dumper that quotes strings which kubectl would parse as numbers or booleans."""


_Dumper.add_representer(
    str,
    lambda dumper, text: dumper.represent_scalar(
        "tag:yaml.org,2002:str", text, "'" if _AMBIGUOUS.fullmatch(text) else None
    ),
)


def as_stream(listing: Listing) -> str:
    """Return all manifests as one YAML stream, in an order in which they can be applied."""
    manifests = [_as_yaml(item) for item in _manifests(listing)]
    return _variable_comments(listing, "".join(manifests)) + "---\n".join(manifests)


def as_files(listing: Listing) -> dict[str, str]:
    """Return each manifest's YAML, by file name. The names sort in an order in which the files can be applied."""
    texts = {}
    for number, item in enumerate(_manifests(listing), start=1):
        text = _as_yaml(item)
        name = f"{number:02}-{item['kind']}-{item['metadata']['name']}.yaml".lower()
        texts[name] = _variable_comments(listing, text) + text
    return texts


def _manifests(listing: Listing) -> list[Json]:
    """Return the objects, with annotations in place of Pulumi's option `retain_on_delete`."""
    retained = [resource.inputs for resource in listing.resources if resource.options.retainOnDelete]
    return [_annotated_as_retained(item) if item in retained else item for item in listing.objects]


def _annotated_as_retained(item: Json) -> Json:
    annotations = {**item["metadata"].get("annotations", {}), **_RETAINED_ANNOTATIONS}
    return {**item, "metadata": {**item["metadata"], "annotations": annotations}}


def _as_yaml(item: Json) -> str:
    return yaml.dump(item, Dumper=_Dumper, width=120)


def _variable_comments(listing: Listing, text: str) -> str:
    """Return comments that explain the variables in a text."""
    comments = [f"# {name}: {description}\n" for name, description in sorted(listing.variables.items()) if name in text]
    return "".join(["# Replace these variables before you apply this file:\n", *comments]) if comments else ""


def main() -> int:
    parser = Parser(prog="python -m ops.render", description=__doc__)
    destination = parser.add_mutually_exclusive_group()
    destination.add_argument("--file", type=Path, help="write the manifests to this file (default: stdout)")
    destination.add_argument(
        "--dir", type=Path, help="write one file per manifest into this folder, which must be empty or new"
    )
    stack_config.add_arguments(parser)
    return parser.run(_run)


def _run(arguments: argparse.Namespace) -> None:
    if arguments.dir is not None and arguments.dir.exists() and any(arguments.dir.iterdir()):
        raise CommandError(f"{arguments.dir}: is not empty; its files would be mistaken for this stack's manifests")
    config = stack_config.load(arguments.stack, dict(arguments.config))
    listing = list_resources(config)
    # The Pulumi program validates the volume sizes only when it creates a stack.
    if problems := [*volume_size_problems({key: config[key] for key in ("etcdStorage", "snapshotStorage")})]:
        raise CommandError("\n  ".join(["These settings can't be used:", *problems]))
    if arguments.dir is not None:
        for name, text in as_files(listing).items():
            files.write(arguments.dir / name, text)
    elif arguments.file is not None:
        files.write(arguments.file, as_stream(listing))
    else:
        sys.stdout.write(as_stream(listing))


if __name__ == "__main__":
    sys.exit(main())
