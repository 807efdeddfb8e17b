"""Fixtures for one shared deployment on a dedicated local cluster, which is created and destroyed with `make`."""

import fcntl
import os
import sys
from pathlib import Path

import pytest

from chaos.system import System, delete_state
from ha_counter.errors import CommandError
from local.layout import STATE_ROOT, find_layout
from ops.target import local_target
from tests.e2e import browser
from tests.e2e.commands import CHECKOUT, make, run
from tests.e2e.host import differences, host_state
from tests.time_limit import skip_after
from tools.folders import cache_root
from tools.waiting import wait_for

CLUSTER = "ha-counter-test"

# The order in which the test files, and two individual tests, run. Those in ALWAYS run regardless of the time limit.
# All others are skipped once MINUTES have passed.
ALWAYS = (
    *("test_walk_through", "test_losses", "test_command", "test_cluster_loss", "test_upgrades"),
    "test_tokens_lock_out_strangers_and_removed_clients",
    "test_runbook_raises_counters_after_lost_increments",
)
AS_TIME_ALLOWS = (
    *("test_production", "test_up_again", "test_recovery", "test_placement", "test_access", "test_neighbors"),
    *("test_growth", "test_company_cluster", "test_clients", "test_page", "test_manifests"),
)
# This file runs last, because it leaves the deployment with a CA that differs from the one in this checkout's config.
LAST = "test_rotation"

HERE = Path(__file__).parent


def _listed_name(item):
    return item.name if item.name in ALWAYS else item.path.stem


def pytest_collection_modifyitems(items):
    order = [*ALWAYS, *AS_TIME_ALLOWS]

    def place(item):
        if item.path.parent != HERE:
            return -1  # tests/control_plane comes first: it needs no local cluster
        name = _listed_name(item)
        return order.index(name) if name in order else len(order) + (name == LAST)

    items.sort(key=place)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    if _listed_name(item) not in ALWAYS:
        skip_after(share=1)


@pytest.fixture(scope="session")
def host_before():
    """Return the state of this machine before `make up`.

    The packages and binaries that `make destroy` keeps for the next cluster are installed first, so that they don't
    count as leftovers.
    """
    if sys.platform != "linux" or os.geteuid() != 0:
        pytest.skip("a local cluster needs Linux and root")
    with (cache_root() / "e2e.lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            pytest.exit("another run of these tests is in progress on this machine; wait until it ends", 1)
        make("destroy", CLUSTER, YES="1")  # clean up after an aborted run
        delete_state("dev", CLUSTER)
        run([str(CHECKOUT / ".venv/bin/python"), "-m", "local", "build"])
        browser.install()
        yield host_state(CLUSTER)


@pytest.fixture(scope="session")
def up_output(host_before):
    """Return what the first `make up` prints. After the tests, `make destroy` must leave nothing."""
    try:
        yield make("up", CLUSTER)
    finally:
        make("destroy", CLUSTER, YES="1")
    assert differences(host_before, host_state(CLUSTER)) == {}
    assert not (STATE_ROOT / CLUSTER).exists()


@pytest.fixture(scope="session")
def system(up_output):
    layout = find_layout(CLUSTER)
    return System(local_target("dev", layout), port=int(make("output", CLUSTER)))


@pytest.fixture
def stranger(system):
    """Return an unrelated pod in the namespace `default`, which runs an HTTP server."""
    default_namespace = system.in_namespace("default")
    image = system.pods("counter")[0]["spec"]["containers"][0]["image"]
    labels = "--labels=app.kubernetes.io/name=stranger"
    default_namespace.kubectl(
        "run", "stranger", f"--image={image}", labels, "--command", "--", "python", "-m", "http.server", "9000"
    )
    try:
        yield wait_for("the stranger", lambda: default_namespace.ready_pods("stranger"))[0]
    finally:
        default_namespace.kubectl("delete", "pod", "stranger", "--now")


@pytest.fixture(autouse=True)
def healthy_system(system, request):
    """Wait until the system is healthy before each test, and fail a test that leaves counting on hold.

    If the wait takes too long, end the run, because all other tests would wait, too.
    """
    try:
        system.wait_until_healthy()
    except CommandError:
        request.session.shouldfail = "the system is not healthy"
        raise
    yield
    if hold := system.read_hold():
        system.resume()  # for the next test
        pytest.fail(f"counting is on hold after the test: {hold}")
