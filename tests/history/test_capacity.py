"""As many kills as limits allow fit the history, and are judged as they were."""

import random
from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.config.types import MAX_KILLS_PER_DAY
from chaosd.evidence.assessment import assess
from chaosd.history.records import MAX_DOCUMENT_BYTES, PERIOD, Kill, Piece, read_piece
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import Bystanders, Hurt, Shown, Weakness
from tests.history.kills import a_kill, hash_of
from tests.ledger.busy import evidence


def measured_kills(count: int, workloads: int) -> list[Kill]:
    """Each kill shows two weaknesses, and has figures of its own."""
    dice = random.Random(1)
    kills = []
    for number in range(count):
        kill = a_kill(number, workloads)
        bystanders = Bystanders(dice.randrange(40), seconds=dice.randrange(30, 60))
        bystanders = replace(bystanders, namespaces=tuple(f"team-{it}" for it in range(20)))
        shown = replace(evidence(dice, kill.workload), bystanders=bystanders)
        revision = Revision(str(dice.randrange(99)), hash_of(kill.workload)[:8])
        revision = replace(revision, template_hash=hash_of(kill.id)[:8])
        seconds = dice.randrange(60)
        ended = kill.at + timedelta(seconds=seconds)
        kills.append(replace(kill, shown=shown, revision=revision, seconds=seconds, ended=ended))
    return kills


def stored(kills: list[Kill]) -> dict[str, Kill]:
    text = Piece(1).plus(kills).encode()
    assert len(text) * 3 // 4 <= MAX_DOCUMENT_BYTES
    return {kill.id: kill for kill in read_piece(text).kills()}


def outcomes(kill: Kill) -> list[object]:
    return [
        assess(kill).outcome,
        *(weakness.code for weakness in kill.shown.weaknesses),
        *kill.shown.passed,
    ]


@pytest.mark.slow
def test_a_thousand_kills_a_day_are_all_kept() -> None:
    kills = measured_kills(MAX_KILLS_PER_DAY * PERIOD.days, 2000)
    kept = stored(kills)
    assert len(kept) == len(kills)
    assert all(outcomes(kept[kill.id]) == outcomes(kill) for kill in kills[::10])
    assert kept[kills[-1].id].shown.weaknesses == kills[-1].shown.weaknesses


@pytest.mark.slow
def test_one_tenants_long_texts_do_not_displace_other_kills() -> None:
    dice = random.Random(1)
    kills = measured_kills(600, 600)
    for index in range(300):
        hurt = tuple(Hurt(f"shop/Thing/{dice.randbytes(125).hex()}", 1) for _ in range(10))
        texts = [dice.randbytes(1000).hex() for _ in range(4)]
        weaknesses = (Weakness("a", *texts[:2]), Weakness("b", *texts[2:]))
        kills[index] = replace(
            kills[index], shown=Shown(weaknesses, bystanders=Bystanders(9, hurt))
        )
    kept = stored(kills)
    assert len(kept) == len(kills)
    assert [kept[kill.id] for kill in kills[300:]] == kills[300:]


def test_a_piece_is_never_written_too_long_to_be_read() -> None:
    """An earlier release stored a bystander's name of any length, which may compress well."""
    shown = Shown(bystanders=Bystanders(1, (Hurt(f"shop/Thing/{'a' * 930_000}", 1),)))
    kills = [replace(a_kill(number), shown=shown) for number in range(37)]
    assert len(stored(kills)) == len(kills)
