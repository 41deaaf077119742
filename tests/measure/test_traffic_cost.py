"""What the count of one Service may cost Prometheus, and chaosd."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from chaosd.calls import CallFailed
from chaosd.config.model import Prometheus
from chaosd.http import Client
from chaosd.measure.traffic.count import Window, count_service
from chaosd.measure.traffic.prometheus import RequestCounter, Store
from chaosd.measure.traffic.sources import SOURCES
from tests.support.traffic import KILLED, serve_scrapes, store_at
from tests.victims.etcd.stub import Request, Stub, http

SECONDS = range(-900, 300, 15)


def scrapes() -> Iterator[str]:
    """The gateway shares its job with 200 targets. It restarts, and then fails 40 requests."""
    gateway = 'job="pods",instance="[fd00::1]:9100"'
    series = (
        f'traefik_service_requests_total{{{gateway},service="shop-web-80@kubernetes",code="%d"}}'
    )
    yield from (f"{series % 200} {1000 + at} {KILLED + at}" for at in SECONDS)
    yield from (f"{series % 502} 30 {KILLED + at}" for at in SECONDS if at < -400)
    yield from (f"{series % 502} 40 {KILLED + at}" for at in SECONDS if at > 0)
    for target in (gateway, *(f'job="pods",instance="pod-{n}"' for n in range(200))):
        yield from (f"up{{{target}}} 1 {KILLED + at}" for at in SECONDS)


@pytest.mark.realtime
def test_the_count_of_one_service_reads_only_its_own_targets(tmp_path: Path) -> None:
    window = Window(5.0)
    with serve_scrapes(scrapes(), tmp_path, max_samples=5000) as url, closing(Client()) as client:
        server = Prometheus(url=url)
        counters = store_at(client, server).find_counters("shop", "web")
        store = store_at(client, server, window.end_seconds(counters))
        (counts,) = count_service(store, counters, window)
    assert counts.after.errors == 40


@pytest.mark.parametrize("at", [0, -1e300, KILLED * 1000, 1e300, float("nan")])
def test_a_sample_with_an_odd_time_fails_the_count(at: float) -> None:
    def answer(request: Request) -> bytes:
        data: dict[str, object] = {"resultType": "vector", "result": []}
        if "vector%28time" in request.path:
            data["result"] = [{"value": [KILLED, str(KILLED)]}]
        elif "%3A5s%5D" in request.path:
            data = {"resultType": "matrix", "result": [{"values": [[at, "1"], [KILLED, "1"]]}]}
        return http({"status": "success", "data": data})

    counter = RequestCounter(SOURCES[0], ('service="web"',), 5)
    with Stub(answer) as stub, closing(Client()) as client, pytest.raises(CallFailed):
        count_service(Store(client, Prometheus(url=stub.url)), [counter], Window(5.0))
