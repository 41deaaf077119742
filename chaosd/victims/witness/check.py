"""Ask the witnesses of a victim before it is reserved. Attempts and explanations share this."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import override

from msgspec.structs import replace

from chaosd.interfaces import Clock
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.witness_rules import loss_reasons, pending_reasons, shared_pending_reasons
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.guard import VictimCheck
from chaosd.victims.recorder import Recorder
from chaosd.victims.target import Examined, Scope
from chaosd.victims.witness.claims import consent_reasons
from chaosd.victims.witness.losses import store_losses
from chaosd.victims.witness.lost_counts import note_counts
from chaosd.victims.witness.samples import (
    Answer,
    Sample,
    WitnessSource,
    answers_among,
    sample_reason,
)

MAX_WITNESSES = 20
"""Of the workloads on one node. Each is read once a second, and stored with the intent."""
_READ_SECONDS = 2.0
_PAUSE_SECONDS = 0.25
_PROGRESS_SECONDS = 2.0
"""How long a witness gets to show one more success."""
_MAX_SECONDS_PER_NAMESPACE = 5.0
_MAX_SECONDS = 15.0
"""Half of the time by which an attempt may be late."""


class WitnessCheck(VictimCheck):
    """The witnesses that one attempt asks.

    Attempts run one at a time, so slow witnesses must not use up the time of other tenants. A
    witness that objects is not asked again, and each namespace has only some seconds.
    """

    def __init__(self, source: WitnessSource, clock: Clock) -> None:
        self._source = source
        self._clock = clock
        self._objections: dict[str, Reason] = {}
        self._spent = defaultdict[str, float](float)  # real seconds, by namespace
        self._spared_asked: set[str] = set()
        self._answers: dict[str, Answer] = {}  # the newest, by workload

    @override
    def apply(self, scope: Scope, examined: Examined, ledger: Ledger) -> Examined:
        """Add the objections of the victim's witnesses, or else their baselines."""
        del scope
        claims = examined.claims
        if examined.reasons or not claims:
            return examined
        names = [claim.workload for claim in claims]
        if reasons := self._known_reasons(names, ledger):
            return replace(examined, reasons=reasons)
        samples = self._read(names)
        answers = answers_among(samples)
        self._answers |= answers | self._read_spared(answers, ledger)
        ledger = self.with_findings(ledger)
        reasons = ()
        for name, answer in answers.items():
            reasons += loss_reasons(ledger, name)
            reasons += shared_pending_reasons(ledger, name, answer.uid, answer.at)
        baselines = {}
        for claim in claims:
            sample = samples.get(claim.workload)
            if objection := sample_reason(claim.workload, sample):
                self._objections[claim.workload] = objection
                reasons += (objection,)
            if isinstance(sample, Answer):
                reasons += consent_reasons(claim, examined.role, sample.counters)
                baselines[claim.workload] = sample.as_baseline(
                    is_abrupt=claim.is_abrupt, is_evicted=claim.is_evicted
                )
        return replace(examined, reasons=reasons, witnesses=baselines)

    @override
    def store_findings(self, recorder: Recorder) -> None:
        """Store the counts of lost writes that have changed."""
        if self._answers:
            store_losses(recorder, recorder.store.newest().ledger, self._answers)

    @override
    def with_findings(self, ledger: Ledger) -> Ledger:
        """Add the counts of lost writes."""
        return note_counts(ledger, self._answers)

    def _read_spared(self, answers: Mapping[str, Answer], ledger: Ledger) -> dict[str, Answer]:
        """Read the witnesses of neighbors that lost data. A new pod may answer for both."""
        namespaces = set(map(_namespace, answers))
        spared = sorted({*ledger.losses, *ledger.unblamed_losses} - self._spared_asked)
        names = [name for name in spared if _namespace(name) in namespaces][:MAX_WITNESSES]
        if not names:
            return {}
        self._spared_asked.update(names)
        began = self._clock.boot()
        samples = self._source.read(names, _READ_SECONDS, find_again=True)
        self._charge(names, began)
        return answers_among(samples)

    def _known_reasons(self, names: Sequence[str], ledger: Ledger) -> Reasons:
        """The reasons for which no witness has to be read."""
        if len(names) > MAX_WITNESSES:
            detail = (
                f"{len(names)} workloads have a witness, and chaosd reads {MAX_WITNESSES} at most"
            )
            return (Reason(Code.WITNESS_UNREACHABLE, detail),)
        return (
            *(reason for name in names for reason in loss_reasons(ledger, name)),
            *pending_reasons(ledger, frozenset(names), self._clock.now()),
            *filter(None, map(self._earlier_objection, names)),
        )

    def _earlier_objection(self, workload: str) -> Reason | None:
        if workload in self._objections:
            return self._objections[workload]
        is_used_up = self._spent[_namespace(workload)] >= _MAX_SECONDS_PER_NAMESPACE
        if is_used_up or sum(self._spent.values()) >= _MAX_SECONDS:
            detail = f"the witness of {workload} was not read, because others took too long"
            return Reason(Code.TOO_SLOW, detail)
        return None

    def _read(self, names: Sequence[str]) -> Mapping[str, Sample]:
        """Read the witnesses, and again those that have yet to show progress."""
        source = self._source
        began = self._clock.boot()
        asked_at = self._clock.now()
        read = source.read(names, _READ_SECONDS, find_again=True)
        samples = {name: sample for name, sample in read.items() if sample.at >= asked_at}
        slowest = [name for name in names if not isinstance(samples.get(name), Answer)]
        first_read = self._clock.boot()
        while not slowest and (stalled := _stalled(samples)):
            if source.real(self._clock.boot() - first_read) >= _PROGRESS_SECONDS:
                slowest = stalled
                break
            source.pause(_PAUSE_SECONDS)
            samples |= source.read(stalled, _PAUSE_SECONDS)
        self._charge(slowest or names, began)
        return samples

    def _charge(self, names: Sequence[str], began: float) -> None:
        """Divide the time since ``began`` among the namespaces of these workloads."""
        charged = set(map(_namespace, names))
        for namespace in charged:
            self._spent[namespace] += self._source.real(self._clock.boot() - began) / len(charged)


def _stalled(samples: Mapping[str, Sample]) -> list[str]:
    return [
        name
        for name, sample in samples.items()
        if (reason := sample_reason(name, sample)) and reason.code is Code.WITNESS_STALLED
    ]


def _namespace(workload: str) -> str:
    return workload.partition("/")[0]
