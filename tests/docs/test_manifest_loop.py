"""The commands in docs/pulumi.md that apply the manifests of `make render`, with the real `envsubst`."""

import os
import re
import shutil
import subprocess

import pytest

from ops import render, stack_config
from ops.engine.listing import list_resources
from tests.docs.pages import ROOT, blocks

pytestmark = pytest.mark.skipif(not all(map(shutil.which, ["envsubst", "zsh"])), reason="install gettext and zsh")

KUBECTL = """
case "$*" in
  "apply --server-side -f -") cat >> applied.yaml; [ ! -e rejects ] ;;
  "get -f manifests/"??"-service-nfs-service.yaml --output jsonpath={.spec.clusterIP}") cat address ;;
  *) echo "unknown arguments: $*" >&2; exit 2 ;;
esac
"""


@pytest.fixture(scope="module")
def listing():
    return list_resources(stack_config.load("dev", {}))


@pytest.fixture(params=["sh", "bash", "zsh"])
def run_loop(request, tmp_path, install):
    """Return a function that sets every variable, runs the shell code in `before`, and then runs the page's loop.

    The function returns the loop's exit code, its standard error, and everything that it piped to `kubectl apply`.
    """
    install("kubectl", KUBECTL)
    (tmp_path / "address").write_text("10.0.0.7")
    (tmp_path / "applied.yaml").touch()
    (tmp_path / "manifests").mkdir()
    block = blocks(ROOT / "docs" / "pulumi.md", "Manifests")[0]
    loop = re.sub(r"(?m)^[$>] ", "", block[block.rindex("\n$ ") :])

    def run_loop(listing, before=""):
        for name, text in render.as_files(listing).items():
            (tmp_path / "manifests" / name).write_text(text)
        values = {name.strip("${}"): "value" for name in listing.variables if not name.endswith("_IP}")}
        completed = subprocess.run(
            # The loop must not exit the shell into which it was pasted.
            [request.param, "-c", f"{before}{loop}echo $?"],
            env={**os.environ, **values},
            cwd=tmp_path,
            capture_output=True,
            text=True,
            check=True,
        )
        return int(completed.stdout), completed.stderr, (tmp_path / "applied.yaml").read_text()

    return run_loop


def test_loop_applies_all_manifests_with_values(run_loop, listing):
    code, errors, applied = run_loop(listing)

    assert (code, errors) == (0, "")
    assert len(re.findall("(?m)^kind: ", applied)) == len(listing.objects)
    assert "${" not in applied
    assert "server: 10.0.0.7\n" in applied
    assert "ha-counter-counter@value\n" in applied


def test_manifests_without_variables_are_applied(run_loop):
    images = {f"{image}Image": f"example.com/{image}:1.0" for image in ("counter", "etcd", "controller", "backup")}
    export = {"snapshotVolume": "export", "snapshotExport": "nas.example.com:/a"}
    values = {"etcdTls": "false", "imageDelivery": "existing", "registry": "", **images, **export}
    listing = list_resources(stack_config.load("dev", values))

    assert run_loop(listing) == (0, "", "".join(render.as_files(listing).values()))


@pytest.mark.parametrize("mistake", ["unset NAME", "export NAME=", "unset NAME; NAME=not-exported"])
def test_missing_variable_stops_loop_before_any_change(run_loop, listing, mistake):
    code, errors, applied = run_loop(listing, mistake.replace("NAME", "COUNTER_DIGEST"))

    assert (code, applied) == (1, "")
    assert "COUNTER_DIGEST" in errors


def test_missing_address_stops_loop_before_the_volume(run_loop, listing, tmp_path):
    (tmp_path / "address").write_text("")

    code, errors, applied = run_loop(listing)

    assert code == 1
    assert "NFS_SERVICE_IP" in errors
    assert "\nkind: PersistentVolume\n" not in applied


def test_rejected_manifest_stops_loop(run_loop, listing, tmp_path):
    (tmp_path / "rejects").touch()

    code, _, applied = run_loop(listing)

    assert (code, re.findall("(?m)^kind: (.*)", applied)) == (1, ["Namespace"])
