"""Judge all workloads that have opted in, for any number of policies in one pass.

The daemon and the commands use the same survey. It never allows a kill: whatever is drawn from it
is read again.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cache, partial

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import CallFailed
from chaosd.config.model import Policy, TargetKind
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.selector import Requirement
from chaosd.k8s.workloads import Workload, known_by_name
from chaosd.reasons import Code, Reason, has_permanent
from chaosd.victims.consent import template_reasons
from chaosd.victims.custom_revisions import CustomRevisions
from chaosd.victims.eligibility import Filter, label_left_to_pods
from chaosd.victims.opt_in import UNMARKED
from chaosd.victims.pod_labels import PodLabels, StaticLabels, select_any
from chaosd.victims.policy_index import PolicyIndex
from chaosd.victims.search import Lead, Search
from chaosd.victims.service_selectors import ServiceSelectors
from chaosd.victims.target import Candidate, Scope
from chaosd.victims.unlisted import UnlistedKind, Unselected
from chaosd.victims.workloads import candidate_of

_MAX_UNSELECTED = 1_000
"""How often several policies together judge a workload whether they select it or not. So in a small
cluster, each can still say everything that is against each workload."""
_MAX_KEPT_BYTES = 24 * 1024 * 1024
"""Enough for 30,000 workloads. The daemon may have several shared surveys at once."""
_CANDIDATE_BYTES = 600
_REFERENCE_BYTES = 8
_ONLY_LABELS = frozenset({Code.LABELS_NOT_SELECTED})
_SELECTORS = _ONLY_LABELS | {
    Code.NAMESPACE_NOT_SELECTED,
    Code.NAME_NOT_SELECTED,
    Code.ANNOTATIONS_NOT_SELECTED,
    Code.VETOED,
}


class Survey:
    """Yields each policy's candidates as the pages arrive. Creating it can raise CallFailed too."""

    def __init__(
        self, reads: ClusterClient, filters: Sequence[Filter], static: StaticLabels
    ) -> None:
        self._filters = filters
        self._search = search = Search(reads, filters)
        self._pod_labels = PodLabels(search, filters, static)
        self._custom_revisions = CustomRevisions(reads)
        self._services = ServiceSelectors(reads, may_list_all=search.is_cluster_wide)

    def __iter__(self) -> Iterator[tuple[Filter, Candidate]]:
        filters = self._filters
        index = PolicyIndex(filters, self._search.namespaces, self._pod_labels)
        counted: list[WorkloadKey] = []
        for number, found in enumerate(self._search):
            if isinstance(found, UnlistedKind):
                yield from ((it, found) for it in filters if found.workload.kind in it.select.kinds)
                continue
            audience = index.find_audience(*found)
            judges: Iterable[Filter] = audience.exclusions
            if len(filters) > 1 and number >= _MAX_UNSELECTED // len(filters):
                judges = index.narrow(audience, *found)
                counted.append(found[0].key)
            for rules in judges:
                yield rules, self._judge(rules, *found)
        self._pod_labels.note_static()
        key = WorkloadKey("*", "*", "*")
        for rules in filters:
            if counts := index.count_excluded(rules):
                reasons = tuple(map(Reason, counts))
                yield rules, Unselected(str(key), key, reasons, counts=counts, among=counted)

    def _judge(self, rules: Filter, workload: Workload, lead: Lead) -> Candidate:
        namespace = self._search.namespaces.get(workload.namespace, UNMARKED)
        if workload.kind and workload.kind not in rules.select.kinds:  # read for another policy
            workload, lead = known_by_name(workload.key), Lead.NAME
        if lead not in (Lead.LIST, Lead.POD):
            reasons = rules.key_reasons(
                workload, namespace, pods_opted_in=lead is not Lead.CUSTOM_LIST
            )
            if lead is Lead.CUSTOM_LIST:
                reasons += rules.rate_reasons(workload, namespace or UNMARKED)
            custom = candidate_of(rules, workload, namespace, reasons)
            if reasons or not rules.policy.goes_by_results:  # then the draw needs no revision
                return custom
            return custom.with_revision(self._custom_revisions.read(custom.workload))
        judge = partial(rules.reasons, workload, namespace, pods_opted_in=lead is Lead.POD)
        reasons = judge()
        # Nothing is read for a workload that the policy doesn't select anyway.
        if reasons and _SELECTORS.intersection(reason.code for reason in reasons) == _ONLY_LABELS:
            label = label_left_to_pods(rules.select.labels, workload)
            pod_labels = self._pod_labels.read(workload, label.key) if label else ()
            reasons = judge(pod_labels=pod_labels) if pod_labels else reasons
        if not has_permanent(reasons):
            reasons += template_reasons(rules.scope, workload, self._services.may_select)
        return candidate_of(rules, workload, namespace, reasons)


