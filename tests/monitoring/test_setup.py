"""With each setup of docs/monitoring.md, Prometheus loads the rules, and all panels of the dashboard have data."""

import json
import re
import subprocess
from string import Template

import pytest
import yaml

from ha_counter.resources.shared import labels
from tests.docs.pages import ROOT, blocks
from tests.infra.configs import config_run
from tests.monitoring.files import DASHBOARD, needs_promtool
from tests.monitoring.promtool import RULES, promtool_errors, scraped_twice

PAGE = ROOT / "docs" / "monitoring.md"

# The scrape interval that a Grafana data source assumes by default, in seconds.
GRAFANA_SCRAPE_INTERVAL = 15
# Seconds between scrapes with the default values of https://github.com/prometheus-community/helm-charts.
CHART_SCRAPE_INTERVALS = {"prometheus": 60, "kube-prometheus-stack": 30}
# Query times, in seconds after the first scrape. They are spread over a minute, and none coincides with a scrape.
QUERY_TIMES = (601, 614, 631, 659)

# The metrics of a healthy deployment under load: each gauge's value, and each counter's increase per scrape.
GAUGES = {
    "up": 1,
    "backup_log_lag_seconds": 0,
    "backup_offsite_age_seconds": 3,
    "backup_snapshot_age_seconds": 10,
    "backup_snapshot_interval_seconds": 300,
    "backup_volume_free_bytes": 900,
    "backup_volume_size_bytes": 1000,
    "controller_epoch": 1,
    "controller_etcd_database_in_use_bytes": 100,
    "controller_etcd_database_quota_bytes": 1000,
    "controller_members_voting": 3,
    "controller_members_wanted": 3,
    "counter_epoch": 1,
    "counter_room_used_ratio": 0.1,
    "counter_shard_owned": 1,
    "etcd_server_is_leader": 1,
    "process_resident_memory_bytes": 1000,
}
COUNTERS = {
    "counter_batch_increments_count": 5,
    "counter_batch_increments_sum": 10,
    "counter_doubts_resolved_total": 1,
    "counter_doubts_total": 1,
    'counter_http_request_duration_seconds_bucket route="/increment" le="0.25"': 10,
    'counter_http_request_duration_seconds_bucket route="/increment" le="+Inf"': 10,
    'counter_http_requests_total route="/increment" code="200"': 10,
    'counter_increments_total outcome="counted"': 10,
    'counter_increments_total outcome="unknown"': 0,
    'etcd_disk_wal_fsync_duration_seconds_bucket le="0.001"': 5,
    'etcd_disk_wal_fsync_duration_seconds_bucket le="+Inf"': 5,
    "process_cpu_seconds_total": 1,
}


def page_yaml(key):
    """Return the YAML block in docs/monitoring.md that has this top-level key."""
    [block] = [block for block in map(yaml.safe_load, blocks(PAGE, "Prometheus")) if key in block]
    return block


def seconds(duration):
    number, unit = re.fullmatch(r"(\d+)([sm])", duration).groups()
    return int(number) * {"s": 1, "m": 60}[unit]


def member_targets(phases, folder):
    """Return the labels of the targets that the configuration in docs/monitoring.md keeps, of one member per phase."""
    config = page_yaml("scrape_configs")
    assert [ROOT / file for file in config.pop("rule_files")] == [RULES]
    [job] = config["scrape_configs"]
    # Debian's Prometheus lacks Kubernetes service discovery, so use static targets with the labels that it would add.
    [discovery] = job.pop("kubernetes_sd_configs")
    assert discovery == {"role": "pod", "namespaces": {"names": ["ha-counter"]}}
    pod = {"namespace": "ha-counter"}
    pod |= {"pod_label_" + re.sub(r"\W", "_", name): value for name, value in labels("etcd", "database").items()}
    job["static_configs"] = [
        {
            "targets": [f"127.0.0.1:{port}"],
            "labels": {
                f"__meta_kubernetes_{name}": value
                for name, value in (
                    pod | {"pod_name": f"etcd-{member}", "pod_phase": phase, "pod_container_port_name": port_name}
                ).items()
            },
        }
        for member, phase in enumerate(phases)
        for port_name, port in (("client", 2379), ("metrics", 2381))
    ]
    file = folder / "prometheus.yml"
    file.write_text(yaml.safe_dump(config))
    command = ["promtool", "check", "service-discovery", "--timeout=2s", str(file), job["job_name"]]
    targets = json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)
    return [each["labels"] for each in targets if each["labels"]]


@pytest.fixture(scope="module")
def target(tmp_path_factory):
    """Return the labels that Prometheus gives to a running member's pod."""
    [kept] = member_targets(["Running"], tmp_path_factory.mktemp("prometheus"))
    assert kept["__address__"] == "127.0.0.1:2381"
    return kept


@needs_promtool
def test_terminated_pods_are_not_scraped(tmp_path):
    """PodSilent would fire until they are deleted. It must still fire for a pod that can't start."""
    targets = member_targets(["Running", "Pending", "Failed", "Succeeded"], tmp_path)

    assert sorted(each["pod"] for each in targets) == ["etcd-0", "etcd-1"]


