"""The manual's clients and recipes return the right number, or fail with a message.

Each one runs as printed against a real replica: in forked workers, in threads, and behind a proxy that misbehaves.
"""

import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing
from dataclasses import dataclass

import pytest
import requests

from tests.docs.pages import ROOT, blocks, recipe
from tests.members.cluster import TIMEOUT
from tests.members.misbehaving_proxy import FAULTS, misbehaving_proxy, redirect_to
from tests.members.replica_process import replica_process

ADDRESS = "http://127.0.0.1:30180"
ORDERS = 100

PYTHON, BASH, NODE = (sys.executable, "-c"), ("bash", "-euo", "pipefail", "-c"), ("node", "--input-type=module", "-e")
NO_WAITING = {PYTHON: "import time; time.sleep = lambda _: None", BASH: "sleep() { :; }", NODE: ""}

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(
        not all(map(shutil.which, ["curl", "node", "uuidgen"])),
        reason="install curl, Node.js and uuidgen, or run `make promtool` as root",
    ),
]


@dataclass(frozen=True)
class Example:
    """A code block of the manual, and how a program uses it.

    Attributes:
        counter: The counter that the code increments.
        take: Code that defines the function `take`, which returns the idempotency key and the number of an order.
        first_call: Code that takes a number, if the block itself takes none.
    """

    interpreter: tuple[str, ...]
    code: str
    counter: str
    take: str
    first_call: str = ""


PYTHON_CLIENT, BASH_CLIENT = blocks(ROOT / "docs/clients.md", "A client to copy")
URL = f"{ADDRESS}/increment/orders"
CLIENTS = {
    "Python client": Example(
        PYTHON,
        PYTHON_CLIENT,
        "orders",
        take=f"def take(order): return order, increment('{URL}', order)",
        first_call=f"print(increment('{URL}'))",
    ),
    "bash client": Example(
        BASH,
        BASH_CLIENT,
        "orders",
        take=f'take() {{ echo "$1 $(increment {URL} "$1")"; }}',
        first_call=f"increment {URL}",
    ),
}

TAKE_ORDER = """
def take(order, series=%r):
    add_order(order, series)
    number_orders(series)
    return execute("SELECT idempotency_key, number FROM orders WHERE item = ?", order)[0]
"""
RECIPES = {
    heading: Example(interpreter, recipe(heading), counter, take)
    for heading, interpreter, counter, take in [
        ("No gaps", PYTHON, "orders", TAKE_ORDER % "orders"),
        ("Sell 500 tickets", PYTHON, "tickets", "def take(order): return order, sell(order, returned=0)"),
        ("A series for each year", PYTHON, "invoices-2026", TAKE_ORDER % "invoices-2026"),
        ("Continue an old count", PYTHON, "orders", "def take(order): return order, order_number(order)"),
        ("JavaScript", NODE, "orders", "const take = async (order) => `${order} ${await orderNumber(order)}`;"),
    ]
}
EXAMPLES = CLIENTS | RECIPES

# Code that calls `take` for many orders at the same time, and prints a line for each.
IN_POOL = f"""
import multiprocessing.pool
with %s as pool:
    for key, number in pool.map(take, [f"at-once-{{n}}" for n in range({ORDERS})], chunksize=1):
        print(key, number)
"""
AT_ONCE = {
    PYTHON: {
        "forked workers": IN_POOL % 'multiprocessing.get_context("fork").Pool(4)',
        "threads": IN_POOL % "multiprocessing.pool.ThreadPool(8)",
    },
    BASH: {"subshells": f"for n in {{1..{ORDERS}}}; do take at-once-$n & ((n % 10)) || wait; done"},
    NODE: {"promises": f"for (let n = 0; n < {ORDERS}; n++) take(`at-once-${{n}}`).then(console.log);"},
}


@pytest.fixture
def replica(own_cluster):
    """Return the URL of a replica that has neither counters nor idempotency keys yet."""
    for prefix in ("n/", "k"):
        own_cluster.etcdctl("del", "--prefix", prefix)
    with replica_process(own_cluster) as url:
        yield url


@pytest.fixture
def proxy(replica):
    with misbehaving_proxy(replica) as proxy:
        yield proxy


@pytest.fixture
def run(tmp_path):
    """Return a function that runs an example and some code after it, with `url` as the counter's address."""

    def run(example, url, *endings):
        program = "\n".join([NO_WAITING[example.interpreter], example.code, *endings]).replace(ADDRESS, url)
        command = [*example.interpreter, program]
        return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=TIMEOUT)

    return run


def value_of(replica, counter, key):
    """Return the value that the counter has stored for an idempotency key."""
    url = f"{replica}/increment/{counter}?limit=0"
    return requests.post(url, headers={"Idempotency-Key": key}, timeout=TIMEOUT).json()["value"]


def stored_numbers(folder):
    """Return the numbers that a recipe has stored in its database, if it has one."""
    with closing(sqlite3.connect(folder / "shop.db")) as database:
        tables = database.execute("SELECT name FROM sqlite_master WHERE type = 'table'").fetchall()
        return [number for [table] in tables for [number] in database.execute(f"SELECT number FROM {table}") if number]


