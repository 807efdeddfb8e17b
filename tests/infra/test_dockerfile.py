"""The Dockerfile, its build context and its base images."""

import re

import pytest
from docker.utils.build import exclude_paths

from ha_counter.names import Workload
from tests.infra.program_run import ROOT
from tools import etcd_programs

DOCKERFILE = (ROOT / "Dockerfile").read_text()
BASES = dict(re.findall(r"^ARG (\w+_IMAGE)=(\S+)$", DOCKERFILE, re.MULTILINE))
COPIED = re.findall(r"^COPY (?!--from)(?:--\S+ )*(\S+) \S+$", DOCKERFILE, re.MULTILINE)


@pytest.fixture(scope="module")
def context():
    """The files in the build context."""
    patterns = [line for line in (ROOT / ".dockerignore").read_text().splitlines() if not line.startswith("#")]
    return sorted(name for name in exclude_paths(str(ROOT), patterns) if (ROOT / name).is_file())


def test_every_workload_has_build_target():
    stages = re.findall(r"^FROM \S+ AS (\S+)$", DOCKERFILE, re.MULTILINE)

    assert {workload.image for workload in Workload} <= set(stages)


def test_release_label_is_last_layer():
    """If the label came earlier, each release would rebuild all layers after it."""
    last_lines = "ARG RELEASE\nLABEL org.opencontainers.image.version=$RELEASE"
    stages = re.split(r"^FROM \S+ AS ", DOCKERFILE, flags=re.MULTILINE)

    labeled = {stage.split("\n")[0] for stage in stages if stage.rstrip().endswith(last_lines)}
    assert labeled == {workload.image for workload in Workload}
    assert DOCKERFILE.count(last_lines) == len(labeled)


@pytest.mark.parametrize("source", COPIED)
def test_build_context_has_all_copied_files(source, context):
    path = ROOT / source
    files = [path] if path.is_file() else [file for file in path.rglob("*") if file.suffix not in ("", ".pyc")]

    assert files
    assert {str(file.relative_to(ROOT)) for file in files} <= set(context)


def test_build_context_has_no_other_files(context):
    others = [name for name in context if not any(name.startswith(source) for source in COPIED)]

    assert others == [".dockerignore", "Dockerfile"]


def test_arguments_name_all_base_images():
    stages = re.findall(r"^FROM \S+ AS (\S+)$", DOCKERFILE, re.MULTILINE)
    bases = set(re.findall(r"^FROM (\S+) AS ", DOCKERFILE, re.MULTILINE)) - set(stages)

    assert bases == {f"${{{argument}}}" for argument in BASES}


def test_base_images_are_named_only_in_dockerfile():
    names = "|".join(re.escape(image.partition(":")[0]) for image in BASES.values())
    folders = ("app", "dev", "docs", "infra", "tools")
    files = [*ROOT.iterdir(), *(file for folder in folders for file in (ROOT / folder).rglob("*"))]
    readable = [file for file in files if file.suffix in {".py", ".md", ".yaml", ".toml"}]

    assert [file for file in readable if re.search(rf"\b({names}):[\w.]*\d", file.read_text())] == []


def test_etcd_image_has_version_of_local_build():
    version = BASES["ETCD_IMAGE"].rpartition(":")[2]
    assert f"go.etcd.io/etcd/server/v3 {version} " in (etcd_programs.MODULE / "go.mod").read_text()
