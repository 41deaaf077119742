"""Figures of real traffic, and what they show of a workload."""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path

from msgspec.structs import replace

from chaosd.config.model import Prometheus
from chaosd.evidence.traffic_findings import with_traffic_findings
from chaosd.http import Client
from chaosd.ledger.shown import Shown
from chaosd.ledger.traffic import AFTER, Counted, Requests, SourceCounts
from chaosd.measure.traffic.count import Window, count_service
from chaosd.measure.traffic.prometheus import Store
from tests.support import plain_http
from tests.support.intents import WEB
from tests.tools.monitoring.prometheus import Prometheus as RealPrometheus
from tests.victims.etcd.stub import Request, Stub, http

KILLED = 1_767_225_602
"""The Unix time of the kill in recorded scrapes. As with most real kills, no step ends then."""
AGE = AFTER + 30
"""How many seconds ago that was, by the clock of :func:`serve_scrapes`. Counts are due by then."""


@contextmanager
def serve_scrapes(
    scrapes: Iterable[str], folder: Path, max_samples: int = 50_000_000
) -> Iterator[str]:
    """Yield the URL of a Prometheus that has these samples, and whose clock stands still.

    chaosd stops counting a kill after some minutes. With a running clock, the tests that share the
    server would have to end before that.
    """

    def forward(request: Request) -> bytes:
        now = "" if "&time=" in request.path else f"&time={KILLED + AGE}"
        answer = client.get(request.path + now)
        return http(answer.content, answer.status_code)

    (folder / "samples").write_text("\n".join([*scrapes, "# EOF\n"]))
    with (
        RealPrometheus(folder, folder / "samples", max_samples=max_samples) as prometheus,
        plain_http.client(base_url=prometheus.url) as client,
        Stub(forward) as stub,
    ):
        yield stub.url


def store_at(client: Client, server: Prometheus, seconds: float = AFTER) -> Store:
    """Query :func:`serve_scrapes` as of so many seconds after the kill."""
    return Store(client, server, AGE - seconds)


def counted(errors: float, *, unavoidable: float = 0.0, follows_harm: bool = False) -> Counted:
    """Traefik counted 10 requests a second to two pods, and no errors until the kill."""
    counts = SourceCounts("Traefik", Requests(6000), Requests(2400, errors))
    return Counted((counts,), unavoidable, pods=2, follows_harm=follows_harm)


def findings_of(figures: Counted) -> Shown:
    """The weakness that the figures find, rule out or leave open."""
    return replace(with_traffic_findings(Shown(traffic={WEB: figures}), WEB), traffic={})


def ask(
    server: Prometheus,
    service: str,
    earlier: float = 0,
    *,
    ports: Sequence[str] = (),
    emptied: bool = False,
    unavoidable: float = 0.0,
) -> Shown:
    """Count the requests to a Service of the namespace ``shop``, and return the findings.

    One of its two pods was killed ``earlier`` seconds before ``KILLED``, and was replaced in 5 s.
    """
    window = Window(None if unavoidable else 5.0)
    with closing(Client()) as client:
        counters = store_at(client, server, AFTER - earlier).find_counters("shop", service, ports)
        store = store_at(client, server, window.end_seconds(counters) - earlier)
        sources = count_service(store, counters, window)
    return findings_of(Counted(sources, unavoidable, emptied, pods=2))
