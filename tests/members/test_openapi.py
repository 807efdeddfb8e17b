"""Random requests to a replica, whose responses must match its /openapi.json."""

import subprocess
import sys

import pytest

from tests.members.replica_process import replica_process

pytestmark = pytest.mark.slow

TIMEOUT = 600.0

# Generate no unknown parameters, because the counter ignores them. Accept 412 (the total has reached its limit) and 422
# (the idempotency key was used with another `by`) for valid requests, because a schema can't express these conditions.
CONFIG = """
hooks = "hooks"

[generation]
allow-extra-parameters = false

[checks]
positive_data_acceptance.expected-statuses = ["2xx", 409, 412, 422, 429, "5xx"]
"""

# Generate no idempotency keys like `<key>`, which the document rules out only in words.
HOOKS = """
import schemathesis
from counter.http.idempotency_key import _is_placeholder

@schemathesis.hook
def filter_headers(context, headers):
    return not _is_placeholder(str((headers or {}).get("Idempotency-Key", "")).strip('"'))
"""


def test_responses_match_openapi_description(start_cluster, tmp_path):
    cluster = start_cluster()
    (tmp_path / "schemathesis.toml").write_text(CONFIG)
    (tmp_path / "hooks.py").write_text(HOOKS)
    with replica_process(cluster) as url:
        command = ["schemathesis.cli", "run", f"{url}/openapi.json", "--checks=all", "--max-examples=10", "--seed=1"]
        result = subprocess.run(
            [sys.executable, "-m", *command], cwd=tmp_path, capture_output=True, text=True, timeout=TIMEOUT, check=False
        )
    assert result.returncode == 0, result.stdout + result.stderr
    assert "9 selected / 9 total" in result.stdout
