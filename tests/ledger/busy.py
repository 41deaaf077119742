"""Kills and evidence that compress as badly as real ones can."""

import random
from datetime import timedelta
from uuid import UUID

from chaosd.ledger.ledger import Intent, Revision, Step, Victim
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, Weakness
from tests.ledger.ledgers import HOUR, NOW, intent


def unique_kill(dice: random.Random, number: int, name_length: int) -> Intent:
    """A kill that shares no name, UID or time with others, so that it compresses badly."""

    def name(length: int) -> str:
        return "".join(dice.choices("bcdfghjklmnpqrstvwxz2456789", k=length))

    def uid() -> str:
        return str(UUID(int=dice.getrandbits(128)))

    namespace, app = f"payments-{name(6)}", f"checkout-{name(name_length)}"
    workload = f"{namespace}/Deployment/{app}"
    node = f"ip-10-0-{dice.randrange(256)}-{dice.randrange(256)}.eu-central-1.compute.internal"
    victim = Victim(
        namespace, f"{app}-{name(10)}-{name(5)}", uid(), str(dice.getrandbits(32)), node
    )
    at = NOW + timedelta(seconds=86 * number + dice.random())
    return intent(
        "checkout-weekly",
        workload,
        at,
        victim=victim,
        steps=(Step(1, victim, at, at + timedelta(seconds=10)),),
        uids={workload: uid()},
        window_until=at + 8 * HOUR,
        revision=Revision(name(10), name(8), template_hash=uid()[:8]),
        seen="3 of 3 pods Ready",
    )


def evidence(dice: random.Random, workload: str) -> Shown:
    output = "the pod refused {} connections for {:.1f} s while its Service still sent it traffic"
    remedy = "lifecycle:\n  preStop:\n    sleep:\n      seconds: 10\n" * 4
    check = ServiceCheck(Served.NO, workload[-20:], Method.PATH, dice.randrange(600), 9, 2.5)
    return Shown(
        weaknesses=tuple(
            Weakness(code, output.format(dice.randrange(99), dice.random() * 30), remedy)
            for code in ("dropsConnections", "readyTooEarly")
        ),
        passed={"ignoresSigterm": f"it ended {dice.random() * 30:.1f} s after SIGTERM"},
        checks={workload: check},
    )
