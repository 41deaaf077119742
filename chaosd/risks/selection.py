"""Which policies will test each service of a report, and why the others won't.

It asks the checks of an attempt (:class:`chaosd.review.preview.Preview`), in two passes. While the
services are listed, each is judged by its manifest, the ledger and earlier kills, which costs no
request. Then some are examined pod by pod: all in a small cluster, and the doubtful ones in a large
one.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from functools import cached_property

from msgspec.structs import replace

from chaosd.api_client import resources
from chaosd.calls import CallFailed
from chaosd.config.model import BudgetMode, Configuration, Policy, TargetKind
from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.rounds import Round
from chaosd.history.kinds import intended_kind
from chaosd.history.revision import FullTemplateSpec
from chaosd.k8s.budgets import Budget
from chaosd.k8s.data import is_stateful_set
from chaosd.k8s.images import IMAGE_GONE
from chaosd.k8s.meta import Object, WorkloadKey
from chaosd.k8s.programs import is_store_image
from chaosd.k8s.workloads import Workload
from chaosd.kill.expectation import weekly_kills
from chaosd.reasons import Code, Reason, Reasons, Spared, find_lasting, has_permanent, is_in_flux
from chaosd.refusals import is_never_meant
from chaosd.review.next_test import Answer, Objections, answer_for
from chaosd.review.preview import UNDECIDED, Preview
from chaosd.risks.scan import Reader
from chaosd.risks.selector_index import SelectorIndex
from chaosd.victims.consent import template_reasons
from chaosd.victims.eligibility import Filter
from chaosd.victims.opt_in import NO_LABELS, OptInState
from chaosd.victims.service_selectors import ServiceSelectors
from chaosd.victims.target import Candidate, Scope
from chaosd.victims.workloads import WorkloadPods, candidate_of, namespace_state

_ALL_EXAMINED_UP_TO = 300
_MAX_DOUBTFUL_EXAMINED = 50
"""Of more services than that. Each costs about eight requests."""
_MAX_POLICIES_EXAMINED = 10
"""A service that more policies select is only examined if somebody names it."""
_ENOUGH_POLICIES = 5
"""Once so many will test a service, the others are only asked for their rounds."""
_DECIDED_BY_PODS = (Spared.NOT_OPTED_IN, Spared.NOT_SELECTED)
"""What the labels of a workload's pods can overrule."""
_CLOSED_BUDGET = Reason(Code.DISRUPTION_BUDGET, "its PodDisruptionBudget never allows an eviction")
_NOT_SELECTED = Reason(Code.NAMESPACE_NOT_SELECTED, "by any policy for pods")


