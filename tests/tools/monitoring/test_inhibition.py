"""The rules of docs/monitoring.md that hold back alerts about the pods of a killed workload."""

from pathlib import Path

import yaml

from tests.support import plain_http
from tests.support.waiting import until
from tests.tools.monitoring.alertmanager import alertmanager
from tests.tools.monitoring.expressions import written
from tests.tools.monitoring.prometheus import rules_hold

POD = 'namespace="shop", workload_type="deployment"'


def test_only_alerts_of_the_killed_workload_are_inhibited(tmp_path: Path) -> None:
    """Until the series ends; the alert has the labels that Alertmanager compares."""
    rules = written("groups")
    (tmp_path / "rules.yaml").write_text(yaml.safe_dump(rules))
    (alert,) = rules["groups"][0]["rules"]
    owner, killed = "namespace_workload_pod:kube_pod_owner:relabel", "chaosd_recovering"
    fires = {"namespace": "shop", "pod": "web-new", **alert["labels"]}
    at = {"eval_time": "3m", "alertname": alert["alert"]}
    series = {
        f'{owner}{{{POD}, workload="web", pod="web-new"}}': "1x9",
        f'{owner}{{{POD}, workload="api", pod="api-1"}}': "1x9",
        f'{killed}{{{POD}, workload="web", pod="chaosd-0"}}': "1x3 stale",
    }
    test = {
        "interval": "1m",
        "input_series": [{"series": name, "values": item} for name, item in series.items()],
        "alert_rule_test": [
            {**at, "exp_alerts": [{"exp_labels": fires}]},
            {**at, "eval_time": "5m", "exp_alerts": []},
        ],
    }
    rules_hold(tmp_path, {"rule_files": ["rules.yaml"], "tests": [test]})


def test_alertmanager_holds_back_what_a_kill_explains(tmp_path: Path) -> None:
    """Alerts about the pods of that workload; none about others, and none of an SLO."""
    settings = written("route")
    settings["route"]["receiver"] = "null"
    (tmp_path / "alertmanager.yaml").write_text(yaml.safe_dump(settings))
    new, other = {"namespace": "shop", "pod": "web-new"}, {"namespace": "shop", "pod": "api-1"}
    firing = [
        {"alertname": "ChaosdRecovering", "severity": "none", **new},
        {"alertname": "KubePodNotReady", **new},
        {"alertname": "KubePodNotReady", **other},
        {"alertname": "CheckoutErrorBudgetBurn", **new},
    ]
    with alertmanager(tmp_path) as url:
        sent = plain_http.post(f"{url}/api/v2/alerts", json=[{"labels": item} for item in firing])
        assert sent.status_code == 200, sent.text

        def held_back() -> list[dict[str, str]] | None:
            alerts = plain_http.get(f"{url}/api/v2/alerts").json()
            held = [alert["labels"] for alert in alerts if alert["status"]["inhibitedBy"]]
            return held if len(alerts) == len(firing) and held else None

        assert until(held_back) == [firing[1]]
