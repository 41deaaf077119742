"""Charge PodDisruptionBudgets for chaosd's own kills that their status may not show.

Only an eviction updates its budget at once. A deleted pod shows when the disruption controller has
seen it, a crashed pod or a rebooted node when a kubelet reports or is missed, and a frozen pod
perhaps never. So each of these counts until its intent closes, even if the status has it too.
A pod that stayed broken counts for as long as it is Ready.

This is worked out from the open intents and is not stored: a budget can cover thousands of
workloads, and can be created after the kill.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import BudgetMode
from chaosd.k8s.budgets import Budget
from chaosd.k8s.meta import NODE, Texts, WorkloadKey
from chaosd.ledger.broken import BrokenPod
from chaosd.ledger.ledger import Intent, Step, StepAction, StepState
from chaosd.reasons import Reasons
from chaosd.victims.budgets import budget_reasons, charge_unseen
from chaosd.victims.pod.eviction import asks_budgets
from chaosd.victims.target import Scope
from chaosd.victims.workloads import BARE, WorkloadPods, pods_on, read_workload

_HARMLESS = (StepAction.TAINT, StepAction.MOVE_LEADER)
_NO_EFFECT = (StepState.REFUSED, StepState.FAILED)


class _LostPod(NamedTuple):
    name: str
    labels: Texts


def read_budgets(reads: ClusterClient, scope: Scope, namespace: str) -> Sequence[Budget]:
    """Read a namespace's budgets, less what chaosd took down without an eviction."""
    budgets = reads.budgets(namespace)
    if not budgets:
        return budgets
    lost = [pod for other in scope.other_intents for pod in _lost_pods(reads, other, namespace)]
    broken = list(_read_broken_pods(reads, scope, namespace))
    return [
        charge_unseen(budget, _covered_names(budget, lost), _covered_names(budget, broken))
        for budget in budgets
    ]


def recheck_budgets(reads: ClusterClient, scope: Scope, intent: Intent, step: Step) -> Reasons:
    """Check the budgets of a reserved step's pod, unless the API server's own check is enough.

    A drain runs beside the attempts, so each can take a pod after the other has read the budget.
    Whichever is reserved second sees the first here.
    """
    victim = step.victim
    if intent.pdb is BudgetMode.BYPASS or victim.kind != BARE:
        return ()
    has_unseen = any(_unseen_steps(other, victim.namespace) for other in scope.other_intents)
    if asks_budgets(step) and not (has_unseen or _broken_in(scope, victim.namespace)):
        return ()
    budgets = read_budgets(reads, scope, victim.namespace)
    pod = reads.pod(victim.namespace, victim.name) if budgets else None
    return budget_reasons(pod, budgets) if pod else ()


def _broken_in(scope: Scope, namespace: str) -> list[BrokenPod]:
    return [pod for key, pod in scope.broken.items() if key.startswith(f"{namespace}/")]


def _read_broken_pods(reads: ClusterClient, scope: Scope, namespace: str) -> Iterator[_LostPod]:
    """Read the broken pods that budgets count as healthy."""
    for broken in _broken_in(scope, namespace):
        pod = reads.pod(namespace, broken.name)
        if pod and broken.is_still(pod) and pod.ready and not pod.deleting:
            yield _LostPod(pod.name, pod.labels)


def _covered_names(budget: Budget, pods: Sequence[_LostPod]) -> list[str]:
    selector = budget.selector
    return [pod.name for pod in pods if selector is not None and selector.matches(pod.labels)]


def _unseen_steps(intent: Intent, namespace: str) -> list[Step]:
    """The steps that may take pods of ``namespace`` down without telling their budgets."""
    awaited = intent.node_pods.awaited if intent.node_pods else ()
    if awaited and not any(name.startswith(f"{namespace}/") for name in awaited):
        return []  # its workloads have recovered, and the intent is only open for others
    return [
        step
        for step in intent.steps
        if not asks_budgets(step)
        and step.action not in _HARMLESS
        and step.state not in _NO_EFFECT
        and (step.victim.kind == NODE or step.victim.namespace == namespace)
        and step.action is not StepAction.KILL_PROCESS  # of a node, but in no pod
    ]


def _lost_pods(reads: ClusterClient, intent: Intent, namespace: str) -> Iterator[_LostPod]:
    """Read the labels of the pods that those steps take down. Each workload is read once."""
    workloads: dict[WorkloadKey, WorkloadPods | None] = {}
    for step in _unseen_steps(intent, namespace):
        victim = step.victim
        if victim.kind == NODE:
            pods = (pod for pod in pods_on(reads, victim.name) if pod.namespace == namespace)
            yield from (_LostPod(pod.name, pod.labels) for pod in pods if not pod.finished)
            continue
        key = WorkloadKey.parse(step.workload or intent.workload)
        if not key.namespace:  # an etcd member, whose pod keeps its name
            if pod := reads.pod(namespace, victim.name):
                yield _LostPod(pod.name, pod.labels)
            continue
        if key not in workloads:
            workloads[key] = read_workload(reads, key)
        if workload := workloads[key]:
            yield from _lost_pods_of(workload, step)


def _lost_pods_of(workload: WorkloadPods, step: Step) -> list[_LostPod]:
    victim = step.victim
    pods = [_LostPod(pod.name, pod.labels) for pod in workload.pods]
    if victim.kind != BARE:  # a plug-in has changed the whole workload
        return pods
    # The pod may be gone already. Then the template or another pod has the labels that it had.
    labels = workload.workload.template.metadata.labels or (pods[0].labels if pods else {})
    return [pod for pod in pods if pod.name == victim.name] or [_LostPod(victim.name, labels)]