class Selection:
    """Collects the services of each policy for pods. ``reader`` is used for nothing else.

    ``preview_of`` returns the checks of a policy, or None if its earlier kills can't be read.
    """

    def __init__(
        self,
        configuration: Configuration,
        namespaces: Mapping[str, Object],
        reader: Reader,
        now: datetime,
        preview_of: Callable[[Policy], Preview | None],
    ) -> None:
        self._configuration = configuration
        self._now = now
        self._namespaces = namespaces
        self._preview_of = preview_of
        self._states: dict[tuple[str, str], OptInState] = {}
        self._filters = [
            Filter(Scope(configuration, policy, now))
            for policy in configuration.policies
            if policy.target is TargetKind.POD
        ]
        policies = [rules.policy for rules in self._filters]
        # A dry run tests nothing, so it only counts if no policy is live.
        self._is_dry_run = all(policy.dry_run for policy in policies)
        self._deciding = [it for it in policies if it.dry_run == self._is_dry_run]
        self._queues: dict[str, set[str]] = {policy.name: set() for policy in policies}
        self._has_queue = any(policy.draw == "evidence" for policy in policies)
        self._answers: dict[str, Answer] = {}
        self._shared: dict[Answer, Answer] = {}  # most services have the same answer
        self._doubtful: set[str] = set()
        self._meant: dict[str, Sequence[Policy]] = {}
        """For each service, the policies that select it, unless all or none do."""
        self._services = ServiceSelectors(
            reader.client(), may_list_all=configuration.namespaces is None
        )
        self._reader = reader
        self.has_all_budgets = True
        self.has_all_namespaces = True
        self.unexamined = 0
        """For how many services an obstacle in their pods would have gone unseen."""

    @cached_property
    def _closed_budgets(self) -> SelectorIndex[bool]:
        """The budgets that never allow an eviction. The report is worth having without them."""
        closed = SelectorIndex[bool]()
        try:
            for page in self._reader.pages(resources.BUDGETS, Budget):
                for budget in page:
                    if budget.never_allows and budget.selector is not None:
                        closed.add(budget.namespace, budget.selector, item=True)
        except CallFailed:
            self.has_all_budgets = False
        self.has_all_budgets &= not self._reader.cluster.unread
        return closed

    @property
    def kinds(self) -> set[str]:
        """The kinds that any policy selects."""
        return {kind for rules in self._filters for kind in rules.select.kinds}

    def has_opted_in(self, workload: Workload) -> bool:
        """Whether it, its pod template or its namespace has the label."""
        opt_in = self._configuration.opt_in
        namespace = self._namespaces.get(workload.namespace)
        places = (workload.labels, namespace.labels if namespace else {})
        has_label = any(labels.get(opt_in.label) == opt_in.value for labels in places)
        return has_label or opt_in.is_on_pod(_pod_labels(workload))

    @cached_property
    def _without_label(self) -> Answer:
        opt_in = self._configuration.opt_in
        reason = Reason(Code.NOT_OPTED_IN, f"it lacks the label {opt_in.label}={opt_in.value}")
        return answer_for([Objections(self._deciding[0], (reason,))])

    def add(self, workload: Workload) -> None:
        """Judge a service without its pods."""
        name = str(workload.key)
        namespace = self._namespaces.get(workload.namespace)
        if not self._filters:
            return
        if namespace is None:
            self.has_all_namespaces = False
        elif self.has_opted_in(workload):
            with suppress(CallFailed):  # its answer stays unknown
                by_policy = [*self._screen(workload, namespace)]
                self._note(name, by_policy)
                meant = [it.policy for it in by_policy if not any(map(is_never_meant, it.lasting))]
                if meant and len(meant) < len(self._filters):
                    self._meant[name] = meant
        else:
            self._answers[name] = self._without_label

    def _screen(self, workload: Workload, namespace: Object) -> Iterator[Objections]:
        """Yield what each policy can tell without a request of its own. Raises CallFailed."""
        labels = {**workload.labels, **_pod_labels(workload)}
        is_built_in = workload.key.kind in resources.WORKLOADS
        candidate: Candidate | None = None
        may_skip, takers = False, 0
        for rules in self._filters:
            policy = rules.policy
            if takers >= _ENOUGH_POLICIES and not self._has_queue:
                return
            if not rules.in_namespace(namespace.name):
                continue
            if may_skip and not rules.select.labels.matches(labels):
                continue
            # A veto holds for all policies, so those that select other labels have nothing to add.
            may_skip = may_skip or (is_built_in and policy.dry_run == self._is_dry_run)
            if (policy.name, namespace.name) not in self._states:
                self._states[policy.name, namespace.name] = namespace_state(namespace, rules.scope)
            state = self._states[policy.name, namespace.name]
            if is_built_in:
                reasons = rules.reasons(workload, state)
            else:  # only its metadata was read
                reasons = rules.key_reasons(workload, state, pods_opted_in=False)
            if not any(map(is_never_meant, reasons)) and (preview := self._preview_of(policy)):
                candidate = candidate or candidate_of(rules, workload, state, ())
                reasons += (*preview.screen(candidate), *preview.stops)
            elif not has_permanent(reasons):
                raise CallFailed("earlier kills can't be read")
            is_meant = is_built_in and not any(map(_is_for_later_or_others, reasons))
            if is_meant:
                reasons += template_reasons(rules.scope, workload, self._services.may_select)
            objections = self._sort(policy, reasons, workload if is_meant else None)
            takers += not objections.lasting and policy.dry_run == self._is_dry_run
            if not objections.lasting and (objections.waits_for or _may_keep_data(workload)):
                self._doubtful.add(str(workload.key))
            yield objections

    def _sort(
        self, policy: Policy, reasons: Reasons, workload: Workload | None, lasting: Reasons = ()
    ) -> Objections:
        """Tell the reasons that last from those that may pass. Some are known to be ``lasting``.

        Give the ``workload`` if its pods weren't read, or are changing.
        """
        lasting += find_lasting(reasons)
        # These two don't end with a rollout, if the manifests themselves cause them.
        if workload and workload.desired is not None:
            if workload.desired < policy.select.min_replicas:
                lasting += tuple(it for it in reasons if it.code is Code.TOO_FEW_REPLICAS)
            is_named = any(reason.code is Code.DISRUPTION_BUDGET for reason in lasting)
            is_bound = policy.pdb is not BudgetMode.BYPASS and not is_named
            if is_bound and self._closed_budgets.of(workload.namespace, _pod_labels(workload)):
                lasting += (_CLOSED_BUDGET,)
        passing = () if lasting else tuple(dict.fromkeys(reasons))
        return Objections(policy, tuple(dict.fromkeys(lasting)), passing)

    def _note(self, name: str, by_policy: Sequence[Objections]) -> None:
        """Store a service's answer, and put it in the queues of the policies that take it."""
        for each in by_policy if self._has_queue else ():
            queue = self._queues[each.policy.name]
            (queue.discard if each.lasting else queue.add)(name)
        deciding = [each for each in by_policy if each.policy.dry_run == self._is_dry_run]
        answer = answer_for(deciding or [Objections(self._deciding[0], (_NOT_SELECTED,))])
        self._answers[name] = self._shared.setdefault(answer, answer)

    def with_next_tests(self, judged: Sequence[Judgement], *, is_named: bool) -> list[Judgement]:
        """Examine the pods of some services, and add each one's answer. Add all of them first."""
        for service in self._choose_examined(judged, is_named=is_named):
            self.examine(service.workload, service.failing_check)
        answered = []
        for service in judged:
            next_test, spared = self._answers.get(service.workload, Answer())
            if not (spared or next_test.policies):
                spared = service.spared
            self.unexamined += next_test.answer == "likely"
            answered.append(replace(service, next_test=next_test, spared=spared))
        return answered

    def _choose_examined(self, judged: Sequence[Judgement], *, is_named: bool) -> list[Judgement]:
        """Choose the services whose pods are worth reading, those that may hide most first."""
        if is_named:
            return list(judged)
        doubtful, others = list[Judgement](), list[Judgement]()
        for service in judged:
            name = service.workload
            answer = self._answers.get(name)
            # If a policy has drawn it nevertheless, the labels of its pods may have opted it in.
            if (service.last or service.failing_check) and (
                answer is None or answer.spared in _DECIDED_BY_PODS
            ):
                self._answers.pop(name, None)
                doubtful.append(service)
            elif len(self._meant.get(name, self._filters)) > _MAX_POLICIES_EXAMINED:
                continue
            elif answer and not (answer.spared and answer.spared.is_intended):
                has_old_image = any(risk.code == IMAGE_GONE for risk in service.weaknesses)
                is_doubtful = name in self._doubtful or has_old_image or service.failing_check
                (doubtful if is_doubtful else others).append(service)
        if len(doubtful) + len(others) <= _ALL_EXAMINED_UP_TO:
            return doubtful + others
        return doubtful[:_MAX_DOUBTFUL_EXAMINED]

    def examine(self, name: str, failing_check: str | None) -> Answer:
        """Answer for one service from its pods. If they can't be read, its manifest has to do.

        ``failing_check`` is the error for which an attempt has lately skipped it.
        """
        if self._filters:
            with suppress(CallFailed):
                self._note(name, [*self._examine(name, failing_check)])
        return self._answers.get(name, Answer())

    def _examine(self, name: str, failing_check: str | None) -> Iterator[Objections]:
        """Yield all that each policy's attempt would find. Raises CallFailed."""
        key = WorkloadKey.parse(name)
        for policy in self._meant.get(name, self._deciding):
            if policy.dry_run != self._is_dry_run or not policy.select.in_namespace(key.namespace):
                continue
            if (preview := self._preview_of(policy)) is None:
                raise CallFailed("earlier kills can't be read")
            for candidate in preview.target.candidates(preview.scope, key):
                yield self._examine_for(preview, candidate, failing_check)

    def _examine_for(
        self, preview: Preview, candidate: Candidate, failing_check: str | None
    ) -> Objections:
        policy, drawn = preview.scope.policy, candidate.seen
        if any(map(is_never_meant, candidate.reasons)):
            return self._sort(policy, candidate.reasons, None)
        reasons = (*preview.screen(candidate), *preview.stops)
        if any(map(_is_for_later_or_others, reasons)):
            return self._sort(policy, reasons, None)
        examined = preview.examine_best(candidate)
        reasons += examined.reasons
        stuck: Reasons = ()
        if drawn and _stays_unready(drawn, self._now, policy.deadline):
            stuck += tuple(reason for reason in reasons if reason.code is Code.NOT_ALL_READY)
        is_told = any(reason.code is Code.CHECK_FAILS for reason in reasons)
        # It doesn't last: a later attempt tries the check again, and kills if that passes.
        if failing_check and policy.shutdown_probe and not is_told:
            detail = f"at the last attempt, its check failed without a kill ({failing_check})"
            reasons += (Reason(Code.CHECK_FAILS, detail),)
        decided = tuple(reason for reason in reasons if reason.code not in UNDECIDED)
        has_read_witness = all(claim.workload in examined.witnesses for claim in examined.claims)
        is_complete = has_read_witness and len(decided) == len(reasons)
        changing = drawn.workload if drawn and is_in_flux(reasons) else None
        return self._sort(policy, decided, changing, stuck)._replace(is_complete=is_complete)

    def rounds(self, services: Sequence[Judgement]) -> Iterator[Round]:
        """The round of each policy that has a queue. Add all services of the cluster first."""
        policies = [rules.policy for rules in self._filters]
        if not (self._has_queue and self.has_all_namespaces):
            return
        names = {service.workload for service in services if not service.is_witness}
        counts = {policy: len(queue & names) for policy, queue in self._queues.items()}
        weekly = weekly_kills(self._configuration, counts, self._now)
        for policy in policies:
            count, kills = counts[policy.name], weekly[policy.name]
            preview = self._preview_of(policy) if count else None
            is_stopped = preview is None or Objections(policy, (), preview.stops).waits_for
            if policy.draw == "evidence" and kills and not is_stopped:
                days = round(7 * count / kills, 1)
                kind = intended_kind(policy)
                untaken = len(names) - count
                yield Round(
                    policy.name, kind, count, round(kills, 2), days, policy.dry_run, untaken
                )


def _is_for_later_or_others(reason: Reason) -> bool:
    """Whether a policy's further checks aren't worth their cost. It may hold for most services."""
    return reason.code is Code.NOT_EARNED or is_never_meant(reason)


def _stays_unready(members: WorkloadPods, now: datetime, deadline: timedelta) -> bool:
    """Whether a workload has lacked a Ready pod for longer than a victim gets to recover."""
    running = [pod for pod in members.pods if not (pod.finished or pod.deleting)]
    since = [pod.ready_since or pod.created for pod in running if not pod.ready]
    return now - min(since, default=now if members.pods else members.workload.created) > deadline


def _may_keep_data(workload: Workload) -> bool:
    """Whether its manifest hints at a store. Most obstacles that only pods show are of those."""
    spec = workload.template.spec
    containers = (spec.containers or ()) if isinstance(spec, FullTemplateSpec) else ()
    return is_stateful_set(workload.key) or any(is_store_image(it.name) for it in containers)


def _pod_labels(workload: Workload) -> Mapping[str, str]:
    return workload.template.metadata.labels or NO_LABELS
