"""A large ledger of 0.4.0 opens whole, today and through a trial migration to the next format."""

import base64
import json
import zlib
from datetime import UTC, datetime

import pytest
from msgspec.structs import replace

from chaosd.kill.cooldown import gap_reasons
from chaosd.ledger.ledger import VERSION
from chaosd.ledger.migrations import MIGRATIONS, Migrations
from chaosd.ledger.salvage import salvage
from chaosd.ledger.store import decode, encode
from chaosd.reasons import Code
from tests.ledger.any_ledger import sections
from tests.ledger.ledgers import HOUR, codes, policy, used
from tests.stored import stored

PACKED = stored("ledger-4-c90c51eb-packed.json")
WRITTEN = datetime(2026, 3, 5, 9, 43, tzinfo=UTC)
MARK = "migrated as an outcome"


def mark_outcomes(document):
    """Like a real step, it treats sections differently, and expects those that every ledger has."""
    outcomes = {key: outcome | {"seen": MARK} for key, outcome in document["outcomes"].items()}
    paused = dict(document["paused"])
    return {**document, "outcomes": outcomes, "paused": paused, "version": VERSION + 1}


TRIAL = Migrations(VERSION + 1, {**MIGRATIONS.steps, VERSION: mark_outcomes})


def marked(ledger):
    outcomes = {key: replace(outcome, seen=MARK) for key, outcome in ledger.outcomes.items()}
    return replace(ledger, outcomes=outcomes, version=TRIAL.format)


def packed(raw):
    return base64.b64encode(zlib.compress(raw)).decode()


@pytest.mark.slow
def test_every_packed_outcome_of_0_4_0_is_written_back():
    def unpacked(text):
        document = json.loads(text)
        older = json.loads(zlib.decompress(base64.b64decode(document["packedOutcomes"])))
        return document | {"packedOutcomes": older}

    before = unpacked(PACKED)
    assert len(before["packedOutcomes"]) == 5000
    assert unpacked(encode(decode(PACKED))).items() >= before.items()


@pytest.mark.slow
@pytest.mark.parametrize("migrations", [MIGRATIONS, TRIAL], ids=["today", "trial"])
def test_packed_outcomes_count_in_limits_and_cooldowns_after_packing_again(migrations):
    opened = decode(PACKED, migrations)
    text = encode(opened)
    ledger = decode(text, migrations)
    assert len(json.loads(text)["outcomes"]) == 20
    assert len(ledger.outcomes) == 5020
    assert ledger == opened
    assert used(ledger, WRITTEN, dry_run=False) == (37, 1000, 0)
    assert used(ledger, WRITTEN, dry_run=True) == (38, 1000, 0)
    resting = policy(cooldown=7 * HOUR)
    assert codes(gap_reasons(ledger, resting, "shop/Deployment/app-0", WRITTEN)) == [Code.COOLDOWN]


@pytest.mark.slow
def test_a_migration_sees_packed_outcomes_and_keeps_their_order():
    migrated, expected = decode(PACKED, TRIAL), marked(decode(PACKED))
    assert list(migrated.outcomes) == list(expected.outcomes)
    assert migrated == expected


@pytest.mark.slow
@pytest.mark.parametrize("name", ["packed", "draining"])
def test_a_damaged_ledger_is_migrated_like_a_whole_one(name):
    text = stored(f"ledger-4-c90c51eb-{name}.json")
    kept, whole = salvage(text[1:], TRIAL), marked(decode(text))
    assert kept.lost == ()
    assert (kept.ledger.intents, kept.ledger.outcomes) == (whole.intents, whole.outcomes)
    assert kept.ledger.last_kills == whole.last_kills


@pytest.mark.parametrize(
    "older",
    ["not base64", 7, *map(packed, (b"{}", b"[1]", b"[{}]", b'[{"id": []}]', b'[{"id": "a"}]'))],
)
def test_damaged_packed_outcomes_are_damage_in_a_migration_too(older):
    with pytest.raises(ValueError, match=r"packedOutcomes|not a ledger|Expected|required field"):
        decode(sections(packedOutcomes=older), TRIAL)
