"""Taking a step that answers a kill gives a clear result: a pass if healthy, a failure if not.

Each case has the record that prints the step, and what is stored once the step is taken.
``tests/daemon/test_explain_steps.py`` takes the steps that chaosd can name before a kill.
"""

from string import Formatter
from typing import NamedTuple

import pytest
from msgspec.structs import replace

from chaosd.evidence.assessment import assess
from chaosd.evidence.missing_check import explain_missing_check
from chaosd.evidence.next_steps import Step
from chaosd.evidence.wording.account import tell
from chaosd.ledger.callers import Caller, Conduct, Protocol, RealCallers
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.proxied import Proxied, Reach
from chaosd.ledger.sampling import Sampling
from chaosd.ledger.shown import (
    KEPT_ROLE,
    Burst,
    CheckCause,
    DoorCause,
    DoorResult,
    Failover,
    FrozenPod,
    Method,
    Routing,
    Served,
    ServiceCheck,
    Shown,
)
from chaosd.ledger.witnessed import Witnessed
from tests.evidence.kills import API, WEB, kill
from tests.evidence.steps import ONLY_AFTER_A_KILL
from tests.support.tables import named_rows

PASSED = ServiceCheck(Served.YES, "web", Method.PATH, 200)
FAILED = replace(PASSED, served=Served.NO, failed=90, seconds=40)
GRPC = replace(PASSED, method=Method.PROBE_PATH, grpc=True)
UNSENT = ServiceCheck(method=Method.ENDPOINTS, why="it speaks no HTTP", cause=CheckCause.NO_PORT)
UNPROBED = ServiceCheck(method=Method.CONNECTIONS, why="of this", cause=CheckCause.UNPROBED)
LEFT, STAYED = FrozenPod(60, 30, left_service=20), FrozenPod(60, 30, stayed=True)
CALM = Witnessed(ok=400, tolerance=30, is_final=True)
FELT = replace(CALM, failed=20, outage=8)
DOWN = replace(FELT, outage=50)
STUCK = Caller(
    Conduct.KEPT_SENDING, API, has_opted_in=True, is_judged=True, last=59, protocol=Protocol.GRPC
)
LET_GO = replace(STUCK, conduct=Conduct.LET_GO, last=10, closed=12)
DOOR = DoorResult("Ingress web", Served.YES, pods=2, tries=200)
LAGGING = replace(DOOR, served=Served.NO, failed=30, failures=(Burst(1, 7, 30),), together=30)


def record(action, check, witness=None, **shown):
    checks, witnesses = ({WEB: each} if each else {} for each in (check, witness))
    return kill(1, action=action, shown=Shown(checks=checks, witnesses=witnesses, **shown))


def evicted(check, **more):
    return record(FailureKind.EVICT, check, **more)


def frozen(check, witness=None, pod=LEFT, **more):
    return record(FailureKind.FREEZE, check, witness, freeze=pod, **more)


def called(*callers, witness=None):
    return frozen(GRPC, witness, callers=RealCallers(callers, is_judged=True, limit=35))


def led(action, **failover):
    return record(action, None, failover=Failover(**{"lease": 15} | failover))


def unmeasured(cause, **more):
    return evicted(ServiceCheck(method=Method.PATH, why="of this", cause=cause, **more))


def at_door(cause):
    return evicted(PASSED, front_door=DoorResult("Ingress web", why="of this", cause=cause))


def tried(door):
    unsent = ServiceCheck(Served.YES, "web", Method.ENDPOINTS)
    return evicted(unsent, front_door=replace(door, is_url=True))


def leaders(action):
    return led(action, seconds=12, successor="web-1"), led(action, leaderless=90)


class Case(NamedTuple):
    """``before`` prints the ``step``."""

    step: Step
    before: object
    healthy: object = evicted(PASSED)
    broken: object = evicted(FAILED)


