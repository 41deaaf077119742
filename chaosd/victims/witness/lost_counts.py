"""Compare a witness's count of lost writes with the last one, and decide whose loss a rise is.

Until a kill has its first result, its tally counts the losses. From then until the kill's deadline,
a rise revises that result, unless somebody else has stopped pods since. Any other rise spares the
workload, and blames no kill. Pure.
"""

from collections.abc import Mapping
from datetime import datetime, timedelta

from msgspec.structs import replace

from chaosd.ledger.fair_bound import bound_fairly
from chaosd.ledger.ledger import Intent, Ledger
from chaosd.ledger.witness_rules import (
    MAX_LOSSES,
    awaited_workloads,
    end_revisions,
    loss_reasons,
    note_witnessed,
    read_back_due,
    revisable_workloads,
    sharing_witness,
    witnessed_by_step,
)
from chaosd.ledger.witnessed import MAX_NUMBER, Baseline, Counters, Loss, LostCount, WitnessFault
from chaosd.victims.witness.samples import Answer, Sample, break_since, lost_since

MAX_COUNTS = 300
"""Workloads whose witness's count the ledger remembers."""
_MAX_READING_AGE = timedelta(minutes=5)
"""A count that is dated further ahead of a reading was stored by a wrong clock."""
_MAX_OVERLAP = timedelta(seconds=2)
"""Of two readings that began so close together, the second may have been answered first."""
_LAST_READING_TIME = timedelta(seconds=5)
"""Readings are some seconds apart, so the one that shows the count at a deadline comes after it."""


def newly_lost(ledger: Ledger, workload: str, answer: Answer) -> int:
    """The lost writes that the ledger doesn't know of.

    The first reading has none: its count may be one that an earlier release has forgiven.
    """
    known = _last_count(ledger, workload, answer)
    if known is None or _is_outdated(answer, known) or _may_be_overtaken(answer, known):
        return 0
    return lost_since(_as_baseline(known), answer)


def has_changed(ledger: Ledger, workload: str, answer: Answer) -> bool:
    """Whether the count has risen, or a restart has reset it."""
    known = _last_count(ledger, workload, answer)
    if known and known.lost and break_since(_as_baseline(known), answer) is WitnessFault.RESTARTED:
        return True
    return newly_lost(ledger, workload, answer) > 0


def note_counts(ledger: Ledger, answers: Mapping[str, Answer]) -> Ledger:
    """Remember these readings, by workload, and record each loss that no tally is counting."""
    for workload, answer in answers.items():
        sharing = sharing_witness(ledger, workload, answer.uid)
        if _is_tallying(ledger, sharing, answer.at):
            continue
        writes = newly_lost(ledger, workload, answer)
        ledger = _remember(ledger, workload, answer)
        if not writes:
            continue
        suspects = _suspects(ledger, sharing, answer.at)
        for intent, name in suspects:
            ledger = _revise(ledger, intent.id, name, writes, answer.at)
        if not any(_is_in_time(intent, answer.at) for intent, _ in suspects):
            ledger = _note_unblamed(ledger, workload, writes, answer.at)
        # If a count that is dated ahead has kept another pod, nothing links it to its siblings.
        own = ledger.lost_counts.get(workload)
        if own is None or own.uid != answer.uid:
            for name, count in ledger.lost_counts.items():
                if count.uid == answer.uid:
                    ledger = _note_unblamed(ledger, name, writes, answer.at)
    return ledger


def note_tallied_counts(ledger: Ledger, answers: Mapping[str, Answer]) -> Ledger:
    """Remember readings that a kill's tally has counted.

    Nothing shows which kill lost a write, so an earlier one within its deadline fails too.
    """
    for workload, answer in answers.items():
        if writes := newly_lost(ledger, workload, answer):
            sharing = sharing_witness(ledger, workload, answer.uid)
            for intent, name in _suspects(ledger, sharing, answer.at):
                ledger = _revise(ledger, intent.id, name, writes, answer.at)
        ledger = _remember(ledger, workload, answer)
    return ledger


def note_last_reading(ledger: Ledger, intent_id: str, workload: str, sample: Sample) -> Ledger:
    """Let a kill's result stand. It passes only if the same witness has counted to its deadline."""
    intent = ledger.find(intent_id)
    if intent is None or workload not in revisable_workloads(intent, sample.at):
        return ledger
    baseline = intent.witnesses[workload]
    fault = break_since(baseline, sample) if isinstance(sample, Answer) else sample.fault
    return _let_stand(ledger, intent_id, workload, fault, sample.at)


def list_suspects(ledger: Ledger, workload: str, answer: Answer) -> list[tuple[Intent, str]]:
    """The kills that this reading would blame for a new loss, each with its workload."""
    sharing = sharing_witness(ledger, workload, answer.uid)
    if _is_tallying(ledger, sharing, answer.at) or not newly_lost(ledger, workload, answer):
        return []
    return _suspects(ledger, sharing, answer.at)


def note_other_cause(ledger: Ledger, workload: str, answer: Answer) -> Ledger:
    """Blame no kill for a new loss. A queue counts its losses late, so none passes either."""
    for intent, name in list_suspects(ledger, workload, answer):
        ledger = _let_stand(ledger, intent.id, name, WitnessFault.CHANGED, answer.at)
    return ledger


