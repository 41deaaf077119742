"""Survey the cluster for the policies that draw their victims, on a thread of its own.

An attempt reads only what it draws. So the counts by reason come from here, and in a large cluster
so does the order of ``draw: evidence``.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime, timedelta

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import CallFailed
from chaosd.config.model import Configuration, Policy, TargetKind
from chaosd.daemon.wiring import Connection
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.context import Context
from chaosd.kill.guards import VictimChecks
from chaosd.kill.log_events import Operation
from chaosd.kill.recent_surveys import MIN_ELIGIBLE
from chaosd.kill.survey import ELIGIBLE, is_idle, share_survey
from chaosd.ledger.ledger import Ledger
from chaosd.outputs.pages.outlook import outlook
from chaosd.reasons import has_permanent, is_lasting
from chaosd.refusals import Exclusions
from chaosd.review.preview import Preview
from chaosd.review.track_record import QuestionRecords
from chaosd.schedule.times import MeanTime
from chaosd.victims.guard import Guard
from chaosd.victims.helper import describe_helper_readiness
from chaosd.victims.target import Candidate, Scope, Target
from chaosd.victims.unlisted import Unselected

_STEP_INTERVAL = 2.0
_START_INTERVAL = 0.2
"""People wait for the outlook, which follows the first check of permissions."""
_LEAD_TIME = timedelta(minutes=1)
"""How long before an attempt to count. Just after one, its own victim would distort the counts."""
_COUNT_EVERY = timedelta(hours=1)
_CONFIRM_EVERY_SECONDS = 300.0
_PAUSE_PER_CANDIDATE = 2.0
"""In seconds, between two surveys of a policy that has nothing to kill."""
_MAX_CONFIRMED = 20
"""Of all policies together. Other refusals are forgotten, so a count errs on the high side."""
_MAX_CONFIRM_SECONDS = 20.0

type _Targets = Mapping[TargetKind, Target]


class Surveyor:
    """Logs what the configuration can do at the start, and counts candidates before attempts."""

    def __init__(self, connection: Connection, context: Context) -> None:
        self._connection = connection
        self._context = context
        self._has_logged_outlook = False
        self._counted: dict[Policy, datetime] = {}
        self._checked: dict[Policy, float] = {}  # on the boot clock: whether it has a candidate
        self._confirm_at = 0.0

    def step(self) -> datetime:
        """Survey if that is due, and return the time of the next call. Raises CallFailed."""
        context = self._context
        configuration = context.loaded.configuration
        if configuration is None or context.preflight.missing_permissions:
            return context.after(_STEP_INTERVAL if self._has_logged_outlook else _START_INTERVAL)
        drawing = [policy for policy in configuration.policies if _draws_first(policy)]
        now = context.clock.now()
        if not self._has_logged_outlook:
            self._has_logged_outlook = True
            targets = share_survey(context.targets)
            self._log_outlook(configuration, targets)
            self._count(configuration, drawing, targets, now)
        elif any(self._is_due(configuration, policy, now) for policy in drawing):
            self._count(configuration, drawing, share_survey(context.targets, drawing), now)
        if doubtful := [it for it in configuration.policies if self._may_be_idle(it)]:
            self._count(configuration, doubtful, share_survey(context.targets, doubtful), now)
        context.surveys.forget_old(configuration, context.clock.boot())
        if context.clock.boot() >= self._confirm_at and (current := context.current):
            self._confirm_at = context.clock.boot() + _CONFIRM_EVERY_SECONDS
            self._confirm_refusals(configuration, current.ledger)
        return context.after(_STEP_INTERVAL)

    def _is_near_attempt(self, policy: Policy, now: datetime) -> bool:
        slot = self._context.plan.next_slots.get(policy.name)
        return slot is not None and slot - now <= _LEAD_TIME

    def _is_due(self, configuration: Configuration, policy: Policy, now: datetime) -> bool:
        if not (self._context.leading and self._is_near_attempt(policy, now)):
            return False
        known = self._context.work.surveys.get(policy.name)
        is_large = known is not None and known.counts.get(ELIGIBLE, 0) >= MIN_ELIGIBLE
        is_needed = known is None or (is_large and policy.draw == "evidence")
        interval = configuration.survey_every if is_needed else _COUNT_EVERY
        counted = self._counted.get(policy)
        return counted is None or not counted <= now < counted + interval

    def _may_be_idle(self, policy: Policy) -> bool:
        """Whether to find out now if a policy has any candidate. An attempt may be weeks away."""
        context = self._context
        has_cheap_survey = policy.target in (TargetKind.POD, TargetKind.NODE)
        if not (context.leading and has_cheap_survey) or isinstance(policy.schedule, MeanTime):
            return False
        if policy not in self._checked:
            return True
        known = context.work.surveys.get(policy.name)
        if known is None or not is_idle(known.counts):
            return False
        # A survey's cost grows with the cluster, and a policy may stay idle for months.
        pause = max(_CONFIRM_EVERY_SECONDS, sum(known.counts.values()) * _PAUSE_PER_CANDIDATE)
        age = context.clock.boot() - self._checked[policy]
        return age >= min(pause, _COUNT_EVERY.total_seconds())

    def _count(
        self,
        configuration: Configuration,
        policies: Sequence[Policy],
        targets: _Targets,
        now: datetime,
    ) -> None:
        """Count each policy's candidates as an attempt would, and keep what a queue needs."""
        context = self._context
        if not (context.leading and (current := context.current)):
            return
        records = QuestionRecords(self._connection.history, context.clock)
        current_policies = set(configuration.policies)
        self._counted = {it: at for it, at in self._counted.items() if it in current_policies}
        self._checked = {it: at for it, at in self._checked.items() if it in current_policies}
        self._checked |= dict.fromkeys(policies, context.clock.boot())
        for policy in policies:
            scope = Scope(configuration, policy, now)
            target = targets[policy.target]
            exclusions = Exclusions()
            try:
                checks = self._preview(scope, current.ledger, targets, records).checks
                for candidate in context.surveys.read(scope, target, context.clock.boot()):
                    if isinstance(candidate, Unselected):
                        exclusions.by_code.update(
                            {str(it): n for it, n in candidate.counts.items()}
                        )
                    else:
                        exclusions.note(candidate.reasons or checks.first_reasons(candidate, now))
            except CallFailed as error:
                context.report.failed(Operation("survey policy", policy.name), error)
                self._counted[policy] = now
                continue
            counts = exclusions.by_code
            known = context.work.surveys.get(policy.name)
            is_useful = counts[ELIGIBLE] or self._is_near_attempt(policy, now)
            if _draws_first(policy) and is_useful:
                context.surveyed(policy.name, counts)
                self._counted[policy] = now
            elif not is_idle(counts):
                # "None is eligible" would go on showing after a cooldown or a rollout.
                context.found_eligible(policy.name)
            elif known is None or known.counts != counts:
                context.surveyed(policy.name, counts)

    def _confirm_refusals(self, configuration: Configuration, ledger: Ledger) -> None:
        """Examine again what attempts have refused, and forget all that isn't confirmed."""
        context = self._context
        question = self._connection.for_one_question(_MAX_CONFIRM_SECONDS)
        records = QuestionRecords(question.history, context.clock)
        room = _MAX_CONFIRMED if context.leading else 0
        for policy in configuration.policies:
            refused = context.refused.of(policy)
            unconfirmed = set(refused)
            scope = Scope(configuration, policy, context.clock.now())
            for name in [*refused][::-1][:room]:
                room -= 1
                with suppress(CallFailed):
                    preview = self._preview(
                        scope, ledger, question.targets, records, question.guards
                    )
                    if _is_refused(preview, WorkloadKey.parse(name)):
                        unconfirmed.remove(name)
            context.refused.forget(policy, unconfirmed)

    def _preview(
        self,
        scope: Scope,
        ledger: Ledger,
        targets: _Targets,
        records: QuestionRecords,
        guards: Sequence[Guard] = (),
    ) -> Preview:
        """Raises CallFailed."""
        record = records.of(scope.policy, ledger, scope.configuration)
        closed = self._context.preflight.forbidden_namespaces
        return Preview(scope, ledger, targets, VictimChecks(guards), record, closed)

    def _log_outlook(self, configuration: Configuration, targets: _Targets) -> None:
        """Log in plain words what the configuration can do to this cluster."""
        connection = self._connection
        report = self._context.report
        read = connection.previews(is_cheap=True).read
        namespaces = set[str]()

        def read_and_note(scope: Scope, target: Target) -> Iterator[Candidate]:
            for candidate in read(scope, target):
                # A workload that awaits a fix will need its permissions again.
                if not has_permanent(tuple(r for r in candidate.reasons if not r.facts.awaits_fix)):
                    namespaces.add(candidate.workload.namespace)
                yield candidate

        for line in outlook(configuration, targets, connection.clock.now(), read_and_note).says:
            report.noted(line)
        self._context.preflight.candidate_namespaces = frozenset(namespaces)
        for line in describe_helper_readiness(ClusterClient(connection.api), configuration):
            report.noted(line)


def _is_refused(preview: Preview, key: WorkloadKey) -> bool:
    """Whether a survey counts it as eligible, but no attempt would kill it. Raises CallFailed."""
    return any(
        not preview.screen(workload) and is_lasting(preview.examine_best(workload).reasons)
        for workload in preview.target.candidates(preview.scope, key)
    )


def _draws_first(policy: Policy) -> bool:
    """Other policies are counted by the planner, or by each attempt."""
    return policy.target is TargetKind.POD and not isinstance(policy.schedule, MeanTime)
