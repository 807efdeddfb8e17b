import pytest

from counter.metrics import Metrics, failure_label
from counter.protocol.commit import OverLimit
from counter.protocol.inbox import IncrementFailure


@pytest.fixture
def metrics():
    return Metrics({"version": "abc"})


def metric_value(metrics, name, **labels):
    return metrics.registry.get_sample_value(name, labels)


def test_counters_share_one_route_as_do_unknown_paths(metrics):
    for template in ("/increment", "/increment/{name}", None):
        metrics.request_answered(template, "200 OK", 0.1)
    assert metric_value(metrics, "counter_http_request_duration_seconds_count", route="/increment") == 2
    assert metric_value(metrics, "counter_http_requests_total", route="other", code="200") == 1


@pytest.mark.parametrize(
    ("outcome", "label"),
    [
        (17, "counted"),
        (OverLimit(17), "over_limit"),
        (IncrementFailure.INVALID_TOTAL, "spoilt"),
        *((outcome, failure_label(outcome)) for outcome in IncrementFailure),
    ],
)
def test_increments_are_counted_by_outcome(metrics, outcome, label):
    assert metric_value(metrics, "counter_increments_total", outcome=label) == 0, (
        "the metric exists before the first increment"
    )
    metrics.increment_answered(outcome)
    assert metric_value(metrics, "counter_increments_total", outcome=label) == 1
