"""`make rotate`, while clients count."""

import json

from tests.e2e.commands import copy_of_checkout, counting, make
from tests.e2e.conftest import CLUSTER


def secret_files(system):
    """Return the private keys, certificates and CA certificates of all pods."""
    secrets = json.loads(system.kubectl("get", "secrets", "--field-selector=type=kubernetes.io/tls", "--output=json"))
    return {content for secret in secrets["items"] for content in secret["data"].values()}


def test_rotation_replaces_all_keys_without_failed_request(system, tmp_path):
    before = secret_files(system)

    with counting(system, "make rotate"):
        make("rotate", CLUSTER, copy_of_checkout(tmp_path))

    after = secret_files(system)
    assert (len(after), after & before) == (len(before), set())
