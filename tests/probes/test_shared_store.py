"""The probe for alerts, asked of a real Prometheus and Alertmanager that clusters share."""

import json
import time
from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from chaosd.config import model
from chaosd.probes.ask import ProbeChecker
from chaosd.probes.judge import Reading, State, probes
from tests.support import plain_http
from tests.support.scenes.scene import configured
from tests.support.waiting import until
from tests.tools.monitoring.alertmanager import alertmanager
from tests.tools.monitoring.prometheus import Prometheus

pytestmark = pytest.mark.realtime

ODD = r"eu.1 (a\b)"
SENDING = ("eu", "us", ODD)
SILENT_FOR = {"gone": 1200, "just-gone": 330}
ALERTS = [
    {"alertname": "Own", "severity": "page", "cluster": "eu", "namespace": "shop"},
    {"alertname": "Other", "severity": "page", "cluster": "us"},
    {"alertname": "Odd", "severity": "page", "cluster": ODD},
    {"alertname": "Alike", "severity": "page", "cluster": ODD.replace(".", "-")},
    {"alertname": "Global", "severity": "page"},
    *({"alertname": "Watchdog", "cluster": name} for name in (*SENDING, *SILENT_FOR)),
]
type Urls = tuple[str, str]


@pytest.fixture(scope="module")
def urls(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Urls]:
    """Both servers have the same alerts."""
    folder, now = tmp_path_factory.mktemp("shared"), int(time.time())
    lines = [
        f"up{{cluster={json.dumps(name)}}} 1 {at}"
        for name in (*SENDING, *SILENT_FOR)
        for at in range(now - 1800, now - SILENT_FOR.get(name, 0), 10)
    ]
    (folder / "samples").write_text("\n".join([*lines, "# EOF\n"]))
    (folder / "alertmanager.yaml").write_text("{route: {receiver: a}, receivers: [{name: a}]}")
    rules = [{"alert": it["alertname"], "expr": "vector(1)", "labels": it} for it in ALERTS]
    rules += [{"record": "up", "expr": "vector(1)", "labels": {"cluster": it}} for it in SENDING]
    groups = {"groups": [{"name": "x", "rules": rules}]}
    with Prometheus(folder, folder / "samples", groups) as store, alertmanager(folder) as url:
        sent = [{"labels": labels, "endsAt": "2100-01-01T00:00:00Z"} for labels in ALERTS]
        plain_http.post(f"{url}/api/v2/alerts", json=sent).raise_for_status()
        until(lambda: len(plain_http.get(f"{url}/api/v2/alerts").json()) == len(ALERTS))
        until(lambda: len(store.during("ALERTS", *[datetime.now(UTC)] * 2)) == len(ALERTS))
        yield store.url, url


def ask(urls: Urls, server: str, cluster_labels: str, name: str) -> Reading:
    """Ask one server whether the alert ``name`` is firing."""
    alerts = f'alertname="{name}"'
    is_own = server == "prometheus"
    configuration = configured(
        prometheus=model.Prometheus(
            urls[0], alerts if is_own else "none", cluster_labels=cluster_labels
        ),
        alertmanager=None if is_own else model.Alertmanager(urls[1], alerts),
    )
    with closing(ProbeChecker(now=lambda: datetime.now(UTC) + timedelta(minutes=6))) as asker:
        return asker.ask(configuration, probes(configuration)[0])


@pytest.mark.parametrize("server", ["prometheus", "alertmanager"])
@pytest.mark.parametrize(
    ("cluster_labels", "counted"),
    [
        ('cluster="eu"', {"Own", "Global"}),
        ('cluster=~"(?i)EU|ap"', {"Own", "Global"}),
        (f"cluster={json.dumps(ODD)}", {"Odd", "Global"}),
        ('cluster!="us", cluster!=""', {"Own", "Odd", "Alike", "Global"}),
        ('cluster!~"eu.+"', {"Own", "Other", "Global"}),
        ("", {"Own", "Other", "Odd", "Alike", "Global"}),
    ],
)
def test_only_the_alerts_of_other_clusters_are_left_out(
    urls: Urls, server: str, cluster_labels: str, counted: set[str]
) -> None:
    for name in ("Own", "Other", "Odd", "Alike", "Global"):
        state, detail, _ = ask(urls, server, cluster_labels, name)
        assert state is (State.FAILS if name in counted else State.HOLDS), (name, detail)


@pytest.mark.parametrize("server", ["prometheus", "alertmanager"])
@pytest.mark.parametrize("cluster", [*SILENT_FOR, "misspelled"])
def test_a_cluster_without_fresh_samples_gets_no_all_clear(
    urls: Urls, server: str, cluster: str
) -> None:
    state, detail, _ = ask(urls, server, f'cluster="{cluster}"', "Other")
    assert state is State.UNKNOWN
    assert f'no samples of up{{cluster="{cluster}"}}' in detail


@pytest.mark.parametrize("server", ["prometheus", "alertmanager"])
def test_an_alert_comes_with_its_namespace(urls: Urls, server: str) -> None:
    assert [alert.namespaces for alert in ask(urls, server, "", "Own").alerts] == [("shop",)]


def test_the_watchdog_of_another_cluster_gives_no_all_clear(tmp_path: Path, urls: Urls) -> None:
    (tmp_path / "alertmanager.yaml").write_text("{route: {receiver: a}, receivers: [{name: a}]}")
    with alertmanager(tmp_path) as url:
        watchdog = {"labels": {"alertname": "Watchdog", "cluster": "us"}}
        plain_http.post(f"{url}/api/v2/alerts", json=[watchdog]).raise_for_status()
        until(lambda: plain_http.get(f"{url}/api/v2/alerts").json())
        assert ask((urls[0], url), "alertmanager", 'cluster="us"', "Own")[0] is State.HOLDS
        state, detail, _ = ask((urls[0], url), "alertmanager", 'cluster="eu"', "Own")
    assert state is State.UNKNOWN
    assert 'Alertmanager has none with cluster="eu"' in detail
