"""The action ``cut``: a helper pod drops the packets between one pod and one of its dependencies.

Creating the helper pod is the step's single request. The kernel ends the cut when the helper dies
or the hold is over: see :mod:`chaosd.victims.pod.cut_end`.
"""

from collections.abc import Iterator
from datetime import datetime
from typing import Any, override

from msgspec.structs import replace

from chaosd.k8s.mesh import mesh_proxy
from chaosd.k8s.owner_keys import CUT
from chaosd.ledger.action_state import CutAim, Freeze
from chaosd.ledger.bounds import long_name_reasons
from chaosd.ledger.ledger import Intent, Step, StepAction
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims import helper
from chaosd.victims.dependencies import parse_dependencies
from chaosd.victims.eligibility import etcd_signs
from chaosd.victims.pod.base import Chosen, LastingAction, plan_kill
from chaosd.victims.pod.cut_end import end_cut
from chaosd.victims.pod.cut_peers import read_peers, valid_addresses
from chaosd.victims.pod.drawn import DrawnWorkload
from chaosd.victims.pod.fault_fence import fence_fault
from chaosd.victims.pod.freeze_helpers import holding_manifest
from chaosd.victims.target import Examined, Next, Struck, Undone
from chaosd.victims.workloads import WorkloadPods


class CutDependency(LastingAction):
    """Keeps one dependency from answering one pod, for the policy's ``hold``."""

    @override
    def plan(self, chosen: Chosen) -> Examined:
        """One entry that can't be cut spares the pod, or its owner would never hear of it."""
        pod = chosen.pod
        examined = plan_kill(chosen, StepAction.CUT)
        victim = examined.victim
        reasons = (*examined.reasons, *_pod_reasons(chosen), *long_name_reasons(victim))
        if reasons or victim is None:
            return Examined(reasons)
        dependencies = parse_dependencies(chosen.drawn.workload.annotations)
        if isinstance(dependencies, Reason):
            return Examined((dependencies,))
        aims = []
        for name, dependency in dependencies.items():
            peers = read_peers(self._reads, pod, dependency)
            if isinstance(peers, Reason):
                return Examined((peers,))
            aims.append(CutAim(name, peers, next(valid_addresses(pod.ips))))
        return replace(examined, aims=tuple(aims))

    @override
    def recheck(self, intent: Intent, current: WorkloadPods | None) -> Reasons:
        """The owner must still list the dependency."""
        if current is None or intent.cut is None:
            return (Reason(Code.GONE, "the workload is gone"),)
        name = intent.cut.aim.dependency
        dependencies = parse_dependencies(current.workload.annotations)
        if isinstance(dependencies, Reason) or name not in dependencies:
            return (Reason(Code.NO_DEPENDENCY, f"the annotation {CUT} no longer lists {name}"),)
        return ()

    @override
    def strike(self, intent: Intent, step: Step, timeout: float) -> Struck:
        return helper.strike(self._reads, intent, step, timeout, cut_manifest)

    @override
    def fence(self, intent: Intent, step: Step, now: datetime) -> Struck:
        return fence_fault(self._reads, intent, step, now, "the pod was cut off")

    @override
    def end(self, intent: Intent, fault: Freeze, now: datetime, *, early: bool) -> Undone:
        return end_cut(self._reads, intent, fault, now, early=early)

    @override
    def last_resort(self, intent: Intent, drawn: DrawnWorkload) -> Next:
        del intent, drawn
        return Next(why="the kernel ends a cut")


def _pod_reasons(chosen: Chosen) -> Iterator[Reason]:
    pod = chosen.pod
    if pod.spec.host_network:
        yield Reason(Code.CANNOT_CUT, "it is on the host's network, so a cut would hit the node")
    if proxy := mesh_proxy(pod) or chosen.drawn.namespace_proxy:
        yield Reason(Code.CANNOT_CUT, f"it is in a mesh, so {proxy} makes its connections")
    if etcd_signs(pod) or str(pod) in chosen.drawn.rules.members:
        yield Reason(Code.CANNOT_CUT, "it is a member of etcd")
    if not any(valid_addresses(pod.ips)):
        yield Reason(Code.CANNOT_CUT, "it has no IP address")


def cut_manifest(intent: Intent, step: Step) -> dict[str, Any]:
    """Build the manifest of a cut's helper. Raises ValueError if the step can't have one."""
    if intent.cut is None:
        raise ValueError("the intent names no dependency")
    aim = intent.cut.aim
    manifest = holding_manifest(intent, step)
    arguments = ["--pod-ip", aim.pod_ip, "--peers", ",".join(aim.peers)]
    manifest["spec"]["containers"][0]["args"] += arguments
    return manifest
