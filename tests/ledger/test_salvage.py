"""What is kept of a damaged ledger."""

import base64
import json
import zlib
from datetime import UTC, date, datetime, timedelta

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action, TargetKind
from chaosd.ledger.ledger import (
    Halt,
    Intent,
    LastKill,
    Leader,
    Ledger,
    Result,
    Tally,
    Verdict,
    Victim,
    workload_hash,
)
from chaosd.ledger.packing import pack, to_json
from chaosd.ledger.salvage import merge, open_intents, salvage, start_orphaned_cooldowns
from chaosd.ledger.store import decode, encode

NOW = datetime(2026, 12, 18, 10, tzinfo=UTC)
STOP = Halt("ann", 'a reason with "halt": null and "abcdefabcdef": [1, 2] in it', NOW)


def kill(number: int, *, closed: bool = True) -> Intent:
    return Intent(
        id=f"{number:020x}",
        action_id=f"web/*/then#{number}",
        policy="web",
        target=TargetKind.POD,
        action=Action.EVICT,
        workload=f"shop/Deployment/web{number}",
        victim=Victim("shop", f"web-{number}", f"uid-{number}", "1"),
        reserved_at=NOW,
        deadline=600,
        recover_by=NOW + timedelta(minutes=10),
        result=Result.KILLED,
        closed_at=NOW if closed else None,
    )


def by_id(*intents: Intent) -> dict[str, Intent]:
    return {intent.id: intent for intent in intents}


OPEN = kill(1, closed=False)
FULL = Ledger(
    revision=7,
    halt=STOP,
    paused={"web": STOP, "halt": replace(STOP, who="bob")},
    leader=Leader("chaosd-0", 3, NOW),
    intents=by_id(OPEN),
    outcomes=by_id(kill(2), kill(3)),
    last_kills={workload_hash(OPEN.workload): LastKill(100), "b" * 12: LastKill(200, 5)},
    last_dry_kills={"c" * 12: LastKill(300, 0)},
    forgiven={"d" * 12: 400},
    days={date(2026, 12, 1): Tally({"web": 2})},
)


@pytest.mark.parametrize("sort_keys", [False, True])
def test_a_missing_bracket_loses_no_entry(sort_keys: bool) -> None:
    text = json.dumps(json.loads(encode(FULL)), sort_keys=sort_keys)
    kept = salvage(text[1:])
    assert (kept.ledger, kept.lost) == (FULL, ())


def test_a_broken_entry_loses_only_itself() -> None:
    kept = salvage(encode(FULL).replace('"uid-2"', "uid-2"))
    assert kept.ledger == replace(FULL, outcomes=by_id(kill(3)))
    assert kept.lost == (f"intent {2:020x}",)


def test_a_truncated_ledger_is_salvaged_without_inventing_entries() -> None:
    text = to_json(FULL).decode()
    counts = []
    for length in range(0, len(text), 3):
        ledger = salvage(text[:length]).ledger
        assert decode(encode(ledger)) == ledger
        assert ledger.halt in (None, STOP)
        assert all(FULL.find(intent.id) == intent for intent in ledger.all_intents())
        counts.append(len(ledger.paused) + len(ledger.outcomes) + len(ledger.last_kills))
    assert counts == sorted(counts)
    assert (counts[0], counts[-1]) == (0, 6)


def test_a_kill_that_may_have_been_a_dry_run_counts_as_both() -> None:
    ledger = salvage(encode(FULL).replace("lastDryKills", "x")).ledger
    assert ledger.last_kills == ledger.last_dry_kills == FULL.last_kills | FULL.last_dry_kills


def test_packed_outcomes_are_kept_up_to_the_cut() -> None:
    large = Ledger(outcomes=by_id(*map(kill, range(300))))
    text = to_json(pack(large)).decode()
    assert salvage(text[1:]).ledger.outcomes == large.outcomes
    kept = salvage(text[:-200])
    assert 200 < len(kept.ledger.outcomes) < 300
    assert "older outcomes in packedOutcomes" in kept.lost


def test_intents_of_an_older_format_are_migrated() -> None:
    stuck = replace(OPEN, verdict=Verdict.NOT_RECOVERED, seen="no image")
    text = encode(Ledger(version=3, intents=by_id(stuck)))
    assert salvage(text[1:]).ledger.intents[stuck.id].cause == "no image"


def test_open_intents_that_a_new_ledger_takes_over_are_migrated() -> None:
    stuck = replace(OPEN, verdict=Verdict.NOT_RECOVERED, seen="no image")
    text = encode(Ledger(version=3, intents=by_id(stuck), outcomes=by_id(kill(2))))
    assert open_intents(text[1:]) == by_id(replace(stuck, cause="no image"))


def test_a_packed_outcome_that_cannot_be_read_is_reported_as_lost() -> None:
    raw = b"[%b,{},%b]" % (to_json(kill(2)), to_json(kill(3)))
    kept = salvage(encode(Ledger(packed_outcomes=base64.b64encode(zlib.compress(raw)).decode())))
    assert kept.ledger.outcomes == by_id(kill(2), kill(3))
    assert kept.lost == ("older outcomes in packedOutcomes",)


def test_a_number_that_json_lacks_does_not_damage_the_repaired_ledger() -> None:
    text = encode(FULL).replace('"deadline": 600', '"deadline": NaN', 1)
    kept = salvage(text)
    assert decode(encode(kept.ledger)) == replace(FULL, intents={})
    assert kept.lost == (f"intent {OPEN.id}",)


def test_a_cooldown_whose_intent_is_lost_begins_at_the_kill() -> None:
    assert start_orphaned_cooldowns(FULL) == FULL
    orphaned = start_orphaned_cooldowns(replace(FULL, intents={}))
    assert orphaned.last_kills[workload_hash(OPEN.workload)] == LastKill(100, 0)


def test_merging_reopens_nothing_and_shortens_no_pause() -> None:
    brief = replace(STOP, until=NOW + timedelta(hours=1))
    merged = merge(Ledger(paused={"web": brief}, last_kills={"b" * 12: LastKill(900, 0)}), FULL)
    assert merged.intents == {}
    assert merged.paused == FULL.paused
    assert merged.outcomes == FULL.outcomes
    assert merged.last_kills["b" * 12] == LastKill(900, 0)
