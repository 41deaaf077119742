"""Which workloads are known not to survive which kind of failure."""

from itertools import permutations

import pytest

from chaosd.config.model import Action
from chaosd.history.records import Kill
from chaosd.ledger.shown import Served, ServiceCheck, Shown
from tests.evidence.kills import API, DOWN, KEPT, OLD, WEB, checked, kill
from tests.evidence.sparing import open_failures
from tests.support.tables import named_rows


def test_each_failure_is_open_in_whatever_order_the_kills_come() -> None:
    kills = checked(14, KEPT), kill(13, None), checked(12, DOWN)
    summary = (
        "did not survive the eviction on 3 December: 198 of 240 test connections to"
        " Service web failed, over 20 s"
    )
    for order in permutations(kills):
        newest, stayed_down = open_failures(order)[WEB, Action.EVICT]
        assert (newest.at, newest.revision, newest.summary) == (kills[2].at, OLD, summary)
        assert (stayed_down.at, stayed_down.has_recovered) == (kills[1].at, False)


@named_rows(
    ("later", "is_open"),
    {
        "kept serving": (checked(1, KEPT), False),
        "not measured": (checked(1, ServiceCheck(why="the control failed too")), True),
        "another action": (checked(1, KEPT, action=Action.CRASH), True),
        "inconclusive": (checked(1, KEPT, verdict="inconclusive"), True),
        "no verdict": (checked(1, KEPT, verdict=""), True),
        "unclear kill": (checked(1, KEPT, unclear=True), True),
        "at the same time": (checked(2, KEPT), True),
    },
)
def test_only_a_later_survival_of_the_same_kind_clears_it(later: Kill, *, is_open: bool) -> None:
    for failure in (kill(2, None), checked(2, DOWN)):
        assert bool(open_failures([later, failure])) is is_open


def test_a_kill_without_a_service_clears_a_missed_recovery_but_no_failed_requests() -> None:
    later = checked(1, ServiceCheck(Served.NO_SERVICE))
    assert not open_failures([later, kill(2, None)])
    assert open_failures([later, checked(2, DOWN)])


@pytest.mark.parametrize("verdict", ["inconclusive", "forgiven", ""])
def test_without_a_clear_verdict_nobody_is_blamed(verdict: str) -> None:
    assert open_failures([checked(1, DOWN, verdict=verdict)]) == {}


@pytest.mark.parametrize("seconds", [300, None])
def test_a_drain_blames_only_the_workloads_whose_own_check_failed(seconds: int | None) -> None:
    drain = kill(
        1,
        seconds,
        "Node/n1",
        action=Action.DRAIN,
        others={WEB: ("web-1",), API: ("api-1",)},
        shown=Shown(checks={WEB: DOWN, API: KEPT}),
    )
    failures = open_failures([drain])
    assert failures[WEB, Action.DRAIN][0].revision.setup == DOWN.setup
    assert (API, Action.DRAIN) not in failures
