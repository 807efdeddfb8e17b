"""The recipes in docs/numbers.md. Each runs as on the page, with the failures that it claims to survive."""

import json
import random
import re
import shutil
import sqlite3
import subprocess
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from urllib.error import HTTPError
from urllib.parse import urlsplit

import pytest
import requests
from aetcd.rpc import TxnRequest

from counter.http.access import token_hash
from etcd.endpoints import Endpoint
from etcd.keys import UNKNOWN_RESULT, result_key
from etcd.member import MemberClient
from etcd.operations import put
from tests.app.fake_http_server import Answer, FakeHttpServer, json_answer
from tests.docs.pages import CHANGELOG
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.local_run import running
from tests.members.misbehaving_proxy import FAULTS, misbehaving_proxy
from tests.members.proxy import Proxy
from tests.members.recipes import example, numbers_of, retry, run_example
from tests.members.replica_process import replica_process
from tests.ports import unused_port

pytestmark = pytest.mark.slow

PYTHON_RECIPES = ["No gaps", "A series for each year", "Sell 500 tickets", "Continue an old count"]
TOKEN = "token-of-the-shop"


@pytest.fixture(scope="module")
def replica(own_cluster):
    with replica_process(own_cluster) as url:
        yield url


@pytest.fixture(scope="module")
def counter_with_clients(programs, tmp_path_factory):
    """Return the URL of a counter that requires TOKEN."""
    counters = ["orders", "tickets", "invoices-*"]
    clients = json.dumps({"shop": {"tokens": [token_hash(TOKEN)], "count": counters, "read": []}})
    with running(tmp_path_factory.mktemp("run"), programs, unused_port(), COUNTER_CLIENTS=clients) as run:
        yield f"http://127.0.0.1:{run.port}"


@pytest.fixture(autouse=True)
def new_counters(own_cluster, tmp_path, monkeypatch):
    """Delete the counters before each recipe, and change to an empty folder for the recipe's database."""
    for prefix in ("n/", "k"):
        own_cluster.etcdctl("del", "--prefix", prefix)
    monkeypatch.chdir(tmp_path)


def test_orders_get_no_gaps_from_failures(own_cluster, replica):
    with ExitStack() as stack:
        other_replica = stack.enter_context(ExitStack())
        port = urlsplit(other_replica.enter_context(replica_process(own_cluster))).port
        proxy = stack.enter_context(closing(Proxy(Endpoint("127.0.0.1", port))))
        shop = run_example("No gaps", f"http://127.0.0.1:{proxy.endpoint.port}")
        for _ in range(10):
            add_failing_order(shop)
            add_order_whose_number_is_lost(shop, proxy)
            retry(shop["number_orders"])
        add_order_whose_number_is_lost(shop, proxy)
        other_replica.close()
        shop["COUNTER"] = replica
        retry(shop["number_orders"])
    assert_no_gaps(replica)


def test_orders_get_no_gaps_from_concurrent_calls(replica):
    def sell(_):
        shop = run_example("No gaps", replica)
        for _ in range(10):
            add_failing_order(shop)
            shop["add_order"]("coffee")
            retry(shop["number_orders"])

    with ThreadPoolExecutor(4) as sellers:
        list(sellers.map(sell, range(4)))
    assert_no_gaps(replica)


def test_orders_continue_after_count_is_lost(own_cluster, replica):
    shop = run_example("No gaps", replica)
    own_cluster.etcdctl("del", "n/orders")
    key = add_order(shop)
    retry(shop["number_orders"])
    assert shop["execute"]("SELECT number FROM orders WHERE idempotency_key = ?", key) == [(2,)], "at the first try"


@pytest.mark.parametrize("result", [UNKNOWN_RESULT, b"1"], ids=["lost", "taken"])
def test_order_with_unusable_number_gets_new_key(own_cluster, replica, result):
    shop = run_example("No gaps", replica)
    with MemberClient(own_cluster.members[0].endpoint) as member:  # as if etcd had lost its data meanwhile
        member.transact(TxnRequest(success=[put(result_key("orders", add_order(shop)), result)]))
    retry(shop["number_orders"])
    assert_no_gaps(replica)


def test_overtaken_order_keeps_its_number(replica):
    shop = run_example("No gaps", replica)
    headers = {"Idempotency-Key": add_order(shop)}
    requests.post(f"{replica}/increment/orders", headers=headers, timeout=TIMEOUT).raise_for_status()
    store_order(shop, increment(replica))
    retry(shop["number_orders"])
    assert_no_gaps(replica)


