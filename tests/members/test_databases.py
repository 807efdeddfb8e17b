"""The recipes of docs/numbers.md on each database, with only the changes that the page lists."""

import io
import re
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, redirect_stdout
from urllib.error import HTTPError

import pytest
import requests

from tests.cli.deployed.fake_deployment import NAMESPACE
from tests.docs.pages import ROOT, RUNBOOK, blocks, script
from tests.members import databases
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.misbehaving_proxy import FAULTS, misbehaving_proxy
from tests.members.operators import operator_of_new_replica
from tests.members.recipes import example, numbers_of, retry, run_example
from tests.members.replica_process import replica_process

pytestmark = pytest.mark.slow

ROWS = 200_000
BACKLOG = 5000

# The most rows that one statement may read. For SQLite, these are steps of its virtual machine.
MAX_WORK = 200

# The parts of the table's definition that may differ between databases, by their first word.
PRINTED = {"id": "id INTEGER", "series": "series TEXT", "ON": "ON orders (series, id, number) WHERE number IS NULL"}

# The connection, the placeholder and the exceptions of a server's driver.
DRIVER_CHANGES = {
    'sqlite3.connect("shop.db", timeout=30)': "server.connect()",
    "execute(statement, values)": 'execute(statement.replace("?", "%s"), values)',
    "sqlite3.IntegrityError": "server.driver.IntegrityError",
    "sqlite3.DatabaseError": "server.driver.DatabaseError",
}


def changes_for(name):
    """Return the parts of the table's definition that the page lists for a database."""
    items = re.findall(rf"(?m)^- {name}: .*(?:\n  .*)*", (ROOT / "docs/numbers.md").read_text())
    return re.findall(rf"`((?:{'|'.join(PRINTED)}) [^`]+)`", "".join(items))


@pytest.fixture(scope="module", params=["sqlite", "postgresql", "mariadb"])
def database(request):
    with getattr(databases, f"running_{request.param}")() as running:
        yield running


@pytest.fixture(scope="module")
def replica(own_cluster):
    with replica_process(own_cluster) as url:
        yield url


@pytest.fixture
def shop(database, own_cluster, replica, tmp_path, monkeypatch):
    """Run the recipe on an empty database, and return the names that it defines. It numbers one order of tea."""
    monkeypatch.chdir(tmp_path)
    database.clear()
    for prefix in ("n/", "k"):
        own_cluster.etcdctl("del", "--prefix", prefix)
    code, names = example("No gaps", replica), {}
    changes = {PRINTED[ported.split()[0]]: ported for ported in changes_for(database.name)}
    if isinstance(database, databases.Server):
        changes |= DRIVER_CHANGES
        names["server"] = database
    for printed, ported in changes.items():
        assert code.count(printed) == 1
        code = code.replace(printed, ported)
    retry(exec, code, names)
    return names


def test_order_and_its_number_are_committed(shop):
    assert numbers_of(shop, "tea") == [1]


def test_workers_leave_no_gaps_in_similar_series(shop, replica):
    all_series = ["Acme", "acme", "Acme ", "Müller", "Muller"]

    def work(_):
        for series in all_series * 4:
            shop["add_order"](series.encode().hex(), series)  # the items differ in any collation
            proxy.faults += [FAULTS["no response"]] * (series == "acme")
            retry(shop["number_orders"], series)

    with misbehaving_proxy(replica) as proxy, ThreadPoolExecutor(6) as workers:
        shop["COUNTER"] = proxy.url
        list(workers.map(work, range(6)))

    for series in all_series:
        assert sorted(numbers_of(shop, series.encode().hex())) == list(range(1, 25)), series
        assert requests.get(f"{replica}/fetch/{shop['counter_name'](series)}", timeout=TIMEOUT).json()["value"] == 24


def test_periodic_call_numbers_all_similar_series(shop):
    for series in ["Acme", "acme", "Müller", "Muller"] * 3:
        shop["add_order"]("coffee", series)

    def is_numbered():
        retry(shop["number_all_series"])  # it only logs a 503
        return None not in numbers_of(shop, "coffee")

    wait_until(is_numbered, "all orders have numbers")

    assert numbers_of(shop, "coffee") == [number for number in (1, 2, 3) for _ in range(4)]


def test_order_with_taken_number_gets_another(shop):
    [[used_key]] = shop["execute"]("SELECT idempotency_key FROM orders")
    shop["execute"]("UPDATE orders SET idempotency_key = ?", str(uuid.uuid4()))
    shop["execute"]("INSERT INTO orders (item, series, idempotency_key) VALUES ('coffee', 'orders', ?)", used_key)
    retry(shop["number_orders"])

    assert numbers_of(shop, "coffee") == [2]


