"""Ledgers that releases really wrote open without loss."""

import json
from collections.abc import Iterator
from datetime import UTC, date, datetime, timedelta
from typing import Any

import pytest

from chaosd.kill.cooldown import gap_reasons
from chaosd.ledger.ledger import CAUSE_UNKNOWN, VERSION, Tally, workload_hash
from chaosd.ledger.migrations import MIGRATIONS
from chaosd.ledger.rules import forgive, prune
from chaosd.ledger.store import decode, encode
from chaosd.reasons import Code
from tests.ledger.any_ledger import sections
from tests.ledger.ledgers import HOUR, NOW, SECOND, WEB, codes, did, policy, stuck, used
from tests.stored import names, stored

LEDGERS = [name for name in names("ledger-*") if "packed" not in name]
WRITTEN = datetime(2026, 12, 26, 1, 40, tzinfo=UTC)
NAMES_OF_PROCESSES = {"holder", "term", "told", "verdictTold", "takenBy"}


def leaves(value: Any, path: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], Any]]:
    """Every plain value of a JSON document, with its path."""
    if isinstance(value, dict | list):
        for key, inner in value.items() if isinstance(value, dict) else enumerate(value):
            yield from leaves(inner, (*path, str(key)))
    else:
        yield path, value


def lost(text: str) -> set[str]:
    """The names of the values that differ once the ledger was read and written again."""
    rewritten = dict(leaves(json.loads(encode(decode(text)))))
    return {path[-1] for path, value in leaves(json.loads(text)) if rewritten.get(path) != value}


@pytest.mark.parametrize("name", LEDGERS)
def test_every_value_of_an_old_ledger_is_written_back(name: str) -> None:
    text = stored(name).replace('"toMove"', '"chosen"')
    assert decode(stored(name)) == decode(text)
    assert decode(text).version == VERSION
    assert lost(text) <= {"version", *(NAMES_OF_PROCESSES if name.startswith("ledger-3") else ())}


def test_what_only_format_3_knew_of_etcd_and_helpers_is_kept() -> None:
    document = json.loads(stored("ledger-3-draining.json"))
    intent = next(iter(document["intents"].values()))
    intent["etcd"] = {"main": {"leaderless": 1.5, "readGap": 2.0, "reads": 9, "leaderChanges": 1}}
    intent["helper"] = {"namespace": "chaosd-helpers", "image": "chaosd:0.1.0"}
    intent["steps"][0]["action"] = "killProcess"
    assert lost(json.dumps(document)) <= {"version", *NAMES_OF_PROCESSES}


@pytest.mark.parametrize("version", [2, 3])
def test_halts_limits_and_cooldowns_go_on(version: int) -> None:
    ledger = decode(stored(f"ledger-{version}-halted.json"))
    assert ledger.halt is not None
    assert ledger.halt.why == "change freeze 4711"
    assert ledger.paused_now(WRITTEN)["strict"].why == "team is away"
    assert used(ledger, WRITTEN, dry_run=False).day == 4
    assert used(ledger, WRITTEN, dry_run=True).day == 1
    resting = policy(cooldown=HOUR)
    assert codes(gap_reasons(ledger, resting, "good/Deployment/app", WRITTEN)) == [Code.COOLDOWN]
    assert codes(gap_reasons(ledger, resting, "weak/Deployment/app", WRITTEN)) == [Code.UNRECOVERED]


def test_halts_and_limits_of_format_4_go_on() -> None:
    ledger = decode(stored("ledger-4-halted.json"))
    later = WRITTEN + HOUR
    assert ledger.halt is not None
    assert ledger.halt.why == "change freeze 4711"
    assert ledger.paused_now(later)["cart"].why == "team is away"
    assert used(ledger, later, dry_run=False).day == 5  # `take: 2` counts twice
    resting = policy(cooldown=2 * HOUR)
    assert codes(gap_reasons(ledger, resting, "shop/Deployment/db", later)) == [Code.COOLDOWN]


def test_the_kills_per_day_stay_for_400_days() -> None:
    ledger = decode(stored("ledger-3-days.json"))
    days = {date(2026, 12, 26): Tally({"gone": 1, "web": 1, "drain": 1})}
    assert prune(ledger, WRITTEN + timedelta(days=400), HOUR).days == days
    assert prune(ledger, WRITTEN + timedelta(days=401), HOUR).days == {}


@pytest.mark.parametrize("name", LEDGERS)
def test_a_migration_leaves_its_input_alone(name: str) -> None:
    text = stored(name)
    document = json.loads(text)
    migrate = MIGRATIONS.migrate
    assert migrate(migrate(document)) == migrate(document)
    assert document == json.loads(text)


@pytest.mark.parametrize("version", [0, -1])
def test_a_format_that_never_existed_is_damage(version: int) -> None:
    with pytest.raises(ValueError, match="there never was a version"):
        decode(sections(version=version))


def test_forgiveness_is_remembered_for_90_days() -> None:
    at = NOW + 2 * HOUR
    ledger = decode(encode(did(forgive(stuck(), WEB, "ann", at))))
    end = at + timedelta(days=90)
    assert prune(ledger, end - SECOND, HOUR).forgiven == {workload_hash(WEB): at.timestamp()}
    assert prune(ledger, end, HOUR).forgiven == {}


@pytest.mark.parametrize("version", [2, 3])
def test_the_cause_of_an_old_verdict_is_kept_unless_healing_overwrote_it(version: int) -> None:
    document = json.loads(stored(f"ledger-{version}-halted.json"))
    healed = next(iter(document["outcomes"].values()))
    healed |= {"verdict": "notRecovered", "seen": "2 of 2 pods Ready"}
    ledger = decode(json.dumps(document))
    (unrecovered,) = ledger.intents.values()
    assert unrecovered.cause.startswith("1 of 2 pods Ready")
    assert ledger.outcomes[healed["id"]].seen == CAUSE_UNKNOWN


@pytest.mark.parametrize("intents", [[], None, {"a": 1}])
def test_an_old_ledger_of_another_shape_is_damaged(intents: object) -> None:
    with pytest.raises(ValueError, match="it is not a ledger of version 3"):
        decode(sections(version=3, intents=intents))