def test_order_gets_no_number_that_ignores_above(replica):
    shop = run_example("No gaps", replica)
    store_order(shop, 41999)
    add_order(shop)
    answers = [json_answer({"value": 2}), json_answer({"value": 42000})]
    with FakeHttpServer({"POST /increment/orders?above=41999": answers}) as proxy:
        shop["COUNTER"] = proxy.url
        shop["number_orders"]()
    assert stored_numbers() == [1, 41999, 42000]


@pytest.mark.parametrize("status", [404, 409])
def test_key_is_kept_after_error_of_proxy(status, monkeypatch):
    monkeypatch.setattr("uuid.uuid4", iter(["first key", "second key"]).__next__)
    answers = {"POST /increment/orders?above=0": [Answer(b"<h1>Error</h1>", status), json_answer({"value": 1})]}
    with FakeHttpServer(answers) as proxy, pytest.raises(HTTPError, match=str(status)):
        run_example("No gaps", proxy.url)
    with closing(sqlite3.connect("shop.db")) as database:
        assert database.execute("SELECT idempotency_key, number FROM orders").fetchall() == [("first key", None)]


def test_error_of_proxy_is_not_sold_out():
    answers = {"POST /increment/tickets?by=1&limit=500": Answer(b"", 412)}
    with FakeHttpServer(answers) as proxy, pytest.raises(HTTPError, match="412"):
        run_example("Sell 500 tickets", proxy.url)


def sell(shop, key, count=1, returned=0):
    return retry(partial(shop["sell"], key, count, returned=returned))


def test_tickets_are_sold_up_to_the_limit(replica):
    with closing(Proxy(Endpoint("127.0.0.1", urlsplit(replica).port))) as proxy:
        shop = run_example("Sell 500 tickets", f"http://127.0.0.1:{proxy.endpoint.port}")
        with ThreadPoolExecutor(8) as buyers:
            tickets = list(buyers.map(partial(sell, shop), map(str, range(510))))
        assert sorted(ticket for ticket in tickets if ticket) == list(range(2, 501))  # the page's order has number 1

        with lost_reply(proxy), pytest.raises(ConnectionError):
            shop["sell"]("late", returned=1)
        assert [sell(shop, order, returned=1) for order in ("later", "late")] == [None, 501]


def test_carts_are_sold_whole_within_the_limit(replica):
    """Buyers return half of their carts. Responses are lost at random."""
    held, sold, lock = {}, [], threading.Lock()
    returns = [1]  # the page's own ticket, number 1

    def buy(seed):
        rng = random.Random(seed)
        for _ in range(25):
            key, count = uuid.uuid4(), rng.randint(1, 4)
            proxy.faults += [FAULTS["no response"]] * (rng.random() < 0.2)
            if last := sell(shop, key, count, sum(returns)):
                with lock:
                    sold.extend(range(last - count + 1, last + 1))
                    held[key] = count
                    assert sum(held.values()) <= shop["TICKETS"]
                if rng.random() < 0.5:
                    with lock:
                        returns.append(held.pop(key))

    with misbehaving_proxy(replica) as proxy, ThreadPoolExecutor(8) as buyers:
        shop = run_example("Sell 500 tickets", proxy.url)
        shop["TICKETS"] = 100
        list(buyers.map(buy, range(8)))
        assert sorted(sold) == list(range(2, len(sold) + 2))
        assert len(sold) > shop["TICKETS"], "returned tickets are sold again"

        returns.append(held.popitem()[1])
        unsold = shop["TICKETS"] - sum(held.values())
        carts = [sell(shop, uuid.uuid4(), size, sum(returns)) for size in (unsold + 1, unsold, 1)]
        assert carts == [None, max(sold) + unsold, None]


def test_retry_keeps_ticket_after_limit_is_lowered(replica, caplog):
    shop, key = run_example("Sell 500 tickets", replica), uuid.uuid4()
    assert [sell(shop, key, 4) for _ in range(2)] == [5, 5]
    assert caplog.messages == []

    shop["TICKETS"] = 2

    assert [sell(shop, key, 4), sell(shop, uuid.uuid4())] == [5, None]
    assert "got ticket 5 of 2: TICKETS was lowered" in caplog.text


def test_retry_reports_dropped_limit(replica, caplog):
    with misbehaving_proxy(replica) as proxy:
        shop, key = run_example("Sell 500 tickets", proxy.url), uuid.uuid4()
        shop["TICKETS"], proxy.drops_query, proxy.faults = 1, True, [FAULTS["no response"]]
        sell(shop, key)

    [record] = caplog.records
    assert record.levelname == "ERROR"
    assert f"{key} got ticket 2 of 1" in record.message
    assert "dropped `limit`" in record.message


