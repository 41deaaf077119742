"""A base for plug-ins that change a workload for a while, and then change it back."""

from abc import abstractmethod
from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import Any, override

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.api_client.cluster import FENCED
from chaosd.api_client.nesting import without_deep_values
from chaosd.api_client.resources import WORKLOADS
from chaosd.calls import Conflict, Invalid, NotFound
from chaosd.config.model import Action, BudgetMode, Policy
from chaosd.k8s.meta import Object, WorkloadKey
from chaosd.ledger.ledger import NOT_SENT, Intent, Step, StepAction, StepState, Victim
from chaosd.reasons import Code, Reason
from chaosd.text import clipped
from chaosd.victims.budgets import budget_reasons, budgets_after_eviction
from chaosd.victims.consent import foresee_harms
from chaosd.victims.eligibility import job_reasons
from chaosd.victims.hit import Hit
from chaosd.victims.pod.drawn import DrawnWorkload
from chaosd.victims.pod.eviction import fence_victim, result_after_conflict
from chaosd.victims.pod.target import PodTarget
from chaosd.victims.target import (
    Candidate,
    Examined,
    Impact,
    Right,
    Scope,
    Struck,
    Target,
    Undone,
    hold_detail,
)
from chaosd.victims.unseen import read_budgets
from chaosd.victims.workloads import read_workload

STRUCK = "chaosd.io/struck"
"""The annotation on a changed workload: which intent changed it, and the previous values."""
type _Json = dict[str, Any]


class _Mark(Struct, frozen=True):
    """What the annotation says: the changed fields as they were, and as they are now."""

    intent: str
    before: _Json
    after: _Json


