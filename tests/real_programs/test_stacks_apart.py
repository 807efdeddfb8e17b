"""A command for one stack must not affect another, even if their contexts are the same or have similar names."""

import sys

import pytest

from ha_counter.kube.objects import namespace_object
from ops import stack, target
from ops.engine.objects import FIELD_MANAGER
from tests.real_programs.pulumi_project import files_below
from tests.tools.in_memory_kube import InMemoryKube

CONTEXTS = {"stack-1": "a", "stack-2": "a", "stack-3": "a/b"}


def test_stacks_do_not_affect_each_other(project, home, monkeypatch):
    def files_except(name):
        return {file: content for file, content in files_below(home / ".local").items() if name not in str(file)}

    kubes = {context: InMemoryKube() for context in CONTEXTS.values()}
    monkeypatch.setattr(target, "Kube", lambda context, _: kubes[context])
    for name, context in CONTEXTS.items():
        project.stack_file(name).write_text(f"config:\n  ha-counter:namespace: {name}\n")
        kubes[context].apply(namespace_object(name), FIELD_MANAGER)
        project.import_state(project.cli(name, context))

    for name, context in CONTEXTS.items():
        others = files_except(name)
        project.cli(name, context).up()
        assert files_except(name) == others

        words = ["stack", "destroy", f"--stack={name}", f"--context={context}", "--engine=pulumi", "--yes"]
        monkeypatch.setattr(sys, "argv", words)
        assert stack.main() == 0
        assert files_below(home / ".local") == others, "the state contains the stack's keys, and must be deleted"
        project.import_state(project.cli(name, context))

    assert {context: kube.deleted for context, kube in kubes.items()} == {
        "a": ["Namespace stack-1", "Namespace stack-2"],
        "a/b": ["Namespace stack-3"],
    }


@pytest.mark.parametrize(
    "context", ["a/b", "{folder}/api-crc-testing:6443/kubeadmin", "..", "arn:aws:eks:1:cluster/a", "other #1/admin"]
)
def test_state_stays_in_own_folder_for_any_context(project, home, tmp_path, context):
    cli = project.cli("dev", context.format(folder=tmp_path))
    cli.down()

    states = home / ".local/state/ha-counter"
    [folder] = (states / "pulumi").iterdir()
    assert (folder / ".pulumi/stacks/ha-counter/dev.json").exists()
    assert cli.config.state_file.parent == states / "deployments"


def test_state_folders_of_previous_versions_are_found(project, home, tmp_path):
    states = home / ".local/state/ha-counter"
    for context, previous in {"a/b": states / "pulumi/a/b", str(tmp_path / "c"): tmp_path / "c"}.items():
        previous.mkdir(parents=True)
        (previous / "Pulumi.dev.yaml").write_text("config: {}\n")
        project.cli("dev", context).down()
        assert (previous / ".pulumi/stacks/ha-counter/dev.json").exists()