@pytest.mark.parametrize("constraint", ["UNIQUE (number)", "CHECK (item <> 'coffee' OR number IS NULL)"])
def test_other_constraint_uses_up_no_numbers(shop, database, replica, caplog, constraint):
    with database.constrained(constraint):
        shop["add_order"]("coffee", "invoices-2027")
        shop["add_order"]("cake", "orders")
        all_keys = shop["execute"]("SELECT idempotency_key FROM orders ORDER BY id")

        with pytest.raises(database.driver.DatabaseError, match=r"own_rule|orders.number") as refusal:
            retry(shop["number_orders"], "invoices-2027")

        def is_logged_and_skipped():
            retry(shop["number_all_series"])  # it only logs a 503
            return f"'invoices-2027': {refusal.value}" in caplog.text and numbers_of(shop, "cake") == [2]

        wait_until(is_logged_and_skipped, "the other series has its number")
    retry(shop["number_orders"], "invoices-2027")

    assert numbers_of(shop, "coffee") == [1]
    assert shop["execute"]("SELECT idempotency_key FROM orders ORDER BY id") == all_keys
    assert requests.get(f"{replica}/fetch/invoices-2027", timeout=TIMEOUT).json()["value"] == 1


@pytest.fixture
def other_shop(shop, replica):
    """Run the recipe on a second database. Its order of tea gets the number 2."""
    names = {}
    retry(exec, example("No gaps", replica).replace("shop.db", "other.db"), names)
    return names


def test_two_databases_share_series_without_gaps(shop, other_shop, replica):
    def work(system):
        for order in range(10):
            system["add_order"]("tea")
            proxy.faults += [FAULTS["no response"]] * (order % 3 == 0)
            retry(system["number_orders"])

    with misbehaving_proxy(replica) as proxy, ThreadPoolExecutor(4) as workers:
        shop["COUNTER"] = other_shop["COUNTER"] = proxy.url
        list(workers.map(work, [shop, other_shop] * 2))

    assert sorted(numbers_of(shop, "tea") + numbers_of(other_shop, "tea")) == list(range(1, 43))


def test_above_misses_numbers_of_other_database(shop, other_shop, own_cluster):
    own_cluster.etcdctl("del", "n/orders")
    shop["add_order"]("coffee")
    retry(shop["number_orders"])

    assert numbers_of(shop, "coffee") == numbers_of(other_shop, "tea") == [2]


def test_runbook_query_lists_the_highest_numbers(shop):
    _, query, _ = blocks(RUNBOOK, "Raise the counters")
    for series in ("orders", "invoices"):
        shop["add_order"]("coffee", series)
    retry(shop["number_orders"])

    assert dict(shop["execute"](query)) == {"orders": 2, "invoices": None}


def test_runbook_continues_escaped_series_of_two_databases(shop, other_shop, own_cluster, tmp_path):
    listing, _, console = blocks(RUNBOOK, "Raise the counters")
    _, *command = script(console, NAMESPACE=NAMESPACE).split()
    all_series = ["orders", "INV/2027", "invoices-Müller GmbH", "a~b"]

    def add_order(system, series):
        system["add_order"](series, series)
        retry(system["number_orders"], series)
        return numbers_of(system, series)[-1]

    # The two systems alternate in having a series' highest number, so that `above` can't help the other one.
    systems = dict(zip(all_series, [(shop, other_shop), (other_shop, shop)] * 2, strict=True))
    highest = {series: [add_order(system, series) for system in systems[series]][-1] for series in all_series}
    shop["add_order"]("tea", "too long for a counter's name" + "/" * 50)
    for prefix in ("n/", "k"):
        own_cluster.etcdctl("del", "--prefix", prefix)

    with (tmp_path / "highest.csv").open("w") as file, redirect_stdout(file):
        for system in (shop, other_shop):
            exec(listing, system)
    with operator_of_new_replica(own_cluster) as operator:
        code, output = operator.run(*command, "--yes")
        assert code == 0, output
        for series in all_series:
            assert add_order(systems[series][0], series) == highest[series] + 1
        assert operator.totals() == {shop["counter_name"](series): highest[series] + 1 for series in all_series}


@contextmanager
def hold_after_loss(cluster, folder):
    """Yield an operator, and a function that loses all increments since the start of the block."""
    with operator_of_new_replica(cluster) as operator:
        snapshot = cluster.save_snapshot(folder / "snapshot.db")

        def lose():
            cluster.restart_from_snapshot(snapshot, 2, back=True)
            wait_until(lambda: "is on hold" in operator.request("POST", "/increment").text, "counting is on hold")

        yield operator, lose