def grafana_query(query, cluster):
    """Return the expression that Grafana sends for a panel's query, with the shortest range that it ever uses.

    `$__rate_interval` is at least four times the query's "Min step", or else the data source's scrape interval:
    `calculateRateInterval` in Grafana's pkg/promlib/models/query.go.
    """
    step = seconds(query["interval"]) if "interval" in query else GRAFANA_SCRAPE_INTERVAL
    return Template(query["expr"]).substitute(__rate_interval=f"{4 * step}s", cluster=cluster, namespace="ha-counter")


def healthy_series(target, scrape_interval):
    """Return promtool's series for a target with these labels. `scrape_interval` is in seconds."""
    target_labels = [f'{name}="{value}"' for name, value in target.items() if not name.startswith("__")]
    scrapes = max(QUERY_TIMES) // scrape_interval
    values = {metric: f"{value}x{scrapes}" for metric, value in GAUGES.items()}
    values |= {metric: f"0+{gain}x{scrapes}" for metric, gain in COUNTERS.items()}
    series = []
    for metric, text in values.items():
        name, *own_labels = metric.split()
        series.append({"series": f"{name}{{{', '.join(own_labels + target_labels)}}}", "values": text})
    return series


def panel_queries():
    return [query for panel in json.loads(DASHBOARD.read_text())["panels"] for query in panel.get("targets", [])]


def empty_queries(target, scrape_interval, folder, cluster=""):
    """Return promtool's complaints about queries that have no data. `scrape_interval` is in seconds.

    `cluster` is the value of the dashboard's variable. Grafana leaves it empty if no metric has that label.
    """
    # The comparison drops NaN, which Grafana does not draw.
    checks = [
        {"expr": f"absent(({grafana_query(query, cluster)}) >= 0)", "eval_time": f"{time}s", "exp_samples": []}
        for query in panel_queries()
        for time in QUERY_TIMES
    ]
    return failed_checks(checks, healthy_series(target, scrape_interval), scrape_interval, folder)


def failed_checks(checks, series, scrape_interval, folder):
    assert checks
    test = {"interval": f"{scrape_interval}s", "input_series": series, "promql_expr_test": checks}
    file = folder / "panels.yaml"
    file.write_text(yaml.safe_dump({"rule_files": [str(RULES)], "tests": [test]}))
    return promtool_errors("test", "rules", str(file))


@needs_promtool
def test_panels_have_data_with_documented_configuration(target, tmp_path):
    assert empty_queries(target, seconds(target["__scrape_interval__"]), tmp_path) == ""


@needs_promtool
@pytest.mark.parametrize("chart", CHART_SCRAPE_INTERVALS)
def test_panels_have_data_with_chart_intervals(chart, target, tmp_path):
    assert empty_queries(target, CHART_SCRAPE_INTERVALS[chart], tmp_path) == ""


@needs_promtool
def test_panels_have_data_of_selected_cluster(target, tmp_path):
    assert empty_queries(target | {"cluster": "production"}, 60, tmp_path, "production") == ""


@needs_promtool
def test_second_scrape_job_changes_no_panel(tmp_path):
    pod = {"namespace": "ha-counter", "pod": "a", "app_kubernetes_io_part_of": "ha-counter"}
    series = healthy_series(pod | {"cluster": "once"}, 60) + scraped_twice(
        healthy_series(pod | {"cluster": "twice"}, 60)
    )
    checks = [
        {
            "expr": f"{total}({grafana_query(query, 'once')}) != {total}({grafana_query(query, 'twice')})",
            "eval_time": f"{QUERY_TIMES[0]}s",
            "exp_samples": [],
        }
        for query in panel_queries()
        for total in ("sum", "count")
    ]

    assert failed_checks(checks, series, 60, tmp_path) == ""


def test_panels_ignore_other_clusters():
    dashboard = json.loads(DASHBOARD.read_text())
    queries = [query["expr"] for panel in dashboard["panels"] for query in panel.get("targets", [])]
    variables = {variable["name"]: variable["query"] for variable in dashboard["templating"]["list"]}
    selectors = re.findall(r"\{([^,}]*)", " ".join([*queries, variables["namespace"]]))

    assert set(selectors) == {'cluster="$cluster"'}
    assert variables["cluster"] == "label_values(counter_epoch, cluster)"


def test_ranges_of_rules_span_four_scrapes():
    """A rate needs two samples, even if a scrape fails or is late."""
    ranges = re.findall(r"\[(\d+[sm])\]", RULES.read_text())

    assert min(map(seconds, ranges)) >= 4 * max(CHART_SCRAPE_INTERVALS.values())


def test_operator_gets_all_rules():
    """The golden files leave out the rules."""
    [resource] = [each for each in config_run("monitoring-operator").resources if "PrometheusRule" in each.type]

    assert resource.inputs["spec"] == yaml.safe_load(RULES.read_text())


def test_kube_prometheus_stack_values_are_complete():
    """Helm ignores unknown keys. The chart reads the keys below in templates/prometheus/prometheus.yaml."""
    selectors = {"podMonitorSelectorNilUsesHelmValues": False, "ruleSelectorNilUsesHelmValues": False}

    assert page_yaml("prometheus") == {"prometheus": {"prometheusSpec": selectors}}
