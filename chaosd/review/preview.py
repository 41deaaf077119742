"""What an attempt would find now. ``explain``, ``plan`` and ``check --cluster`` all ask here.

A preview has no rules of its own. It runs the checks of an attempt, and writes nothing.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property, partial

from msgspec.structs import asdict, replace

from chaosd.calls import CallFailed
from chaosd.config.model import TargetKind
from chaosd.interfaces import Clock
from chaosd.kill.admission import Conditions, stop_reasons
from chaosd.kill.examination import examine_victim, ledger_reasons
from chaosd.kill.guards import VictimChecks
from chaosd.kill.limits import limit_reasons
from chaosd.ledger.ledger import UNKNOWN, Ledger, Revision
from chaosd.ledger.store import LedgerStore, LedgerUnusable
from chaosd.reasons import Code, Lasts, Reason, Reasons, is_lasting
from chaosd.refusals import is_never_meant
from chaosd.review.candidate_checks import CandidateChecks
from chaosd.review.track_record import TrackRecord, TrackRecords
from chaosd.victims.consent import is_likely_to_need_consent
from chaosd.victims.target import Candidate, Examined, Scope, Target

_MAX_EXAMINED = 300
"""Of the candidates likely to need consent, and again of the others. Each costs requests."""
_MAX_SECONDS = 30.0
_MAX_VICTIMS = 20
"""Of one workload, if all their reasons are wanted. An attempt gives up after fewer."""
UNDECIDED = (Code.NOT_CHECKED_HERE, Code.TOO_SLOW)
"""Only chaosd's pod can tell, or a witness was not read."""


@dataclass
class Preview:
    """The checks of one policy's attempt. Its methods raise CallFailed.

    ``closed`` has the namespaces in which nothing may be killed, with the reason.
    """

    scope: Scope
    ledger: Ledger
    targets: Mapping[TargetKind, Target]
    guards: VictimChecks
    record: TrackRecord | None
    closed: Mapping[str, Reason] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.scope = self.scope.with_ledger(self.ledger)
        self.target = self.targets[self.scope.policy.target]
        self.checks = CandidateChecks(
            policy=self.scope.policy,
            ledger=self.ledger,
            forbidden_namespaces=self.closed,
            record=self.record,
            spare_reasons=partial(self.spare_reasons, self.scope),
        )

    def screen(self, workload: Candidate) -> Reasons:
        """Return all reasons against a workload that show without reading its pods."""
        reasons = (*workload.reasons, *self.checks.all_reasons(workload, self.scope.now))
        return tuple(dict.fromkeys(reasons))

    @cached_property
    def stops(self) -> Reasons:
        """What stops the policy whatever its victim, such as a halt."""
        configuration, policy, now = self.scope.configuration, self.scope.policy, self.scope.now
        return (
            *stop_reasons(Conditions(now, self.ledger), configuration, policy),
            *limit_reasons(self.ledger, configuration.limits, policy, now),
        )

    def examine(self, workload: Candidate, victim: Candidate) -> Examined:
        """Examine one of a workload's victims, and collect all reasons against it."""
        scope, ledger, policy = self.scope, self.ledger, self.scope.policy
        examined = examine_victim(scope, ledger, self.target, self.guards, self, workload, victim)
        limits = scope.configuration.limits
        # A limit that stops the whole policy says nothing about this victim.
        of_all = {it.code for it in limit_reasons(ledger, limits, policy, scope.now)}
        own = (
            it for it in ledger_reasons(scope, ledger, workload, examined) if it.code not in of_all
        )
        reasons = (*victim.reasons, *examined.reasons, *own)
        return replace(examined, reasons=tuple(dict.fromkeys(reasons)))

    def examine_best(self, workload: Candidate) -> Examined:
        """Examine a workload's victims until one may be killed. Otherwise return the closest."""
        refused = []
        goes_on = self.scope.wants_all_reasons
        victims = self.target.victims(self.scope, workload)
        chosen = (
            sorted(victims, key=lambda it: bool(it.reasons))[:_MAX_VICTIMS] if goes_on else victims
        )
        for victim in chosen:
            is_settled = victim.reasons and (not goes_on or victim.key == workload.key)
            examined = Examined(victim.reasons) if is_settled else self.examine(workload, victim)
            if not examined.reasons:
                spared = {other.key: other.reasons for other in victims if other.reasons}
                return replace(examined, staying=examined.staying or spared)
            refused.append(examined)
            # A cooldown holds for all its pods, so the others would add nothing.
            if goes_on and all(it.facts.lasts is Lasts.UNTIL_ITS_TIME for it in examined.reasons):
                return examined
        if not refused:  # a plug-in's candidate may have no victim
            return Examined((Reason(Code.GONE, "it has no victims"),))
        # Under `member: leader`, a follower's reasons say nothing about the next attempt.
        meant = [it for it in refused if not any(map(is_never_meant, it.reasons))]
        return min(meant or refused, key=lambda it: is_lasting(it.reasons))

    def spare_reasons(
        self, scope: Scope, workloads: Sequence[str], revision: Revision = UNKNOWN
    ) -> Reasons:
        """Return a reason for each workload that is known not to survive the scope's policy."""
        if self.record is None or self.record.sparing.is_empty:
            return ()
        return self.record.sparing.reasons(self.targets[TargetKind.POD], scope, workloads, revision)

    def victim_reasons(self, workload: Candidate, examined: Examined) -> Reasons:
        """Return what earlier kills have against a victim that was just read in full."""
        spare = partial(self.spare_reasons, self.scope)
        return self.record.victim_reasons(workload, examined, spare) if self.record else ()


