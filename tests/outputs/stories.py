"""Intents of every kind with all that was measured, for the page of one kill."""

from datetime import UTC, datetime, timedelta
from typing import Any

from msgspec.structs import replace

from chaosd.config.model import Action, TargetKind
from chaosd.evidence.fixes.patches import write_container_patch
from chaosd.ledger.action_state import Freeze, Group, Role, Thaw
from chaosd.ledger.ledger import (
    EtcdCost,
    Intent,
    Result,
    Step,
    StepAction,
    StepState,
    Undo,
    Verdict,
    Victim,
)
from chaosd.ledger.shown import (
    Burst,
    Bystanders,
    Failover,
    FrozenPod,
    Hurt,
    Method,
    Moments,
    Served,
    ServiceCheck,
    Shown,
    Weakness,
)
from tests.support.intents import WEB, reserved

START = datetime(2026, 3, 4, 10, tzinfo=UTC)
LATER = START + timedelta(hours=1)
CART = "shop/StatefulSet/cart"
POD = Victim("shop", "web-7f9c-x2k4p", "uid-1", "7", "n1")
NODE = Victim("", "n1", "uid-n1", "7", kind="Node")
SERVED = ServiceCheck(Served.YES, "web", Method.PATH, tries=160)
CONNECTED = replace(SERVED, method=Method.CONNECTIONS)
NOT_SERVED = replace(CONNECTED, served=Served.NO, failed=9, seconds=1.6)
CALM = Bystanders(watched=12, seconds=44)
SLEEP = write_container_patch("web", {"lifecycle": {"preStop": {"sleep": {"seconds": 10}}}})
DROPS = Weakness("dropsConnections", "a pod stopped accepting connections at once", SLEEP)
STAYS = Weakness(
    "frozenPodStaysInService",
    "a frozen pod stayed in Service web for all 60 s, and container web has no readiness probe",
    write_container_patch("web", {"readinessProbe": {"httpGet": {"path": "/", "port": 8080}}}),
)


def after(seconds: float) -> datetime:
    return START + timedelta(seconds=seconds)


def step(number: int, victim: Victim, at: float, action: StepAction, workload: str = "") -> Step:
    """A step that worked, ``at`` seconds after the start."""
    state = StepState.DONE if action is StepAction.TAINT else StepState.KILLED
    return Step(number, victim, START, after(10), state, "", after(at), action, workload)


def killed(seconds: float | None, victim: Victim = POD, **fields: Any) -> Intent:
    """An eviction that recovered after ``seconds``; with None, it has no verdict yet."""
    usual: dict[str, Any] = {
        "steps": (step(1, victim, 0.1, StepAction.EVICT),),
        "result": Result.KILLED,
        "settled_at": after(0.1),
    }
    if seconds is not None:
        end = after(seconds + 1)
        usual |= {"verdict": Verdict.RECOVERED, "verdict_at": end, "closed_at": end}
        usual |= {"recovered_at": after(seconds)}
    return replace(reserved(victim, START)[0], **(usual | fields))


def measured(check: ServiceCheck, moments: Moments, **fields: Any) -> Shown:
    return Shown(checks={WEB: check}, moments={WEB: moments}, **({"bystanders": CALM} | fields))


_GOOD = Moments(0.1, 16, accepted=10.3, refused=10.4, left=0.6, ended=11.2, successor=7.4)
_DROPPED = replace(
    _GOOD, failures=(Burst(0.2, 1.8, 9),), accepted=0.1, refused=0.2, left=1.1, ended=2.2
)
_FROZEN = Moments(3.2, 66, failures=(Burst(3.2, 31, 48), Burst(33.5, 61.4, 51)))
_HURT = replace(CALM, hurt=(Hurt(CART, unready=2, restarts=1),))
_DOWN: dict[str, Any] = {
    "verdict": Verdict.NOT_RECOVERED,
    "verdict_at": after(601),
    "cause": "2 of 3 pods Ready, web-7f9c-b8d2m can't pull its image",
    "seen": "2 of 3 pods Ready, web-7f9c-b8d2m can't pull its image",
}
_DRAIN = killed(
    140,
    NODE,
    action=Action.DRAIN,
    steps=(
        step(1, NODE, 0.1, StepAction.TAINT),
        step(2, POD, 1.2, StepAction.EVICT, WEB),
        step(3, replace(POD, name="cart-0", uid="uid-2"), 24.3, StepAction.EVICT, CART),
    ),
    undo=Undo("n1", "uid-n1", "x", after(125)),
    shown=Shown(
        checks={WEB: SERVED, CART: replace(NOT_SERVED, service="cart", failed=140, seconds=14)},
        moments={WEB: Moments(1.2, 22), CART: Moments(24.3, 44, (Burst(24.4, 38.4, 140),))},
        bystanders=replace(CALM, seconds=171),
    ),
)
_LEADER = Shown(failover=Failover(17, lease=15, successor="web-2"), bystanders=CALM)
_CRASH: dict[str, Any] = {"action": Action.CRASH, "steps": (step(1, POD, 4.2, StepAction.CRASH),)}

INTENTS = {
    "good": killed(7, shown=measured(SERVED, _GOOD)),
    "dropped": killed(
        7, shown=measured(NOT_SERVED, _DROPPED, weaknesses=(DROPS,), bystanders=_HURT)
    ),
    "watched": killed(None),
    "down": killed(None, **_DOWN),
    "healed": killed(None, closed_at=after(700), healed_at=after(700), **_DOWN),
    "gone": killed(None, closed_at=after(700), **_DOWN),
    "crash": killed(9, shown=measured(SERVED, Moments(4.2, 14, left=4, rejoined=9.3)), **_CRASH),
    "freeze": killed(
        64,
        action=Action.FREEZE,
        steps=(step(1, POD, 4, StepAction.FREEZE),),
        freeze=Freeze(30, after(63), after(3), thawed_at=after(63), thaw=Thaw.HELD),
        shown=measured(
            ServiceCheck(Served.NO, "web", Method.PROBE_PATH, 300, 99, 58.2),
            _FROZEN,
            weaknesses=(STAYS,),
            freeze=FrozenPod(60, 30, 58.2, stayed=True),
        ),
    ),
    "leader": killed(20, role=Role(is_leader=True), shown=_LEADER),
    "crashedLeader": killed(20, role=Role(is_leader=True), shown=_LEADER, **_CRASH),
    "take": killed(
        12,
        group=Group(2),
        steps=(
            step(1, POD, 0.1, StepAction.EVICT),
            step(2, replace(POD, name="web-2", uid="uid-2"), 0.9, StepAction.EVICT, WEB),
        ),
        shown=measured(SERVED, Moments(0.1, 17, left=0.5)),
    ),
    "drain": _DRAIN,
    "reboot": killed(95, NODE, steps=(step(1, NODE, 6.1, StepAction.REBOOT),)),
    "etcd": killed(
        14,
        target=TargetKind.ETCD,
        action=Action.KILL,
        workload="Etcd/main",
        etcd={"main": EtcdCost(1.4, 1.6, 140, 12, 1)},
    ),
    "unclear": killed(None, result=Result.UNCLEAR, closed_at=after(30), steps=()),
    "dryRun": killed(None, dry_run=True, result=Result.DRY_RUN, closed_at=START, steps=()),
}