def _let_stand(
    ledger: Ledger, intent_id: str, workload: str, fault: WitnessFault | None, at: datetime
) -> Ledger:
    """End the revisions of a kill's result. With a ``fault``, it doesn't pass."""
    intent = ledger.intents.get(intent_id) or ledger.outcomes[intent_id]
    shown = intent.shown.witnesses[workload]
    if fault and not (shown.lost or shown.fault):
        second = max((at - intent.reserved_at).total_seconds(), 0.0)
        revised = replace(shown, fault=fault, revised_at=second)
        ledger = note_witnessed(ledger, intent_id, {workload: revised}, at)
    return end_revisions(ledger, intent_id, workload)


def _as_baseline(count: LostCount) -> Baseline:
    counters = Counters(ok=count.ok, outage=0, lost=count.lost, started=count.started)
    return Baseline(count.uid, counters, count.restarts)


def _is_outdated(answer: Answer, known: LostCount) -> bool:
    """Whether another thread has stored a newer reading. Higher counters outweigh the clock."""
    counters = answer.counters
    has_risen = counters.ok >= known.ok and (counters.lost or 0) > known.lost
    if has_risen and _is_same_process(answer, known):
        return False
    return answer.at < known.at <= answer.at + _MAX_READING_AGE


def _may_be_overtaken(answer: Answer, known: LostCount) -> bool:
    """Whether the counters are lower than in a reading of the same moment.

    If the witness has restarted instead, the next reading shows it.
    """
    if abs(answer.at - known.at) > _MAX_OVERLAP or not _is_same_process(answer, known):
        return False
    rises = answer.counters.ok - known.ok, (answer.counters.lost or 0) - known.lost
    return min(rises) < 0 and max(rises) <= 0


def _is_same_process(answer: Answer, known: LostCount) -> bool:
    """By its pod, its container and its start time, whatever the counters say."""
    if answer.restarts < known.restarts and None in (answer.counters.started, known.started):
        return False  # an earlier container, which break_since doesn't expect
    at_start = Counters(ok=0, outage=0, started=known.started)
    return break_since(Baseline(known.uid, at_start, known.restarts), answer) is None


def _last_count(ledger: Ledger, workload: str, answer: Answer) -> LostCount | None:
    """The newest count of this pod, under any workload; or else that of the pod before it."""
    of_pod = (count for count in ledger.lost_counts.values() if count.uid == answer.uid)
    own = ledger.lost_counts.get(workload)
    return max(of_pod, key=lambda count: (count.at, count.lost), default=own)


def _remember(ledger: Ledger, workload: str, answer: Answer) -> Ledger:
    counters = answer.counters
    if counters.lost is None:
        return ledger
    count = LostCount(
        answer.uid, answer.at, counters.lost, counters.started, answer.restarts, counters.ok
    )
    known = _last_count(ledger, workload, answer)
    if known and (_is_outdated(answer, known) or _may_be_overtaken(answer, known)):
        count = known
    own = ledger.lost_counts.get(workload)
    keeps_own = own is not None and _is_outdated(answer, own)
    # A sibling's count would otherwise pass for this pod's newest.
    counts = {
        name: count if other.uid == count.uid and (keeps_own or other.at > count.at) else other
        for name, other in ledger.lost_counts.items()
    }
    if not keeps_own:
        counts[workload] = count
    return replace(ledger, lost_counts=bound_fairly(counts, MAX_COUNTS))


def _is_tallying(ledger: Ledger, workloads: frozenset[str], at: datetime) -> bool:
    """Whether a kill still counts their losses. A step may have hit before its outcome is known."""
    for intent in ledger.all_intents():
        if intent.witnesses and at <= read_back_due(intent):
            aimed_at = witnessed_by_step(intent, intent.unsettled) if intent.unsettled else ()
            if not workloads.isdisjoint((*aimed_at, *awaited_workloads(intent))):
                return True
    return False


def _suspects(ledger: Ledger, workloads: frozenset[str], at: datetime) -> list[tuple[Intent, str]]:
    """The kills whose result may still be revised, each with the workload that it hit."""
    return [
        (intent, name)
        for intent in ledger.all_intents()
        for name in sorted(revisable_workloads(intent, at) & workloads)
    ]


def _is_in_time(intent: Intent, at: datetime) -> bool:
    return at <= intent.recover_by + _LAST_READING_TIME


def _revise(ledger: Ledger, intent_id: str, workload: str, writes: int, at: datetime) -> Ledger:
    """Add a loss to a kill. If nobody read the count at its deadline, it only no longer passes."""
    intent = ledger.intents.get(intent_id) or ledger.outcomes[intent_id]
    shown = intent.shown.witnesses[workload]
    second = max((at - intent.reserved_at).total_seconds(), 0.0)
    if not _is_in_time(intent, at):
        if shown.lost or shown.fault:
            return ledger
        shown = replace(shown, fault=WitnessFault.LATE, revised_at=second)
    elif shown.lost:
        shown = replace(shown, lost=min(shown.lost + writes, MAX_NUMBER))
    else:
        shown = replace(shown, lost=writes, lost_at=round(second, 1), revised_at=second)
    if shown.lost:  # also if its earlier losses were forgiven
        ledger = replace(ledger, losses={workload: Loss(at, shown.lost)} | ledger.losses)
    return note_witnessed(ledger, intent_id, {workload: shown}, at)


def _note_unblamed(ledger: Ledger, workload: str, writes: int, at: datetime) -> Ledger:
    earlier = ledger.unblamed_losses.get(workload)
    if earlier is None and loss_reasons(ledger, workload):
        return ledger  # it is spared, and its owner has been told
    loss = (
        Loss(earlier.at, min(earlier.writes + writes, MAX_NUMBER)) if earlier else Loss(at, writes)
    )
    losses = bound_fairly({**ledger.unblamed_losses, workload: loss}, MAX_LOSSES)
    return replace(ledger, unblamed_losses=losses)
