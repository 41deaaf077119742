"""Figures of real traffic, and what they show of a workload."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import closing

from msgspec.structs import replace

from chaosd.config.model import Prometheus
from chaosd.evidence.traffic_findings import with_traffic_findings
from chaosd.http import Client
from chaosd.ledger.shown import Shown
from chaosd.ledger.traffic import Counted, Requests, SourceCounts
from chaosd.measure.traffic.count import count_service
from tests.support.intents import WEB


def counted(errors: float, *, unavoidable: float = 0.0) -> Counted:
    """Traefik counted 10 requests a second, and no errors until the kill."""
    return Counted((SourceCounts("Traefik", Requests(6000), Requests(2400, errors)),), unavoidable)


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
    """Count the requests to a Service of the namespace ``shop``, and return the findings."""
    with closing(Client()) as client:
        sources = count_service(
            client, server, "shop", service, late, ports=ports, is_costly=bool(unavoidable)
        )
    return findings_of(Counted(sources, unavoidable, emptied))