class Previewed(Candidate, frozen=True, kw_only=True):
    """A candidate with the reasons against it. Only ``examined`` has the undecided ones."""

    examined: Examined


class CandidatePreviews:
    """Reads the candidates of several policies as their attempts would find them.

    ``guards`` is None for an answer that must be cheap. Then no candidate is examined.
    """

    def __init__(
        self,
        targets: Mapping[TargetKind, Target],
        guards: VictimChecks | None,
        records: TrackRecords,
        store: LedgerStore,
        clock: Clock,
    ) -> None:
        self._targets = targets
        self._guards = guards
        self._records = records
        self._clock = clock
        self._ledger = Ledger()
        with suppress(LedgerUnusable, CallFailed):  # as before the first start
            self._ledger = store.newest().ledger
        self._examined = Counter[bool]()  # by whether they are likely to need consent
        self._seconds = 0.0

    def read(self, scope: Scope, target: Target) -> Iterator[Candidate]:
        """Yield a policy's candidates. Those that were examined are :class:`Previewed`."""
        record = None
        unreadable: Reasons = ()
        try:
            record = self._records.of(scope.policy, self._ledger, scope.configuration)
        except CallFailed as error:  # a command's user may not be allowed to read it
            detail = f"can't read the history of earlier kills: {error}"
            unreadable = (Reason(Code.UNREADABLE, detail),)
        guards = self._guards or VictimChecks(())
        preview = Preview(scope, self._ledger, self._targets, guards, record)
        for listed in target.candidates(preview.scope, None):
            # What stands in for several workloads has no name of its own.
            if "*" in listed.key or is_lasting(listed.reasons):
                yield listed
                continue
            reasons = listed.reasons or unreadable or preview.screen(listed)
            candidate = replace(listed, reasons=reasons)
            yield self._examine(preview, candidate) if self._guards else candidate

    def _examine(self, preview: Preview, candidate: Candidate) -> Candidate:
        """Add what its victims have against it, unless that is needless or too costly."""
        group = is_likely_to_need_consent(preview.scope.policy, candidate.workload)
        is_spent = self._examined[group] >= _MAX_EXAMINED or self._seconds > _MAX_SECONDS
        if is_spent or is_lasting(candidate.reasons):
            return candidate
        self._examined[group] += 1
        began = self._clock.boot()
        try:
            examined = preview.examine_best(candidate)
        except CallFailed:  # the daemon may read what this account may not
            return candidate
        finally:
            self._seconds += self._clock.boot() - began
        decided = (reason for reason in examined.reasons if reason.code not in UNDECIDED)
        reasons = tuple(dict.fromkeys((*candidate.reasons, *decided)))
        return Previewed(**asdict(replace(candidate, reasons=reasons)), examined=examined)
