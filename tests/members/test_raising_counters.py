"""`ha-counter raise` with real members and a real replica. tests/e2e runs it through Kubernetes."""

import re
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial

import pytest
import requests
from click.testing import CliRunner

from cli.__main__ import main
from cli.deployed import replicas
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.operators import operator_of_new_replica

pytestmark = pytest.mark.slow


@pytest.fixture
def start(own_cluster):
    """Yield a function that starts a replica with additional environment variables, and returns its operator."""
    for prefix in ("n/", "w/"):
        own_cluster.etcdctl("del", "--prefix", prefix)
    with ExitStack() as stack:
        yield lambda **variables: stack.enter_context(operator_of_new_replica(own_cluster, **variables))


@pytest.fixture
def operator(start):
    return start()


def test_counters_continue_with_exactly_the_next_number(start, capfd):
    operator = start()
    operator.raise_all({"orders": 5, "ahead": 120})
    highest = {"orders": 8, "ahead": 100, "new": 1, "unused": 0, "": 9 * 10**15}

    code, output = operator.raise_all(highest)

    assert code == 0
    assert "raised orders from 5 to 8\ncreated new at 1\n" in output
    assert "created (no name) at 9,000,000,000,000,000\n3 raised, 2 already high enough" in output
    assert "0 raised, 5 already high enough" in operator.raise_all(highest)[1]
    assert [*map(operator.increment, highest)] == [9, 121, 2, 1, 9 * 10**15 + 1]
    assert "raised the counter 'orders' to 8" in capfd.readouterr().out


def test_batch_of_longest_names_fits_the_port(operator):
    highest = {f"{number:0100}": 9 * 10**15 for number in range(150)}

    assert (operator.raise_all(highest)[0], operator.totals()) == (0, highest)


def test_long_prompt_shows_mistyped_name(operator, tmp_path):
    operator.raise_all(totals := {"invoices": 400, "orders": 5})
    (tmp_path / "list").write_text("".join(f"A-{n} {500 + n}\n" for n in range(30)) + "orders 8\nInvoices 449")

    code, output = operator.run("raise", f"--file={tmp_path / 'list'}")

    assert (code, operator.totals()) == (1, totals)
    assert "will be created:\n  A-29      new, next number 530\n" in output
    assert "  Invoices  new, next number 450 (similar to invoices)\n  and 20 more, which jump by at most 519" in output
    assert "will be raised:\n  orders  5 now, next number 9\nTo lower" in output


@pytest.fixture
def long_list(operator, tmp_path):
    """Return a file with 30 existing counters. The last one has the largest jump, but not the largest number."""
    operator.raise_all({f"big-{n}": 90_000_000 for n in range(1, 30)} | {"typo": 100})
    file = tmp_path / "list"
    file.write_text("".join(f"big-{n},{90_000_000 + n}\n" for n in range(1, 30)) + "typo,20260117\n")
    return file


def test_prompt_begins_with_the_largest_jump(operator, long_list):
    _, output = operator.run("raise", f"--file={long_list}")

    *rows, omitted = output.partition("will be raised:\n")[2].splitlines()[:11]
    assert rows[0] == "  typo           100 now, next number 20,260,118"
    assert [row.split()[0] for row in rows[1:]] == [f"big-{n}" for n in range(29, 20, -1)]
    assert omitted == "  and 20 more, which jump by at most 20. --dry-run lists them all"


def test_dry_run_prints_every_change(operator, long_list):
    totals, new = operator.totals(), [f"new-{n}" for n in range(30)]
    text = long_list.read_text() + "".join(f"{name},1\n" for name in new)

    for options in ([], ["--yes"]):
        result = CliRunner().invoke(main, ["raise", "--file=-", "--dry-run", *options], input=text)

        assert (result.exit_code, operator.totals()) == (0, totals)
        assert sorted(re.findall(r"(?m)^  (\S+)", result.stdout)) == sorted([*totals, *new])


def test_result_has_every_earlier_total(operator, long_list):
    _, output = operator.run("raise", f"--file={long_list}", "--yes")

    assert output.count(" from 90,000,000 to 90,000,0") == 29
    assert output.endswith("raised typo from 100 to 20,260,117\n30 raised, 0 already high enough\n")


def test_interrupted_command_names_raised_counters(operator, monkeypatch, capsys, tmp_path):
    (tmp_path / "list").write_text("".join(f"n-{number},5\n" for number in range(150)))
    raise_totals = replicas.raise_totals

    def interrupt_second_batch(kube, namespace, numbers):
        if "n-100" in numbers:
            raise KeyboardInterrupt
        return raise_totals(kube, namespace, numbers)

    monkeypatch.setattr(replicas, "raise_totals", interrupt_second_batch)
    with pytest.raises(KeyboardInterrupt):
        main(["raise", f"--file={tmp_path / 'list'}", "--yes"])

    assert set(re.findall(r"created (\S+) at 5", capsys.readouterr().out)) == operator.totals().keys() != set()


