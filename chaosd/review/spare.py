"""Spare a workload from a failure that it is known not to survive: repeating it teaches nothing.

The track record knows what is open. This module compares that with the kill that a policy plans,
and with the workload as it runs now. For example, web didn't survive an eviction. A policy that
reboots nodes drains them first, so it skips web's nodes with ``notSurvived``, until web has a new
setup.

Every policy spares a victim with which another workload falls or hangs: that one has agreed to
nothing.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from msgspec import Struct, field
from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.calls import CallFailed
from chaosd.config.model import Policy, TargetKind
from chaosd.evidence.selection.caller_retests import CallerRetest, CallerRetests
from chaosd.evidence.selection.failure import Failure
from chaosd.evidence.selection.falls import Fall, FallsByVictim
from chaosd.evidence.selection.known_failures import Failures, KnownFailures
from chaosd.evidence.selection.repeats import evicts, is_same_action, would_repeat
from chaosd.evidence.weakness_table import FixPlace
from chaosd.history.kinds import intended_kind
from chaosd.history.revision import has_new_setup
from chaosd.k8s.meta import NODE, WorkloadKey
from chaosd.kill.measurement_plan import read_named_workload
from chaosd.ledger.failure_kind import FailureKind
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

    failures: Failures = {}
    callers: CallerRetests = field(default_factory=CallerRetests)
    exits: Mapping[str, Failure] = {}
    """The workers that didn't exit cleanly. They are spared only from evictions."""
    falls: FallsByVictim = {}
    _bystanders: dict[str, Revision | None] = field(default_factory=dict)
    _releases: dict[str, str | None] = field(default_factory=dict)

    @classmethod
    def of(cls, policy: Policy, known: KnownFailures) -> Sparing:
        """Choose those of the known failures that a policy goes by."""
        failures = {
            key: heeded
            for key, found in known.open.items()
            if (heeded := [failure for failure in found if _is_heeded(policy, failure)])
        }
        callers = known.stuck_callers if facts_of(policy.action).hangs else CallerRetests()
        exits = known.unclean_exits if evicts(policy) and policy.spare_failed is not False else {}
        if policy.target is TargetKind.NODE:  # a drain reads no exit code, so it is no retest
            exits = {name: replace(each, fix_place=FixPlace.SETUP) for name, each in exits.items()}
        return cls(failures, callers, exits, known.falls)

    @property
    def is_empty(self) -> bool:
        return not (self.failures or self.exits or self.falls or self.callers.stuck.callers)

    def reasons(
        self,
        pod_target: Target,
        scope: Scope,
        workloads: Sequence[str],
        revision: Revision = UNKNOWN,
    ) -> Reasons:
        """Return why these workloads are spared. See :func:`spare_reasons`. Raises CallFailed."""
        stays = [stay for name in dict.fromkeys(workloads) for stay in self.callers.sparing(name)]
        reasons = spare_reasons(self.failures, pod_target, scope, workloads, revision)
        for name in dict.fromkeys(workloads):
            if (failure := self.exits.get(name)) and not failure.may_be_fixed_in(
                _read_revision(pod_target, scope, name, failure.revision, revision)
            ):
                reasons += (Reason(Code.UNCLEAN_EXIT, _explain(name, failure)),)
        for stay in stays:
            then = stay.freeze.revision
            if has_new_setup(then, _read_revision(pod_target, scope, stay.backend, then, revision)):
                continue
            if advice := self._advise_on_caller(pod_target, scope, stay.caller):
                seen = stay.describe(scope.configuration.windows.zone)
                reasons += (Reason(Code.STUCK_CALLER, f"{stay.caller} {seen}. {advice}"),)
        for name in dict.fromkeys(workloads):
            reasons += tuple(self._fall_reasons(pod_target, scope, name, revision))
        return reasons

    def _fall_reasons(
        self, pod_target: Target, scope: Scope, victim: str, revision: Revision
    ) -> Iterator[Reason]:
        """Yield a reason for each workload that falls with the victim, unless either changed."""
        for fall in self.falls.get(victim, ()):
            if not would_repeat(scope.policy, fall.kind, fall.of_victim):
                continue
            now = _read_revision(pod_target, scope, victim, fall.of_victim.revision, revision)
            if fall.of_victim.may_be_fixed_in(now):
                continue
            if fall.bystander not in self._bystanders and fall.of_bystander.revision.setup:
                self._bystanders[fall.bystander] = _read_bystander(pod_target, scope, fall)
            now_beside = self._bystanders.get(fall.bystander, UNKNOWN)
            if now_beside is not None and not fall.of_bystander.may_be_fixed_in(now_beside):
                yield Reason(Code.HURTS_OTHERS, _explain_fall(victim, fall))

    def _advise_on_caller(self, pod_target: Target, scope: Scope, caller: str) -> str | None:
        """Say how a stuck caller gets a retest; None if one is due."""
        retest = self.callers.retest(caller)
        if retest is CallerRetest.GRANTED:
            return None
        if retest is CallerRetest.NEEDS_RELEASE:
            if caller not in self._releases:
                self._releases[caller] = _read_release(pod_target, scope, caller)
            if self.callers.is_new_release(caller, self._releases[caller]):
                return None
        return f"{_CALLER_ADVICE[retest]} chaosd forgive {caller}"


