"""A scenario that reads the dashboard's tiles from a real Prometheus, which scrapes the deployment's programs."""

import json
import subprocess
import uuid
from contextlib import ExitStack, contextmanager
from pathlib import Path
from string import Template
from types import SimpleNamespace
from urllib.parse import urlsplit

import requests

from service.metrics_port import serve_metrics
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.healing.deployment import BACKUP_METRICS_URL, NAMESPACE
from tests.members.healing.steps import ENDPOINTS, lose_volumes
from tests.members.replica_process import replica_process
from tests.monitoring.files import DASHBOARD
from tests.monitoring.promtool import RULES
from tools import files

# The scenario has its own network namespace, so all ports are free.
_PROMETHEUS = "127.0.0.1:9090"
_CONTROLLER_PORT = 9100
_REPLICA_PORTS = (9101, 9102, 9103)

# The capacity, in bytes. About a thousand idempotency keys fill it.
_CAPACITY = 200_000

# The value that the tile "Count epoch" shows as "On hold".
_ON_HOLD = -2

_TILES = {panel["title"]: panel for panel in json.loads(DASHBOARD.read_text())["panels"] if panel["type"] == "stat"}


def dashboard(deployment, _rng):
    """The tiles look bad when full, without a quorum, after a loss of data and without any pod, and otherwise don't."""
    deployment.restart_backup(SNAPSHOT_INTERVAL="3")
    serve_metrics(_CONTROLLER_PORT, deployment.controller_metrics.registry, None, {})
    targets = deployment.folder / "targets.json"
    local_pods = [f"127.0.0.1:{port}" for port in (_CONTROLLER_PORT, *_REPLICA_PORTS)]
    _write_targets(targets, [urlsplit(BACKUP_METRICS_URL).netloc, *local_pods])
    with _running_prometheus(deployment.folder, targets):
        with _running_replicas() as url:
            _expect_bad_tiles("healthy", {})
            assert _increment(url) == 200
            wait_until(lambda: _value("Increments per second") > 0, "the increment is shown")
            wait_until(lambda: _value("Replicas able to count") == 3, "all replicas can count")

            wait_until(lambda: _increment(url) == 429, "the capacity is used up")
            # The members' sizes differ by a few pages, so add old revisions until each of them is above the capacity.
            wait_until(
                lambda: requests.post(f"{url}/increment", timeout=TIMEOUT).ok and (_value("Capacity used") or 0) > 1.3,
                "the capacity is well exceeded",
            )
            _expect_bad_tiles("full", {"Capacity used": "red"})

            with deployment.kubernetes.paused(0, 1):
                wait_until(lambda: _value("Replicas able to count") == 0, "no replica can count")
                red_tiles = dict.fromkeys(_TILES.keys() - {"Count epoch"}, "red")
                _expect_bad_tiles("full, and without a quorum", red_tiles | {"Journal lag": "orange"})

        lose_volumes(deployment, 0, 1, 2)
        with _running_replicas(capacity=100 * _CAPACITY):
            _expect_bad_tiles("after a loss of data", {"Count epoch": "red"})
            assert _value("Count epoch") == _ON_HOLD
            _write_targets(targets, [])  # as Kubernetes reports it when all pods are deleted
            wait_until(lambda: all(_value(title) is None for title in _TILES), "no tile keeps its value")
            _expect_bad_tiles("without any pod", dict.fromkeys(_TILES, "red"))


def _expect_bad_tiles(situation, expected):
    """Wait until exactly these tiles are orange or red."""
    colors = {}

    def has_expected_colors():
        colors.update({title: _color(title) for title in _TILES})
        return {title: color for title, color in colors.items() if color in ("orange", "red")} == expected

    try:
        wait_until(has_expected_colors, f"the tiles look right {situation}")
    finally:
        print(f"{situation}: {colors}")


def _value(title):
    """Return the value that a tile shows, or None if it has no data."""
    [query] = _TILES[title]["targets"]
    assert (query.get("instant"), query.get("range")) == (True, False), "a range query shows the last known value"
    expression = Template(query["expr"]).substitute(__rate_interval="4m", cluster="", namespace=NAMESPACE)
    answer = requests.get(f"http://{_PROMETHEUS}/api/v1/query", params={"query": expression}, timeout=TIMEOUT)
    [value] = [sample["value"][1] for sample in answer.json()["data"]["result"]] or ["NaN"]
    return None if value == "NaN" else float(value)


def _color(title):
    """Return a tile's color, as `getDisplayProcessor` in Grafana's package @grafana/data chooses it."""
    value, config = _value(title), _TILES[title]["fieldConfig"]["defaults"]
    for options in (mapping["options"] for mapping in config["mappings"]):
        if value is None and options.get("match") == "null+nan":
            return options["result"]["color"]
        if value is not None and f"{value:g}" in options:
            return options[f"{value:g}"]["color"]
    base, *steps = config["thresholds"]["steps"]
    return [base, *(step for step in steps if value is not None and value >= step["value"])][-1]["color"]


def _increment(url):
    return requests.post(f"{url}/increment", headers={"Idempotency-Key": uuid.uuid4().hex}, timeout=TIMEOUT).status_code


@contextmanager
def _running_replicas(capacity=_CAPACITY):
    """Run three replicas during the block, and yield the URL of one. They are killed afterwards."""
    cluster = SimpleNamespace(endpoints=ENDPOINTS[:3])
    with ExitStack() as stack:
        urls = [
            stack.enter_context(replica_process(cluster, METRICS_PORT=str(port), DATABASE_ROOM=str(capacity)))
            for port in _REPLICA_PORTS
        ]
        yield urls[0]


def _write_targets(file: Path, addresses):
    files.write(file, json.dumps([{"targets": addresses, "labels": {"namespace": NAMESPACE}}]))


@contextmanager
def _running_prometheus(folder: Path, targets: Path):
    config = {
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": [str(RULES)],
        "scrape_configs": [{"job_name": "ha-counter", "file_sd_configs": [{"files": [str(targets)]}]}],
    }
    (folder / "prometheus.json").write_text(json.dumps(config))
    options = ["--config.file=prometheus.json", "--storage.tsdb.path=metrics", f"--web.listen-address={_PROMETHEUS}"]
    with subprocess.Popen(["prometheus", *options, "--log.level=warn"], cwd=folder) as process:
        try:
            wait_until(_is_prometheus_ready, "Prometheus is ready")
            yield
        finally:
            process.kill()


def _is_prometheus_ready():
    try:
        return requests.get(f"http://{_PROMETHEUS}/-/ready", timeout=TIMEOUT).ok
    except requests.ConnectionError:
        return False
