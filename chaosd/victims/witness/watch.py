"""Read the witnesses of each kill, from its reservation until its deadline.

A read-back after the recovery gives the result. After that, only a loss changes it.
"""

from collections.abc import Mapping
from datetime import datetime

from chaosd.interfaces import Clock
from chaosd.ledger.ledger import Intent, Ledger
from chaosd.ledger.witness_rules import (
    awaited_workloads,
    doubt_switchover,
    ended_at,
    followed_workloads,
    note_witnessed,
    read_back_due,
    revisable_workloads,
)
from chaosd.ledger.witnessed import Witnessed
from chaosd.victims.recorder import Recorder
from chaosd.victims.witness.losses import follow_late_losses
from chaosd.victims.witness.lost_counts import note_tallied_counts
from chaosd.victims.witness.samples import Sample, WitnessSource
from chaosd.victims.witness.tally import Tally, add_sample, begin_tally, end_tally, with_stopping

_WAIT_SECONDS = 0.2
"""For all witnesses together. A slower answer is counted in the next run."""


class WitnessWatch:
    """The observer's work for witnesses."""

    def __init__(self, source: WitnessSource, clock: Clock, recorder: Recorder) -> None:
        self._source = source
        self._clock = clock
        self._recorder = recorder
        self._tallies: dict[tuple[str, str], Tally] = {}  # by intent id and workload

    def step(self, ledger: Ledger) -> bool:
        """Take one sample of each witness, and store what is new. False if none is awaited."""
        followed = [
            (intent, names)
            for intent in ledger.all_intents()
            if intent.witnesses and (names := followed_workloads(intent))
        ]
        now = self._clock.now()
        revisable = {
            name for intent in ledger.all_intents() for name in revisable_workloads(intent, now)
        }
        if not followed and not revisable:
            self._tallies = {}
            return False
        in_time = {
            name for intent, names in followed if now <= read_back_due(intent) for name in names
        }
        samples = self._source.read(in_time | revisable, _WAIT_SECONDS)
        self._tallies = {
            (intent.id, name): self._advance(intent, name, samples.get(name), now)
            for intent, names in followed
            for name in names
        }
        for intent, _ in followed:
            self._store(intent, now)
        if not self._clock.doubt():
            follow_late_losses(self._recorder, self._source, ledger, samples, now)
        return bool(followed)

    def note_stopping(self, intent: Intent) -> None:
        """Note that the victim is still shutting down. That is stored with the witness's result."""
        key = (intent.id, intent.workload)
        if key in self._tallies:
            self._tallies[key] = with_stopping(self._tallies[key])

    def _advance(self, intent: Intent, name: str, sample: Sample | None, now: datetime) -> Tally:
        baseline = intent.witnesses[name]
        tally = self._tallies.get((intent.id, name))
        stored = intent.shown.witnesses.get(name)
        if tally is None or tally.baseline != baseline or _is_behind(tally.shown, stored):
            tally = begin_tally(baseline, intent.reserved_at, stored)
        due = read_back_due(intent)
        if sample is not None and sample.at <= due:
            tally = add_sample(tally, sample, ended_at(intent))
        is_over = now > due and not self._clock.doubt()
        return end_tally(tally, due) if is_over and not tally.shown.is_final else tally

    def _store(self, intent: Intent, now: datetime) -> None:
        """Write what is new. If that fails, the next run tries again."""
        results: Mapping[str, Witnessed] = {
            name: doubt_switchover(intent, name, shown)
            for name in sorted(awaited_workloads(intent))
            if _is_worth_storing(
                shown := self._tallies[intent.id, name].shown, intent.shown.witnesses.get(name)
            )
        }
        if not results:
            return
        answers = {name: last for name in results if (last := self._tallies[intent.id, name].last)}

        def change(ledger: Ledger) -> Ledger:
            return note_witnessed(note_tallied_counts(ledger, answers), intent.id, results, now)

        self._recorder.witnessed(intent, results, change)


def _is_behind(shown: Witnessed, stored: Witnessed | None) -> bool:
    """Whether another process has led meanwhile, and has stored more than this one saw."""
    if stored is None:
        return False
    return (stored.lost or 0) > (shown.lost or 0) or stored.outage > shown.outage


def _is_worth_storing(shown: Witnessed, stored: Witnessed | None) -> bool:
    """What would fail the kill must outlive this process. All else waits for the end."""
    stored = stored or Witnessed()
    is_first_loss = bool(shown.lost) and not stored.lost
    is_first_excess = shown.is_beyond_tolerance and not stored.is_beyond_tolerance
    return shown.is_final or is_first_loss or is_first_excess
