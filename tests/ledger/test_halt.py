"""Halts that end by themselves, of everything and of one policy."""

from datetime import timedelta

import msgspec
import pytest

from chaosd.ledger.ledger import Halt
from chaosd.ledger.rules import halt, prune, resume
from chaosd.ledger.store import encode
from tests.ledger.ledgers import HOUR, NOW, did, led


def stop(who: str, hours: int | None) -> Halt:
    """A halt for so many hours from now, or until somebody resumes."""
    return Halt(who, "release", NOW, None if hours is None else NOW + hours * HOUR)


@pytest.mark.parametrize("policy", ["", "web"])
@pytest.mark.parametrize(
    ("first", "second", "stays"),
    [
        (None, 2, "ann"),
        (None, None, "ann"),
        (2, None, "bob"),
        (2, 3, "bob"),
        (3, 2, "ann"),
        (2, 2, "ann"),
    ],
)
def test_of_two_halts_the_longer_one_stays(
    policy: str, first: int | None, second: int | None, stays: str
) -> None:
    """Nobody's halt is shortened by another one; only `resume` takes it back."""
    ledger = halt(halt(led(), stop("ann", first), policy), stop("bob", second), policy)
    result = ledger.paused[policy] if policy else ledger.halt
    assert result is not None
    assert result.who == stays
    assert resume(ledger, policy) == led()


def test_a_halt_ends_on_time_and_is_removed() -> None:
    """Until then it is in force; afterwards pruning drops it."""
    ledger = halt(halt(led(), stop("ann", 2)), stop("ann", 1), "web")
    end = NOW + 2 * HOUR
    before = end - timedelta(seconds=1)
    assert (ledger.halt_now(before), ledger.halt_now(end)) == (ledger.halt, None)
    assert (set(ledger.paused_now(NOW)), ledger.paused_now(before)) == ({"web"}, {})
    assert did(prune(ledger, before, HOUR)).halt == ledger.halt
    pruned = did(prune(ledger, end, HOUR))
    assert (pruned.halt, pruned.paused) == (None, {})


class OlderHalt(msgspec.Struct):
    """What a halt was before it could end by itself."""

    who: str
    why: str
    at: str


def test_an_older_chaosd_stays_halted() -> None:
    """Two versions share the ledger during an upgrade: the older one reads a halt without end."""
    text = encode(halt(led(), stop("ann", 2)))
    older = msgspec.json.decode(text, type=dict[str, msgspec.Raw])
    assert msgspec.json.decode(older["halt"], type=OlderHalt).who == "ann"
