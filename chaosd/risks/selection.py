"""Which policies take each service of a report, judged by its manifest and without its pods."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime

from chaosd.api_client import resources
from chaosd.calls import CallFailed
from chaosd.config.model import BudgetMode, Configuration, Policy, TargetKind
from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.rounds import Round
from chaosd.evidence.selection.prerequisites import is_asked_for
from chaosd.history.kinds import intended_kind
from chaosd.k8s.budgets import Budget
from chaosd.k8s.meta import Object
from chaosd.k8s.workloads import Workload
from chaosd.kill.expectation import weekly_kills
from chaosd.ledger.failure_kind import FailureKind
from chaosd.reasons import Reasons, Spared, has_permanent
from chaosd.risks.scan import Reader
from chaosd.risks.selector_index import SelectorIndex
from chaosd.victims.consent import template_reasons
from chaosd.victims.eligibility import Filter
from chaosd.victims.opt_in import NO_LABELS, OptInState
from chaosd.victims.service_selectors import ServiceSelectors
from chaosd.victims.target import Scope
from chaosd.victims.workloads import chaosd_annotations, namespace_state

_ORDER = list(Spared).index


class Selection:
    """Collects the services of each policy for pods. ``reader`` is used for nothing else."""

    def __init__(
        self,
        configuration: Configuration,
        namespaces: Mapping[str, Object],
        reader: Reader,
        now: datetime,
    ) -> None:
        self._configuration = configuration
        self._now = now
        self._namespaces = namespaces
        self._states: dict[tuple[str, str], OptInState] = {}
        self._filters = [
            Filter(Scope(configuration, policy, now))
            for policy in configuration.policies
            if policy.target is TargetKind.POD
        ]
        self._taken: dict[str, set[str]] = {rules.policy.name: set() for rules in self._filters}
        self._asked: dict[str, set[str]] = {name: set() for name in self._taken}
        """Those of the taken services whose annotation names the policy's action."""
        self._has_queue = any(rules.policy.draw == "evidence" for rules in self._filters)
        self._deciding = _first_steps([rules.policy for rules in self._filters])
        self._services = ServiceSelectors(
            reader.client(), may_list_all=configuration.namespaces is None
        )
        self._closed_budgets = SelectorIndex[bool]()
        self.has_all_budgets = self._read_budgets(reader) if self._filters else True
        self.has_all_namespaces = True

    def _read_budgets(self, reader: Reader) -> bool:
        """Return whether all were read. The report is worth having without them."""
        try:
            for page in reader.pages(resources.BUDGETS, Budget):
                for budget in page:
                    if budget.never_allows and budget.selector is not None:
                        self._closed_budgets.add(budget.namespace, budget.selector, item=True)
        except CallFailed:
            return False
        return not reader.cluster.unread

    @property
    def kinds(self) -> set[str]:
        """The kinds that any policy selects."""
        return {kind for rules in self._filters for kind in rules.select.kinds}

    def add(self, workload: Workload) -> Spared | None:
        """Note which policies take a service, and say why if none does."""
        namespace = self._namespaces.get(workload.namespace)
        if not self._filters:
            return None
        if namespace is None:
            self.has_all_namespaces = False
            return None
        if not self.has_opted_in(workload):
            return Spared.NOT_OPTED_IN
        obstacles = [Spared.NOT_SELECTED]
        is_taken = may_skip = False
        labels = {**workload.labels, **_pod_labels(workload)}
        for rules in self._filters_for(namespace.name):
            policy = rules.policy
            if is_taken and not self._has_queue:  # only rounds need the services of each policy
                break
            if may_skip and not rules.select.labels.matches(labels):
                continue
            spared = min(self._obstacles(rules, workload, namespace), key=_ORDER, default=None)
            if spared is None and self._has_queue:
                self._taken[policy.name].add(str(workload.key))
                if policy.after and is_asked_for(policy, chaosd_annotations(workload)):
                    self._asked[policy.name].add(str(workload.key))
            if policy.name not in self._deciding:
                continue
            if spared is Spared.VETOED:
                return spared
            # A veto holds for all policies, so those that select other labels have nothing to add.
            may_skip = workload.key.kind in resources.WORKLOADS
            if spared:
                obstacles.append(spared)
            else:
                is_taken = True
        return None if is_taken else max(obstacles, key=_ORDER)

    def _filters_for(self, namespace: str) -> Iterator[Filter]:
        return (rules for rules in self._filters if rules.in_namespace(namespace))

    def has_opted_in(self, workload: Workload) -> bool:
        """Whether it, its pod template or its namespace has the label."""
        opt_in = self._configuration.opt_in
        namespace = self._namespaces.get(workload.namespace)
        places = (workload.labels, namespace.labels if namespace else {})
        has_label = any(labels.get(opt_in.label) == opt_in.value for labels in places)
        return has_label or opt_in.is_on_pod(_pod_labels(workload))

    def _obstacles(self, rules: Filter, workload: Workload, namespace: Object) -> Iterator[Spared]:
        policy = rules.policy
        key = policy.name, namespace.name
        if key not in self._states:
            self._states[key] = namespace_state(namespace, rules.scope)
        state = self._states[key]
        if workload.key.kind not in resources.WORKLOADS:  # only its metadata was read
            yield from _lasting(rules.key_reasons(workload, state, pods_opted_in=False))
            return
        yield from _lasting(rules.reasons(workload, state))
        yield from _lasting(template_reasons(rules.scope, workload, self._services.may_select))
        # The filter counts Ready pods, and that may pass.
        if (workload.desired or 0) < policy.select.min_replicas:
            yield Spared.TOO_FEW_REPLICAS
        is_bound = policy.pdb is not BudgetMode.BYPASS
        if is_bound and self._closed_budgets.of(workload.namespace, _pod_labels(workload)):
            yield Spared.DISRUPTION_BUDGET

    def rounds(self, services: Sequence[Judgement]) -> Iterator[Round]:
        """The round of each policy that has a queue. Add all services of the cluster first."""
        policies = [rules.policy for rules in self._filters]
        if not (self._has_queue and self.has_all_namespaces):
            return
        counts = {
            policy.name: sum(self._is_in_queue(service, policy) for service in services)
            for policy in policies
        }
        weekly = weekly_kills(self._configuration, counts, self._now)
        for policy in policies:
            count, kills = counts[policy.name], weekly[policy.name]
            if policy.draw == "evidence" and count and kills:
                days = round(7 * count / kills, 1)
                kind = intended_kind(policy)
                yield Round(policy.name, kind, count, round(kills, 2), days, policy.dry_run)

    def _is_in_queue(self, service: Judgement, policy: Policy) -> bool:
        if service.workload not in self._taken[policy.name] or service.is_witness:
            return False
        is_asked = service.workload in self._asked[policy.name]
        kinds = map(FailureKind, policy.after)
        return all(service.has_passed(kind, accepts_recovery=is_asked) for kind in kinds)


def _first_steps(policies: Sequence[Policy]) -> set[str]:
    """Nothing earns a later step without these. Dry runs count only if nothing is live."""
    live = [policy for policy in policies if not policy.dry_run] or policies
    return {policy.name for policy in [each for each in live if not each.after] or live}


def _pod_labels(workload: Workload) -> Mapping[str, str]:
    return workload.template.metadata.labels or NO_LABELS


def _lasting(reasons: Reasons) -> Iterator[Spared]:
    return filter(None, (reason.facts.spared for reason in reasons if has_permanent((reason,))))
