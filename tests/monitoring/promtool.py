"""Prometheus' promtool, which checks rules and metrics. Debian has a package with it."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

from prometheus_client.parser import text_string_to_metric_families

from local.machine import packages
from tools.errors import exit_code

_PACKAGES = {
    "promtool": "prometheus",
    "node": "nodejs",
    "curl": "curl",
    "envsubst": "gettext-base",
    "ip": "iproute2",
    "iptables": "iptables",
    "uuidgen": "uuid-runtime",
    "zsh": "zsh",
    "/usr/sbin/lighttpd": "lighttpd",
    "/usr/lib/lighttpd/mod_openssl.so": "lighttpd-mod-openssl",
}

RULES = Path(__file__).parents[2] / "monitoring" / "rules.yaml"


def promtool_errors(*arguments: str) -> str:
    """Run promtool, and return its errors, or "" if there are none."""
    result = subprocess.run(["promtool", *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return result.stdout or "promtool failed without output" if result.returncode != 0 else ""


def scraped_twice(input_series: list[dict[str, str]]) -> list[dict[str, str]]:
    """Return promtool's series as two jobs would scrape them. Jobs may also differ in other labels of a target."""
    return [
        entry | {"series": entry["series"].replace("{", "{" + labels, 1)}
        for labels in ('job="a", instance="a", ', 'job="b", instance="b", container="b", ')
        for entry in input_series
    ]


def alert_errors(metrics: str, reason: str, folder: Path) -> str:
    """Check that an Offsite alert fires with `reason` after five minutes of these metrics. Return promtool's errors."""
    series = [
        (sample.name, [f"{name}={json.dumps(value)}" for name, value in sample.labels.items()], sample.value)
        for family in text_string_to_metric_families(metrics)
        for sample in family.samples
        if sample.name.startswith("backup_offsite_")
    ]
    test = {
        "interval": "1m",
        "input_series": [
            {"series": f"{name}{{{','.join(labels)}}}", "values": " ".join([str(value)] * 6)}
            for name, labels, value in series
        ],
        "promql_expr_test": [
            {
                "expr": 'group by (reason) (ALERTS{alertstate="firing", alertname=~"Offsite.*"})',
                "eval_time": "5m",
                "exp_samples": [{"labels": f'{{reason="{reason}"}}', "value": 1}],
            }
        ],
    }
    (folder / "alert.json").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [test]}), encoding="utf-8")
    return promtool_errors("test", "rules", str(folder / "alert.json"))


def install() -> None:
    """Install promtool and the other programs that tests need.

    This works only as root on Debian. Elsewhere it does nothing, and `make test` lists the tests that it skips.
    """
    if shutil.which("apt-get") is not None and os.geteuid() == 0:
        packages.install(packages.missing(_PACKAGES))


if __name__ == "__main__":
    sys.exit(exit_code(install))
