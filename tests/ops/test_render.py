"""The manifests of `make render`, and the diagrams of `make graph`."""

import re
import subprocess
import sys

import pytest
import yaml

from maintenance import diagrams
from ops import render, stack_config
from ops.engine.listing import list_resources
from ops.stack_config import PROJECT_FOLDER

VARIABLE = re.compile(r"\$\{\w+\}")


def rendered(stack, overrides):
    return render.as_stream(list_resources(stack_config.load(stack, overrides)))


def objects(**overrides):
    return list(yaml.safe_load_all(rendered("dev", overrides)))


def test_objects_are_written_after_their_dependencies(listing_of_dev):
    stream = render.as_stream(listing_of_dev)

    items = list(yaml.safe_load_all(stream))
    names = [(item["kind"], item["metadata"]["name"]) for item in items]
    expected_order = [
        ("Namespace", "ha-counter"),
        ("ConfigMap", "etcd-config"),
        ("RoleBinding", "etcd-controller"),
        ("Deployment", "etcd-controller"),
        ("StatefulSet", "etcd"),
        ("Deployment", "counter-deployment"),
    ]
    assert [name for name in names if name in expected_order] == expected_order
    files = render.as_files(listing_of_dev)
    assert [yaml.safe_load(text) for _, text in sorted(files.items())] == items
    [text] = [text for name, text in files.items() if name.endswith("deployment-counter-deployment.yaml")]
    assert text.startswith(
        "# Replace these variables before you apply this file:\n# ${COUNTER_DIGEST}: sha256:... of the image `counter`"
    )


@pytest.mark.parametrize(
    ("stack", "overrides"),
    [
        ("dev", {"registryUser": "somebody", "registryPassword": "hunter2"}),
        ("kind", {}),
        ("dev", {"offsiteUrl": "s3://numbers", "offsiteAccessKeyId": "somebody", "offsiteSecretAccessKey": "hunter2"}),
    ],
)
def test_exactly_the_used_variables_are_explained(stack, overrides):
    """Variables must also survive in values that the program truncates, like image IDs."""
    text = rendered(stack, overrides)

    comments = [line for line in text.splitlines() if line.startswith("# $")]
    explained = [line.removeprefix("# ").partition(":")[0] for line in comments]
    assert sorted(set(VARIABLE.findall(text.partition("\napiVersion")[2]))) == explained
    assert text.partition("\napiVersion")[2].count("${") == len(VARIABLE.findall(text.partition("\napiVersion")[2]))
    assert "aHVudGVyMg" not in text, "the password in base64"
    secrets = [item for item in yaml.safe_load_all(text) if item["kind"] == "Secret"]
    assert all(VARIABLE.fullmatch(value) for secret in secrets for value in secret["data"].values())


@pytest.mark.parametrize(
    ("volume", "of_snapshots"),
    [("server", "Namespace ha-counter-nfs"), ("claim", "PersistentVolumeClaim data-etcd-backup-0")],
)
def test_argo_and_flux_keep_exactly_retained_objects(volume, of_snapshots):
    annotations = {
        f"{item['kind']} {item['metadata']['name']}": item["metadata"].get("annotations", {})
        for item in objects(snapshotVolume=volume)
    }

    for key, value in [
        ("argocd.argoproj.io/sync-options", "Prune=false,Delete=false"),
        ("kustomize.toolkit.fluxcd.io/prune", "disabled"),
        ("kustomize.toolkit.fluxcd.io/ssa", "Merge"),
    ]:
        annotated = {name: each[key] for name, each in annotations.items() if key in each}
        assert annotated == dict.fromkeys(["Namespace ha-counter", "ConfigMap etcd-cluster", of_snapshots], value)
    assert annotations["Namespace ha-counter"]["pulumi.com/patchFieldManager"] == "ha-counter"