class ChangedWorkloads(PodTarget):
    """Workloads that a policy changes for the duration of its ``hold``.

    They opt in and are spared like workloads whose pods are killed, and all of their pods count as
    killed. A subclass declares its ``actions`` and implements :meth:`change`.
    """

    _prepared: tuple[Victim, _Json] | None = None
    """The victim that ``recheck`` last passed, and the patch for exactly that version."""

    @abstractmethod
    def change(self, workload: _Json, policy: Policy) -> _Json:
        """Return the fields of ``spec`` to change. chaosd changes them back later.

        Each value replaces the field completely, and must not be a map.
        """

    @override
    def rights(self, policy: Policy) -> Iterator[Right]:
        for kind in policy.select.kinds:
            if kind in WORKLOADS:
                why = f"changing workloads (target: {policy.target})"
                yield Right(WORKLOADS[kind].full_name, ("patch",), why)

    @override
    def victims(self, scope: Scope, candidate: Candidate) -> Sequence[Candidate]:
        return Target.victims(self, scope, candidate)

    @override
    def examine(self, scope: Scope, candidate: Candidate) -> Examined:
        key = candidate.workload
        policy = scope.policy
        drawn = self.read(scope, key)
        if isinstance(drawn, Reason):
            return Examined((drawn,))
        if key.kind not in WORKLOADS:
            return Examined((Reason(Code.KIND_NOT_SELECTED, f"{key.kind} can't be changed"),))
        pods = drawn.pods
        workload = drawn.workload
        reasons = [*drawn.shared(), *self._pod_reasons(drawn), *job_reasons(workload, len(pods))]
        if mark := workload.annotations.get(STRUCK):
            detail = f"it has the annotation {STRUCK}, so it may still be changed: {clipped(mark)}"
            reasons.append(Reason(Code.LOCKED, detail))
        bypasses = policy.pdb is BudgetMode.BYPASS
        budgets = () if bypasses else read_budgets(self._reads, scope, key.namespace)
        for pod in pods:  # all of them go at once
            reasons += budget_reasons(pod, budgets)
            budgets = budgets_after_eviction(pod, budgets)
        if reasons:
            return Examined(tuple(dict.fromkeys(reasons)))
        # Whatever changes, its controller may stop each pod, and later make a new one.
        hit = replace(Hit.of(facts_of(Action.EVICT), policy, workload, pods), asks_witness=False)
        if harms := foresee_harms(scope, [hit], (), {}):
            return Examined(harms)
        manifest = self._reads.manifest(key)
        if manifest is None:
            return Examined((Reason(Code.GONE, f"{key} is gone"),))
        # The ledger keeps the names of the fields, since the owner can edit the annotation.
        fields = _name_fields(self.change(manifest, policy))
        if not fields:
            return Examined((Reason(Code.CHANGED, f"the plug-in would change nothing of {key}"),))
        uid = workload.uid
        version = workload.metadata.resource_version
        name = str(key)
        victim = Victim(key.namespace, key.name, uid, version, kind=key.kind, identity=fields)
        return Examined(
            victim=victim,
            impact=Impact(pods=tuple(map(str, pods)), workloads=(name,), locks=(name,)),
            desired=workload.desired or 0,
            first=StepAction(policy.action),
            undoes=victim,
            uids={name: uid},
        )

    def _pod_reasons(self, drawn: DrawnWorkload) -> Iterator[Reason]:
        """Every reason against any of its pods, or against the node that it runs on."""
        names = {pod.node for pod in drawn.pods if pod.node and drawn.rules.nodes_readable}
        nodes = {name: self._reads.node(name) for name in sorted(names)}
        for pod in drawn.pods:
            yield from drawn.reasons(pod)
            yield from drawn.node_reasons(pod, nodes.get(pod.node or ""))

    @override
    def recheck(self, scope: Scope, intent: Intent, step: Step) -> Examined:
        """Examine the workload again, and prepare the patch for exactly this version of it."""
        key = _key(step.victim)
        # Read first: a veto that comes later is either seen below, or makes the patch fail.
        workload = self._reads.manifest(key)
        examined = self.examine(scope, Candidate(str(key), key))
        if examined.reasons or examined.victim is None:
            return examined
        if workload is None or workload["metadata"]["uid"] != step.victim.uid:
            return Examined((Reason(Code.GONE, f"{key} is gone"),))
        changed = self.change(workload, scope.policy)
        if _name_fields(changed) != step.victim.identity:
            return Examined((Reason(Code.CHANGED, f"{key} has changed since it was chosen"),))
        before = {name: workload["spec"].get(name) for name in changed}
        mark = _Mark(intent.id, before, changed)
        victim = replace(step.victim, resource_version=workload["metadata"]["resourceVersion"])
        text = msgspec.json.encode(mark).decode()
        self._prepared = victim, _patch(workload, changed, **{STRUCK: text})
        return Examined(victim=victim)

    @override
    def impact(self, intent: Intent, step: Step) -> Impact:
        workload_pods = read_workload(self._reads, _key(step.victim))
        return Impact(
            pods=tuple(map(str, workload_pods.pods if workload_pods else ())), locks=intent.locks
        )

    @override
    def strike(self, intent: Intent, step: Step, timeout: float) -> Struck:
        victim, patch = self._prepared or (None, {})
        if victim != step.victim:
            return Struck(StepState.FAILED, f"{NOT_SENT}it was not rechecked first")
        try:
            self._reads.merge(_key(step.victim), patch, timeout)
        except (NotFound, Conflict) as error:
            return result_after_conflict(error, self.fence(intent, step, step.reserved_at))
        return Struck(StepState.KILLED)

    @override
    def fence(self, intent: Intent, step: Step, now: datetime) -> Struck:
        """Raise the workload's resourceVersion, so that a late patch fails, and check it."""
        key = _key(step.victim)

        def mark(victim: Victim, text: str) -> Object:
            body = {"metadata": {"uid": victim.uid, "annotations": {FENCED: text}}}
            return self._reads.merge(key, body, None)

        workload = fence_victim(mark, lambda: self._reads.workload(key), intent, step)
        if workload is None:
            return Struck(StepState.FAILED, f"{key} is gone")
        if f'"{intent.id}"' in workload.annotations.get(STRUCK, ""):
            return Struck(StepState.KILLED, "it was changed")
        return Struck(StepState.FAILED, "it was not changed, and no late request can do it now")

    @override
    def undo(self, intent: Intent, now: datetime, *, early: bool) -> Undone:
        """Revert the change after its hold, except for fields that were changed again since."""
        key = _key(intent.victim)
        workload = self._reads.manifest(key)
        if workload is None or workload["metadata"]["uid"] != intent.victim.uid:
            return Undone(done=True, detail=f"{key} is gone")
        try:
            mark = _mark_of(workload)
        except ValueError:
            return Undone(done=True, detail=f"{key} can't be changed back: {STRUCK} was edited")
        if mark is not None and mark.intent != intent.id:
            return Undone(done=True, detail=f"{key} has no change of this intent")
        if not early and (hold := hold_detail(intent, now)):
            return Undone(done=False, detail=hold)
        before = mark.before if mark else {}
        changed = mark.after if mark else {}
        # An intent of an earlier release names no fields.
        own = changed.keys() & (intent.victim.identity.split() or changed)
        revert = {name: before[name] for name in own if workload["spec"].get(name) == changed[name]}
        try:
            self._reads.merge(key, _patch(workload, revert, **{STRUCK: None, FENCED: None}), None)
        except Conflict, NotFound:
            return Undone(done=False, detail=f"{key} changed meanwhile: tried again")
        except Invalid as error:  # its message may quote the whole workload
            refused = f"the API server refuses to change {key} back ({error.status})"
            return Undone(done=False, detail=f"{refused}: check {STRUCK} and admission policies")
        return Undone(done=True, detail=f"{key} is as it was before")


def _key(victim: Victim) -> WorkloadKey:
    return WorkloadKey(victim.namespace, victim.kind, victim.name)


def _name_fields(changed: _Json) -> str:
    return " ".join(sorted(changed))


def _mark_of(workload: _Json) -> _Mark | None:
    """Raises ValueError for what chaosd didn't write: the workload's owner can edit it."""
    text = workload["metadata"].get("annotations", {}).get(STRUCK)
    if not text:
        return None
    raw = text.encode()
    if without_deep_values(raw) != raw:
        raise ValueError(STRUCK)
    try:
        mark = msgspec.json.decode(raw, type=_Mark)
    except (msgspec.DecodeError, RecursionError) as error:
        raise ValueError(STRUCK) from error
    if mark.before.keys() != mark.after.keys():
        raise ValueError(STRUCK)
    return mark


def _patch(workload: _Json, spec: _Json, **annotations: str | None) -> _Json:
    """A patch of these fields that only applies to this exact version of the workload."""
    metadata = workload["metadata"]
    preconditions = {"uid": metadata["uid"], "resourceVersion": metadata["resourceVersion"]}
    return {"metadata": {**preconditions, "annotations": annotations}, "spec": spec}
