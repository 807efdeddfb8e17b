"""A replica's metrics, for Prometheus."""

from collections.abc import Callable, Collection, Mapping
from enum import Enum
from functools import cache

from prometheus_client import CollectorRegistry, Counter, Gauge, Histogram, Info

from service.holds import Hold

_DURATION_BUCKETS = (0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5)
_OUTCOMES = (
    "counted",
    "not_counted",
    "unknown",
    "value_lost",
    "no_room",
    "spoilt",
    "other_by",
    "over_limit",
    "counter_deleted",
    "on_hold",
)
_REFUSALS = ("no_token", "unknown_token", "not_allowed")
_ALERTED_STATUSES = ("400", "401", "409", "422", "500")  # of increments, in monitoring/rules.yaml
_BATCH_SIZE_BUCKETS = (1, 2, 5, 10, 20, 50, 100, 200, 500, 1000)


def failure_label(failure: Enum) -> str:
    """Return the `outcome` label of an IncrementFailure. INVALID_TOTAL is `spoilt`, which alerts match on."""
    return "spoilt" if failure.name == "INVALID_TOTAL" else failure.name.lower()


class Metrics:
    """The metrics of one replica. Safe for use by many threads."""

    def __init__(self, versions: Mapping[str, str] | None = None, clients: Collection[str] = ()) -> None:
        """`versions` maps each software component to its version. `clients` are the client names."""
        registry = self.registry = CollectorRegistry()
        Info("counter_build", "Versions of the replica's software.", registry=registry).info(dict(versions or {}))

        requests = Counter(
            "counter_http_requests",
            "HTTP requests handled, by route and status code.",
            ["route", "code"],
            registry=registry,
        )
        durations = Histogram(
            "counter_http_request_duration_seconds",
            "Time from receiving a complete request until its response is ready.",
            ["route"],
            buckets=_DURATION_BUCKETS,
            registry=registry,
        )

        @cache  # looking up a metric by its labels takes longer than updating it
        def labeled_metrics(template: str | None, status: str) -> tuple[Counter, Histogram]:
            # All counter names share one `route` label, and so do all unknown paths. Otherwise, clients could create
            # any number of time series.
            route = template.removesuffix("/{name}") if template else "other"
            return requests.labels(route, status[:3]), durations.labels(route)

        self._labeled_metrics = labeled_metrics

        # Initialize the series of all alerts to 0, so that an alert notices the first occurrence.
        for status in _ALERTED_STATUSES:
            labeled_metrics("/increment", status)
        increments = Counter("counter_increments", "Increments, by outcome.", ["outcome"], registry=registry)
        self._increments = {outcome: increments.labels(outcome) for outcome in _OUTCOMES}
        by_client = Counter(
            "counter_client_increments", "Increments that got a value, by client.", ["client"], registry=registry
        )
        self._increments_by_client = {client: by_client.labels(client) for client in clients}
        additions = Counter(
            "counter_client_additions",
            "Increments that used capacity by adding an idempotency key or a counter, by client.",
            ["client"],
            registry=registry,
        )
        self._additions_by_client = {client: additions.labels(client) for client in clients}
        refusals = Counter(
            "counter_refusals",
            "Requests refused for lack of a valid token or of permission, by reason.",
            ["reason"],
            registry=registry,
        )
        self._refusals = {reason: refusals.labels(reason) for reason in _REFUSALS}
        self.batches = Histogram(
            "counter_batch_increments",
            "Increments per batch of this replica. One transaction may count several batches.",
            buckets=_BATCH_SIZE_BUCKETS,
            registry=registry,
        )
        self.doubts = Counter("counter_doubts", "Batches whose outcome was unknown at first.", registry=registry)
        self.doubts_resolved = Counter(
            "counter_doubts_resolved", "Batches whose unknown outcome was resolved later.", registry=registry
        )

    def add_gauge(self, name: str, description: str, value: Callable[[], float]) -> None:
        """Add a gauge. `value` is called whenever the metrics are read."""
        Gauge(name, description, registry=self.registry).set_function(value)

    def request_answered(self, route_template: str | None, status: str, seconds: float) -> None:
        """Record a request. `route_template` is its Falcon URI template, or None if the path is unknown."""
        requests, durations = self._labeled_metrics(route_template, status)
        requests.inc()
        durations.observe(seconds)

    def request_refused(self, reason: str) -> None:
        self._refusals[reason].inc()

    def increment_answered(self, outcome: object, client: str = "") -> None:
        """Record an increment's outcome: a value, or the reason why it got none. `client` is "" without tokens."""
        if isinstance(outcome, int):
            label = "counted"
            if client:
                self._increments_by_client[client].inc()
        elif isinstance(outcome, Hold):
            label = "on_hold"
        else:
            label = failure_label(outcome) if isinstance(outcome, Enum) else "over_limit"
        self._increments[label].inc()

    def room_taken(self, client: str) -> None:
        """Record an increment that has added an idempotency key or a counter. `client` is "" without tokens."""
        if client:
            self._additions_by_client[client].inc()
