"""The alerts fire when they should, docs/alerts.md describes them, and their metrics exist.

alerts.yaml defines when each alert fires.
"""

import json
import re
from itertools import product
from pathlib import Path

import pytest
import yaml
from prometheus_client import CollectorRegistry, generate_latest

import backup.metrics
import controller.metrics
import counter.metrics
from counter.metrics import failure_label
from counter.protocol.inbox import IncrementFailure
from etcd.client import EtcdClient
from etcd.endpoints import Endpoint
from tests.docs.pages import ROOT, leads_somewhere
from tests.monitoring.files import DASHBOARD, needs_promtool
from tests.monitoring.promtool import RULES, promtool_errors, scraped_twice

ALERT_TESTS = Path(__file__).parent / "alerts.yaml"
HEALTHY_SERIES = Path(__file__).parent / "healthy.yaml"


def rules():
    return [rule for group in yaml.safe_load(RULES.read_text())["groups"] for rule in group["rules"]]


# An alert with two severities has two rules.
ALERT_RULES = [(rule["alert"], rule) for rule in rules() if "alert" in rule]
ALERTS = dict(ALERT_RULES)
CRITICAL = {name: alert for name, alert in ALERT_RULES if alert["labels"]["severity"] == "critical"}


@needs_promtool
def test_prometheus_accepts_rules():
    assert promtool_errors("check", "rules", str(RULES)) == ""


@needs_promtool
@pytest.mark.slow
def test_alerts_fire_exactly_when_expected():
    assert promtool_errors("test", "rules", str(ALERT_TESTS)) == ""


def in_cluster(cluster, entries, field):
    """Return copies of promtool's series or samples, with the label `cluster` added to `field`."""
    return [entry | {field: entry[field].replace("{", f'{{cluster="{cluster}", ', 1)} for entry in entries]


@needs_promtool
@pytest.mark.slow
def test_healthy_second_cluster_changes_no_alert(tmp_path):
    staging = in_cluster("staging", yaml.safe_load(HEALTHY_SERIES.read_text()), "series")
    suite = yaml.safe_load(ALERT_TESTS.read_text()) | {"rule_files": [str(RULES)]}
    for test in suite["tests"]:
        test["input_series"] = in_cluster("production", test["input_series"], "series") + staging
        for check in test["promql_expr_test"]:
            check["expr"] = check["expr"].replace("by (alertname)", "by (cluster, alertname)")
            check["exp_samples"] = in_cluster("production", check["exp_samples"], "labels")
        for check in test.get("alert_rule_test", []):
            for alert in check["exp_alerts"]:
                alert["exp_labels"]["cluster"] = "production"
    (tmp_path / "alerts.json").write_text(json.dumps(suite))

    assert promtool_errors("test", "rules", str(tmp_path / "alerts.json")) == ""


@needs_promtool
@pytest.mark.slow
def test_second_scrape_job_changes_no_alert(tmp_path):
    # An alert that kept the label would be sent once for each job.
    no_alert_per_job = {"expr": 'count_over_time(ALERTS{job!=""}[2d])', "exp_samples": []}
    suite = yaml.safe_load(ALERT_TESTS.read_text()) | {"rule_files": [str(RULES)]}
    for test in suite["tests"]:
        test["input_series"] = scraped_twice(test["input_series"])
        test["promql_expr_test"] += [check | no_alert_per_job for check in test["promql_expr_test"]]
    (tmp_path / "alerts.json").write_text(json.dumps(suite))

    assert promtool_errors("test", "rules", str(tmp_path / "alerts.json")) == ""


def test_second_cluster_has_all_metrics_of_rules():
    pattern = r"\b(?:counter|controller|backup|ha_counter|etcd|process)_\w+"
    assert set(re.findall(pattern, RULES.read_text())) == set(re.findall(pattern, HEALTHY_SERIES.read_text()))


def test_rules_group_and_match_by_cluster():
    """A healthy cluster does not reveal every omission, for example in a match that only two failures would confuse."""
    label_lists = re.findall(r"\b(?:by|on) \(([^)]+)\)", " ".join(rule["expr"] for rule in rules()))
    assert {labels.split(", ")[0] for labels in label_lists} == {"cluster"}


def test_rules_and_dashboard_use_existing_metrics():
    code = "".join(file.read_text() for file in (ROOT / "app").rglob("*.py"))
    # These programs build metric names at runtime, so searching the source code would not find the names.
    backup_metrics = backup.metrics.Metrics()
    backup_metrics.add_offsite(age=lambda: 0, reason=lambda: "none")
    registries = [backup_metrics.registry, controller.metrics.Metrics().registry, CollectorRegistry()]
    EtcdClient([Endpoint("etcd0", 2379)], "counter", registries[-1])
    known = code + "".join(generate_latest(registry).decode() for registry in registries)
    names = re.findall(r"\b(?:counter|controller|backup|ha_counter)_\w+", RULES.read_text() + DASHBOARD.read_text())
    assert [name for name in names if re.sub("_(total|bucket|sum|count)$", "", name) not in known] == []


