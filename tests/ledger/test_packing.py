"""As many kills as limits allow fit the ledger, with all that they showed."""

from __future__ import annotations

import base64
import random
import re
import zlib
from datetime import timedelta
from uuid import UUID

import pytest
from msgspec.structs import replace

from chaosd.config.types import MAX_KILLS_PER_DAY
from chaosd.ledger import rules
from chaosd.ledger.ledger import Intent, LastKill, Ledger, Revision, Step, Victim, workload_hash
from chaosd.ledger.packing import MAX_UNPACKED_BYTES
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, Weakness
from chaosd.ledger.store import decode, encode, full_reasons, open_intents
from tests.ledger.any_ledger import sections
from tests.ledger.ledgers import HOUR, NOW, STOP, changed, healed, intent, killed, led, reserved

KEPT = MAX_KILLS_PER_DAY * 25 // 24
DAY_LATER = NOW + timedelta(hours=24, minutes=59)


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
        revision=Revision(name(10), name(8)),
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


def busy_day(name_length: int = 20) -> Ledger:
    """25 hours of as many kills and as many dry runs as limits allow, each on another workload."""
    dice, ledger = random.Random(1), led()
    for number in range(KEPT):
        kill = unique_kill(dice, number, name_length)
        ledger = healed(ledger, kill, kill.reserved_at + timedelta(seconds=dice.random() * 60))
        ledger = rules.note_shown(ledger, kill.id, evidence(dice, kill.workload))
        ledger = reserved(ledger, changed(unique_kill(dice, number, name_length), dry_run=True))
    return rules.prune(ledger, DAY_LATER, HOUR)


@pytest.mark.parametrize(("name_length", "resting"), [(20, 5_000), (54, 0)])
def test_a_day_of_kills_fits_with_all_its_evidence(name_length: int, resting: int) -> None:
    ledger = busy_day(name_length)
    more = {workload_hash(str(n)): LastKill(1_700_000_000 + n, 60) for n in range(resting)}
    ledger = replace(ledger, last_kills=ledger.last_kills | more)
    text = encode(ledger)
    assert full_reasons(len(text.encode())) == ()
    assert decode(text) == ledger
    assert len(ledger.outcomes) == 2 * KEPT
    assert sum(bool(outcome.shown.checks) for outcome in ledger.outcomes.values()) == KEPT


def many_outcomes(count: int, seen: str) -> Ledger:
    (outcome,) = healed(led(), intent(seen=seen)).outcomes.values()
    ids = (f"{number:020x}" for number in range(count))
    return replace(led(), outcomes={key: changed(outcome, id=key) for key in ids})


def test_halts_and_what_is_under_way_stay_readable_in_a_packed_ledger() -> None:
    """People read them, and so does an older chaosd after a rollback."""
    ledger = rules.halt(killed(many_outcomes(1000, "gr\udcfcn"), intent()), STOP)
    text = encode(ledger)
    assert f'"why":"{STOP.why}"' in text.replace('": "', '":"')
    assert open_intents(text) == ledger.intents
    assert {outcome.seen for outcome in decode(text).outcomes.values()} == {"gr?n"}


def test_what_is_too_much_to_unpack_fills_the_ledger_instead() -> None:
    ledger = many_outcomes(MAX_UNPACKED_BYTES // 2_000 + 100, "x" * 2_000)
    text = encode(ledger)
    assert full_reasons(len(text))
    assert decode(text) == ledger


@pytest.mark.parametrize(
    ("packed", "why"),
    [
        (b"not zlib", "can't be unpacked"),
        (zlib.compress(b"[]")[:-2], "cut off"),
        (zlib.compress(b" " * (MAX_UNPACKED_BYTES + 1)), "too long"),
        (zlib.compress(b"[{}]"), "missing required field"),
    ],
    ids=["garbage", "cut off", "too long", "no outcomes"],
)
def test_damaged_packed_outcomes_are_a_damaged_ledger(packed: bytes, why: str) -> None:
    with pytest.raises(ValueError, match=re.escape(why)):
        decode(sections(packedOutcomes=base64.b64encode(packed).decode()))
