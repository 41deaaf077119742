"""Figures of real traffic, and what they show of a workload."""

import time
from collections.abc import Sequence
from contextlib import closing

from msgspec.structs import replace

from chaosd.config.model import Prometheus
from chaosd.evidence.traffic_findings import with_traffic_findings
from chaosd.http import Client
from chaosd.ledger.shown import Shown
from chaosd.ledger.traffic import AFTER, Counted, Requests, SourceCounts
from chaosd.measure.traffic.count import Window, count_service
from chaosd.measure.traffic.prometheus import Store
from tests.support.intents import WEB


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
    late: float = 0,
    *,
    ports: Sequence[str] = (),
    emptied: bool = False,
    unavoidable: float = 0.0,
) -> Shown:
    """Count the requests to a Service of the namespace ``shop``, and return the findings.

    One of its two pods was killed ``AFTER`` and ``late`` seconds ago, and was replaced in 5 s.
    """
    window, now = Window(None if unavoidable else 5.0), time.time()
    with closing(Client()) as client:
        counters = Store(client, server, late).find_counters("shop", service, ports)
        late += AFTER - window.end_seconds(counters) + time.time() - now
        sources = count_service(Store(client, server, late), counters, window)
    return findings_of(Counted(sources, unavoidable, emptied, pods=2))
