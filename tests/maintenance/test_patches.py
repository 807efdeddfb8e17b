import json
import re
import subprocess
import sys
from compression import zstd

import pytest

from controller.facts import PREVIOUS_ETCD
from local import conda_forge
from local.cluster.images import dockerfile_image
from local.conda_forge import Pin
from maintenance.patches import conda_packages, upgraded_go_mod
from tests.app.fake_http_server import Answer, FakeHttpServer
from tests.members.healing.scenarios import PREVIOUS_ETCD_MODULE

GO_MOD = """\
require (
	go.etcd.io/etcd/server/v3 v3.34.4
	k8s.io/api v0.34.4
	k8s.io/kubernetes v1.34.4
	k8s.io/utils v0.34.40 // indirect
)
replace k8s.io/api => k8s.io/api v0.34.4
"""


def test_related_modules_are_upgraded_together():
    assert (
        upgraded_go_mod(GO_MOD, "k8s.io/", "v1.34.4", "v1.34.10")
        == """\
require (
	go.etcd.io/etcd/server/v3 v3.34.4
	k8s.io/api v0.34.10
	k8s.io/kubernetes v1.34.10
	k8s.io/utils v0.34.40 // indirect
)
replace k8s.io/api => k8s.io/api v0.34.10
"""
    )


@pytest.fixture
def channel(monkeypatch, tmp_path):
    """Pin `go` and `kind`, and serve an index in which only `go` has newer versions."""
    builds = [
        ("go", "1.26.10", "plain_0", []),
        ("go", "1.26.10", "plain_1", []),
        ("go", "1.26.10", "cgo_2", ["libgcc"]),
        ("go", "1.26.9", "plain_0", []),
        ("go", "1.27.0", "plain_0", []),
        ("go", "1.28rc1", "plain_0", []),
        ("kind", "0.30.0", "plain_0", []),
        ("other", "1.26.11", "plain_0", []),
    ]
    records = {
        f"{name}-{version}-{build}.conda": {"name": name, "version": version, "build": build, "depends": depends}
        | {"build_number": int(build[-1]), "sha256": f"hash of {version}"}
        for name, version, build, depends in builds
    }
    pins = {"go": vars(Pin("1.26.3", "plain_0", "old")), "kind": vars(Pin("0.31.0", "plain_0", "old"))}
    monkeypatch.setattr(conda_forge, "PINS", tmp_path / "pins.json")
    conda_forge.PINS.write_text(json.dumps(pins))
    with FakeHttpServer() as server:
        index = json.dumps({"packages": {}, "packages.conda": records})
        server.answers["GET /repodata.json.zst"] = Answer(zstd.compress(index.encode()))
        monkeypatch.setattr(conda_forge, "CHANNEL", server.url)
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        yield


@pytest.mark.usefixtures("channel")
def test_newest_patch_and_release_are_listed(capsys):
    before = conda_forge.pins()

    conda_packages(upgrade=False)

    assert capsys.readouterr().out == "conda-forge: go 1.26.3 [1.26.10, 1.27.0]\n"
    assert conda_forge.pins() == before


@pytest.mark.usefixtures("channel")
def test_upgrade_pins_only_newer_patches():
    before = conda_forge.pins()

    conda_packages(upgrade=True)

    assert conda_forge.pins() == before | {"go": Pin("1.26.10", "plain_1", "hash of 1.26.10")}


def test_go_error_is_reported(install):
    install("go", '[ "$1" = version ] && echo go1.27', accepts=["version", "env GOHOSTOS GOHOSTARCH"])
    command = [sys.executable, "-m", "maintenance.patches", "outdated", "go"]

    assert subprocess.run(command, stderr=subprocess.PIPE, text=True).stderr.startswith("error: `")


def test_previous_etcd_is_one_minor_version_older():
    """Otherwise, an upgrade of etcd can't be undone. The comment on `PREVIOUS_ETCD` explains why."""
    deployed = re.search(r"v3\.(\d+)", dockerfile_image("ETCD_IMAGE"))
    assert (3, int(deployed[1]) - 1) == PREVIOUS_ETCD
    assert f"go.etcd.io/etcd/server/v3 v3.{PREVIOUS_ETCD[1]}." in (PREVIOUS_ETCD_MODULE / "go.mod").read_text()