def test_upgrade_step_keeps_table_from_1_7_0(replica):
    step = re.search(r"Replace\s+`(\w+)`\s+with\s+`(\w+)`\s+in\s+the\s+code", CHANGELOG.read_text())
    code, shop = example("No gaps", replica).replace(*step.groups()), {}
    with closing(sqlite3.connect("shop.db")) as database:
        database.executescript("""
            CREATE TABLE orders (
                id INTEGER PRIMARY KEY, item TEXT NOT NULL, series TEXT NOT NULL, key TEXT NOT NULL UNIQUE,
                number BIGINT, UNIQUE (series, number));
            CREATE INDEX unnumbered ON orders (series, id, number) WHERE number IS NULL;
            INSERT INTO orders VALUES (1, 'tea', 'orders', 'numbered', 41), (2, 'tea', 'orders', 'waiting', NULL);
        """)
        definition = database.execute("SELECT sql FROM sqlite_master").fetchall()

        retry(exec, code, shop)

        assert numbers_of(shop, "tea") == [41, 42, 43]
        assert database.execute("SELECT sql FROM sqlite_master").fetchall() == definition


def test_each_year_has_its_own_series_without_gaps(replica):
    with closing(Proxy(Endpoint("127.0.0.1", urlsplit(replica).port))) as proxy:
        shop = run_example("A series for each year", f"http://127.0.0.1:{proxy.endpoint.port}")  # stores invoice 1
        for year in (2026, 2026, 2027, 2027, 2026, 2027):
            shop["add_order"]("coffee", f"invoices-{year}")
            with lost_reply(proxy), pytest.raises(ConnectionError):
                shop["number_all_series"]()
            retry(shop["number_orders"], f"invoices-{year}")
    assert numbers_of(shop, "coffee") == [2, 3, 1, 2, 4, 3]


def test_each_year_continues_after_count_is_lost(own_cluster, replica):
    shop = run_example("A series for each year", replica)
    own_cluster.etcdctl("del", "--prefix", "n/")
    for series in ("invoices-2027", "invoices-2026"):
        shop["add_order"]("coffee", series)
        retry(shop["number_orders"], series)
    assert numbers_of(shop, "coffee") == [1, 2]


def test_any_text_gets_its_own_counter(replica):
    shop = run_example("No gaps", replica)
    names = ["Müller", "Acme Ltd", "acme ltd", "store#2", "store#3", "store~23~2", "store%232", "東京"]
    names += ["orders/", "orders?by=5&", "a/../orders", "orders\n", ".", ".."]
    for series in names:
        shop["add_order"]("coffee", series)
        retry(shop["number_orders"], series)
    assert numbers_of(shop, "coffee") == [1] * len(names)


@pytest.mark.parametrize(
    ("refused", "message"),
    [("credits-2026", "may not increment"), ("invoices-" + "a" * 100, "must be 1 to 100"), ("", "must be 1 to 100")],
    ids=["no permission", "too long", "empty"],
)
def test_refused_series_holds_up_only_itself(counter_with_clients, monkeypatch, caplog, refused, message):
    monkeypatch.setenv("COUNTER_TOKEN", TOKEN)
    shop = run_example("No gaps", counter_with_clients)
    for series in (refused, f"invoices-later-{uuid.uuid4()}"):
        shop["add_order"]("coffee", series)

    def is_other_series_numbered():
        retry(shop["number_all_series"])
        return numbers_of(shop, "coffee") == [None, 1]

    wait_until(is_other_series_numbered, "the other series has its number")
    assert any(repr(refused) in line and message in line for line in caplog.messages)
    with pytest.raises(HTTPError, match=message):
        shop["number_orders"](refused)


@pytest.mark.parametrize("last", [41999, 5_000_000_000])
def test_old_count_is_continued(replica, capsys, last):
    program = run_example("Continue an old count", replica)
    assert capsys.readouterr().out == "42000\n"
    program["LAST_OLD_NUMBER"] = last
    first = max(last, 42000) + 1
    assert [retry(program["order_number"], f"{last}:{order}") for order in "aba"] == [first, first + 1, first]


def test_old_count_fails_if_above_is_ignored():
    with (
        FakeHttpServer({"POST /increment/orders?above=41999": json_answer({"value": 41999})}) as proxy,
        pytest.raises(RuntimeError, match="dropped `above`"),
    ):
        run_example("Continue an old count", proxy.url)


def test_old_count_reports_previously_counted_key(replica):
    headers = {"Idempotency-Key": "counted-before"}
    requests.post(f"{replica}/increment/orders", headers=headers, timeout=TIMEOUT).raise_for_status()
    with pytest.raises(RuntimeError, match="got 1: this key was counted before"):
        retry(run_example("Continue an old count", replica)["order_number"], "counted-before")


