"""Lets ``draw: evidence`` order its queue by the last survey of a large cluster.

A survey only decides which workloads are drawn. A drawn workload is read again, so no veto is
missed. One that has just become eligible waits for the next survey.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from msgspec.structs import replace

from chaosd.config.model import Configuration, TargetKind
from chaosd.k8s.owner_keys import ACTIONS
from chaosd.schedule.times import MeanTime
from chaosd.victims.target import Candidate, Scope, Target
from chaosd.victims.unlisted import Unselected

_GRACE_SECONDS = 90.0
"""A survey lasts so much longer than `surveyEvery`: the next one is due just before an attempt."""
MIN_ELIGIBLE = 100
"""A smaller survey is cheap, and one workload more or less would matter in its draw."""
_MAX_CANDIDATES = 10_000
"""Of all policies together. They take about 5 MiB."""
_NO_ANNOTATIONS: Mapping[str, str] = frozendict()


class _Remembered(Candidate, frozen=True):
    """What a draw needs of a workload. Most annotations and the details of reasons are left out."""


class _Survey(NamedTuple):
    configuration: Configuration
    expires: float
    candidates: list[Candidate]


class RecentSurveys:
    """The newest survey of each policy with a queue, while it is worth keeping. Thread-safe."""

    def __init__(self) -> None:
        self._by_policy: dict[str, _Survey] = {}  # replaced, never changed

    def candidates(self, scope: Scope, target: Target, boot: float) -> Iterable[Candidate]:
        """All candidates of a policy. Pass a drawn one to :func:`refresh`. Raises CallFailed.

        ``boot`` is the time in seconds on a clock that can't be set.
        """
        self.forget_old(scope.configuration, boot)
        recent = self._by_policy.get(scope.policy.name)
        return recent.candidates if recent else self.read(scope, target, boot)

    def has(self, policy: str) -> bool:
        """Whether it has kept a survey of this policy."""
        return policy in self._by_policy

    def forget(self) -> None:
        self._by_policy = {}

    def forget_old(self, configuration: Configuration, boot: float) -> None:
        """Drop the surveys that have expired, or were made for another configuration."""
        self._by_policy = {
            name: survey
            for name, survey in self._by_policy.items()
            if boot < survey.expires and survey.configuration is configuration
        }

    def read(self, scope: Scope, target: Target, boot: float) -> Iterator[Candidate]:
        """Survey now, and keep the result if a later attempt can use it. Raises CallFailed."""
        policy = scope.policy
        has_queue = policy.draw == "evidence" and not isinstance(policy.schedule, MeanTime)
        if policy.target is not TargetKind.POD or not has_queue:
            yield from target.candidates(scope, None)
            return
        others = {name: it for name, it in self._by_policy.items() if name != policy.name}
        room = _MAX_CANDIDATES - sum(len(other.candidates) for other in others.values())
        kept: list[Candidate] = []
        for candidate in target.candidates(scope, None):
            if len(kept) <= room and not isinstance(candidate, Unselected):
                kept.append(_remember(candidate))
            yield candidate
        if len(kept) <= room and sum(not other.reasons for other in kept) >= MIN_ELIGIBLE:
            lasts = scope.configuration.survey_every.total_seconds() + _GRACE_SECONDS
            others[policy.name] = _Survey(scope.configuration, boot + lasts, kept)
        self._by_policy = others


def _remember(candidate: Candidate) -> Candidate:
    reasons = tuple(replace(reason, detail="") for reason in candidate.reasons)
    actions = candidate.annotations.get(ACTIONS)
    return _Remembered(
        candidate.key,
        candidate.workload,
        reasons,
        annotations=_NO_ANNOTATIONS if actions is None else {ACTIONS: actions},
        chart=candidate.chart,
        created=candidate.created,
    ).with_revision(candidate.revision)


def refresh(scope: Scope, target: Target, candidate: Candidate) -> Candidate:
    """Read a drawn workload again if it comes from an earlier survey. Raises CallFailed."""
    if not isinstance(candidate, _Remembered):
        return candidate
    return next(iter(target.candidates(scope, candidate.workload)))
