"""The ledger remembers which workloads lost data, within bounds."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.ledger.ledger import Ledger
from chaosd.ledger.rules import prune
from chaosd.ledger.salvage import merge, salvage
from chaosd.ledger.store import encode
from chaosd.ledger.witness_rules import MAX_LOSSES, forgive_loss, note_witnessed
from chaosd.ledger.witnessed import Counters, Loss, Witnessed
from chaosd.victims.witness.lost_counts import MAX_COUNTS, newly_lost, note_counts
from chaosd.victims.witness.samples import Answer
from tests.ledger.ledgers import NOW, WEB, intent, killed, led


def with_loss(ledger: Ledger, writes: int = 1) -> Ledger:
    return note_witnessed(ledger, intent().id, {WEB: Witnessed(lost=writes)}, NOW)


def test_a_loss_outlasts_its_kill_and_a_damaged_ledger() -> None:
    ledger = prune(with_loss(killed(led(), intent())), NOW + timedelta(days=500), timedelta(0))
    salvaged = salvage(encode(ledger).replace('"paused"', "?")).ledger
    assert merge(Ledger(), salvaged).losses == {WEB: Loss(NOW, 1)}


def test_more_lost_writes_of_the_same_kill_do_not_undo_forgiveness() -> None:
    ledger = with_loss(killed(led(), intent()))
    assert with_loss(ledger, 5).losses == {WEB: Loss(NOW, 5)}
    assert with_loss(forgive_loss(ledger, WEB), 5).losses == {}


def test_a_tenant_with_many_losses_pushes_out_only_its_own() -> None:
    old = {"quiet/StatefulSet/db": Loss(NOW - timedelta(days=9), 1)}
    many = {f"noisy/StatefulSet/db{number}": Loss(NOW, 1) for number in range(MAX_LOSSES - 1)}
    losses = with_loss(replace(killed(led(), intent()), losses=old | many)).losses
    assert len(losses) == MAX_LOSSES
    assert {WEB, *old} <= losses.keys()


def reading(lost: int, second: int = 1, uid: str = "w", restarts: int = 0, **more) -> Answer:
    counters = Counters(1, 0, lost=lost, **more)
    return Answer(NOW + timedelta(seconds=second), uid, restarts, counters)


@pytest.mark.parametrize(
    ("answer", "writes"),
    [
        (reading(3, started=101), 0),
        (reading(5, started=100), 2),
        (reading(3, started=200), 3),
        (reading(3, uid="another", started=100), 3),
        (reading(3, restarts=1), 3),
        (reading(2, second=3), 2),
        (reading(2), 0),  # the two readings may have overlapped
        (reading(9, second=-1, started=50), 0),
    ],
)
def test_a_restarted_witness_counts_from_zero(answer: Answer, writes: int) -> None:
    ledger = note_counts(led(), {WEB: reading(3, second=0, started=100)})
    assert not ledger.unblamed_losses
    assert newly_lost(ledger, WEB, answer) == writes
    noted = note_counts(ledger, {WEB: answer})
    assert note_counts(noted, {WEB: answer}) == noted


def test_counts_and_unblamed_losses_outlast_a_damaged_ledger() -> None:
    ledger = note_counts(note_counts(led(), {WEB: reading(0, second=0)}), {WEB: reading(2)})
    salvaged = salvage(encode(ledger).replace('"paused"', "?"))
    merged = merge(Ledger(), salvaged.ledger)
    assert (merged.lost_counts, merged.unblamed_losses[WEB].writes) == (ledger.lost_counts, 2)
    assert salvaged.lost == ("the start of paused",)


def test_a_tenant_with_many_witnesses_pushes_out_only_its_own_counts() -> None:
    many = {f"noisy/StatefulSet/db{n}": reading(0, uid=str(n)) for n in range(MAX_COUNTS)}
    counts = note_counts(led(), {WEB: reading(0, second=0), **many}).lost_counts
    assert (len(counts), WEB in counts) == (MAX_COUNTS, True)


def test_a_loss_is_stored_although_its_count_does_not_fit() -> None:
    many = {f"noisy/StatefulSet/db{n}": reading(0, uid=str(n)) for n in range(MAX_COUNTS)}
    late = {"noisy/StatefulSet/a": reading(2, uid="0", second=0)}
    assert "noisy/StatefulSet/a" in note_counts(note_counts(led(), many), late).unblamed_losses
