"""The witness as a guard: what it says against a victim, a step, and going on."""

from collections.abc import Mapping
from datetime import datetime
from typing import override

from msgspec.structs import replace

from chaosd.config.model import Configuration
from chaosd.interfaces import Clock
from chaosd.ledger.ledger import Intent, Ledger, Step
from chaosd.ledger.rules import put_intent
from chaosd.ledger.witness_rules import hit_workloads, witnessed_by_step
from chaosd.ledger.witnessed import Baseline, Witnessed
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import several
from chaosd.victims.guard import Guard, VictimCheck
from chaosd.victims.target import Impact
from chaosd.victims.witness.check import WitnessCheck
from chaosd.victims.witness.claims import may_be_primary
from chaosd.victims.witness.samples import (
    Answer,
    NoAnswer,
    Sample,
    WitnessSource,
    answers_among,
    break_since,
    lost_since,
    sample_reason,
)
from chaosd.victims.witness.tally import add_sample, begin_tally


class WitnessGuard(Guard):
    """Spares a workload, and the nodes under it, while its witness objects. It takes no locks."""

    def __init__(self, source: WitnessSource, clock: Clock) -> None:
        self._source = source
        self._clock = clock

    @override
    def new_check(self) -> VictimCheck:
        return WitnessCheck(self._source, self._clock)

    @override
    def before_step(
        self,
        configuration: Configuration,
        intent: Intent,
        step: Step,
        impact: Impact,
        now: datetime,
    ) -> Reasons:
        del configuration, impact, now
        return _step_reasons(self._source, intent, step)

    @override
    def under_way(self, configuration: Configuration, intent: Intent, now: datetime) -> Reasons:
        del configuration, now
        return _harm_reasons(self._source, intent)


def _step_reasons(source: WitnessSource, intent: Intent, step: Step) -> Reasons:
    """Why a step must not be sent, or its helper must not act.

    The later pods of a ``take`` or a drill are not asked for, since the first has made it unsafe.
    Nor is the eviction of a pod that stays frozen.
    """
    if not intent.witnesses or (step.number > 1 and intent.victim.kind == "Pod"):
        return ()
    names = witnessed_by_step(intent, step)
    samples = source.read_recent(names)
    hit = hit_workloads(intent)
    reasons = (
        (None if name in hit else _change(intent, name, samples.get(name)))
        or sample_reason(name, samples.get(name))
        for name in names
    )
    return tuple(filter(None, reasons))


def _change(intent: Intent, workload: str, sample: Sample | None) -> Reason | None:
    """What has happened since the baseline that the kill would be blamed for, or that it needs."""
    baseline = intent.witnesses[workload]
    if not isinstance(sample, Answer):
        return None
    before = baseline.counters
    now = sample.counters
    is_exposed = baseline.is_abrupt and may_be_primary(intent.role)
    if break_since(baseline, sample):
        change = "has restarted, or its counters have fallen"
    elif (now.lost or 0) > (before.lost or 0):
        change = "has just found lost writes"
    elif is_exposed and before.synchronous and not now.synchronous:
        change = "no longer says that writes are synchronous"
    elif is_exposed and before.synchronous is None and now.synchronous is False:
        change = "now says that writes are asynchronous"
    elif before.safe and now.safe is None:
        change = "no longer says whether a kill is safe"
    else:
        return None
    return Reason(Code.CHANGED, f"the witness of {workload} {change}")


def read_waits(source: WitnessSource, intent: Intent) -> Mapping[str, Reason]:
    """Why each workload on a drained node may not lose a pod at this moment."""
    if not intent.witnesses or intent.undo is None:
        return {}
    samples = source.read_recent(intent.witnesses)
    reasons = {name: sample_reason(name, samples.get(name)) for name in intent.witnesses}
    return {name: reason for name, reason in reasons.items() if reason}


def with_fresh_baselines(
    source: WitnessSource, ledger: Ledger, intent: Intent, step: Step
) -> Ledger:
    """Move the baseline of the workloads that a later step hits first.

    A drain may have waited for minutes, and what happened meanwhile is not its doing. A loss
    keeps the old baseline, so that the last check refuses the step.
    """
    names = set(witnessed_by_step(intent, step)) - hit_workloads(intent)
    if not names:
        return ledger
    fresh: dict[str, Baseline] = {
        name: sample.as_baseline(
            is_abrupt=intent.witnesses[name].is_abrupt, is_evicted=intent.witnesses[name].is_evicted
        )
        for name, sample in source.read_recent(names).items()
        if isinstance(sample, Answer) and not lost_since(intent.witnesses[name], sample)
    }
    stored = ledger.intents[intent.id]
    return put_intent(ledger, replace(stored, witnesses=stored.witnesses | fresh))


def _harm_reasons(source: WitnessSource, intent: Intent) -> Reasons:
    """Why an action that has begun must end: a loss, or too long an outage.

    A ``take`` of all pods has asked for an outage. A drain waits for the end of one. A fault that
    lasts also gets a reason if its witness can't be read, since nothing else would end it.
    """
    names = sorted(hit_workloads(intent))
    samples = source.read_recent(names) if names else {}
    bears_outage = intent.undo is not None or (intent.group is not None and intent.group.is_all)
    reasons = []
    for name in names:
        tally = begin_tally(
            intent.witnesses[name], intent.reserved_at, intent.shown.witnesses.get(name)
        )
        sample = samples.get(name)
        shown = (add_sample(tally, sample) if sample else tally).shown
        if harm := _harm(name, shown, bears_outage=bears_outage):
            reasons.append(harm)
        elif intent.fault and (shown.fault or sample is None):
            why = sample.detail if isinstance(sample, NoAnswer) else shown.fault or "no answer"
            detail = f"the witness of {name} can't be followed any more: {why}"
            reasons.append(Reason(Code.WITNESS_UNREACHABLE, detail))
    return (*reasons, *_waiting_loss_reasons(source, intent))


def _waiting_loss_reasons(source: WitnessSource, intent: Intent) -> Reasons:
    """A loss spares a workload's node, also if the drain has yet to take a pod of it."""
    names = sorted(intent.witnesses.keys() - hit_workloads(intent))
    if intent.undo is None or not names:
        return ()
    return tuple(
        Reason(Code.DATA_LOST, f"the witness of {name} has just found lost writes")
        for name, answer in answers_among(source.read_recent(names)).items()
        if lost_since(intent.witnesses[name], answer)
    )


def _harm(workload: str, shown: Witnessed, *, bears_outage: bool) -> Reason | None:
    if shown.lost:
        return Reason(Code.DATA_LOST, f"{workload} lost {several(shown.lost, 'witness write')}")
    if shown.is_beyond_tolerance and not bears_outage:
        outage = f"{shown.outage:.0f} s, and tolerates {shown.tolerance:g} s"
        return Reason(Code.WITNESS_OUTAGE, f"the witness of {workload} had no success for {outage}")
    return None
