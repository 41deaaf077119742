"""Store the losses that a witness counts apart from a kill's tally, and watch for them.

``lost_total`` is also checked before each kill or dry run, and hourly if messages are set up. Any
rise after the very first reading spares the workload.
"""

from collections.abc import Mapping
from datetime import datetime, timedelta
from functools import partial

from chaosd.ledger.ledger import Intent, Ledger
from chaosd.ledger.witness_rules import (
    READ_BACK_TIME,
    ended_at,
    loss_reasons,
    revisable_workloads,
    sharing_witness,
)
from chaosd.victims.recorder import Recorder
from chaosd.victims.witness.lost_counts import (
    has_changed,
    list_suspects,
    note_counts,
    note_last_reading,
    note_other_cause,
)
from chaosd.victims.witness.samples import Answer, Sample, WitnessSource, answers_among

_REWRITE_AFTER = timedelta(seconds=10)
"""A count that keeps rising must not cost a write of the ledger every second."""
_MAX_SIBLINGS = 8
"""Other workloads with the same witness that are read after a loss, such as an operator's."""


def store_counts(recorder: Recorder, answers: Mapping[str, Answer]) -> bool:
    """Write readings to the ledger, and warn of a loss without a kill. False if that failed."""
    last = recorder.store.last
    known = last.ledger.unblamed_losses if last else {}
    change = partial(note_counts, answers=answers)
    changed = recorder.try_change("write down what witnesses have lost", change)
    if changed is None:
        return False
    for workload in answers:
        if workload in changed.unblamed_losses and workload not in known:
            problems = [reason.detail for reason in loss_reasons(changed, workload)]
            recorder.report.noted("data lost, no kill blamed", workload=workload, problems=problems)
    return True


def store_losses(recorder: Recorder, ledger: Ledger, answers: Mapping[str, Answer]) -> bool:
    """Like :func:`store_counts`, but without any request unless a count has changed."""
    news = {name: answer for name, answer in answers.items() if has_changed(ledger, name, answer)}
    return not news or note_counts(ledger, news) == ledger or store_counts(recorder, news)


def follow_late_losses(
    recorder: Recorder,
    source: WitnessSource,
    ledger: Ledger,
    samples: Mapping[str, Sample],
    now: datetime,
) -> None:
    """Store what has risen, and stop following the kills that were read to their deadline."""
    finished = [
        (intent.id, name)
        for intent in ledger.all_intents()
        for name in sorted(revisable_workloads(intent, now))
        if _is_last(intent, samples.get(name))
    ]
    last_read = {name for _, name in finished}
    due = {
        name: answer
        for name, answer in answers_among(samples).items()
        if name in last_read or not _can_wait(ledger, name, answer)
    }
    for name, answer in due.items():
        if _has_other_cause(source, ledger, name, answer):
            change = partial(note_other_cause, workload=name, answer=answer)
            if recorder.try_change("write down what witnesses have lost", change) is None:
                return
    if not store_losses(recorder, ledger, due):
        return
    for intent_id, name in finished:
        recorder.try_change(
            "stop reading a witness",
            partial(note_last_reading, intent_id=intent_id, workload=name, sample=samples[name]),
        )


def _has_other_cause(source: WitnessSource, ledger: Ledger, workload: str, answer: Answer) -> bool:
    """Whether pods have been stopped since the last kill ended, which may explain a new loss.

    That covers a rollout, a scale-down, a deletion and somebody else's drain. A container that
    crashes is no excuse, because the kill may have caused that.
    """
    suspects = list_suspects(ledger, workload, answer)
    if not suspects:
        return False
    last, hit = max(suspects, key=lambda suspect: suspect[0].reserved_at)
    if (ended := ended_at(last)) is None:
        return False
    siblings = sorted(sharing_witness(ledger, hit, answer.uid) - {hit})
    # Only the size at the kill shows a scale-down, and it is known of the kill's own workload.
    return any(
        source.has_lost_pods(name, ended, last.desired if name == last.workload else None)
        for name in (hit, *siblings[:_MAX_SIBLINGS])
    )


def _is_last(intent: Intent, sample: Sample | None) -> bool:
    """A witness that doesn't answer at the deadline gets some more time."""
    patience = timedelta(0) if isinstance(sample, Answer) else READ_BACK_TIME
    return sample is not None and sample.at >= intent.recover_by + patience


def _can_wait(ledger: Ledger, workload: str, answer: Answer) -> bool:
    known = ledger.lost_counts.get(workload)
    is_recent = known is not None and answer.at - known.at < _REWRITE_AFTER
    return is_recent and bool(loss_reasons(ledger, workload))
