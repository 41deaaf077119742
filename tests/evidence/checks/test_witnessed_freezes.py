"""A freeze that chaosd can't send requests to, as of a DNS server, is judged by its witness."""

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.assessment import assess
from chaosd.evidence.next_steps import Step
from chaosd.evidence.wording.account import tell
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.shown import (
    KEPT_ROLE,
    CheckCause,
    Failover,
    FrozenPod,
    Method,
    Routing,
    Served,
    ServiceCheck,
    Shown,
)
from chaosd.ledger.witnessed import Witnessed, WitnessFault
from tests.evidence.kills import WEB, kill
from tests.support.tables import named_rows

NO_PORT = ServiceCheck(method=Method.ENDPOINTS, why="it speaks no HTTP", cause=CheckCause.NO_PORT)
LEFT, STAYED = FrozenPod(45, 30, left_service=20), FrozenPod(45, 30, stayed=True)
CALM = Witnessed(ok=400, tolerance=30, is_final=True)
FELT = replace(CALM, failed=20, outage=8)


@named_rows(
    ("pod", "witnessed", "word", "step"),
    {
        "it felt the freeze": (LEFT, FELT, "survived", ""),
        "the pod left in time": (LEFT, CALM, "survived", ""),
        "it may have used another pod": (STAYED, CALM, "recovered", "readiness probe"),
        "a third failed throughout": (
            STAYED,
            replace(CALM, failed=150),
            "recovered",
            "its Service",
        ),
        "too long an outage": (STAYED, replace(FELT, outage=40), "not survived", "Fix:"),
        "it fell silent": (LEFT, replace(FELT, fault=WitnessFault.SILENT), "not measured", "works"),
        "only the thaw ended its outage": (
            STAYED,
            replace(FELT, outage=44, tolerance=60),
            "not measured",
            Step.HOLD_LONGER.text(limit=65),
        ),
        "too short a freeze": (FrozenPod(10, 30), FELT, "not measured", "a longer freeze"),
    },
)
def test_the_witness_decides(pod, witnessed, word, step):
    shown = Shown(checks={WEB: NO_PORT}, freeze=pod, witnesses={WEB: witnessed})
    account = tell(kill(1, action=Action.FREEZE, shown=shown))
    assert account.word == word
    assert step in account.next_step
    assert "run a witness" not in account.next_step


@named_rows(
    ("witnessed", "word"),
    {
        "it failed over": (replace(FELT, tolerance=45), "survived"),
        "only the thaw ended its outage": (replace(FELT, outage=44, tolerance=45), "recovered"),
    },
)
def test_a_store_passes_only_if_it_served_again_by_itself(witnessed, word):
    shown = Shown(checks={WEB: NO_PORT}, freeze=STAYED, witnesses={WEB: witnessed})
    account = tell(kill(1, action=Action.FREEZE, shown=shown, with_data=(WEB,)))
    assert account.word == word
    assert ("a hang that doesn't end" in account.next_step) == (word == "recovered")


def test_no_store_passes_a_freeze_that_was_too_short_to_fail():
    shown = Shown(checks={WEB: NO_PORT}, freeze=FrozenPod(10, 30), witnesses={WEB: CALM})
    account = tell(kill(1, action=Action.FREEZE, shown=shown, with_data=(WEB,)))
    assert account.word == "recovered"
    assert "a hang that doesn't end" in account.next_step


@pytest.mark.parametrize("with_data", [(), (WEB,)])
@pytest.mark.parametrize(("outage", "word"), [(20, "survived"), (44, "recovered")])
def test_a_new_leader_is_no_pass_if_clients_waited_for_the_thaw(outage, word, with_data):
    witnesses = {WEB: replace(FELT, outage=outage, tolerance=60)}
    shown = Shown(freeze=LEFT, failover=Failover(17, lease=15), witnesses=witnesses)
    frozen = kill(1, action=FailureKind.FREEZE_LEADER, shown=shown, with_data=with_data)
    assert tell(frozen).word == word
    assert ("a hang that doesn't end" in tell(frozen).next_step) == (word == "recovered")


@pytest.mark.parametrize("with_data", [(), (WEB,)])
@pytest.mark.parametrize(("outage", "word"), [(20, "survived"), (44, "recovered")])
def test_nor_does_the_thaw_pass_a_workload_without_a_service(outage, word, with_data):
    shown = Shown(
        checks={WEB: ServiceCheck(Served.NO_SERVICE)},
        worker_freeze=FrozenPod(45, 30),
        witnesses={WEB: replace(FELT, outage=outage, tolerance=60)},
    )
    assert tell(kill(1, action=Action.FREEZE, shown=shown, with_data=with_data)).word == word


@named_rows(
    ("failover", "word"),
    {
        "it kept its role": (Failover(why=KEPT_ROLE, lease=60), "recovered"),
        "it led again": (Failover(11, lease=60, is_victim=True), "recovered"),
        "another pod took over": (Failover(4, lease=2, successor="web-1"), "survived"),
    },
)
def test_a_short_freeze_of_a_leader_passes_only_with_a_failover(failover, word):
    shown = Shown(freeze=FrozenPod(10, 30), failover=failover, witnesses={WEB: CALM})
    frozen = kill(1, action=FailureKind.FREEZE_LEADER, shown=shown, with_data=(WEB,))
    assert tell(frozen).word == word
    assert (tell(replace(frozen, with_data=())).word == "survived") == (word == "survived")


@named_rows(
    ("pod", "has_withstood"),
    {
        "thawed": (FrozenPod(45, 30), False),
        "not stored": (None, False),
        "restarted": (FrozenPod(45, 30, restarted=True), True),
    },
)
def test_a_leader_does_not_pass_by_leading_again_after_its_thaw(pod, has_withstood):
    shown = Shown(freeze=pod, failover=Failover(48, lease=60, is_victim=True))
    assessed = assess(kill(1, action=FailureKind.FREEZE_LEADER, shown=shown)).workloads[WEB]
    assert (assessed.outcome, assessed.has_withstood) == ("recovered", has_withstood)


@pytest.mark.parametrize("witnesses", [{WEB: CALM}, {}])
def test_a_lease_that_outlasts_any_freeze_needs_an_eviction(witnesses):
    failover = Failover(11, lease=180, is_victim=True)
    shown = Shown(freeze=FrozenPod(10, 30), failover=failover, witnesses=witnesses)
    frozen = kill(1, action=FailureKind.FREEZE_LEADER, shown=shown)
    assert "evict the leader instead" in tell(frozen).next_step


@named_rows(("witnessed", "word"), {"calm": (CALM, "recovered"), "felt it": (FELT, "survived")})
def test_a_witness_speaks_for_a_node_local_service_only_if_it_was_on_that_node(witnessed, word):
    local = replace(NO_PORT, routing=(Routing.NODE_LOCAL,))
    shown = Shown(checks={WEB: local}, freeze=LEFT, witnesses={WEB: witnessed})
    assert tell(kill(1, action=Action.FREEZE, shown=shown)).word == word
