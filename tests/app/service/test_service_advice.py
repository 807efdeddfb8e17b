"""The commands that messages suggest."""

import pytest

from service.advice import add_flags

FLAGS = {"--kubeconfig": "", "--context": "my prod", "--namespace": "shop"}


@pytest.mark.parametrize(
    ("message", "expected"),
    [
        ("run `ha-counter restore latest`.", "run `ha-counter restore latest --context 'my prod' --namespace shop`."),
        ("`kubectl logs a --namespace b`", "`kubectl logs a --namespace b --context 'my prod'`"),
        ("`kubectl exec a -- ls -l`", "`kubectl exec a --context 'my prod' --namespace shop -- ls -l`"),
        ("`pulumi up` or ha-counter status, `ha-counter`", "`pulumi up` or ha-counter status, `ha-counter`"),
    ],
)
def test_commands_get_the_flags_they_lack(message, expected):
    assert add_flags(message, FLAGS) == expected
