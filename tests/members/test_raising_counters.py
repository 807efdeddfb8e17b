"""The program in the runbook's "Raise the counters", on a real replica. tests/e2e runs it through kubectl."""

import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import pytest
import requests

from tests.docs.pages import RUNBOOK, blocks
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.replica_process import replica_process
from tests.ports import unused_port

pytestmark = pytest.mark.slow

_, FUNCTION, _ = blocks(RUNBOOK, "Raise the counters")
_, PROGRAM, _ = FUNCTION.split("'")


@pytest.fixture(scope="module")
def replica(own_cluster):
    with replica_process(own_cluster) as url:
        yield url


@pytest.fixture(autouse=True)
def new_counters(own_cluster):
    own_cluster.etcdctl("del", "--prefix", "n/")


def raise_counters(url, content):
    """Run the program on a file's content, without a token. Return its exit code, and the lines that it prints."""
    command = [sys.executable, "-c", PROGRAM.replace("127.0.0.1:8080", urlsplit(url).netloc)]
    completed = subprocess.run(command, input=f"\n{content}", stdout=subprocess.PIPE, encoding="utf-8")
    return completed.returncode, completed.stdout.splitlines()


def totals(url):
    return {each["name"]: each["value"] for each in requests.get(f"{url}/counters", timeout=TIMEOUT).json()["counters"]}


def test_files_of_databases_and_spreadsheets_are_accepted(replica):
    content = '\ufeff"csv","0010"\r\n\r\nexcel;09\r\n psql | 5000000000 \nmysql\t1\nunused 0\n"" 7'

    code, lines = raise_counters(replica, content)

    assert (code, lines[-1]) == (0, "6 done, 0 failed")
    assert totals(replica) == {"csv": 10, "excel": 9, "psql": 5_000_000_000, "mysql": 1, "": 7}


def test_invalid_lines_fail_and_change_nothing(replica):
    invalid = ["series,max", "449", ",449", "orders", '"orders 5', "orders?by=5& 9", "orders#2 9", "/ 9", "Müller 9"]
    invalid += [f"orders {number}" for number in ("1,449", "1.449", "1 449", "INV-449", "-5", "NULL", "9" * 17)]

    code, lines = raise_counters(replica, "\n".join([*invalid, "valid 3"]))

    assert [line.partition(": FAILED: ")[0] for line in lines[:-2]] == invalid
    assert (code, lines[-2:]) == (1, ["valid 3: raised", f"1 done, {len(invalid)} failed"])
    assert totals(replica) == {"valid": 3}


def test_empty_file_fails(replica):
    assert raise_counters(replica, "") == (1, ["0 done, 0 failed"])


def test_missing_response_fails():
    code, lines = raise_counters(f"http://127.0.0.1:{unused_port()}", "orders 8")

    assert (code, lines[-1]) == (1, "0 done, 1 failed")


def test_hundreds_of_counters_are_raised(replica):
    highest = {f"invoices-{number}": number for number in range(1, 501)}

    code, _ = raise_counters(replica, "".join(f"{name} {number:05}\n" for name, number in highest.items()))

    assert (code, totals(replica)) == (0, highest)


def test_counter_in_use_continues_without_a_gap(replica):
    highest, values, is_done = 1_000_000, [], threading.Event()

    def count():
        while not is_done.is_set():
            values.append(requests.post(f"{replica}/increment/orders", timeout=TIMEOUT).json()["value"])

    with ThreadPoolExecutor(10) as threads:
        clients = [threads.submit(count) for _ in range(10)]
        try:
            wait_until(lambda: values, "clients count")
            results = [raise_counters(replica, f"orders {highest}")[1][0] for _ in range(2)]
            wait_until(lambda: values[-1] > highest, "clients continue above the number")
        finally:
            is_done.set()

    assert not any(client.exception() for client in clients)
    assert results == [f"orders {highest}: raised", f"orders {highest}: high enough"]
    assert sorted(value for value in values if value >= highest) == [*range(highest + 1, totals(replica)["orders"] + 1)]
