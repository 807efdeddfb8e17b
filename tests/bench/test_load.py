"""The measurements, with a wrk that always reports 100 increments per second."""

import itertools
import resource
from unittest.mock import Mock

import pytest

from bench import growth
from bench.load import Load, run_load

WRK_CALLS = [r"--threads=1 (--(connections|duration|timeout)=[0-9]+s? )+--script=.+\.lua http://\S+ -- [0-9]+( \S+)?"]


@pytest.fixture
def wrk_arguments(install, tmp_path):
    """Return a function that reads the arguments of wrk."""
    install("wrk", f"echo $* >{tmp_path}/asked\necho some text\necho 100 1.5 9", accepts=WRK_CALLS)
    return (tmp_path / "asked").read_text


def test_wrk_gets_prefix_of_keys(wrk_arguments):
    assert run_load("http://127.0.0.1/increment", 3, 10, keys="key") == Load(100, 1.5, 9)
    assert wrk_arguments().endswith(" http://127.0.0.1/increment -- 1000 key\n")


def test_wrk_gets_highest_limit_of_open_files(install):
    install("wrk", "echo $(ulimit -n) 0 0", accepts=WRK_CALLS)
    soft_limit, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(soft_limit, 1000), hard_limit))
    highest = 10240 if hard_limit == resource.RLIM_INFINITY else hard_limit
    assert run_load("http://127.0.0.1/increment", 2500, 10).rate == highest


def test_cost_includes_all_processes(wrk_arguments, monkeypatch):
    """A thousand increments cost two seconds of CPU time. One process is new, and another one has ended."""
    used = iter([{1: 5.0, 2: 9.0}, {1: 6.5, 3: 0.5}] * 100)
    monkeypatch.setattr(growth, "cpu_seconds", lambda _: next(used))
    for name in ("resize", "_scale", "_run_script"):
        monkeypatch.setattr(growth, name, Mock())
    curves = growth.measure_growth(Mock(address="http://127.0.0.1"), "http://127.0.0.1", 1, 10)
    assert {cost.cpu_ms for curve in curves.values() for cost in curve.values()} == {2.0}


def test_growth_is_relative_to_adjacent_baseline(monkeypatch):
    """The machine's speed varies, but the counter is always twice as fast as the baseline."""
    loads = (Load(rate, 1, 2) for rate in itertools.cycle([100, 50, 900, 450, 200, 100]))
    monkeypatch.setattr(growth, "run_load", lambda *_, **__: next(loads))
    for name in ("resize", "_scale", "_run_script", "cpu_seconds"):
        monkeypatch.setattr(growth, name, Mock(return_value={}))
    curves = growth.measure_growth(Mock(address="http://127.0.0.1"), "http://127.0.0.1", 3, 10)
    assert {cost.load.rate for curve in curves.values() for cost in curve.values()} == {200}
    assert {str(cost.speed) for curve in curves.values() for cost in curve.values()} == {"1.00 (1.00 to 1.00)"}
