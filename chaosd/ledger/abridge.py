"""Make room in a full ledger, by cutting its oldest outcomes down to what limits need.

An outcome here is a closed intent in ``Ledger.outcomes``, not what a kill proved.

The history has its own copy of each kill some minutes after the deadline, so nothing is lost. If it
hasn't yet, ``pruned_until`` makes it report that time as a gap. While the history is known to be
unwritable, outcomes are abridged only so that a halt still fits.
"""

from collections.abc import Iterator
from datetime import datetime, timedelta

from msgspec.structs import replace

from chaosd.ledger.bounds import bound_intent
from chaosd.ledger.ledger import ABRIDGED, UNKNOWN, Intent, Ledger, Result, Victim
from chaosd.ledger.shown import Shown

_SHARES = (0.125, 0.25, 0.5, 0.75, 0.9, 0.97, 0.99, 1.0)
"""Of the outcomes, to abridge in each try. They are few, because a try compresses all outcomes."""
_SHORT_TEXT_BYTES = 100
_REFUSALS_KEPT = timedelta(hours=1)
"""They count in no limit, and only keep a late attempt from being repeated."""


def ever_shorter(ledger: Ledger) -> Iterator[Ledger]:
    """Yield the ledger with more and more outcomes abridged."""
    whole = sum(not outcome.is_abridged for outcome in ledger.outcomes.values())
    counts = (int(whole * share) for share in _SHARES)
    return (abridge(ledger, count) for count in dict.fromkeys(counts))


def abridge(ledger: Ledger, count: int) -> Ledger:
    """Abridge the ``count`` oldest outcomes that are still whole, and drop old refusals."""
    oldest_first = sorted(ledger.outcomes.values(), key=_closed)
    if not oldest_first:
        return ledger
    chosen = [outcome for outcome in oldest_first if not outcome.is_abridged][:count]
    long_ago = _closed(oldest_first[-1]) - _REFUSALS_KEPT
    outcomes = ledger.outcomes | {outcome.id: _abridged(outcome) for outcome in chosen}
    times = [_closed(outcome) for outcome in chosen if not outcome.dry_run]
    return replace(
        ledger,
        outcomes={
            key: outcome
            for key, outcome in outcomes.items()
            if not (outcome.is_abridged and _is_refusal(outcome) and _closed(outcome) < long_ago)
        },
        pruned_until=max(filter(None, (ledger.pruned_until, *times)), default=None),
    )


def with_short_texts(ledger: Ledger) -> Ledger:
    """Clip the descriptions of open intents much shorter. This is the last resort."""
    intents = {
        key: bound_intent(intent, _SHORT_TEXT_BYTES) for key, intent in ledger.intents.items()
    }
    return replace(ledger, intents=intents)


def _closed(outcome: Intent) -> datetime:
    return outcome.closed_at or outcome.reserved_at


def _is_refusal(outcome: Intent) -> bool:
    return outcome.result in (Result.REFUSED, Result.FAILED)


def _abridged(outcome: Intent) -> Intent:
    """Keep who was hit, when, and the verdict. The last step says whether a machine went down."""
    own_pods = outcome.taken.get(outcome.workload)
    last_steps = outcome.steps[-1:] if outcome.machine_struck else ()
    victim = outcome.victim
    return replace(
        outcome,
        victim=Victim(victim.namespace, victim.name, "", "", kind=victim.kind),
        steps=tuple(replace(step, detail="") for step in last_steps),
        took={outcome.workload: own_pods} if own_pods else {},
        detail="",
        cause="",
        seen=ABRIDGED,
        undo=outcome.undo and replace(outcome.undo, detail=""),
        freeze=outcome.freeze and replace(outcome.freeze, detail=""),
        cut=outcome.cut and replace(outcome.cut, detail=""),
        role=outcome.role and replace(outcome.role, leader="", holder=None),
        uids={},
        witnesses={},
        incomplete=(),
        with_data=(),
        switchovers=(),
        chosen={},
        outages={},
        node_pods=None,
        other_alert=None,
        shown=Shown(),
        revision=UNKNOWN,
        helper=None,
    )
