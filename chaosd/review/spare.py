"""Spare a workload from a failure that it is known not to survive: repeating it teaches nothing.

The track record knows what is open. This module compares that with the kill that a policy plans,
and with the workload as it runs now. For example, web didn't survive an eviction. A policy that
reboots nodes drains them first, so it skips web's nodes with ``notSurvived``, until web has a new
setup.

Every policy spares a victim with which another workload falls or hangs: that one has agreed to
nothing.
"""

from collections.abc import Hashable, Iterator, Sequence, Set

from msgspec import Struct, field
from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.calls import CallFailed
from chaosd.config.model import Policy, TargetKind
from chaosd.evidence.fleet.standing import Standing
from chaosd.evidence.selection.caller_retests import CallerRetest, CallerRetests
from chaosd.evidence.selection.failure import Failure
from chaosd.evidence.selection.falls import Fall, FallsByVictim
from chaosd.evidence.selection.known_failures import KnownFailures
from chaosd.evidence.selection.repeats import is_same_action, would_repeat
from chaosd.evidence.weakness_table import FixPlace
from chaosd.k8s.meta import NODE, WorkloadKey
from chaosd.kill.measurement_plan import read_named_workload
from chaosd.ledger.ledger import UNKNOWN, Revision
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.target import Scope, Target

_ROLLING_OUT = (Code.ROLLOUT, Code.STATUS_STALE)
_CALLER_ADVICE = {
    CallerRetest.NEEDS_RELEASE: "Roll out a fix of the caller, or run",
    CallerRetest.RELEASE_UNKNOWN: "Fix the caller, then run",
    CallerRetest.USED_UP: "Its retest has confirmed no fix. For another, run",
}


class Sparing(Struct, frozen=True):
    """What one policy spares its victims from, during one attempt."""

    known: KnownFailures | None = None
    failed: Set[str] = frozenset()
    """The workloads with a failure that the policy heeds. A later kill may have ended it."""
    callers: CallerRetests = field(default_factory=CallerRetests)
    falls: FallsByVictim = {}
    _bystanders: dict[str, Revision | None] = field(default_factory=dict)
    _releases: dict[str, Revision] = field(default_factory=dict)

    @classmethod
    def of(cls, policy: Policy, known: KnownFailures) -> Sparing:
        """Choose those of the known failures that a policy goes by."""
        failed = {name for name, failure in known.list_unforgiven() if _is_heeded(policy, failure)}
        callers = known.stuck_callers if facts_of(policy.action).hangs else CallerRetests()
        return cls(known, failed, callers, known.falls)

    @property
    def is_empty(self) -> bool:
        return not (self.failed or self.falls or self.callers.stuck.callers)

    def reasons(
        self,
        pod_target: Target,
        scope: Scope,
        workloads: Sequence[str],
        revision: Revision = UNKNOWN,
    ) -> Reasons:
        """Return why these workloads are spared.

        A workload is read unless its ``revision`` is given. Raises CallFailed.
        """
        reasons: list[Reason] = []
        for name in dict.fromkeys(workloads):
            if self.known and name in self.failed:
                failures = [it for it in self.known.list_open(name) if _is_heeded(scope.policy, it)]
                reasons += spare_reasons(failures, pod_target, scope, name, revision)
            reasons += self._caller_reasons(pod_target, scope, name, revision)
            reasons += self._fall_reasons(pod_target, scope, name, revision)
        return tuple(reasons)

    def _caller_reasons(
        self, pod_target: Target, scope: Scope, backend: str, revision: Revision
    ) -> Iterator[Reason]:
        """Yield a reason for each caller that would stay on the backend's frozen pod again."""
        stays = self.callers.stuck.list_all_at(backend)
        if not stays:
            return
        revision = _read_revision(pod_target, scope, backend, stays[-1].backend_revision, revision)
        for caller in {stay.caller for stay in stays} - self._releases.keys():
            # Without the release that stayed, chaosd can't recognize another.
            self._releases[caller] = UNKNOWN
            if any(it.seen.release for it in self.callers.stuck.of_caller(caller, *Standing)):
                self._releases[caller] = _read_release(pod_target, scope, caller)
        present = self._releases | {backend: revision}
        callers = replace(self.callers, stuck=self.callers.stuck.in_revisions(present))
        for stay in callers.sparing(backend, revision):
            retest, caller = callers.retest(stay.caller), stay.caller
            if not callers.is_retest_due(caller, present[caller]):
                seen = stay.describe(scope.configuration.windows.zone)
                advice = f"{_CALLER_ADVICE[retest]} chaosd forgive {caller}"
                yield Reason(Code.STUCK_CALLER, f"{caller} {seen}. {advice}")

    def _fall_reasons(
        self, pod_target: Target, scope: Scope, victim: str, revision: Revision
    ) -> Iterator[Reason]:
        """Yield a reason for each workload that falls with the victim, unless either changed."""
        for fall in self.falls.get(victim, ()):
            if not would_repeat(scope.policy, fall.of_victim):
                continue
            now = _read_revision(pod_target, scope, victim, fall.of_victim.revision, revision)
            if fall.of_victim.may_be_fixed_in(now):
                continue
            if fall.bystander not in self._bystanders and fall.of_bystander.revision.setup:
                self._bystanders[fall.bystander] = _read_bystander(pod_target, scope, fall)
            now_beside = self._bystanders.get(fall.bystander, UNKNOWN)
            if now_beside is not None and not fall.of_bystander.may_be_fixed_in(now_beside):
                yield Reason(Code.HURTS_OTHERS, _explain_fall(victim, fall))


