"""The installed package, with its lowest allowed dependency versions. For cluster tests, see e2e/test_command.py."""

import os
import re
import subprocess
import sys
import tomllib
from importlib import metadata

import pytest
from packaging.requirements import Requirement

from tests.docs.pages import ROOT, blocks
from tests.installation import install_lowest

# The packages that the tests below need themselves.
TOOLS = ("pytest", "cryptography", "docker", "hypothesis", "obstore", "openapi-spec-validator", "pexpect")

# The tests of the code that is sensitive to dependency versions: the Pulumi program, the component, the Kubernetes
# client, and the replicas.
PROGRAM_TESTS = ["tests/infra/test_golden.py", "tests/infra/test_ha_counter.py", "tests/tools/kube/test_kube.py"]
OTHER_TESTS = [
    "tests/real_programs/test_kubectl.py",
    "tests/cli",
    "tests/app/counter/http",
    "tests/members/test_run.py",
]


@pytest.fixture(scope="module")
def python(tmp_path_factory):
    tools = [f"{name}=={metadata.version(name)}" for name in TOOLS]
    return install_lowest(tmp_path_factory.mktemp("installation"), *tools) / "python"


def test_each_dependency_has_its_lowest_version(python):
    """If another package forces a newer version, the tests below don't verify that dependency's lower bound."""
    dependencies = map(Requirement, tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"])
    bounds = {each.name: [one.version for one in each.specifier if one.operator == ">="] for each in dependencies}
    program = "import importlib.metadata, sys; print(*map(importlib.metadata.version, sys.argv[1:]))"

    installed = subprocess.check_output([python, "-c", program, *bounds], text=True).split()

    assert {name: [version] for name, version in zip(bounds, installed, strict=True)} == bounds


@pytest.mark.parametrize(
    "tests", [PROGRAM_TESTS, pytest.param(OTHER_TESTS, marks=pytest.mark.long)], ids=["program", "others"]
)
def test_product_works_with_lowest_versions(python, tests, real_environment):
    """The schema for other languages is left out, because infra/component has pinned versions."""
    pytest_command = [python, "-m", "pytest", "--quiet", "-pno:cacheprovider", "-k", "not component_schema"]
    checkout = {"PYTHONPATH": os.pathsep.join(str(ROOT / folder) for folder in ("infra", "app", "dev", "."))}
    subprocess.run([*pytest_command, *tests], cwd=ROOT, env=real_environment | checkout, check=True)


def test_mypy_accepts_outputs_where_docs_allow_them(python, tmp_path):
    examples = [block for block in blocks(ROOT / "docs/pulumi.md", "In a program of yours") if "import" in block]
    wrong = 'HaCounter("a", {"namespace": pulumi.Output.secret("a"), "etcd_members": pulumi.Output.secret(3)})'
    for number, example in enumerate([*examples, f"import pulumi\nfrom ha_counter import HaCounter\n{wrong}"]):
        (tmp_path / f"example{number}.py").write_text(example)

    mypy = [sys.executable, "-m", "mypy", f"--python-executable={python}", "."]
    output = subprocess.run(mypy, cwd=tmp_path, capture_output=True, text=True, check=False).stdout

    assert "Output" in "".join(examples)
    assert re.findall(r'(?m)^(\S+): error: .* item "(\w+)"|^.*: error: ', output) == [
        (f"example{len(examples)}.py:3", "etcd_members")
    ], output


@pytest.fixture(scope="module")
def real_environment():
    """Return the environment with the user's real home directory, whose cache has the binaries that the tests need."""
    return dict(os.environ)
