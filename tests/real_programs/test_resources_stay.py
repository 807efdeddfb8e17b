"""An upgrade must not replace a resource that holds the count.

Pulumi would replace a resource if its URN, provider, name or an immutable input changed.
"""

import json
import sys

import pytest

from tests.e2e.commands import CHECKOUT, checkout_of, run

COMPONENT = """import ha_counter
ha_counter.HaCounter("mine", {"namespace": "a", "context": "b", "registry": "c.example", "platform": "linux/amd64"})
"""

# This script runs in each checkout, and uses that checkout's test helpers.
LIST_RESOURCES = """import json, pathlib, sys
from tests.infra.configs import dev_config
from tests.infra.program_run import run_program
run = run_program({}, program=pathlib.Path(sys.argv[2])) if sys.argv[2:] else run_program(dev_config())
resources = {each.urn: [each.type, each.options.provider, each.inputs] for each in run.resources}
pathlib.Path(sys.argv[1]).write_text(json.dumps(resources))
"""

# The spec fields that can't be changed in place, by kind. None means the whole spec.
IMMUTABLE = {
    "StatefulSet": ("selector", "serviceName", "volumeClaimTemplates", "podManagementPolicy"),
    "PersistentVolume": None,
    "PersistentVolumeClaim": None,
    "Namespace": (),
    "ConfigMap": (),
}


def identities(checkout, folder, *program):
    # PYTHONPATH makes the earlier release's code take precedence over this checkout's, which the virtual environment
    # provides.
    run([sys.executable, "-c", LIST_RESOURCES, str(folder / "list.json"), *program], checkout, PYTHONPATH="infra:app")
    found = {}
    for urn, (type_, provider, inputs) in json.loads((folder / "list.json").read_text()).items():
        kind = type_.rpartition(":")[2]
        if kind in IMMUTABLE:
            metadata, spec, fields = inputs["metadata"], inputs.get("spec", {}), IMMUTABLE[kind]
            fixed = spec if fields is None else {field: spec.get(field) for field in fields}
            found[urn] = (provider, metadata.get("namespace"), metadata.get("name"), fixed)
        elif kind in ("kubernetes", "Stash"):
            found[urn] = inputs
    return found


@pytest.mark.parametrize("is_component", [False, True])
def test_upgrade_keeps_the_resources_with_the_count(tmp_path, is_component):
    (tmp_path / "old").mkdir()
    (tmp_path / "__main__.py").write_text(COMPONENT)
    program = [str(tmp_path)] if is_component else []

    old = identities(checkout_of("21cffe34", tmp_path / "old"), tmp_path, *program)
    new = identities(CHECKOUT, tmp_path, *program)

    assert len(old) > 10
    assert {urn: new.get(urn) for urn in old} == old
