import shutil

import pytest

from ha_counter.errors import CommandError
from ops import preflight, stack_config
from ops.stack_config import load
from tests.docs.pages import ROOT

PROJECT_FILE = """
name: ha-counter
main: infra/
config:
  context:
    type: string
  namespace:
    type: string
    default: ha-counter
  nodePort:
    type: integer
    default: 30180
"""


@pytest.fixture(autouse=True)
def file(tmp_path, monkeypatch):
    """Create a project with a stack `dev` that sets nothing. Return the stack's file."""
    monkeypatch.setattr(stack_config, "PROJECT_FOLDER", tmp_path)
    (tmp_path / "Pulumi.yaml").write_text(PROJECT_FILE)
    (tmp_path / "Pulumi.dev.yaml").write_text("config:\n")
    return tmp_path / "Pulumi.dev.yaml"


def test_overrides_precede_stack_values_and_defaults(file):
    assert load("dev", {})["namespace"] == "ha-counter"
    file.write_text("config:\n  ha-counter:namespace: of-the-stack\n")

    assert load("dev", {}).values == {"ha-counter:namespace": "of-the-stack", "ha-counter:nodePort": "30180"}
    assert load("dev", {"namespace": "given"})["namespace"] == "given"
    assert load("dev", {})["context"] == "", "it is not set"


@pytest.mark.parametrize("key", ["ha-counter:namespace", "namespace"])
@pytest.mark.parametrize(
    ("value", "text"),
    [
        ("0123456", "0123456"),
        ("3.0", "3.0"),
        ("no", "no"),
        ("TRUE", "true"),
        ('"TRUE"', "TRUE"),
        ('""', ""),
        ("", ""),
        ("null", ""),
        ("{secure: v1:abc}", stack_config.ENCRYPTED),
    ],
)
def test_value_is_read_as_typed(file, key, value, text):
    file.write_text(f"config:\n  {key}: {value}\n")

    assert load("dev", {})["namespace"] == text


def test_keys_are_merged_as_pulumi_does(file):
    """A mapping's own value takes precedence. Otherwise, the first merged mapping that has the key wins."""
    file.write_text("""
one: &one {context: one, namespace: one, nodePort: 1}
two: &two {<<: *one, context: two, namespace: two}
config:
  <<: [*two, *one]
  ha-counter:context: own
""")

    assert load("dev", {}).values == {
        "ha-counter:context": "own",
        "ha-counter:namespace": "two",
        "ha-counter:nodePort": "1",
    }


def test_keys_of_pulumi_and_providers_are_ignored(file):
    file.write_text("config:\n  pulumi:tags: {team: a}\n  aws:region: eu-west-1\n")

    assert set(load("dev", {}).values) == {"ha-counter:namespace", "ha-counter:nodePort"}
    assert stack_config.read_stack_file("dev")["config"] == {"pulumi:tags": {"team": "a"}, "aws:region": "eu-west-1"}


def test_missing_stack_file_is_reported():
    with pytest.raises(CommandError, match=r"Pulumi\.prod\.yaml: no such file"):
        load("prod", {})


@pytest.mark.parametrize("stack", ["", "dev@prod", "my stack", "../dev"])
def test_invalid_stack_name_is_rejected(stack):
    """Otherwise, `dev@prod` in context `a` would have the same state file as `dev` in context `prod@a`."""
    (stack_config.PROJECT_FOLDER / f"Pulumi.{stack.replace('/', '')}.yaml").write_text("config:\n")

    with pytest.raises(CommandError, match="a name has up to 100 letters"):
        load(stack, {})


@pytest.mark.parametrize(
    ("text", "fault"),
    [
        ("config: [", "not YAML"),
        ("config:\n  nodePort: 1\nha-counter:namespace: staging", "`namespace` is at the top level"),
        ("Config:\n  ha-counter:namespace: staging", "`Config` is at the top level"),
        ("config:\n  ha_counter:namespace: staging", "Did you mean `ha-counter:namespace`"),
        ("config: text", "`config` must be a YAML mapping"),
        ("config: {<<: text}", "`<<` can only merge mappings"),
        ("config: {namespace: [a, b]}", "namespace: is a list or a map, and must be a single value"),
        ("config:\n  namespace: a\n  namespace: b", "line 3: namespace is given twice"),
        ("config:\n  namespace: a\n  ha-counter:namespace: b", "line 3: namespace is given twice"),
    ],
)
def test_invalid_stack_file_is_rejected(file, text, fault):
    file.write_text(text)

    with pytest.raises(CommandError, match=fault):
        load("dev", {})


@pytest.mark.parametrize("before", ["", '  "ha-counter:namespace": "old"\n', "  namespace: old\n"])
@pytest.mark.parametrize(("encoding", "newline"), [("utf-8-sig", "\n"), ("utf-16", "\r\n")])
def test_set_value_changes_nothing_else(file, before, encoding, newline):
    file.write_text(f"config:\n{before}  ha-counter:nodePort: 1 # why\n", encoding=encoding, newline=newline)

    stack_config.set_value("dev", "namespace", "new")

    assert file.read_text() == 'config:\n  ha-counter:namespace: "new"\n  ha-counter:nodePort: 1 # why\n'


def test_set_value_leaves_unusual_file_to_user(file):
    file.write_text("config: {}")

    with pytest.raises(CommandError, match=r"add this line below `config:`.*\n  ha-counter:namespace: .new."):
        stack_config.set_value("dev", "namespace", "new")


@pytest.mark.parametrize(
    "lines",
    [
        "clients:\n    shop:\n      tokens: [s3cret\n",
        "clients:\n    shop: {tokens: [s3cret], read: *}\n",
        "clients:\n    shop: {tokens: [s3cret], read: ['*']}\n",
        "client:\n    shop: {tokens: [s3cret]}\n",
        "clients:\n  shop: {tokens: [s3cret]}\n",
        "registry:\n    shop: {tokens: [s3cret]}\n",
        "clients:\n",
    ],
)
def test_invalid_clients_error_does_not_leak_token(file, lines):
    shutil.copy(ROOT / "Pulumi.yaml", file.parent)
    file.write_text(f"config:\n  context: a\n  imageDelivery: load\n  {lines}")

    with pytest.raises(CommandError) as error:
        preflight.check_config(load("dev", {}))

    assert "s3cret" not in str(error.value)