@pytest.mark.skipif(shutil.which("node") is None, reason="install Node.js, or run `make promtool` as root")
@pytest.mark.parametrize(
    ("headings", "printed"),
    [
        ([*PYTHON_RECIPES, "JavaScript"], ["INV-2026-00001", "1", "42000", "42001"]),
        (["JavaScript", *PYTHON_RECIPES], ["1", "INV-2026-00001", "1", "42000"]),
    ],
    ids=["in order", "JavaScript first"],
)
def test_recipes_work_one_after_the_other(own_cluster, capfd, headings, printed):
    with replica_process(own_cluster) as url:  # a new replica remembers no idempotency keys from other tests
        for heading in headings:
            if heading == "JavaScript":
                subprocess.run(["node", "--input-type=module", "-"], input=example(heading, url), text=True)
            else:
                run_example(heading, url)
    lines = capfd.readouterr().out.splitlines()
    assert [line for line in lines if not line.startswith("{")] == printed  # JSON lines are the replica's log


def test_counter_in_use_is_raised_but_not_lowered(own_cluster, replica):
    with replica_process(own_cluster) as other:
        values = [increment(replica), increment(other)]
        for total in (5000, 70):
            own_cluster.etcdctl("put", "n/orders", str(total))
            values += [increment(other), increment(replica)]
    assert values == [1, 2, 5001, 5002, 5003, 5004]


def test_text_has_all_digits_of_large_numbers(own_cluster, replica):
    own_cluster.etcdctl("put", "n/orders", str(2**53))
    assert increment(replica) == 2**53 + 1


@pytest.mark.skipif(shutil.which("node") is None, reason="install Node.js, or run `make promtool` as root")
def test_javascript_gets_all_digits_of_large_numbers(own_cluster, replica):
    own_cluster.etcdctl("put", "n/orders", str(2**53))
    script = example("JavaScript", replica)
    done = subprocess.run(["node", "--input-type=module", "-"], input=script, capture_output=True, text=True)
    assert (done.stdout, done.stderr) == (f"{2**53 + 1}\n", "")


@pytest.mark.parametrize("heading", PYTHON_RECIPES)
def test_python_recipe_sends_token(counter_with_clients, heading, monkeypatch):
    monkeypatch.delenv("COUNTER_TOKEN", raising=False)
    with pytest.raises(HTTPError, match=r"401.*needs the header"):
        run_example(heading, counter_with_clients)
    monkeypatch.setenv("COUNTER_TOKEN", TOKEN)
    run_example(heading, counter_with_clients)


@pytest.mark.skipif(shutil.which("node") is None, reason="install Node.js, or run `make promtool` as root")
def test_javascript_sends_token(counter_with_clients, monkeypatch):
    monkeypatch.setenv("COUNTER_TOKEN", TOKEN)
    script = example("JavaScript", counter_with_clients)
    done = subprocess.run(["node", "--input-type=module", "-"], input=script, capture_output=True, text=True)
    assert (done.stdout.strip().isdigit(), done.stderr) == (True, "")


@contextmanager
def lost_reply(proxy):
    """Lose the reply to the request in the block, and then close its connection."""
    lost_before = proxy.lost_replies

    def unmute_after_loss():
        wait_until(lambda: proxy.lost_replies > lost_before, "a reply is lost")
        proxy.unmute()

    proxy.mute()
    with ThreadPoolExecutor(1) as thread:
        future = thread.submit(unmute_after_loss)
        yield
    future.result()


def add_order(shop):
    """Add an order without a number, and return its key."""
    shop["add_order"]("milk")
    [[key]] = shop["execute"]("SELECT idempotency_key FROM orders WHERE number IS NULL")
    return key


def store_order(shop, number):
    """Store an order that has got its number elsewhere."""
    shop["execute"](
        "INSERT INTO orders (item, series, idempotency_key, number) VALUES ('jam', 'orders', 'elsewhere', ?)", number
    )


def stored_numbers():
    with closing(sqlite3.connect("shop.db")) as database:
        return [number for [number] in database.execute("SELECT number FROM orders ORDER BY number")]


def add_failing_order(shop):
    """Add an order that the database rejects, so that its transaction is rolled back."""
    with pytest.raises(sqlite3.IntegrityError):
        shop["add_order"](None)


def add_order_whose_number_is_lost(shop, proxy):
    """Add an order, and have a replica count it, but drop the replica's response."""
    shop["add_order"]("coffee")
    with lost_reply(proxy), pytest.raises(ConnectionError):
        shop["number_orders"]()


def assert_no_gaps(replica):
    """Check that the orders have all numbers up to the total, and each only once."""
    numbers = stored_numbers()
    assert numbers == list(range(1, len(numbers) + 1))
    assert requests.get(f"{replica}/fetch/orders", timeout=TIMEOUT).json()["value"] == len(numbers)


def increment(url):
    answer = requests.post(f"{url}/increment/orders", headers={"Accept": "text/plain"}, timeout=TIMEOUT)
    return int(answer.text)