@pytest.mark.parametrize(
    ("name", "workers"), [(name, workers) for name, each in EXAMPLES.items() for workers in AT_ONCE[each.interpreter]]
)
def test_concurrent_calls_get_their_own_numbers(run, replica, name, workers):
    example = EXAMPLES[name]
    completed = run(example, replica, example.first_call, example.take, AT_ONCE[example.interpreter][workers])

    assert completed.returncode == 0, completed.stderr
    numbers = {key: int(number) for key, number in map(str.split, completed.stdout.splitlines()[-ORDERS:])}
    assert numbers == {key: value_of(replica, example.counter, key) for key in numbers}
    assert sorted(numbers.values()) == [min(numbers.values()) + n for n in range(ORDERS)]


@pytest.mark.parametrize("name", CLIENTS)
def test_client_retries_each_fault_of_proxy(run, proxy, own_cluster, name):
    own_cluster.etcdctl("put", "n/orders", "4710")
    proxy.faults += FAULTS.values()
    completed = run(CLIENTS[name], proxy.url, CLIENTS[name].first_call)

    assert (completed.returncode, completed.stdout) == (0, "4711\n")
    assert proxy.keys == [proxy.keys[0]] * (len(FAULTS) + 1)
    assert completed.stderr.count("retrying: ") == len(FAULTS)
    assert "retrying: status 502 Bad Gateway" in completed.stderr


@pytest.mark.parametrize("name", CLIENTS)
def test_client_gives_up_after_600_retries(run, proxy, name):
    proxy.faults += [FAULTS["login page"]] * 1000
    completed = run(CLIENTS[name], proxy.url, CLIENTS[name].first_call)

    assert (completed.returncode, completed.stdout, len(proxy.keys)) == (1, "", 601)
    assert "status 200 <h1>Sign in</h1>" in completed.stderr.strip().splitlines()[-1]


@pytest.mark.parametrize("name", CLIENTS)
def test_client_stops_at_redirect(run, proxy, name):
    proxy.faults += [redirect_to(proxy.url.replace("http:", "https:"))] * 2
    completed = run(CLIENTS[name], proxy.url, CLIENTS[name].first_call)

    assert (completed.returncode, completed.stdout, len(proxy.keys)) == (1, "", 1)
    assert "status 301" in completed.stderr


@pytest.mark.parametrize("name", CLIENTS)
@pytest.mark.parametrize(
    ("url", "key"),
    [(URL, ""), (URL, " "), ("htp://127.0.0.1/increment", "a"), ("http://127.0.0.1:port/increment", "a"), ("", "a")],
)
def test_client_does_not_retry_mistake(run, replica, name, url, key):
    client = CLIENTS[name]
    call = f"increment('{url}', '{key}')" if client.interpreter == PYTHON else f"increment '{url}' '{key}'"
    completed = run(client, replica, call)

    assert (completed.returncode, completed.stdout) == (1, "")
    assert completed.stderr
    assert "retrying" not in completed.stderr


@pytest.mark.parametrize("name", RECIPES)
def test_recipe_fails_at_each_fault_of_proxy(run, proxy, own_cluster, tmp_path, name):
    example = RECIPES[name]
    own_cluster.etcdctl("put", f"n/{example.counter}", "100")  # so that a value has digits to lose
    for fault_name, fault in (FAULTS | {"redirect": redirect_to(f"{proxy.url}/")}).items():
        proxy.faults = [fault]
        completed = run(example, proxy.url)

        assert proxy.faults == [], fault_name
        assert (completed.returncode, completed.stdout, stored_numbers(tmp_path)) == (1, "", []), fault_name
        assert "Error" in completed.stderr or "RemoteDisconnected" in completed.stderr, fault_name
    assert run(example, proxy.url).returncode == 0


@pytest.mark.parametrize(("name", "parameter"), [("Sell 500 tickets", "`limit`"), ("Continue an old count", "`above`")])
def test_recipe_notices_dropped_parameter(run, proxy, own_cluster, name, parameter):
    own_cluster.etcdctl("put", f"n/{RECIPES[name].counter}", "500")
    proxy.drops_query = True
    completed = run(RECIPES[name], proxy.url)

    assert (completed.returncode, completed.stdout) == (1, "")
    assert parameter in completed.stderr.splitlines()[-1]


@pytest.mark.parametrize("name", RECIPES)
def test_restored_shop_gets_no_earlier_number(run, replica, tmp_path, name):
    example, totals = RECIPES[name], []
    for _ in range(2):
        (tmp_path / "shop.db").unlink(missing_ok=True)  # so the second order gets the first one's ID
        assert run(example, replica).returncode == 0
        totals.append(requests.get(f"{replica}/fetch/{example.counter}", timeout=TIMEOUT).json()["value"])
    assert totals[1] == totals[0] + 1


@pytest.mark.parametrize(
    ("name", "calls"),
    [
        ("Sell 500 tickets", ["sell(None, returned=0)", "sell('', returned=0)"]),
        ("Continue an old count", ["order_number(None)", "order_number('')"]),
        ("JavaScript", ["await orderNumber()", "await orderNumber(null)", "await orderNumber('')"]),
    ],
)
def test_missing_key_fails_with_counters_message(run, replica, name, calls):
    for call in calls:
        completed = run(RECIPES[name], replica, call)
        assert (completed.returncode, "Idempotency-Key is " in completed.stderr) == (1, True), call


@pytest.mark.parametrize("name", ["Python client", "Sell 500 tickets", "Continue an old count"])
def test_uuid_and_its_text_are_one_key(run, replica, name):
    example = EXAMPLES[name]
    completed = run(example, replica, example.take, "print(*take(uuid.uuid4()))")

    assert completed.returncode == 0, completed.stderr
    key, number = completed.stdout.split()[-2:]
    assert value_of(replica, example.counter, key) == int(number)
