"""`make up` with a stack whose file names a kind context. The tests that run kind are in tests/real_programs."""

import pytest

from ha_counter.errors import CommandError
from ops import kind


@pytest.mark.parametrize(("installed", "missing"), [("docker", "kind"), ("kind", "docker")])
def test_missing_program_is_named(install, monkeypatch, installed, missing):
    monkeypatch.setenv("PATH", str(install(installed, accepts=()).parent))

    with pytest.raises(
        CommandError, match=f"needs `{missing}` on PATH: install it, or .* `make up CONTEXT=name STACK="
    ):
        kind.up("kind-try", "")
