"""A long series of kills, for tests and benchmarks."""

import hashlib
from datetime import datetime, timedelta

import msgspec

from chaosd.config.model import Action
from chaosd.history.records import Kill
from chaosd.ledger.action_state import Freeze, Role
from chaosd.ledger.ledger import Intent, Result, StepState, Verdict, Victim
from chaosd.ledger.shown import Failover, FrozenPod, Shown
from tests.ledger.ledgers import intent

START = datetime.fromisoformat("2026-03-04T10:00:00Z")


def over(at: datetime, workload: str = "shop/Deployment/web") -> Intent:
    """A kill whose workload recovered after 20 seconds."""
    end = at + timedelta(seconds=20)
    item = intent("web", workload, at, result=Result.KILLED, settled_at=at, closed_at=end)
    step = msgspec.structs.replace(item.steps[0], state=StepState.KILLED)
    return msgspec.structs.replace(item, steps=(step,), verdict=Verdict.RECOVERED, verdict_at=end)


def a_kill(number: int, workloads: int = 500) -> Kill:
    """One of many kills, with names as long and as random as real ones."""
    name = f"team-{number % 40}-checkout-service-{number % workloads}"
    at = START + timedelta(seconds=97 * number)
    result = Kill.of(over(at, f"team-{number % 40}/Deployment/{name}"))
    assert result is not None
    pod = f"{hash_of(str(number % workloads))[:10]}-{hash_of(str(number))[:5]}"
    return msgspec.structs.replace(result, victim=f"team-{number % 40}/{name}-{pod}")


def hash_of(text: str) -> str:
    """Letters and digits that can't be compressed."""
    return hashlib.sha256(text.encode()).hexdigest()


def frozen_leader(at: datetime) -> Intent:
    """A leader that is frozen for a minute, of which all has been measured."""
    return msgspec.structs.replace(
        over(at),
        action=Action.FREEZE,
        victim=Victim("shop", "lock-0", "uid-lock-0", "1", container="main"),
        freeze=Freeze(30, at + timedelta(minutes=1), frozen_at=at),
        role=Role(is_leader=True),
        shown=Shown(freeze=FrozenPod(60, 30, 4.2, 4.5), failover=Failover(17, lease=15)),
    )
