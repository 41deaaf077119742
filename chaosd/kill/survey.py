"""Count a policy's candidates, and why the others are spared."""

from collections import ChainMap, Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Protocol, cast, runtime_checkable

from msgspec import Struct

from chaosd.config.model import Configuration, Policy, TargetKind
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.owner_keys import WITNESS
from chaosd.k8s.seen import Seen
from chaosd.reasons import Code, Reason, Reasons, has_permanent, is_lasting
from chaosd.schedule.times import MeanTime, Rate
from chaosd.victims.opt_in import is_vetoed_by_other_value
from chaosd.victims.rate import rate_of
from chaosd.victims.target import Candidate, Scope, Target
from chaosd.victims.unlisted import UnlistedKind, Unselected

ELIGIBLE = "eligible"
"""The code of candidates with nothing against them."""
NOT_SELECTED = frozenset(
    {
        Code.NAMESPACE_NOT_SELECTED,
        Code.SYSTEM_NAMESPACE,
        Code.KIND_NOT_SELECTED,
        Code.NAME_NOT_SELECTED,
        Code.LABELS_NOT_SELECTED,
        Code.ANNOTATIONS_NOT_SELECTED,
        Code.NODE_NOT_SELECTED,
    }
)
"""The reasons that a policy's selectors give."""


@runtime_checkable
class WorkloadTarget(Protocol):
    """What the Target for pods offers beyond the interface of plug-ins."""

    def names(self, scope: Scope) -> Iterable[WorkloadKey]:
        """The workloads to draw from, without judging them. Raises CallFailed."""

    def with_one_survey(self, policies: Sequence[Policy] | None = None) -> Target:
        """Return a copy that surveys only once, for these policies or for all."""


class ReasonCounts:
    """Counts candidates under each of their reasons.

    If a survey has left some that the policy doesn't select ``unjudged``, all unselected ones
    count only under a selector. Otherwise the other counts would cover an arbitrary part of them.
    """

    def __init__(self) -> None:
        self.unjudged = 0
        self._by_reasons = Counter[tuple[tuple[Code, ...], bool]]()

    def add(self, reasons: Reasons, *, is_selected: bool = False) -> None:
        """``is_selected`` says that any selector in ``reasons`` excludes only some of its pods."""
        codes = tuple(reason.code for reason in reasons) if reasons else ()
        self._by_reasons[codes, is_selected] += 1

    def add_unjudged(self, unselected: Unselected) -> None:
        for code, count in unselected.counts.items():
            self._by_reasons[(code,), False] += count
            self.unjudged += count

    @property
    def by_code(self) -> Mapping[str, int]:
        """The number of candidates by reason code; ``eligible`` for those without a reason."""
        counts = Counter[str]()
        for (codes, is_selected), count in self._by_reasons.items():
            is_cut = self.unjudged and not is_selected
            selectors = [code for code in codes if is_cut and code in NOT_SELECTED]
            counts.update(dict.fromkeys(map(str, selectors[:1] or codes or (ELIGIBLE,)), count))
        return counts


class Surveyed(Struct, frozen=True):
    """What a policy finds in the cluster."""

    candidates: int
    """How many candidates there are."""
    selected: int
    """How many of them the policy may choose, now or later."""
    counts: Mapping[str, int]
    """The number of candidates by reason code; ``eligible`` for those without a reason."""
    rates: tuple[Rate, ...]
    """The rates of the selected ones, if the schedule is a mean time."""
    other_value: int
    """How many are vetoed only because a custom opt-in label has a different value."""
    takes: frozenset[int] = frozenset()
    """For a `take` in percent: the numbers of pods that it is of the selected ones."""


type ReadCandidates = Callable[[Scope, Target], Iterable[Candidate]]


def read_candidates(scope: Scope, target: Target) -> Iterable[Candidate]:
    """Read all candidates of a policy. Raises CallFailed."""
    return target.candidates(scope, None)


def share_survey(
    targets: Mapping[TargetKind, Target], policies: Sequence[Policy] | None = None
) -> Mapping[TargetKind, Target]:
    """Return targets in which one survey serves these policies for pods, or all. Not for a kill."""
    pods = targets[TargetKind.POD]
    if not isinstance(pods, WorkloadTarget):
        return targets
    others = cast(dict[TargetKind, Target], targets)  # a ChainMap writes only to its first map
    return ChainMap({TargetKind.POD: pods.with_one_survey(policies)}, others)


def is_idle(counts: Mapping[str, int]) -> bool:
    """Whether a survey's counts by code show that waiting gives its policy no candidate."""
    return all(is_lasting((Reason(Code(code)),)) for code, count in counts.items() if count)


def survey(scope: Scope, target: Target, read: ReadCandidates = read_candidates) -> Surveyed:
    """Count all candidates of a policy. Raises CallFailed."""
    schedule = scope.policy.schedule
    counts = ReasonCounts()
    selected = 0
    other_value = 0
    rates: list[Rate] = []
    takes: set[int] = set()
    take = scope.policy.take
    seen = Seen()
    for candidate in read(scope, target):
        if isinstance(candidate, UnlistedKind):  # no workload, so nothing to plan a kill for
            counts.add(candidate.reasons)
            continue
        if isinstance(candidate, Unselected):
            counts.add_unjudged(candidate)
            continue
        if not seen.add(candidate.key):  # a list had to be started again
            continue
        counts.add(candidate.reasons)
        other_value += is_vetoed_by_other_value(candidate.reasons)
        if has_permanent(candidate.reasons):
            continue  # a time planned for it would never kill
        selected += 1
        pods = None
        if take and take.is_percent and candidate.replicas:
            # A workload with fewer than `minReplicas` has to grow first.
            takes.add(pods := max(take.of(candidate.replicas), scope.policy.fewest_pods))
        if isinstance(schedule, MeanTime):
            rate = rate_of(schedule, candidate)
            if isinstance(rate, Rate):
                rates.append(replace(rate, pods=pods) if pods else rate)
    rates.sort(key=lambda rate: rate.workload)
    total = len(seen) + counts.unjudged
    return Surveyed(total, selected, counts.by_code, tuple(rates), other_value, frozenset(takes))


def survey_witnessed(
    configuration: Configuration, targets: Mapping[TargetKind, Target], now: datetime
) -> set[str]:
    """The workloads that name a witness, and that a policy for pods selects; raises CallFailed."""
    return {
        str(candidate.workload)
        for policy in configuration.policies
        if policy.target is TargetKind.POD
        for candidate in targets[policy.target].candidates(Scope(configuration, policy, now), None)
        if WITNESS in candidate.annotations and _may_be_evicted(candidate.reasons)
    }


def _may_be_evicted(reasons: Reasons) -> bool:
    """A critical priority class protects a pod from policies for pods, but not from a drain."""
    return not has_permanent(tuple(it for it in reasons if it.code is not Code.CRITICAL_PRIORITY))
