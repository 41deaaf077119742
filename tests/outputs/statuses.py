"""Builds intents and ledgers, and the status that chaosd reports for them."""

import re
from datetime import timedelta
from typing import Any

import msgspec

from chaosd.config.model import Action, Configuration, TargetKind
from chaosd.kill.admission import Conditions
from chaosd.ledger.ledger import (
    Halt,
    Intent,
    Leader,
    Ledger,
    Result,
    Step,
    StepAction,
    StepState,
    Undo,
    Verdict,
    Victim,
)
from chaosd.outputs.pages.page import status_text
from chaosd.outputs.status import Status, StatusInputs, current_status, status
from tests.outputs.etcd_scene import standing
from tests.outputs.scene import START, VICTIM, Scene, configuration
from tests.support.etcd import reply

HALT = Halt("alice", "deploy freeze", START - timedelta(minutes=5))
LEADER = Leader("chaosd-0.aaaa", 3, START - timedelta(hours=2))
AROUND = Conditions(now=START)
ETCD: dict[str, Any] = {
    "target": TargetKind.ETCD,
    "action": Action.KILL,
    "clusters": ("main",),
}
ONE_DOWN = standing(reply("a"), "connection refused", reply("c"))
NODE = Victim("", "n1", "u-1", "7", "n1", "Node")
TAINTED = START - timedelta(minutes=6)


def ago(**span: float) -> Any:
    return START - timedelta(**span)


def intent(number: int = 0, **changes: Any) -> Intent:
    """A real kill that recovered, with some fields changed."""
    at = ago(hours=3, minutes=number)
    step = Step(1, VICTIM, at, at + timedelta(seconds=10), StepState.KILLED)
    plain = Intent(
        id=f"{number:020x}",
        action_id=f"web/*/x#{number}",
        policy="web",
        target=TargetKind.POD,
        action=Action.EVICT,
        workload="shop/Deployment/web",
        victim=VICTIM,
        reserved_at=at,
        deadline=600,
        recover_by=at + timedelta(minutes=10),
        steps=(step,),
        result=Result.KILLED,
        settled_at=at,
        verdict=Verdict.RECOVERED,
        verdict_at=at + timedelta(seconds=34),
        closed_at=at + timedelta(seconds=34),
    )
    return msgspec.structs.replace(plain, **changes)


def open_intent(**changes: Any) -> Intent:
    """A kill that nobody has seen recover."""
    closed: dict[str, Any] = {"verdict": None, "verdict_at": None, "closed_at": None}
    return intent(**{**closed, **changes})


def ledger(*intents: Intent, **changes: Any) -> Ledger:
    """A ledger with a leader and these intents."""
    still_open = {intent.id: intent for intent in intents if intent.closed_at is None}
    closed = {intent.id: intent for intent in intents if intent.closed_at is not None}
    return Ledger(**{"leader": LEADER, "intents": still_open, "outcomes": closed, **changes})


def seen(
    book: Ledger | None = None,
    settings: Configuration | None = None,
    known: StatusInputs | None = None,
    **conditions: Any,
) -> Status:
    """The status of a ledger (one with nothing but a leader) under a live configuration."""
    return status(
        book or ledger(),
        settings or configuration(),
        msgspec.structs.replace(AROUND, **conditions),
        known=known or StatusInputs(),
    )


def drain(**changes: Any) -> Intent:
    """A drain that has one pod left, tainted 6 minutes ago."""
    at = TAINTED - timedelta(seconds=2)
    taint = Step(
        number=1,
        victim=NODE,
        reserved_at=at,
        strike_by=at + timedelta(seconds=10),
        state=StepState.DONE,
        settled_at=TAINTED,
        action=StepAction.TAINT,
    )
    plain = open_intent(
        id="a" * 20,
        policy="weekly",
        target=TargetKind.NODE,
        action=Action.DRAIN,
        workload="Node/n1",
        victim=NODE,
        reserved_at=at,
        recover_by=at + timedelta(minutes=15),
        result=None,
        settled_at=None,
        steps=(taint,),
        undo=Undo("n1", "u-1", "a" * 20),
        hold=300.0,
        left=1,
        seen="1 pods left; shop/web-1: disruptionBudget",
    )
    return msgspec.structs.replace(plain, **changes)


def told(scene: Scene) -> Status:
    """The status as a daemon puts it together."""
    scene.observe()
    return current_status(scene.context)


def text_of(scene: Scene) -> str:
    return status_text(told(scene), "chaosd")


def section(text: str, title: str) -> list[list[str]]:
    """The rows of a table, split at its columns."""
    block = next(part for part in text.split("\n\n") if part.startswith(title))
    return [re.split(r" {2,}", line.strip()) for line in block.splitlines()[1:]]


def eviction(number: int, state: StepState) -> Step:
    pod = Victim("shop", f"web-{number}", f"p-{number}", "3", "n1")
    at = START - timedelta(minutes=3)
    return Step(number, pod, at, at, state, settled_at=at)


def draining() -> Intent:
    """A drain with an eviction that worked, one that did not and one that nobody knows of."""
    states = (StepState.KILLED, StepState.REFUSED, StepState.RESERVED)
    steps = [eviction(number, state) for number, state in enumerate(states, start=2)]
    return msgspec.structs.replace(drain(), steps=(*drain().steps, *steps))