BY_WITNESS = frozen(UNSENT, FELT), frozen(UNSENT, DOWN)
BY_CALLERS = called(LET_GO), called(STUCK)
BY_DOOR = evicted(PASSED, front_door=DOOR), evicted(PASSED, front_door=LAGGING)
FREEZES = leaders(FailureKind.FREEZE_LEADER)
CASES = {
    "a mesh refuses": Case(
        Step.ADMIT_TO_MESH, unmeasured(CheckCause.MESH_REFUSES, proxied=Proxied(Reach.NO_REQUEST))
    ),
    "the path is the probe's": Case(Step.OTHER_PATH, unmeasured(CheckCause.READINESS_PATH)),
    "the path fails": Case(Step.FIX_PATH, unmeasured(CheckCause.OWNERS_PATH)),
    "a policy keeps chaosd out": Case(Step.ADMIT_CHAOSD, unmeasured(CheckCause.NETWORK_POLICY)),
    "no probe": Case(Step.ADD_PATH, evicted(UNPROBED)),
    "a calm witness": Case(
        Step.REPEAT_FOR_WITNESS, frozen(GRPC, CALM), frozen(GRPC, FELT), frozen(GRPC, DOWN)
    ),
    "the frozen pod stayed": Case(Step.NOTICE_HANG, frozen(UNSENT, FELT, STAYED), *BY_WITNESS),
    "a frozen node-local pod": Case(
        Step.ADD_WITNESS, frozen(replace(UNSENT, routing=(Routing.NODE_LOCAL,))), *BY_WITNESS
    ),
    "a short freeze": Case(Step.HOLD_LONGER, frozen(UNSENT, FELT, FrozenPod(10, 30)), *BY_WITNESS),
    "a patient witness": Case(
        Step.TOLERATE_LESS, frozen(UNSENT, replace(FELT, outage=59, tolerance=600)), *BY_WITNESS
    ),
    "no caller": Case(Step.REPEAT_WITH_CALLERS, called(), *BY_CALLERS),
    "a stuck stranger": Case(
        Step.FIX_CALLER, called(replace(STUCK, has_opted_in=False)), *BY_CALLERS
    ),
    "a caller redials": Case(
        Step.FIX_REDIAL,
        called(replace(LET_GO, queued_until=59)),
        called(LET_GO, witness=FELT),
        called(LET_GO, witness=DOWN),
    ),
    "a primary by chance": Case(
        Step.KILL_LEADER,
        evicted(ServiceCheck(why="it was down for a moment", is_failover=True)),
        *leaders(FailureKind.EVICT_LEADER),
    ),
    "the leader came back": Case(
        Step.FREEZE_LEADER, led(FailureKind.CRASH_LEADER, seconds=3, is_victim=True), *FREEZES
    ),
    "the leader thawed": Case(
        Step.OUTLAST_ELECTION, led(FailureKind.FREEZE_LEADER, seconds=20, is_victim=True), *FREEZES
    ),
    "a long lease": Case(
        Step.EVICT_LEADER,
        led(FailureKind.FREEZE_LEADER, why=KEPT_ROLE, lease=600),
        *leaders(FailureKind.EVICT_LEADER),
    ),
    "a probe's URL": Case(
        Step.OTHER_URL,
        tried(replace(DOOR, is_health_check=True)),
        tried(DOOR),
        tried(LAGGING),
    ),
    "a cache": Case(Step.AVOID_CACHE, at_door(DoorCause.CACHE), *BY_DOOR),
    "an unclear door": Case(Step.REPEAT_AT_DOOR, at_door(DoorCause.INCONCLUSIVE), *BY_DOOR),
}
NEEDS_NO_KILL = {Step.SEE_REPLICAS}
"""It only looks at the present, and leaves the kill's result as it is."""


@named_rows(Case._fields, CASES)
def test_a_taken_step_passes_the_healthy_and_fails_the_broken(step, before, healthy, broken):
    words = max((words for words, *_ in Formatter().parse(step.value)), key=len)
    assert words in tell(before).next_step
    assert assess(healthy).workloads[WEB].has_withstood
    assert tell(broken).word == "not survived"
    assert words not in tell(healthy).next_step


def test_every_step_after_a_kill_has_a_case():
    assert ONLY_AFTER_A_KILL - {case.step for case in CASES.values()} == NEEDS_NO_KILL


@pytest.mark.parametrize("sampling", Sampling)
def test_the_step_for_a_missing_check_ends_with_the_next_stored_one(sampling):
    before = evicted(None, sampling=sampling)
    step = explain_missing_check(FailureKind.EVICT, before.shown).step.lower()
    assert step in tell(before).next_step.lower()
    after = [tell(evicted(check, sampling=Sampling.STARTED)) for check in (PASSED, FAILED)]
    assert [account.word for account in after] == ["survived", "not survived"]
    assert not any(step in account.next_step.lower() for account in after)


@pytest.mark.parametrize("cause", CheckCause)
def test_no_cause_turns_a_doubt_or_a_failure_into_a_pass(cause):
    doubt = tell(unmeasured(cause))
    assert (doubt.word, bool(doubt.next_step)) == ("not measured", True)
    assert tell(evicted(FAILED.with_why("of this", cause))).word == "not survived"