@pytest.mark.usefixtures("programs_on_path")
def test_no_seat_is_oversold_after_a_loss(shop, database, start_cluster, tmp_path):
    """Tickets are returned before a loss and during its hold, and each return is retried. Buyers wait meanwhile."""
    execute, (_, statements) = shop["execute"], blocks(ROOT / "docs/numbers.md", "Sell 500 tickets")
    create, read_returned, store_sale, store_return, _ = re.sub(r"(?m)^--.*", "", statements).split(";")
    [list_highest] = re.findall(r"`(SELECT 'tickets'.*?)`", RUNBOOK.read_text())
    execute(create)

    def buy(key, count=1):
        [[returned]] = execute(read_returned)
        if ticket := recipe["sell"](key, count, returned=returned):
            execute(store_sale, key, ticket, count)
        return ticket

    def take_back_all():
        for key, count in returns.items():
            execute(store_return, count, key, count)

    with hold_after_loss(start_cluster(), tmp_path) as (operator, lose):
        recipe = run_example("Sell 500 tickets", operator.url)
        execute(store_sale, recipe["key"], 1, 1)
        recipe["TICKETS"], returns = 5, {"b": 1}
        assert [retry(buy, "a", 2), retry(buy, "b", 2), retry(buy, "c")] == [3, 5, None]
        take_back_all()
        assert retry(buy, "d") == 6
        lose()
        returns |= {"a": 1, "d": 1}
        take_back_all()
        with pytest.raises(HTTPError, match="503"):
            buy("e")

        assert operator.raise_all(dict(execute(list_highest)))[0] == 0
        assert operator.run("resume", "--yes", "--reason=loss")[0] == 0

        take_back_all()
        assert [retry(buy, key) for key in "efg"] == [7, 8, None]
    assert execute("SELECT sum(bought - returned) FROM sales") == [(5,)]
    for key, count in [(recipe["key"], 1), ("a", 2), ("a", 1)]:  # the last one is a late retry
        execute(store_return, count, key, count)
    assert execute("SELECT sum(bought - returned) FROM sales") == [(3,)]
    with pytest.raises(database.driver.DatabaseError, match=r"(?i)constraint"):
        execute(store_return, 2, "d", 2)


@pytest.mark.usefixtures("programs_on_path")
def test_waiting_orders_get_no_duplicate_after_loss(shop, start_cluster, tmp_path):
    """One order's response is lost with its increment, and another order waits during the hold."""
    listing, *_ = blocks(RUNBOOK, "Raise the counters")
    with hold_after_loss(start_cluster(), tmp_path) as (operator, lose), misbehaving_proxy(operator.url) as proxy:
        shop["COUNTER"] = proxy.url
        shop["add_order"]("tea")
        retry(shop["number_orders"])
        shop["add_order"]("tea")
        proxy.faults = [FAULTS["no response"]]
        with pytest.raises(ConnectionError):
            shop["number_orders"]()
        lose()
        shop["add_order"]("tea")
        with pytest.raises(HTTPError, match="503"):
            shop["number_orders"]()

        with redirect_stdout(io.StringIO()) as highest:
            exec(listing, shop)
        assert operator.run("raise", "--file=-", "--yes", stdin=highest.getvalue())[0] == 0
        assert operator.run("resume", "--yes", "--reason=loss")[0] == 0

        retry(shop["number_orders"])
    assert numbers_of(shop, "tea") == [1, 2, 3, 4]


def test_one_order_reads_few_rows_of_large_table(shop, database):
    execute = shop["execute"]

    def add_orders(first, last, number):
        execute(f"""INSERT INTO orders (item, series, idempotency_key, number)
            WITH RECURSIVE digits (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM digits WHERE n < 499)
            SELECT 'old', 'orders', n, {number} FROM (SELECT a.n * 500 + b.n AS n FROM digits a, digits b) AS numbers
            WHERE n BETWEEN {first} AND {last} ORDER BY n""")

    def assert_little_work(function, max_work=MAX_WORK):
        """Check each statement, up to the one that stores a number."""

        def measure_and_execute(statement, *values):
            assert 0 < database.work_for(statement, values) < max_work, statement
            rows = execute(statement, *values)
            if "SET number" in statement:
                raise StopIteration
            return rows

        shop["execute"] = measure_and_execute
        with pytest.raises(StopIteration):
            retry(shop[function])

    add_orders(2, ROWS, "n")
    shop["add_order"]("coffee")
    database.analyze()
    assert_little_work("number_all_series")

    add_orders(ROWS + 1, ROWS + BACKLOG, "NULL")
    # Until its statistics show the backlog, PostgreSQL may read all waiting orders, but still no numbered ones.
    assert_little_work("number_orders", MAX_WORK + BACKLOG * (database.name == "PostgreSQL"))
    database.analyze()
    assert_little_work("number_orders")
    assert execute("SELECT max(number) FROM orders") == [(ROWS + 3,)]
