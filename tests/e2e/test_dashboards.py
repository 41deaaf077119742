"""Both dashboards, on a Prometheus that scraped chaosd, show the kills that the cluster saw."""

import time
from pathlib import Path

from chaosd.daemon.evidence_watch import RETRY_SECONDS
from tests.e2e.cluster import PATIENCE, Cluster
from tests.e2e.manifests import Json, Workload, python
from tests.e2e.release import Release
from tests.e2e.scraping import Scraper, scraping
from tests.support.waiting import until
from tests.tools.monitoring.expressions import (
    documented_annotation,
    of_panel,
    of_panels,
    of_variables,
)

WEB = Workload("web", pre_stop=5)
SINGLE = Workload("single", python(refuse=8), replicas=1)
"""It can't survive an eviction, because its only new pod is slow to start."""
SPARED = Workload("spared", replicas=1)
_JUDGED = 'chaosd_kill_outcome_timestamp_seconds{state="back", outcome!="pending"}'
_NEED_DATA = (
    "Chaos A",
    "Kills in detail B",
    "Every cluster A",
    "Need a fix A",
    "Untested A",
    "Updated A",
    "What to fix first A",
    "Services by week A",
    "Causes A",
    "Services A",
    "Weaknesses A",
    "Time to recover, by week A",
    "Failed test requests, by week A",
)


def test_the_dashboards_show_the_kills_that_the_cluster_saw(
    cluster: Cluster, chaosd: Release, tmp_path: Path
) -> None:
    shop = chaosd.shop
    for workload in (WEB, SINGLE, SPARED):
        cluster.apply(shop, workload.manifests(cluster.workload_image, cluster.steady_affinity))
    cluster.kubectl("label", "namespace", shop, "team=storefront")
    rehearsal = chaosd.policy("evict", name="rehearsal", dryRun=True)
    # Only its own namespace, because other tests change their workloads meanwhile.
    keys = {"cluster": "e2e", "namespaces": [shop], "seed": "e2e"}
    chaosd.install(chaosd.live(chaosd.policy("evict"), rehearsal, **keys))
    before = read_pods(cluster, shop)

    with scraping(chaosd, tmp_path) as prometheus:
        until(lambda: prometheus.query("chaosd_leader == 1"), "the first scrape")
        began = time.time()
        chaosd.run("attempt", "rehearsal", "--target", SPARED.key(shop))
        ids = {
            workload.name: chaosd.ask("attempt", "evict", "--target", workload.key(shop))["intent"]
            for workload in (WEB, SINGLE)
        }
        until(lambda: len(prometheus.query(_JUDGED)) == len(ids), "both outcomes", PATIENCE)
        after = read_pods(cluster, shop)
        lost = [pod for uid, pod in before.items() if uid not in after]
        assert sorted(pod["metadata"]["labels"]["app"] for pod in lost) == sorted(ids)

        check_kills(prometheus, lost, ids, began)
        check_counts(prometheus, chaosd)
        check_alert(prometheus, shop, ids[SINGLE.name])
        check_evidence(prometheus, chaosd)
        assert set(_NEED_DATA) <= {expression.place for expression in of_panels()}
        for expression in (*of_panels(), *of_variables()):
            series = prometheus.query(expression.asked)
            assert series or expression.place not in _NEED_DATA, expression.place


def read_pods(cluster: Cluster, shop: str) -> dict[str, Json]:
    """Wait until all workloads are healthy, and return their pods by UID."""
    return {
        pod["metadata"]["uid"]: pod
        for workload in (WEB, SINGLE, SPARED)
        for pod in cluster.ready_pods(shop, f"app={workload.name}", workload.replicas)
    }


def check_kills(prometheus: Scraper, lost: list[Json], ids: dict[str, str], began: float) -> None:
    """The table has one row for each lost pod, and a team's annotation marks only its own."""
    rows = [series["metric"] for series in prometheus.query(of_panel("Recent kills A").asked)]
    assert len(rows) == len(lost)
    for pod in lost:
        shop = pod["metadata"]["namespace"]
        name = pod["metadata"]["name"]
        workload = pod["metadata"]["labels"]["app"]
        [row] = (row for row in rows if row["victim"] == name)
        assert (row["namespace"], row["workload"]) == (shop, workload)
        assert (row["kill_id"], row["state"]) == (ids[workload], "back")
        [series] = prometheus.query(f'chaosd_kill_timestamp_seconds{{victim="{name}"}}')
        assert series["metric"]["victim_node"] == pod["spec"]["nodeName"]
        [mark] = prometheus.query(documented_annotation(shop, workload).asked, at=began)
        assert mark["metric"]["victim"] == name
        assert began - 5 < float(mark["value"][1]) / 1000 < time.time()
        assert not prometheus.query(documented_annotation(shop, SPARED.name).asked, at=began)


def check_counts(prometheus: Scraper, chaosd: Release) -> None:
    """The tile and the chart count what ``chaosd history`` lists, with the newest kill."""
    count = chaosd.ask("history", chaosd.shop, "--since", "1h")["count"]
    [tile] = prometheus.query(of_panel("Killed A").asked)
    last_step = time.time() // 300 * 300
    # One query, as in Grafana: asked alone, a bar misses a kill that was scraped after its end.
    chart = prometheus.query_range(of_panel("Kills A").asked, last_step - 3300, last_step, 300)
    bars = [int(height) for series in chart for _, height in series["values"]]
    assert int(tile["value"][1]) == sum(bars) == count == 2


def check_alert(prometheus: Scraper, shop: str, kill_id: str) -> None:
    """The failed kill has one alert, with its workload's namespace and owner."""
    firing = f'ALERTS{{alertname="ChaosdKillFailed", alertstate="firing", kill_id="{kill_id}"}}'
    [alert] = until(lambda: prometheus.query(firing), "the alert", PATIENCE)
    expected = {"namespace": shop, "workload": SINGLE.name, "owner": "storefront"}
    assert expected.items() <= alert["metric"].items()


def check_evidence(prometheus: Scraper, chaosd: Release) -> None:
    """The gauges come to the figures of ``chaosd report``."""
    judged = chaosd.ask("report", chaosd.shop)["workloads"]
    expected = {
        (workload["workload"].rpartition("/")[2], outcome): count
        for workload in judged
        for tally in workload["byAction"]
        for outcome, count in (
            ("survived", tally["survived"]),
            ("failed", tally["failed"]),
            ("recovered", tally["onlyRecovered"]),
            ("unmeasured", tally["unmeasured"] - tally["onlyRecovered"]),
        )
    }
    assert expected[SINGLE.name, "failed"] == 1
    rows = (series["metric"] for series in prometheus.query(of_panel("Recent kills A").asked))
    outcomes = {(row["workload"], row["outcome"]) for row in rows}
    assert outcomes == {key for key, count in expected.items() if count}
    [tile] = prometheus.query(of_panel("Not survived A").asked)
    assert int(tile["value"][1]) == sum(outcome == "failed" for _, outcome in outcomes)

    def read() -> dict[tuple[str, str], float]:
        kills = prometheus.query('chaosd_workload_kills{owner="storefront"}')
        return {
            (series["metric"]["workload"], series["metric"]["outcome"]): float(series["value"][1])
            for series in kills
        }

    # After a read that was slow or has failed, chaosd leaves the gauges alone for minutes.
    until(lambda: read() == expected, read, RETRY_SECONDS + PATIENCE)
    [untested] = prometheus.query('chaosd_workload_untested{opted_in="true"}')
    assert untested["metric"]["workload"] == SPARED.name
