"""Lets attempts that follow each other closely draw from one survey of a large cluster.

A survey only decides which workloads are drawn. A drawn workload is read again, so no veto is
missed. One that has just become eligible waits up to a minute to be drawn.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from msgspec.structs import replace

from chaosd.config.model import Configuration, TargetKind
from chaosd.k8s.owner_keys import ACTIONS
from chaosd.schedule.times import MeanTime
from chaosd.victims.target import Candidate, Scope, Target

_MAX_AGE_SECONDS = 60.0
_MIN_ELIGIBLE = 100
"""A smaller survey is cheap, and one workload more or less would matter in its draw."""
_MAX_CANDIDATES = 2_000
"""Of all policies together. They take about 1 MiB."""
_NO_ANNOTATIONS: Mapping[str, str] = frozendict()


class _Remembered(Candidate, frozen=True):
    """What a draw needs of a workload. Most annotations and the details of reasons are left out."""


class _Survey(NamedTuple):
    configuration: Configuration
    expires: float
    candidates: list[_Remembered]


class RecentSurveys:
    """The newest survey of each policy for pods, while it is worth keeping. Thread-safe."""

    def __init__(self) -> None:
        self._by_policy: dict[str, _Survey] = {}  # replaced, never changed

    def candidates(self, scope: Scope, target: Target, boot: float) -> Iterable[Candidate]:
        """All candidates of a policy. Pass a drawn one to :func:`refresh`. Raises CallFailed.

        ``boot`` is the time in seconds on a clock that can't be set.
        """
        policy = scope.policy
        if policy.target is not TargetKind.POD or isinstance(policy.schedule, MeanTime):
            return target.candidates(scope, None)
        self._by_policy = valid = {
            name: survey
            for name, survey in self._by_policy.items()
            if boot < survey.expires and survey.configuration is scope.configuration
        }
        recent = valid.get(policy.name)
        return recent.candidates if recent else self._read(scope, target, boot)

    def forget(self) -> None:
        self._by_policy = {}

    def _read(self, scope: Scope, target: Target, boot: float) -> Iterator[Candidate]:
        room = _MAX_CANDIDATES - sum(len(other.candidates) for other in self._by_policy.values())
        kept: list[_Remembered] = []
        for candidate in target.candidates(scope, None):
            if len(kept) <= room:
                kept.append(_remember(candidate))
            yield candidate
        if len(kept) <= room and sum(not other.reasons for other in kept) >= _MIN_ELIGIBLE:
            survey = _Survey(scope.configuration, boot + _MAX_AGE_SECONDS, kept)
            self._by_policy = {**self._by_policy, scope.policy.name: survey}


def _remember(candidate: Candidate) -> _Remembered:
    reasons = tuple(replace(reason, detail="") for reason in candidate.reasons)
    actions = candidate.annotations.get(ACTIONS)
    return _Remembered(
        candidate.key,
        candidate.workload,
        reasons,
        annotations=_NO_ANNOTATIONS if actions is None else {ACTIONS: actions},
        release=candidate.release,
        setup=candidate.setup,
        stable_setup=candidate.stable_setup,
        chart=candidate.chart,
        created=candidate.created,
    )


def refresh(scope: Scope, target: Target, candidate: Candidate) -> Candidate:
    """Read a drawn workload again if it comes from an earlier survey. Raises CallFailed."""
    if not isinstance(candidate, _Remembered):
        return candidate
    return next(iter(target.candidates(scope, candidate.workload)))