def _is_heeded(policy: Policy, failure: Failure) -> bool:
    if policy.spare_failed or failure.has_hung_caller:
        return True
    return policy.spare_failed is None and not failure.is_in_rollouts


def _read_release(pod_target: Target, scope: Scope, caller: str) -> str | None:
    """Read the release that all of a caller's pods run; None if there is none, or it is unknown."""
    try:
        candidates = read_named_workload(pod_target, scope, caller)
    except CallFailed:  # another tenant's workload must not stop the whole attempt
        return None
    settled = (
        each for each in candidates if all(it.code not in _ROLLING_OUT for it in each.reasons)
    )
    return next((candidate.release for candidate in settled), None)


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
    would_see_fix = fall.of_bystander.awaits_release
    step = f"Fix {fall.bystander}, {'or' if would_see_fix else 'then'} run"
    return f"{seen}. {step} chaosd forgive {victim}"


def spare_reasons(
    failures: Failures,
    pod_target: Target,
    scope: Scope,
    workloads: Iterable[str],
    revision: Revision = UNKNOWN,
) -> Reasons:
    """Return a reason for each workload that didn't survive this failure and hasn't changed.

    A workload is read unless its ``revision`` is given. Raises CallFailed.
    """
    return tuple(
        Reason(
            Code.DATA_LOST if failure.has_lost_data else Code.NOT_SURVIVED, _explain(name, failure)
        )
        for name in dict.fromkeys(workloads)
        for failure in _repeated_by(scope.policy, failures, name)
        if not failure.may_be_fixed_in(
            _read_revision(pod_target, scope, name, failure.revision, revision)
        )
    )


def _explain(workload: str, failure: Failure) -> str:
    return f"{workload} {failure.summary}. {_advise(workload, failure)}"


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


def _repeated_by(policy: Policy, failures: Failures, workload: str) -> Iterator[Failure]:
    """Yield the failures of a workload that a policy would cause again."""
    # A node's own failure, such as a boot that never ends, is not about how pods stopped.
    is_node = WorkloadKey.parse(workload).kind == NODE
    # A plug-in's kind of failure isn't among the declared ones.
    for kind in dict.fromkeys((intended_kind(policy), *FailureKind)):
        for failure in failures.get((workload, kind), ()):
            if is_same_action(policy, kind) if is_node else would_repeat(policy, kind, failure):
                yield failure


def _read_revision(
    pod_target: Target, scope: Scope, workload: str, failed: Revision, known: Revision
) -> Revision:
    """Read a workload's revision, unless it is ``known`` or can't be compared, as for a node."""
    if known.setup or not failed.setup or not WorkloadKey.parse(workload).namespace:
        return known
    candidates = read_named_workload(pod_target, scope, workload)
    return next((candidate.revision for candidate in candidates if candidate.setup), UNKNOWN)
