"""The errors that users saw after a kill, from gateway and mesh metrics in Prometheus."""

import random
import re
import time
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from chaosd.config.model import Prometheus as Server
from chaosd.daemon.wiring import run_in_background
from chaosd.evidence.traffic_rule import Level, judge_traffic
from chaosd.evidence.weakness_table import FAILS
from chaosd.ledger.shown import Shown
from chaosd.ledger.traffic import AFTER, Counted, Requests, SourceCounts
from chaosd.measure.sampler import KillMeter
from chaosd.measure.traffic.sources import SOURCES
from chaosd.measure.traffic.victim_errors import RealTraffic
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.server import AcceleratedClock
from tests.daemon.bell import PATIENCE
from tests.daemon.inside import Inside
from tests.daemon.site import FILE, Site
from tests.support import scenarios
from tests.support.traffic import KILLED, ask, findings_of, serve_scrapes
from tests.tools.monitoring.prometheus import Prometheus

SERIES = {
    "ingress-nginx": (
        'nginx_ingress_controller_requests{exported_namespace="shop",exported_service="SERVICE",'
        'ingress="x",namespace="ingress",status="CODE"}'
    ),
    "Istio": (
        'istio_requests_total{destination_service="SERVICE.shop.svc.cluster.local",'
        'response_code="CODE",reporter="source"}'
    ),
    "Linkerd": (
        'response_total{direction="outbound",dst_namespace="shop",dst_service="SERVICE",'
        'classification="CLASS",status_code="CODE"}'
    ),
    "Traefik (routers)": (
        'traefik_router_requests_total{code="CODE",router="r",service="shop-SERVICE-80@kubernetes"}'
    ),
    "Traefik": 'traefik_service_requests_total{code="CODE",service="shop-SERVICE-80@kubernetes"}',
    "Envoy Gateway": (
        'envoy_cluster_upstream_rq_xx{envoy_cluster_name="httproute/shop/SERVICE/rule/0",'
        'envoy_response_code_class="FIRST"}'
    ),
    "Contour": (
        'envoy_cluster_upstream_rq_xx{envoy_cluster_name="shop_SERVICE_80",'
        'envoy_response_code_class="FIRST"}'
    ),
    "kgateway": (
        'envoy_cluster_upstream_rq_xx{envoy_cluster_name="kube_shop_SERVICE_80",'
        'envoy_response_code_class="FIRST"}'
    ),
}
"""Requests as each counts them, with the labels that are found in the wild."""
SERIES |= {
    f"{name} behind a Collector": SERIES[name].replace("{", "_total{")
    for name in ("ingress-nginx", "Envoy Gateway", "Contour", "kgateway")
}


def scrapes() -> Iterator[str]:
    """20 minutes of 10 requests a second to two Services of each kind. Since the kill, `web` has
    got 37 errors, and never one before. `sick` has always had as many errors as that."""
    now = KILLED + AFTER
    for number, series in enumerate(SERIES.values()):
        for service in ("web", "sick"):
            name = f"{service}-{number}"
            for code, word in (("200", "success"), ("502", "failure")):
                labelled = series.replace("SERVICE", name).replace("CODE", code)
                labelled = labelled.replace("CLASS", word).replace("FIRST", code[0])
                # No scrape is in the kill's own second, where rounding would choose its side.
                for second in range(-1190, 1, 30):
                    at = now + second
                    value = 5000.0 + 10 * second if code == "200" else 500 + 0.15 * second
                    if code == "502" and service == "web":
                        if at < KILLED + 20:
                            continue
                        value = 37.0
                    yield (
                        f"{labelled} {value + 9000} {at:.0f}"
                        if code == "200"
                        else (f"{labelled} {value} {at:.0f}")
                    )


def scrapes_of_late_errors() -> Iterator[str]:
    """`late` fails from now on, so that a daemon that asks in the next minutes sees that.

    Its clock runs fast, so Prometheus takes its kill for one of a minute or two earlier.
    """
    now = time.time()
    for code in ("200", "502"):
        series = SERIES["ingress-nginx"].replace("SERVICE", "late").replace("CODE", code)
        for second in range(-1200, 900, 10):
            value = 10 * (second + 1200 if code == "200" else max(0, second + 30))
            yield f"{series} {value} {now + second:.0f}"


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with serve_scrapes(scrapes(), tmp_path_factory.mktemp("traffic")) as url:
        yield Server(url=url)


