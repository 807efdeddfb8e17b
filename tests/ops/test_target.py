import json
import os
from argparse import ArgumentParser
from hashlib import sha256

import pytest

from ha_counter.errors import CommandError
from local.layout import find_or_create
from ops import stack_config
from ops.target import Target, add_arguments, cluster_of, target_of


def arguments(*words):
    parser = ArgumentParser()
    add_arguments(parser)
    return parser.parse_args(words)


def test_local_cluster_provides_kubeconfig_engine_and_registry():
    with pytest.raises(CommandError, match="there is no local cluster 'e2e': run `make up`"):
        target_of(arguments("--cluster=e2e"))
    layout = find_or_create("e2e")

    overrides = {"context": "e2e", "kubeconfig": "", "registry": "localhost:5001"}
    assert target_of(arguments("--cluster=e2e")) == Target(stack_config.load("dev", overrides), layout)
    assert os.environ["KUBECONFIG"] == str(layout.kubeconfig)
    assert os.environ["DOCKER_HOST"] == f"unix://{layout.docker_socket}"


@pytest.mark.parametrize(
    ("words", "own_context", "expected"),
    [
        (["--context=prod", "--cluster=e2e"], "kind-own", ("prod", "")),
        (["--cluster=e2e"], "kind-own", ("", "e2e")),
        ([], "kind-own", ("kind-own", "")),
        ([], "prod", ("", "ha-counter")),
        ([], "", ("", "ha-counter")),
    ],
)
def test_own_context_is_used_only_for_kind(monkeypatch, words, own_context, expected):
    monkeypatch.setattr(stack_config, "load", lambda *_: {"context": own_context})

    assert cluster_of(arguments(*words)) == expected


@pytest.fixture
def kind_stack(tmp_path, monkeypatch):
    """Create a stack `work` whose file names a kind cluster."""
    for name in ("Pulumi.yaml", "Pulumi.kind.yaml"):
        (tmp_path / name).write_bytes((stack_config.PROJECT_FOLDER / name).read_bytes())
    (tmp_path / "Pulumi.work.yaml").write_text("config:\n  ha-counter:context: kind-work\n")
    monkeypatch.setattr(stack_config, "PROJECT_FOLDER", tmp_path)


@pytest.mark.usefixtures("kind_stack")
def test_deleting_command_rejects_ambiguous_cluster():
    def context_of(*words, deletes=True):
        return target_of(arguments(*words), deletes=deletes).config["context"]

    assert context_of("--stack=work") == "kind-work", "there is no other"
    find_or_create("ha-counter")

    with pytest.raises(CommandError, match="Rerun the command with CONTEXT=kind-work or CLUSTER=ha-counter"):
        context_of("--stack=work")
    assert context_of("--stack=work", deletes=False) == "kind-work"
    assert context_of("--stack=work", "--context=kind-work") == "kind-work"
    assert context_of("--stack=work", "--cluster=ha-counter") == "ha-counter"
    assert context_of("--stack=kind") == "kind-ha-counter"


@pytest.mark.parametrize(
    ("docker_host", "expected"), [("", "unix:///colima.sock"), ("unix:///mine.sock", "unix:///mine.sock")]
)
def test_docker_host_overrides_docker_context(home, monkeypatch, docker_host, expected):
    context = {"Name": "colima", "Metadata": {}, "Endpoints": {"docker": {"Host": "unix:///colima.sock"}}}
    folder = home / ".docker/contexts/meta" / sha256(b"colima").hexdigest()
    folder.mkdir(parents=True)
    (folder / "meta.json").write_text(json.dumps(context))
    (home / ".docker/config.json").write_text('{"currentContext": "colima"}')
    if docker_host:
        monkeypatch.setenv("DOCKER_HOST", docker_host)

    assert target_of(arguments("--context=kind")) == Target(stack_config.load("dev", {"context": "kind"}), None)
    assert os.environ["DOCKER_HOST"] == expected