def _is_heeded(policy: Policy, failure: Failure) -> bool:
    if policy.spare_failed or failure.has_hung_caller:
        return True
    return policy.spare_failed is None and not failure.is_in_rollouts


def _read_release(pod_target: Target, scope: Scope, caller: str) -> Revision:
    """Read the release that all of a caller's pods run; ``UNKNOWN`` if there is none."""
    try:
        candidates = read_named_workload(pod_target, scope, caller)
    except CallFailed:  # another tenant's workload must not stop the whole attempt
        return UNKNOWN
    settled = (
        each for each in candidates if all(it.code not in _ROLLING_OUT for it in each.reasons)
    )
    return next((candidate.revision for candidate in settled), UNKNOWN)


def _read_bystander(pod_target: Target, scope: Scope, fall: Fall) -> Revision | None:
    """Read the revision of a workload that fell; None if it has been deleted."""
    try:
        candidates = read_named_workload(pod_target, scope, fall.bystander)
    except CallFailed:  # another tenant's workload must not stop the whole attempt
        return UNKNOWN
    if any(it.code is Code.GONE for each in candidates if not each.setup for it in each.reasons):
        return None
    return next((candidate.revision for candidate in candidates), UNKNOWN)


def _explain_fall(victim: str, fall: Fall) -> str:
    seen = f"{fall.bystander} {fall.of_bystander.summary}, and would probably fail again"
    if fall.advice:
        return f"{seen}. Run chaosd forgive {victim}. Next: {fall.advice}"
    would_see_fix = fall.of_bystander.awaits_release
    step = f"Fix {fall.bystander}, {'or' if would_see_fix else 'then'} run"
    return f"{seen}. {step} chaosd forgive {victim}"


def spare_reasons(
    failures: Sequence[Failure],
    pod_target: Target,
    scope: Scope,
    workload: str,
    revision: Revision = UNKNOWN,
) -> Iterator[Reason]:
    """Yield a reason for each harm that a policy would do to a workload again.

    ``failures`` are newest first. The workload is read unless its ``revision`` is given. Raises
    CallFailed.
    """
    policy = scope.policy
    alike: dict[Hashable, list[Failure]] = {}
    for failure in failures:
        if not _would_repeat_in(policy, workload, failure):
            continue
        # A drain reads no exit code, so it is no retest.
        is_in_drain = failure.is_unclean_exit and policy.target is TargetKind.NODE
        heeded = replace(failure, fix_place=FixPlace.SETUP) if is_in_drain else failure
        revision = _read_revision(pod_target, scope, workload, failure.revision, revision)
        if not heeded.may_be_fixed_in(revision):
            harm = _choose_code(failure), failure.kind, heeded.fix_place, failure.has_recovered
            alike.setdefault(harm, []).append(heeded)
    for newest, *older in alike.values():
        # The newest tells the story. But a release gets no retest if any of them has had one.
        failure = replace(newest, is_retested=any(it.is_retested for it in (newest, *older)))
        advice = _advise(workload, failure)
        yield Reason(_choose_code(failure), f"{workload} {failure.summary}. {advice}")


def _choose_code(failure: Failure) -> Code:
    if failure.is_unclean_exit:
        return Code.UNCLEAN_EXIT
    return Code.DATA_LOST if failure.has_lost_data else Code.NOT_SURVIVED


def _advise(workload: str, failure: Failure) -> str:
    """Say how a spared workload gets a retest. Without its old setup, chaosd sees no fix."""
    command = f"chaosd forgive {workload}"
    if failure.fix_place is FixPlace.CLUSTER and WorkloadKey.parse(workload).namespace:
        return f"Once a node has room for it, run {command}"
    if failure.fix_place is FixPlace.RELEASE and failure.is_retested:
        return f"The retest of a new release has confirmed no fix. For another, run {command}"
    if failure.has_lost_data or not failure.revision.setup or failure.fix_place is FixPlace.AROUND:
        return f"Fix it, then run {command}"
    if failure.awaits_release:
        return f"Fix it, or run {command}"
    # An outage's fix is often a third replica or a new image, and neither is a new setup.
    return f"Fix it. Unless that changes its probes, hooks or resources, also run {command}"


def _would_repeat_in(policy: Policy, workload: str, failure: Failure) -> bool:
    # A node's own failure, such as a boot that never ends, is not about how pods stopped.
    if WorkloadKey.parse(workload).kind == NODE:
        return is_same_action(policy, failure.kind)
    return would_repeat(policy, failure)


def _read_revision(
    pod_target: Target, scope: Scope, workload: str, failed: Revision, known: Revision
) -> Revision:
    """Read a workload's revision, unless it is ``known`` or can't be compared, as for a node."""
    if known.setup or not failed.setup or not WorkloadKey.parse(workload).namespace:
        return known
    candidates = read_named_workload(pod_target, scope, workload)
    return next((candidate.revision for candidate in candidates if candidate.setup), UNKNOWN)
