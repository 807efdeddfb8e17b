from unittest.mock import Mock

from bench import __main__ as bench
from bench.load import Load
from bench.ratio import compare


def test_each_rate_is_compared_with_adjacent_run(monkeypatch):
    """The machine gets 1 % faster with each run, and all targets are equally fast."""
    rates = (1000 * 1.01**run for run in range(1000))
    monkeypatch.setattr(bench, "run_load", lambda *_, **__: Load(next(rates), 1, 2))

    pairs = bench.measure_pairs(Mock(addresses=["127.0.0.1"]), rounds=3, seconds=1)
    header, _, reference, *others = bench.table(
        pairs, {bench.REFERENCE: "exact, after 1.2 s", bench.COUNTER: "exact, after 1.8 s"}
    )

    assert header == "| connections | 1 | 3 | 50 | 200 | after `kill -9` |"
    assert "/s (" in reference
    assert reference.endswith("| exact, after 1.2 s |")
    assert {cell for line in others for cell in line.split(" | ")[1:5]} == {
        "0.99 (0.99 to 0.99)",
        "1.01 (1.01 to 1.01)",
    }
    assert [line for line in others if line.endswith("| exact, after 1.8 s |")] == [others[2]]


def test_comparison_alternates_and_reports_its_range():
    calls = []

    def measure(has_tokens, number):
        calls.append(has_tokens)
        return [50, 90, 80][number - 1] if has_tokens else 100

    assert str(compare("tokens", 3, measure)) == "0.80 (0.50 to 0.90)"
    assert calls == [False, True, True, False, False, True]