def test_metrics_of_other_programs_have_our_label():
    """Without it, a query reads the series of all targets in a shared Prometheus, and may exceed its sample limit."""
    panel_queries = [json.loads(text) for text in re.findall(r'"expr": (".*")', DASHBOARD.read_text())]
    selectors = [
        each for query in [*(rule["expr"] for rule in rules()), *panel_queries] for each in selectors_in(query)
    ]
    only_ours = re.compile(
        "(counter|controller|backup|ha_counter)_|namespace:|ALERTS"
    )  # alerts have only grouped labels
    shared = [selector for selector in selectors if not only_ours.match(selector)]

    assert {"up", "process_start_time_seconds", "etcd_server_is_leader"} <= {each.split("{")[0] for each in shared}
    assert [selector for selector in shared if 'app_kubernetes_io_part_of="ha-counter"' not in selector] == []


def selectors_in(query):
    """Return each metric of a query, with its label matchers."""
    other_syntax = r'\b(?:by|on|group_left) \(.*?\)|\[.*?\]|".*?"|\w+(?=\(| by)|\b(?:and|or|unless|offset|\d\w*)\b'
    return [match[1] for match in re.finditer(rf"{other_syntax}|([\w:]+(?:\{{.*?\}})?)", query) if match[1]]


def test_series_of_alerts_begin_at_zero():
    """A rate misses the events with which a series begins."""
    registries = [program.metrics.Metrics().registry for program in (counter, controller, backup)]
    EtcdClient([Endpoint("etcd0", 2379)], "counter", registries[0])
    samples = [sample for registry in registries for metric in registry.collect() for sample in metric.samples]
    selectors = re.findall(r"(?:rate|increase)\((\w+)(?:\{(.*?)\})?\[", " ".join(rule["expr"] for rule in rules()))
    assert len(selectors) > 10

    for name, matchers in selectors:
        alternatives = [
            [(label, value) for value in values.split("|")]
            for label, values in re.findall(r'(\w+)=~?"(.*?)"', matchers)
        ]
        for labels in product(*alternatives):
            values = {each.value for each in samples if each.name == name and each.labels.items() >= set(labels)}
            assert values == {0}, (name, labels)


@needs_promtool
def test_alert_fires_if_nothing_was_ever_watched(tmp_path):
    text = "Prometheus finds no ha-counter pods in any namespace."
    annotations = ALERTS["NothingWatched"]["annotations"] | {"summary": text, "description": text}
    labels = {"app_kubernetes_io_part_of": "ha-counter", "severity": "critical"}
    alerts = [{"exp_labels": labels, "exp_annotations": annotations}]
    test = {"alert_rule_test": [{"eval_time": "6m", "alertname": "NothingWatched", "exp_alerts": alerts}]}
    (tmp_path / "alerts.json").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [test]}))

    assert promtool_errors("test", "rules", str(tmp_path / "alerts.json")) == ""


def test_every_outcome_that_is_our_fault_pages():
    client_errors = {IncrementFailure.OTHER_BY, IncrementFailure.COUNTER_DELETED}
    watched = "|".join(re.findall(r'outcome=~?"(.*?)"', " ".join(alert["expr"] for alert in CRITICAL.values())))
    assert {failure_label(outcome) for outcome in set(IncrementFailure) - client_errors} <= set(watched.split("|"))


def test_duplicates_and_outages_without_outcome_page():
    assert CRITICAL.keys() >= {"ValuesMayRepeat", "AnotherDeploymentCounts", "EtcdDataDamaged"}
    assert CRITICAL.keys() >= {
        "InternalErrors",
        "NoReplicaCounts",
        "NothingWatched",
        "WorkloadSilent",
        "CountingOnHold",
    }


def test_every_alert_has_firing_test():
    checks = [check for test in yaml.safe_load(ALERT_TESTS.read_text())["tests"] for check in test["promql_expr_test"]]
    fired = re.findall(
        r'alertname="(\w+)"', " ".join(sample["labels"] for check in checks for sample in check["exp_samples"])
    )
    assert set(fired) == ALERTS.keys()


def test_every_alert_has_severity_and_runbook():
    for name, alert in ALERT_RULES:
        assert alert["labels"]["severity"] in ("critical", "warning"), name
        assert alert["annotations"]["summary"].endswith("."), name
        assert alert["annotations"]["runbook"] == f"docs/alerts.md#{name.lower()}"
        assert leads_somewhere(ROOT / "README.md", alert["annotations"]["runbook"]), name


def test_every_description_begins_with_summary():
    """Common chat templates show only the description."""
    for name, alert in ALERT_RULES:
        assert alert["annotations"].get("description", "").startswith(alert["annotations"]["summary"]), name


def test_summaries_use_only_known_labels():
    recorded = {rule["record"]: rule["expr"] for rule in rules() if "record" in rule}
    for name, alert in ALERT_RULES:
        expression = re.sub(r"namespace:[\w:]+", lambda match: recorded[match[0]], alert["expr"])
        grouped = re.findall(r"\bby \(([\w, ]+)\)", expression)
        known = set(", ".join(grouped).split(", ")) if grouped else {"namespace", "pod"}
        assert set(re.findall(r"\$labels\.(\w+)", alert["annotations"]["summary"])) <= known, name


def test_docs_describe_exactly_these_alerts():
    sections = re.findall(r"^### (\w+)$", (ROOT / "docs" / "alerts.md").read_text(), re.MULTILINE)
    assert sections == list(ALERTS)
