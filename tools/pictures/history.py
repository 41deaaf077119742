"""Example owners and earlier kills for the demo, which runs too briefly to fill the matrix."""

import hashlib
from collections.abc import Iterator
from datetime import timedelta
from typing import NamedTuple

from msgspec.structs import replace

from chaosd.api_client.documents import history_documents
from chaosd.cli.sandbox import NAMESPACE, START, Stage
from chaosd.config.model import Action
from chaosd.evidence.outcome import EVIDENCE_SPAN
from chaosd.history.records import PIECES, Kill, Piece, begins, encode_sums, period_of, read_sums
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import UNKNOWN, Revision, Verdict
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown
from tests.support.waiting import until

OWNERS = {"shop": "storefront", "billing": "payments", "media": "content"}
_KEPT = ServiceCheck(Served.YES, method=Method.PATH, tries=140)
_DOWN = ServiceCheck(Served.NO, method=Method.PATH, tries=240, failed=38, seconds=3.8)
_UNMEASURED = ServiceCheck(why="the Service already failed before the kill")


class Series(NamedTuple):
    """Kills of one workload with the same result. ``seconds`` is the shortest recovery."""

    workload: str
    kind: FailureKind
    kills: int
    seconds: int
    check: ServiceCheck = _KEPT
    revision: Revision = UNKNOWN


_EARLIER = (
    Series("shop/Deployment/web", FailureKind.CRASH, 7, 4),
    Series("shop/Deployment/web", FailureKind.FREEZE, 2, 44),
    Series("shop/Deployment/web", FailureKind.DRAIN, 4, 21),
    Series("shop/Deployment/web", FailureKind.DRAIN, 2, 25, _DOWN),
    Series("shop/Deployment/api", FailureKind.EVICT, 12, 8),
    Series("shop/Deployment/api", FailureKind.CRASH, 8, 3),
    Series("shop/Deployment/api", FailureKind.FREEZE, 6, 43),
    Series("shop/Deployment/api", FailureKind.DRAIN, 5, 19),
    Series("media/Deployment/images", FailureKind.EVICT, 9, 6),
    Series("media/Deployment/images", FailureKind.CRASH, 3, 5, _UNMEASURED),
    Series("billing/Deployment/reports", FailureKind.CRASH, 1, 9, revision=Revision(setup="old")),
    Series("shop/StatefulSet/cart", FailureKind.CRASH, 6, 11, ServiceCheck(Served.NO_SERVICE)),
)


def add_history(stage: Stage) -> None:
    """Label the namespaces of a running demo, and store kills from before it began."""
    for namespace, owner in OWNERS.items():
        with stage.cluster.edit("namespaces", "", namespace) as item:
            item["metadata"].setdefault("labels", {})["team"] = owner
    *pieces, sums = history_documents(stage.connection.api, NAMESPACE)
    until(lambda: (stored := sums.read()) and read_sums(stored.text).copied, "a history")
    by_period: dict[int, list[Kill]] = {}
    for kill in sorted(_earlier_kills(), key=lambda kill: kill.at):
        by_period.setdefault(period_of(kill.at), []).append(kill)
    for period, kills in by_period.items():
        pieces[period % PIECES].create(Piece(period).plus(kills).encode(), {})
    if stored := sums.read():
        longer = replace(read_sums(stored.text), began=START - EVIDENCE_SPAN)
        sums.swap(stored, encode_sums(longer))


def _earlier_kills() -> Iterator[Kill]:
    """They end before the current period, whose ConfigMap the daemon writes."""
    for position, series in enumerate(_EARLIER):
        namespace, _, name = series.workload.split("/")
        check = replace(series.check, service=name)
        for number in range(series.kills):
            at = begins(period_of(START)) - timedelta(days=3 * number, hours=position + 1)
            digest = hashlib.sha256(f"{position}/{number}".encode()).hexdigest()
            seconds = series.seconds + number % 3
            yield Kill(
                id=digest[:20],
                at=at,
                policy=namespace,
                action=Action(series.kind),
                workload=series.workload,
                victim=f"{namespace}/{name}-{digest[-5:]}",
                ended=at + timedelta(seconds=seconds),
                verdict=Verdict.RECOVERED,
                seconds=seconds,
                shown=Shown(checks={series.workload: check}),
                revision=series.revision,
            )
