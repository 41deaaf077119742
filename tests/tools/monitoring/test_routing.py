"""A failed kill reaches its owner through a real Prometheus and Alertmanager."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
import yaml

from chaosd.daemon.failure_watch import MAX_TRIES
from tests.e2e.scraping import Scraper, run_prometheus
from tests.notify.receivers import webhook
from tests.support.sandbox import Rule
from tests.support.waiting import until
from tests.tools.monitoring.alertmanager import alertmanager
from tests.tools.monitoring.day import OPENS
from tests.tools.monitoring.drill import Drill
from tests.tools.monitoring.expressions import written
from tests.tools.monitoring.rules import alerts
from tests.victims.etcd.stub import Request, Stub

pytestmark = pytest.mark.realtime

type Json = dict[str, Any]
GAUGE = b"\nchaosd_failed_kill_timestamp_seconds{"
_CLOCK = "scalar(max(last_over_time(simulated_time[1h])))"


class Target:
    """Serves the metrics of the drill's processes, and its time, to Prometheus."""

    def __init__(self, drill: Drill) -> None:
        self._drill = drill
        self._bodies: dict[str, bytes] = {}

    def answer(self, request: Request) -> bytes:
        body = self._bodies.get(request.path.strip("/"))
        if body is None:
            return b"HTTP/1.1 503 Gone\r\nContent-Length: 0\r\n\r\n"
        head = "HTTP/1.1 200 OK\r\nContent-Type: text/plain; version=0.0.4\r\n"
        return f"{head}Content-Length: {len(body)}\r\n\r\n".encode() + body

    def publish(self, prometheus: Scraper) -> None:
        """Serve the present state, until Prometheus has scraped it and evaluated its rules."""
        drill = self._drill
        now = int(drill.now().timestamp())
        alive = {
            str(number): drill.exposition(daemon)
            for number, daemon in enumerate(drill.ever)
            if daemon.name in drill.daemons
        }
        self._bodies = {**alive, "clock": f"simulated_time {now}\n".encode()}
        [[began, _]] = (series["value"] for series in prometheus.query("vector(1)"))
        scraped = f"min(timestamp(up)) > {began} and on () simulated_time == {now}"
        [[at, _]] = (series["value"] for series in until(lambda: prometheus.query(scraped)))
        until(lambda: prometheus.query(f"evaluated_at > {at}"), "an evaluation")


@contextmanager
def monitoring(
    target: Target, folder: Path, posts: dict[str, list[Json]], *, honor_labels: bool
) -> Iterator[Scraper]:
    """Run the manual's routes, and the shipped rule by the simulated clock."""
    rule = alerts()["ChaosdKillFailed"]
    rules = [
        {**rule, "expr": rule["expr"].replace("time()", _CLOCK)},
        {"record": "evaluated_at", "expr": "vector(time())"},
    ]
    (folder / "rules.yaml").write_text(yaml.safe_dump({"groups": [{"name": "x", "rules": rules}]}))
    with (
        Stub(target.answer) as stub,
        webhook(posts["shop"]) as shop,
        webhook(posts["others"]) as others,
    ):
        hooks = {"shop": shop, "checkout": others, "platform": others}
        timing = {"group_wait": "0s", "group_interval": "1s", "group_by": ["namespace"]}
        settings = {
            "route": {"receiver": "platform", **timing, **written("routes")},
            "receivers": [
                {"name": name, "webhook_configs": [{"url": hook.replace("json:", "http:")}]}
                for name, hook in hooks.items()
            ],
        }
        (folder / "alertmanager.yaml").write_text(yaml.safe_dump(settings))
        pods = [
            {
                "targets": [stub.url.removeprefix("http://")],
                "labels": {"__metrics_path__": f"/{pod}", "pod": pod, "namespace": "chaosd"},
            }
            for pod in ("0", "1", "clock")
        ]
        with alertmanager(folder) as url:
            address = url.removeprefix("http://")
            configuration = {
                "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
                "rule_files": ["rules.yaml"],
                "alerting": {"alertmanagers": [{"static_configs": [{"targets": [address]}]}]},
                "scrape_configs": [
                    {"job_name": "chaosd", "honor_labels": honor_labels, "static_configs": pods}
                ],
            }
            with run_prometheus(configuration, folder, "--rules.alert.resend-delay=1s") as server:
                yield server


def fail_a_kill(folder: Path) -> Drill:
    """Return a drill in which api has survived a kill, and web has not."""
    drill = Drill(OPENS, folder)
    drill.pass_time(30)
    drill.exposition(drill.leader)
    for name in ("api", "web"):
        drill.kill(name)
        drill.pass_time(120)
    return drill


@pytest.mark.timeout(300)
@pytest.mark.parametrize("honor_labels", [True, False], ids=["honor_labels", "as on OpenShift"])
def test_a_failed_kill_reaches_its_namespace_once(tmp_path: Path, *, honor_labels: bool) -> None:
    """Also across a change of leader. After an hour, the alert ends by itself."""
    drill = fail_a_kill(tmp_path)
    [failed] = (kill for kill in drill.history(OPENS) if kill.account.word == "not survived")
    target = Target(drill)
    posts: dict[str, list[Json]] = {"shop": [], "others": []}
    with monitoring(target, tmp_path, posts, honor_labels=honor_labels) as prometheus:
        target.publish(prometheus)
        [alert] = until(lambda: posts["shop"], "the alert")[0]["alerts"]
        expected = {"namespace": "shop", "workload": "web", "owner": "storefront"}
        assert {**expected, "kill_id": failed.id}.items() <= alert["labels"].items()
        assert alert["annotations"]["summary"] == "shop/deployment/web failed a chaosd kill"

        drill.crash_leader()
        drill.pass_time(2)
        target.publish(prometheus)
        assert not prometheus.query("chaosd_failed_kill_timestamp_seconds")
        assert prometheus.query("ALERTS")
        drill.pass_time(60)
        target.publish(prometheus)
        assert prometheus.query('chaosd_failed_kill_timestamp_seconds{pod="1"}')
        assert len(prometheus.query("count_over_time(ALERTS[1h])")) == 1

        drill.pass_time(3600)
        target.publish(prometheus)
        until(lambda: posts["shop"][-1]["status"] == "resolved", "the alert's end")
    assert [post["status"] for post in posts["shop"]] == ["firing", "resolved"]
    assert posts["others"] == []
    assert GAUGE not in drill.exposition(drill.leader)


@pytest.mark.parametrize(("errors", "owner"), [(1, b"storefront"), (MAX_TRIES, b"shop")])
def test_the_alert_waits_for_its_owner_but_not_forever(
    tmp_path: Path, errors: int, owner: bytes
) -> None:
    drill = fail_a_kill(tmp_path)
    drill.api.faults.add(Rule(do="status", status=400, path="/deployments/web$"))
    for _ in range(errors):
        assert GAUGE not in drill.exposition(drill.leader)
    drill.api.faults.clear()
    labels = drill.exposition(drill.leader).partition(GAUGE)[2].partition(b"}")[0]
    assert b'owner="%s"' % owner in labels
