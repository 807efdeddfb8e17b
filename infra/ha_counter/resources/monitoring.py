"""Objects for the Prometheus operator (https://prometheus-operator.dev): scrape targets and alerting rules."""

import pulumi
import yaml
from pulumi_kubernetes.apiextensions import CustomResource

from ha_counter.kube.objects import PART_OF
from ha_counter.resources.shared import SharedArgs, labels, unprotected
from ha_counter.source import SOURCE


class Monitoring(pulumi.ComponentResource):
    """A PodMonitor and a PrometheusRule. The cluster must have the operator.

    Both wait for the members. Otherwise, these rules or another stack's would take a first deployment for an outage.
    """

    def __init__(self, shared: SharedArgs, members: pulumi.Resource) -> None:
        super().__init__("ha-counter:index:OperatorObjects", "monitoring", None, unprotected(shared.opts))
        specs = {
            "PodMonitor": {
                "selector": {"matchLabels": PART_OF},
                # The operator drops terminated pods, because `filterRunning` is on by default.
                "podMetricsEndpoints": [{"port": "metrics"}],
                # The alert rules distinguish pods by these labels.
                "podTargetLabels": ["app.kubernetes.io/name", *PART_OF],
            },
            "PrometheusRule": yaml.safe_load((SOURCE / "monitoring" / "rules.yaml").read_text(encoding="utf-8")),
        }
        for kind, spec in specs.items():
            CustomResource(
                f"ha-counter-{kind.lower()}",
                api_version="monitoring.coreos.com/v1",
                kind=kind,
                metadata=shared.metadata(labels("monitoring", "monitoring"), "ha-counter"),
                spec=spec,
                opts=pulumi.ResourceOptions(parent=self, depends_on=[members]),
            )
        self.register_outputs({})
