"""As many kills as limits allow fit the ledger, with all that they showed."""

import base64
import random
import re
import zlib
from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.config.types import MAX_KILLS_PER_DAY
from chaosd.ledger import rules
from chaosd.ledger.ledger import LastKill, Ledger, workload_hash
from chaosd.ledger.packing import MAX_UNPACKED_BYTES
from chaosd.ledger.salvage import open_intents
from chaosd.ledger.store import decode, encode, full_reasons
from tests.ledger.any_ledger import sections
from tests.ledger.busy import evidence, unique_kill
from tests.ledger.ledgers import HOUR, NOW, STOP, changed, healed, intent, killed, led, reserved

KEPT = MAX_KILLS_PER_DAY * 25 // 24
DAY_LATER = NOW + timedelta(hours=24, minutes=59)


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
    (outcome,) = healed(led(), intent()).outcomes.values()
    ids = (f"{number:020x}" for number in range(count))
    return replace(led(), outcomes={key: changed(outcome, id=key, seen=seen) for key in ids})


def test_halts_and_what_is_under_way_stay_readable_in_a_packed_ledger() -> None:
    """People read them, and so does a chaosd that finds the ledger damaged or too new."""
    ledger = rules.halt(killed(many_outcomes(1000, "gr\udcfcn"), intent()), STOP)
    text = encode(ledger)
    assert f'"why":"{STOP.why}"' in text.replace('": "', '":"')
    assert open_intents(text) == ledger.intents
    assert {outcome.seen for outcome in decode(text).outcomes.values()} == {"gr?n"}


@pytest.mark.slow
def test_a_ledger_that_is_too_large_to_unpack_counts_as_full() -> None:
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