def find_names(reads: ClusterClient, rules: Filter) -> Iterator[WorkloadKey]:
    """The workloads that a policy may be able to draw, from metadata alone. Raises CallFailed."""
    search = Search(reads, [rules], only_metadata=True)
    pod_labels = PodLabels(search, [rules], {})
    # One label narrows enough. Metadata lacks the template, but the pods have its labels.
    label = next((it for it in rules.select.labels.requirements if not it.negated), None)

    @cache
    def list_labelled(wanted: Requirement) -> set[WorkloadKey]:
        return {it.key for it in search.list_workloads(select_any(wanted.key, [wanted]))}

    for found in search:
        if isinstance(found, UnlistedKind):
            continue
        workload, lead = found
        if rules.name_reasons(workload.key, search.namespaces.get(workload.namespace, UNMARKED)):
            continue
        # A custom object's labels may be unread.
        is_custom = workload.key.kind not in reads.kinds
        if (
            label is None
            or is_custom
            or label.matches(workload.labels)
            or pod_labels.read(workload, label.key)
            # Only its pods have opted in, so its own labels weren't read.
            or (lead is Lead.NAME and workload.key in list_labelled(label))
        ):
            yield workload.key


class SharedSurvey:
    """Surveys for all ``policies`` when the first asks, and keeps their candidates.

    Without ``policies``, it serves those of the configuration. It keeps nothing if ``policies`` has
    only one, or if the candidates need more than ``max_bytes``. Each call then surveys again.
    """

    def __init__(
        self,
        run: Callable[[Sequence[Scope]], Survey],
        policies: Sequence[Policy] | None = None,
        max_bytes: int = _MAX_KEPT_BYTES,
    ) -> None:
        self._run = run
        self._free_bytes = max_bytes
        self._policies = policies
        self._candidates: dict[Policy, Sequence[Candidate]] = {}
        self._errors: dict[Policy, CallFailed] = {}
        self._has_failed = False

    def candidates(self, scope: Scope) -> Iterator[Candidate]:
        """All candidates of the scope's policy. Raises CallFailed after those that were found."""
        policy = scope.policy
        # A single policy has nobody to keep its candidates for.
        is_alone = list(self._policies or ()) == [policy]
        while policy not in self._candidates:
            if is_alone or self._free_bytes < 0:
                yield from (candidate for _, candidate in self._run([scope]))
                return
            peers = self._find_peers(scope)
            found: dict[str, list[Candidate]] = {peer.name: [] for peer in peers}
            try:
                self._collect([replace(scope, policy=peer) for peer in peers], found)
            except CallFailed as error:
                self._has_failed = True
                if len(self._find_peers(scope)) < len(peers):
                    continue  # perhaps only other policies need the list that failed
                self._errors |= dict.fromkeys(peers, error)
            if self._free_bytes >= 0:
                self._candidates |= {peer: found[peer.name] for peer in peers}
            del found  # or what didn't fit would stay in memory
        yield from self._candidates[policy]
        if policy in self._errors:
            raise self._errors[policy]

    def _find_peers(self, scope: Scope) -> list[Policy]:
        """The policies to survey together. After a failure, those that need the same lists."""
        served = self._policies or scope.configuration.policies
        policies = [policy for policy in served if policy.target is TargetKind.POD]
        if scope.policy not in policies:
            return [scope.policy]
        if not self._has_failed:
            return policies
        own = scope.policy.select
        return [
            policy
            for policy in policies
            if (policy.select.kinds, policy.select.namespaces) == (own.kinds, own.namespaces)
        ]

    def _collect(self, scopes: Sequence[Scope], found: Mapping[str, list[Candidate]]) -> None:
        """Add to ``found``, until the survey ends or the memory for it is used up."""
        versions: list[Candidate] = []  # of one workload
        for rules, candidate in self._run(scopes):
            # Policies mostly agree about a workload, so they can share one object.
            if versions and versions[0].key != candidate.key:
                versions = []
            kept = next((version for version in versions if version == candidate), None)
            if kept is None:
                versions.append(kept := candidate)
                self._free_bytes -= _CANDIDATE_BYTES
            self._free_bytes -= _REFERENCE_BYTES
            if self._free_bytes < 0:
                return
            found[rules.policy.name].append(kept)