@pytest.mark.parametrize(
    ("overrides", "name"),
    [
        ({}, "etcd-snapshots"),
        ({"namespace": "other"}, "etcd-snapshots-other"),
        # Named after the export, as in a real deployment, so that two deployments can't both get a volume for it.
        (
            {"namespace": "other", "snapshotVolume": "export", "snapshotExport": "nas.example.com:/a/b"},
            "etcd-snapshots-nas-example-com-662b7b62",
        ),
    ],
)
def test_volume_is_named_after_namespace_or_export(overrides, name):
    items = objects(**overrides)

    [volume] = [item for item in items if item["kind"] == "PersistentVolume"]
    [claim] = [item for item in items if item["kind"] == "PersistentVolumeClaim"]
    assert volume["metadata"]["name"] == claim["spec"]["volumeName"] == name
    assert volume["spec"]["claimRef"]["name"] == claim["metadata"]["name"] == name


def test_one_namespace_gets_no_cluster_scoped_manifest():
    items = objects(createNamespace="false", snapshotVolume="claim", monitoring="operator")

    assert {item["metadata"].get("namespace") for item in items} == {"ha-counter"}


@pytest.mark.parametrize("namespace", ["1234e56", "089", "0o17", "y"])
def test_text_that_kubectl_would_misread_is_quoted(namespace):
    assert f"namespace: '{namespace}'" in rendered("dev", {"namespace": namespace})


def test_volume_of_a_few_bytes_is_refused(monkeypatch, capsys):
    monkeypatch.setattr(sys, "argv", ["render", "--config=etcdStorage=100"])

    assert render.main() == 1
    output = capsys.readouterr()
    assert (output.out, "etcdStorage is '100': it is too small" in output.err) == ("", True)


def test_fully_configured_stack_needs_no_variables():
    images = {f"{image}Image": f"example.com/{image}:1.0" for image in ("counter", "etcd", "controller", "backup")}
    export = {"snapshotVolume": "export", "snapshotExport": "nas.example.com:/a"}

    text = rendered("dev", {"etcdTls": "false", "imageDelivery": "existing", "registry": "", **images, **export})
    assert text.startswith("apiVersion")
    assert "${" not in text


def test_manifests_are_not_written_among_other_files(tmp_path, listing_of_dev, monkeypatch, capsys):
    monkeypatch.setattr(render, "list_resources", lambda _config: listing_of_dev)

    def run(option, name):
        monkeypatch.setattr(sys, "argv", ["render", option, str(tmp_path / name)])
        return render.main()

    assert run("--file", "all.yaml") == run("--dir", "folder") == 0
    assert (tmp_path / "all.yaml").read_text() == render.as_stream(listing_of_dev)
    written = {file.name: file.read_text() for file in (tmp_path / "folder").iterdir()}
    assert written == render.as_files(listing_of_dev)

    assert run("--dir", "folder") == 1
    assert "is not empty" in capsys.readouterr().err


def test_config_option_overrides_stack_value(monkeypatch, capsys):
    def run(value):
        monkeypatch.setattr(sys, "argv", ["render", f"--config={value}"])
        return render.main()

    assert run("etcdMembers=5") == 0
    assert "etcd4:2379" in capsys.readouterr().out
    assert run("platform=linux/arm64") == 0
    assert "kubernetes.io/arch: arm64" in capsys.readouterr().out
    assert run("etcdmembers=5") == 1
    assert "the nearest are" in capsys.readouterr().err
    with pytest.raises(SystemExit):
        run("etcdMembers")
    assert "'etcdMembers' must be KEY=VALUE" in capsys.readouterr().err
    for key in ("registryPassword", "offsiteSecretAccessKey"):
        with pytest.raises(SystemExit):
            run(f"{key}=sesame")
        error = capsys.readouterr().err
        assert "don't commit that" in error
        assert "sesame" not in error


# The diagrams.


def test_diagrams_in_docs_are_current(listing_of_dev):
    for name, graph in diagrams.graphs(listing_of_dev).items():
        [graph_id] = re.findall(r'^  id="(\w+)"', graph, re.MULTILINE)
        picture = (PROJECT_FOLDER / "docs" / f"{name}.svg").read_text()
        assert f'id="{graph_id}"' in picture, f"{name}.svg is old: run `make graph`"


def test_missing_graphviz_names_its_packages():
    command = [sys.executable, "-m", "maintenance.diagrams"]
    process = subprocess.run(command, env={"PATH": "/nowhere"}, cwd=PROJECT_FOLDER, stderr=subprocess.PIPE, text=True)

    assert process.returncode == 1
    assert process.stderr.startswith("error: there is no `dot` on PATH: install Graphviz (`apt install graphviz`")
