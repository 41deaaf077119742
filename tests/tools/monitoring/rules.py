"""Cases for `promtool test rules`: what is scraped, and which alert fires then."""

from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from tools.monitoring.files import ALERTS

type Json = dict[str, Any]

TARGET = 'cluster="eu", namespace="chaosd", job="chaosd/chaosd"'
"""What Prometheus adds to every series of a process."""
BASE = {"cluster": "eu", "namespace": "chaosd", "job": "chaosd/chaosd"}


class Fires(NamedTuple):
    """An alert as Alertmanager gets it; ``labels`` besides those of the target."""

    summary: str
    description: str
    labels: Mapping[str, str] = {}
    base: Mapping[str, str] = BASE


class Case(NamedTuple):
    """``series`` maps a metric with its labels (besides the target's) to values in promtool's
    notation, one each ``every``; at ``at`` the alert fires, or (None) does not."""

    name: str
    alert: str
    series: Mapping[str, str]
    at: str
    fires: Fires | None = None
    every: str = "1m"


@cache
def _groups() -> list[Json]:
    return yaml.safe_load(ALERTS.read_text())["groups"]


def alerts() -> dict[str, Json]:
    """The alerting rules by name."""
    rules = (rule for group in _groups() for rule in group["rules"])
    return {rule["alert"]: rule for rule in rules if "alert" in rule}


def _rule_file(alert: str, folder: Path) -> Path:
    """The rules that can affect an alert. Evaluating the others would take most of the time."""
    if "ALERTS" in alerts()[alert]["expr"]:
        return ALERTS
    groups = [
        {**group, "rules": [rule for rule in group["rules"] if rule.get("alert") in (None, alert)]}
        for group in _groups()
    ]
    path = folder / "rules.yaml"
    path.write_text(yaml.safe_dump({"groups": groups}))
    return path


def document(case: Case, folder: Path) -> Json:
    """The file that promtool takes.

    https://prometheus.io/docs/prometheus/latest/configuration/unit_testing_rules/
    """
    rule = alerts()[case.alert]
    expected = []
    if case.fires:
        runbook = rule["annotations"]["runbook_url"]
        output = {"summary": case.fires.summary, "description": case.fires.description}
        expected.append(
            {
                "exp_labels": {**case.fires.base, **case.fires.labels, **rule["labels"]},
                "exp_annotations": {**output, "runbook_url": runbook},
            }
        )
    return {
        "rule_files": [str(_rule_file(case.alert, folder))],
        "evaluation_interval": case.every,
        "tests": [
            {
                "interval": case.every,
                "input_series": [
                    {"series": _series(name), "values": values}
                    for name, values in case.series.items()
                ],
                "alert_rule_test": [
                    {"eval_time": case.at, "alertname": case.alert, "exp_alerts": expected}
                ],
            }
        ],
    }


def _series(name: str) -> str:
    metric, _, labels = name.rstrip("}").partition("{")
    target = TARGET
    if labels.startswith("namespace="):  # a series keeps its own, because of honorLabels
        target = TARGET.replace('namespace="chaosd", ', "")
    return f"chaosd_{metric}{{{', '.join(filter(None, (labels, target)))}}}"
