"""What a pod demands of its node. Preferences are left out, because they never keep it Pending."""

from collections.abc import Mapping

from msgspec import Struct

from chaosd.k8s.meta import Object
from chaosd.k8s.needs import count_needs
from chaosd.k8s.pods import NodeTerms, Taint
from chaosd.k8s.scheduling import are_tolerated, required_terms
from chaosd.k8s.selector import Requirement, Selector, from_label_selector
from chaosd.risks.zones import objects
from chaosd.risks.zones.objects import HARD, HONOR, Pod, PodSpec, Toleration

ANY_NAMESPACE = "*"
_UNREACHABLE = "node.kubernetes.io/unreachable"
_EVICTS = Taint(_UNREACHABLE, effect="NoExecute")
_REPELS = Taint(_UNREACHABLE, effect="NoSchedule")

MAX_TERMS = 100
"""Affinity terms and spread constraints of one pod. The cost grows with the square of them."""

type Needs = tuple[tuple[str, int], ...]
"""How much of each resource a pod takes."""


class Spread(Struct, frozen=True):
    """A topology spread constraint with ``DoNotSchedule``."""

    key: str
    selector: Selector
    max_skew: int
    min_domains: int
    honors_affinity: bool
    honors_taints: bool


class Term(Struct, frozen=True):
    """A required term of pod affinity or anti-affinity. Without a selector, it matches no pod."""

    key: str
    selector: Selector | None
    namespaces: tuple[str, ...]


class Demands(Struct, frozen=True):
    """Everything that the scheduler's filters read of a pod, except for its volumes."""

    needs: Needs
    node_selector: tuple[tuple[str, str], ...]
    node_affinity: NodeTerms | None
    tolerations: tuple[Toleration, ...]
    spread_keys: tuple[str, ...]
    """A node needs the key of every hard constraint, also of one that selects no pods."""
    spreads: tuple[Spread, ...]
    affinity: tuple[Term, ...]
    anti_affinity: tuple[Term, ...]

    @property
    def stays_on_unreachable_node(self) -> bool:
        """Whether it is never evicted. The first toleration that matches decides."""
        for toleration in self.tolerations:
            if are_tolerated((_EVICTS,), (toleration,)):
                return toleration.toleration_seconds is None
        return False

    @property
    def accepts_unreachable_node(self) -> bool:
        """Whether the scheduler may put it on a node that is unreachable."""
        return are_tolerated((_REPELS, _EVICTS), self.tolerations)


def needs_of(spec: PodSpec) -> Needs:
    """Its requests, devices and host ports."""
    return tuple(count_needs(spec, spec.requests).items())


def has_too_many_terms(spec: PodSpec) -> bool:
    affinity = spec.affinity or objects.Affinity()
    terms = (
        affinity.pod_affinity.required,
        affinity.pod_anti_affinity.required,
        spec.topology_spread_constraints,
    )
    return sum(len(some or ()) for some in terms) > MAX_TERMS


def demands_of(pod: Pod, needs: Needs, namespaces: Mapping[str, Object]) -> Demands:
    """Raises ValueError if one of its selectors is invalid."""
    spec = pod.spec
    affinity = spec.affinity or objects.Affinity()
    constraints = spec.topology_spread_constraints or ()
    hard = [constraint for constraint in constraints if constraint.when_unsatisfiable == HARD]

    def terms(rules: objects.PodAffinity) -> tuple[Term, ...]:
        return tuple(_term(term, pod, namespaces) for term in rules.required or ())

    return Demands(
        needs=needs,
        node_selector=tuple((spec.node_selector or {}).items()),
        node_affinity=None if pod.of_daemon_set else required_terms(spec),
        tolerations=spec.tolerations or (),
        spread_keys=tuple(constraint.topology_key for constraint in hard),
        spreads=tuple(filter(None, (_spread(constraint, pod) for constraint in hard))),
        affinity=terms(affinity.pod_affinity),
        anti_affinity=terms(affinity.pod_anti_affinity),
    )


def _spread(constraint: objects.SpreadConstraint, pod: Pod) -> Spread | None:
    """None if it counts no pods, which the scheduler also says of an empty selector."""
    selector = from_label_selector(constraint.label_selector)
    if selector is None:
        return None
    keys = (key for key in constraint.match_label_keys or () if key in pod.labels)
    requirements = (*selector.requirements, *(Requirement(key, (pod.labels[key],)) for key in keys))
    if not requirements:
        return None
    return Spread(
        key=constraint.topology_key,
        selector=Selector(",".join(map(str, requirements)), requirements),
        max_skew=constraint.max_skew,
        min_domains=constraint.min_domains or 1,
        honors_affinity=constraint.node_affinity_policy in (None, HONOR),
        honors_taints=constraint.node_taints_policy == HONOR,
    )


def _term(term: objects.AffinityTerm, pod: Pod, namespaces: Mapping[str, Object]) -> Term:
    names = set(term.namespaces or ())
    selector = from_label_selector(term.namespace_selector)
    if selector is None:
        names = names or {pod.namespace}
    elif selector:
        names.update(name for name, item in namespaces.items() if selector.matches(item.labels))
    else:
        names = {ANY_NAMESPACE}
    return Term(term.topology_key, from_label_selector(term.label_selector), tuple(sorted(names)))