@pytest.fixture
def live_url(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """A Prometheus whose clock runs, as the daemon's does."""
    folder = tmp_path_factory.mktemp("late")
    (folder / "samples").write_text("\n".join([*scrapes_of_late_errors(), "# EOF\n"]))
    with Prometheus(folder, folder / "samples") as prometheus:
        yield prometheus.url


@pytest.mark.parametrize("number", range(len(SOURCES)), ids=list(SERIES))
def test_errors_that_begin_with_the_kill(server: Server, number: int) -> None:
    """Are counted from the first one on; those that were always there blame nobody."""
    name = SOURCES[number].name
    (shown,) = ask(server, f"web-{number}").weaknesses
    fine = ask(server, f"sick-{number}")
    assert ask(server, "unknown") == Shown()
    assert shown.code == FAILS
    assert re.match(r"(users|callers) got 37 errors in 1,\d{3} requests in", shown.said)
    retries = " (including attempts that it retried)" if SOURCES[number].is_fallback else ""
    assert shown.said.endswith(f"as {name} counts them{retries}; there were none before")
    assert fine.weaknesses == ()
    assert "got no more errors than before" in fine.passed[FAILS]


def test_a_late_query_covers_the_minutes_after_the_kill(server: Server) -> None:
    """Here about a kill that came 5 minutes before the errors."""
    assert FAILS in ask(server, "web-0", earlier=300).passed


def served(cluster: Cluster) -> None:
    """A workload behind a Service whose requests are counted."""
    scenarios.deployment(cluster, "shop", "late", 3, opt_in=True)
    scenarios.endpoints(cluster, "shop", "late")


@pytest.mark.realtime
def test_a_kill_records_the_errors_that_users_saw(live_url: str, tmp_path: Path) -> None:
    """Beside what the pods themselves showed."""
    text = FILE.replace("every: 1s", "every: 10s").replace("perDay: 100", "perDay: 1")
    text = f"prometheus: {{url: '{live_url}', alerts: none}}\n{text}"
    speed = 4  # much faster, and a busy machine misses the limits of the lease and the last check
    clock = AcceleratedClock(datetime.now(UTC), speed)
    site = Site(tmp_path, text, fill=served, now=clock.now, speed=speed)
    counters: list[RealTraffic] = []

    def count_due() -> datetime:
        for counter in counters:
            counter.count_due()
        return clock.now() + timedelta(seconds=3)

    with site, Inside(site, clock, "one", watchers={"aftermath": count_due}) as daemon:
        context, api = daemon.context, daemon.connection.api
        context.instruments.kill_meter = KillMeter(context, api, run_in_background)
        counters.append(RealTraffic(context, api, run_in_background))

        def count_errors() -> float:
            kills = context.current.ledger.all_intents() if context.current else ()
            traffic = (each for kill in kills for each in kill.shown.traffic.values())
            return sum(counts.after.errors for each in traffic for counts in each.sources)

        site.bell.until(lambda: count_errors() > 0, "what users met", AFTER / speed + PATIENCE)


def counts_of(after: int, errors_after: int, before: int, errors_before: int) -> Counted:
    """The figures of an eviction of one of two pods, 100 s after it and 600 s before."""
    spans = Requests(before, errors_before), Requests(after, errors_after)
    return Counted((SourceCounts("Traefik", *spans, seconds=100),), pods=2)


def changed(counts: Counted, **figures: Any) -> Counted:
    return replace(counts, sources=(replace(counts.sources[0], **figures),))


@pytest.mark.parametrize(
    ("counts", "level"),
    [
        (counts_of(1000, 0, 6000, 0), Level.CALM),
        (counts_of(1000, 4, 6000, 0), Level.UNKNOWN),  # under a second of one pod's requests
        (counts_of(1000, 5, 6000, 0), Level.HARM),
        (replace(counts_of(1000, 4, 6000, 0), pods=3), Level.HARM),
        (counts_of(20, 0, 120, 0), Level.NOTHING),
        (counts_of(20, 2, 120, 0), Level.UNKNOWN),
        (counts_of(20, 3, 120, 0), Level.HARM),
        (counts_of(1000, 14, 6000, 60), Level.CALM),
        (counts_of(1000, 20, 6000, 60), Level.UNKNOWN),
        (counts_of(1000, 25, 6000, 60), Level.HARM),
        (changed(counts_of(1000, 25, 6000, 60), bursts=(8, 8)), Level.UNKNOWN),
        (changed(counts_of(1000, 20, 6000, 60), soon=Requests(400, 14)), Level.HARM),
        (counts_of(1000, 500, 6000, 3000), Level.UNKNOWN),
        (changed(counts_of(1000, 0, 6000, 0), has_gap=True), Level.UNKNOWN),
        (changed(counts_of(1000, 50, 6000, 0), has_gap=True), Level.HARM),
        (changed(counts_of(1000, 0, 1200, 0), baseline=120), Level.UNKNOWN),
        (changed(counts_of(1000, 50, 1200, 0), baseline=120), Level.SUSPECT),
        (counts_of(1000, 50, 0, 0), Level.SUSPECT),
    ],
)
def test_harm_must_pass_the_limit_and_the_noise(counts: Counted, level: Level) -> None:
    """And a kill at a quiet hour must not tell a team that its fix works."""
    reading = judge_traffic(counts)
    assert reading is not None
    assert reading.level is level


@pytest.mark.slow
def test_usual_errors_seldom_blame_a_kill() -> None:
    """Fewer than one in a hundred placebo kills, however many errors there always are."""
    dice = random.Random(1)

    def happened(expected: float) -> int:
        """How many events there were, by chance."""
        count, left = -1, expected
        while left >= 0:
            count, left = count + 1, left - dice.expovariate(1)
        return count

    blamed = 0
    for _ in range(5000):
        rate = 10 ** dice.uniform(-3, 2)  # errors in a minute
        counts = counts_of(2000, happened(2 * rate), 10_000, happened(10 * rate))
        blamed += bool(findings_of(counts).weaknesses)
    assert blamed < 50
