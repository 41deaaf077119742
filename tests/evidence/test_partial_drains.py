"""A partial drain moves one pod of a workload, so its pass says nothing about a full drain."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest

from chaosd.config.model import Action
from chaosd.evidence.fleet.progress import Progress, Standing
from chaosd.evidence.selection.known_failures import open_failures
from chaosd.history.records import Kill, Piece
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.partial_drain import PartialDrain
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown

WEB = "shop/Deployment/web"
START = datetime(2026, 3, 2, tzinfo=UTC)


def drain(day, words):
    extent, result, setup = words.split()
    failed = 50 if result == "fails" else 0
    check = ServiceCheck(
        Served.NO if failed else Served.YES,
        tries=200,
        failed=failed,
        seconds=failed / 10,
        method=Method.PATH,
        setup=setup,
    )
    at = START + timedelta(days=day)
    return Kill(
        str(day),
        at,
        "nodes",
        Action.DRAIN,
        "Node/n1",
        "n1",
        ended=at,
        verdict="recovered",
        seconds=60,
        planned=Action.DRAIN,
        others={WEB: ("web-1",)},
        shown=Shown(
            checks={WEB: check}, partial_drain=PartialDrain(5) if extent == "partial" else None
        ),
    )


@pytest.mark.parametrize(
    ("drains", "standing"),
    [
        (["full fails a", "partial passes a"], Standing.OPEN),
        (["full fails a", "partial passes b"], Standing.UNCONFIRMED),
        (["full fails a", "partial fails a", "partial passes b"], Standing.UNCONFIRMED),
        (["full fails a", "partial fails a", "full passes b"], Standing.FIXED),
        (["partial fails a", "partial passes b"], Standing.FIXED),
    ],
)
def test_only_a_full_drain_clears_the_failure_of_one(drains, standing):
    kills = [*Piece(0).plus(drain(day, words) for day, words in enumerate(drains)).kills()]
    progress = Progress.of_kills(WEB, kills, START + timedelta(days=9))
    assert progress.standing_of_failure(FailureKind.DRAIN) is standing
    assert ((WEB, FailureKind.DRAIN) in open_failures(kills)) is (standing is not Standing.FIXED)