def test_names_without_a_number_are_counted(operator):
    outputs = [operator.run("raise", "--file=-", "--yes", stdin="orders,8\ninvoices,NULL")[1] for _ in range(2)]

    assert "Names without a number, whose counters may be behind: 1.\nTo lower" in outputs[0]
    assert outputs[0].endswith("1 raised, 0 already high enough, 1 without a number\n")
    assert outputs[1].endswith("0 raised, 1 already high enough, 1 without a number\n")


def test_mistakes_change_nothing(operator):
    for words, message in [
        (["--file=-", "--yes"], "nothing was changed: line 2"),
        (["--file=-"], "needs --yes"),
        (["--file=-", "--yes", "orders", "8"], "either NAME and NUMBER, or --file"),
        (["8", "--yes"], "either NAME and NUMBER, or --file"),
        (["orders", "1,449", "--yes"], "the number is '1,449'"),
        (["INV/2026", "8", "--yes"], "the name is 'INV/2026'"),
    ]:
        code, output = operator.run("raise", *words, stdin="orders,8\ncredit,2026,")
        assert (code != 0, message in output, operator.totals()) == (True, True, {}), output


def test_route_refuses_pages_neighbors_and_bad_bodies(operator):
    url, send = f"http://127.0.0.1:{operator.port}/raise", partial(requests.request, json={"a": 8}, timeout=TIMEOUT)

    assert [send(method, url).status_code for method in ("GET", "POST")] == [405, 405]
    assert send("PUT", url, headers={"Origin": "http://example.com"}).status_code == 403
    assert {send("PUT", url, json=body).status_code for body in ([8], {"a b": 8}, {"a": 8.5}, {"a": -1})} == {400}
    with pytest.raises(requests.ConnectionError):
        send("PUT", url.replace("127.0.0.1", "127.0.0.2"))
    assert operator.totals() == {}


def test_counters_that_stay_behind_are_named(start, own_cluster):
    own_cluster.etcdctl("put", "n/orders", "5")
    own_cluster.etcdctl("put", "n/invalid", "5")
    operator = start(MAX_COUNTERS="1")
    own_cluster.etcdctl("put", "n/invalid", "5,000")
    probe = partial(requests.post, f"{operator.url}/increment/new?limit=0", timeout=TIMEOUT)
    wait_until(lambda: probe().status_code == 429, "the replica notices that the capacity is used up")

    code, output = operator.raise_all({"invalid": 8, "new": 8, "orders": 8})

    assert (code, operator.increment("orders")) == (1, 9)
    assert "  invalid: etcd's key n/invalid must be a whole number" in output
    assert "  new: there is no capacity for new counters" in output


def test_command_continues_after_an_outage(operator, own_cluster, monkeypatch):
    highest, raise_totals = {f"n-{number}": number for number in range(1, 251)}, replicas.raise_totals

    def hang_in_second_batch(kube, namespace, numbers):
        with ExitStack() as stack:
            for member in own_cluster.members if "n-101" in numbers else ():
                member.pause()
                stack.callback(member.resume)
            return raise_totals(kube, namespace, numbers)

    with monkeypatch.context() as patch:
        patch.setattr(replicas, "raise_totals", hang_in_second_batch)
        code, output = operator.raise_all(highest)

    assert code == 1
    assert f"  {', '.join([*highest][100:])}: counter: etcd did not confirm" in output
    wait_until(lambda: operator.raise_all(highest)[0] == 0, "the command succeeds once etcd is back")
    assert operator.totals() == highest


def test_deletion_undoes_too_large_a_number(operator, own_cluster):
    operator.raise_all({"orders": 4490, "": 4490})
    operator.run("delete", "orders", "--yes")
    own_cluster.etcdctl("del", "n/")
    operator.raise_all({"orders": 449, "": 449})

    assert [operator.increment("orders"), operator.increment("")] == [450, 450]


def test_raises_beside_clients_give_no_duplicate(start):
    operators, values, is_done = [start(), start()], [], threading.Event()

    def count(operator):
        while not is_done.is_set():
            values.append(operator.increment("orders"))

    with ThreadPoolExecutor(10) as threads:
        clients = [threads.submit(count, operator) for operator in operators * 5]
        try:
            wait_until(lambda: values, "clients count")
            for distance in [1, 10, 30, 100, 300, 100_000] * 5:  # clients overtake some of the numbers
                highest = max(values) + distance
                assert operators[1].run("raise", "orders", str(highest), "--yes")[0] == 0
                values.append(value := operators[0].increment("orders"))
                assert value > highest
        finally:
            is_done.set()

    assert not any(client.exception() for client in clients)
    assert len(values) == len(set(values))
    assert sorted(value for value in values if value >= highest) == [*range(highest + 1, max(values) + 1)]
