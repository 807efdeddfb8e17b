"""The files of stacks whose contexts have similar names. tests/real_programs has the tests with the Pulumi CLI."""

from pathlib import Path

from ops.stack_config import StackConfig
from tools.folders import path_component


def test_state_files_of_previous_versions_are_found(home):
    states = home / ".local/state/ha-counter"
    for name in ("s1@a/b.json", "s2@a/b.tls.json"):  # the first `make up` of s2 was interrupted
        file = states / "deployments" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch()
        config = StackConfig(home, name[:2], {"ha-counter:context": "a/b"})
        assert file in (config.state_file, config.certificates_file)


def test_different_names_give_different_path_components():
    names = ["a/b", "a%2Fb", "a", ".", "..", "%2E", "/a", "a/"]
    components = [path_component(name) for name in names]
    assert len({*components}) == len(names)
    assert all(Path("/x", each).resolve().parent == Path("/x") for each in components)
