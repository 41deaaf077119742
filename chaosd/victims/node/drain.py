"""The steps of a drain, and of the reboot or termination that may follow it.

A full drain retries refused evictions, and gives up after half of the deadline. Before a reboot or
termination it waits for volumes to detach, and checks again all that would spare the node.

A partial drain tries each chosen pod once, and never adds one. If a pod must stay after all, the
others still move. If none moves, the node returns to service at once. Lost writes end it, and so
does a pod that is still stopping after half of the deadline. A change of ``node.partial`` calls off
a drain that is under way.

chaosd doesn't pin the node against autoscalers, because that only postpones what they do.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Forbidden
from chaosd.config.model import Action, BudgetMode
from chaosd.k8s.budgets import Budget
from chaosd.k8s.cloudnative_pg import is_primary
from chaosd.k8s.data import has_data_in_pod
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.nodes import DRAIN_TAINT, Node
from chaosd.k8s.pods import Pod, Taint
from chaosd.k8s.scheduling import are_tolerated
from chaosd.ledger.ledger import Intent, Step, StepAction, StepState
from chaosd.reasons import Reason
from chaosd.text import listed, several
from chaosd.victims.budgets import budget_reasons, budgets_after_eviction, budgets_of
from chaosd.victims.node.blockers import is_left_by_drain
from chaosd.victims.node.contents import read_contents
from chaosd.victims.node.drawn import DrawnNode
from chaosd.victims.node.machine import FINAL_ACTIONS, final_step
from chaosd.victims.node.switchover import is_untouched, switchover_blocker
from chaosd.victims.node.witnesses import DrainWitnesses
from chaosd.victims.target import Next, pod_victim
from chaosd.victims.workloads import pods_on, read_workload, workload_of

_MIN_POLL_INTERVAL = timedelta(seconds=2)
_MAX_POLL_INTERVAL = timedelta(seconds=15)
_RETRY_AFTER_REFUSAL = timedelta(seconds=5)
"""How soon an eviction is tried again after it was refused, usually by a budget."""
_RETRY_AFTER_ERROR = timedelta(seconds=30)
"""How soon it is tried again after any other result."""
_MAX_EVICTIONS_AT_ONCE = 10


class Drain:
    """Plans what a drain does after its taint.

    It evicts the same pods as ``kubectl drain``, each in a step of its own, and retries those that
    were refused. All of its state is in the intent and in the cluster.
    https://kubernetes.io/docs/tasks/administer-cluster/safely-drain-node/
    """

    def __init__(
        self,
        reads: ClusterClient,
        drawn: DrawnNode,
        intent: Intent,
        now: datetime,
        witness_waits: Mapping[str, Reason],
    ) -> None:
        self._reads = reads
        self._drawn = drawn
        self._intent = intent
        self._now = now
        self._taint_key = intent.victim.identity or DRAIN_TAINT
        self._respects_budgets = intent.pdb is BudgetMode.RESPECT
        # Half of the deadline, so that the rest is left to hold the node and to recover in.
        self._give_up_at = intent.reserved_at + timedelta(seconds=intent.deadline / 2)
        self._budgets: dict[str, Sequence[Budget]] = {}
        self._witnesses = DrainWitnesses(reads, intent, witness_waits)

    def next(self) -> Next:
        """The next step, when to check again, or how the drain ended. Raises CallFailed."""
        intent = self._intent
        final = next((step for step in intent.steps if step.action in FINAL_ACTIONS), None)
        if final is not None:
            # One that was refused or failed is not tried again: the drain is over.
            failed = f"{final.action} of node {intent.victim.name} {final.state}: {final.detail}"
            return Next(why="" if final.state is StepState.KILLED else failed)
        node = self._reads.node(intent.victim.name)
        if node is None or node.uid != intent.victim.uid:
            return self._end_without_node()
        if reasons := self._drawn.lasting_reasons(node):
            return Next(why=reasons[0].text)
        if node.drained_by != intent.id:
            # chaosd only sets the taint after all checks have passed. Without it, the ledger alone
            # is not enough to evict anything.
            return Next(why=f"somebody removed the taint from node {node.name}")
        pods = pods_on(self._reads, node.name)
        if intent.is_partial_drain:
            return self._plan_moves(node, pods)
        left = [pod for pod in pods if not is_left_by_drain(pod) and not self._has_come_back(pod)]
        if left:
            return self._plan_evictions(left)
        if switching := self._unfinished_switchovers((), {}):
            return self._wait_or_give_up((), switching)
        return self._finish(node, pods)

    def _end_without_node(self) -> Next:
        """End a drain whose node somebody has removed. Its workloads must still recover."""
        intent = self._intent
        has_evicted = any(step.state is StepState.KILLED for step in intent.steps)
        if intent.action is Action.DRAIN and (has_evicted or not intent.is_partial_drain):
            return Next(left=0)
        return Next(why=f"node {intent.victim.name} is gone")

    def _plan_moves(self, node: Node, pods: Sequence[Pod]) -> Next:
        """Evict the pods that a partial drain has chosen. Each gets one try."""
        intent = self._intent
        workloads = {uid: workload for workload, uid in intent.chosen.items()}
        waiting = [pod for pod in pods if pod.uid in workloads and not pod.deleting]
        evicted = {step.victim.uid for step in intent.steps if step.state is StepState.KILLED}
        left = waiting + [pod for pod in pods if pod.uid in evicted and pod.deleting]
        if waiting and self._now < self._give_up_at:
            if vetoes := self._drawn.read_karpenter_vetoes(node, pods):
                return Next(why=vetoes[0].text)
            first, *others = (
                Next(pod_victim(pod), workload=workloads[pod.uid], left=len(left) - number)
                for number, pod in enumerate(waiting[:_MAX_EVICTIONS_AT_ONCE])
            )
            return replace(first, then=tuple(others))
        if left := [pod for pod in left if not pod.finished]:
            return self._wait_or_give_up(left, ())
        if evicted:
            return Next(left=0)
        tries = [f"{step.victim.path}: {step.detail}" for step in intent.steps[1:]]
        return Next(why=f"no pod was seen to move: {listed(tries) or 'the chosen pods are gone'}")

    def _plan_evictions(self, left: Sequence[Pod]) -> Next:
        contents = read_contents(self._reads, left, self._needs_veto_check)
        if reasons := self._drawn.pod_blockers(contents):
            return Next(why=reasons[0].text)
        workloads = {pod.uid: str(workload) for pod, workload in contents.owned if workload}
        running = sorted((pod for pod in left if not pod.deleting), key=str)
        # Any other pod here may be the operator, which has to finish the switchover first.
        if switching := self._unfinished_switchovers(running, workloads):
            return self._wait_or_give_up(left, switching)
        blocked: list[str] = []
        is_overdue = self._now >= self._give_up_at
        victims: list[Next] = []
        for pod in running:
            workload = workloads.get(pod.uid, "")
            if why := (
                self._blocker(pod)
                or self._witnesses.blocker(pod, workload, left)
                or self._witnesses.read_back_blocker(pod, self._now, self._give_up_at)
            ):
                blocked.append(f"{pod}: {why}")
            elif is_overdue:
                last = self._last_step(pod)
                blocked.append(f"{pod}: {(last and last.detail) or 'no time left'}")
            elif len(victims) < _MAX_EVICTIONS_AT_ONCE:
                self._budgets[pod.namespace] = budgets_after_eviction(
                    pod, self._budgets.get(pod.namespace, ())
                )
                self._witnesses.note_planned(workload)
                victims.append(
                    Next(
                        pod_victim(pod),
                        action=StepAction.EVICT if self._respects_budgets else StepAction.DELETE,
                        workload=workload,
                        left=len(left) - len(victims),
                    )
                )
        if victims:
            return replace(victims[0], then=tuple(victims[1:]))
        return self._wait_or_give_up(left, blocked)

    def _wait_or_give_up(self, left: Sequence[Pod], blocked: Sequence[str]) -> Next:
        terminating = sum(pod.deleting for pod in left)
        terminating_note = f"{terminating} of them terminating" if terminating else ""
        progress = "; ".join(
            filter(None, (f"{several(len(left), 'pod')} left", terminating_note, listed(blocked)))
        )
        if self._now >= self._give_up_at:
            began = self._intent.reserved_at
            untouched = (str(workload_of(pod)) for pod in left if is_untouched(pod, began))
            # A switchover shows at the witness before it shows on the pod.
            unmoved = tuple(name for name in untouched if not self._witnesses.has_objection(name))
            return Next(why=f"not drained in time: {progress}", unmoved=unmoved)
        # Poll with no more requests than `kubectl drain` would send: one a second for each
        # terminating pod, and one every five seconds for each blocked pod.
        requests = 2 + len(self._budgets)  # the node, its pods, and each namespace's budgets
        pause = timedelta(seconds=requests / (terminating + len(blocked) / 5))
        check_at = self._now + min(_MAX_POLL_INTERVAL, max(_MIN_POLL_INTERVAL, pause))
        return Next(wait_until=min(check_at, self._give_up_at), left=len(left), seen=progress)

    def _has_come_back(self, pod: Pod) -> bool:
        """Whether the pod was scheduled here after the drain began, by tolerating our taint.

        If evicted, it would come back again and again. ``kubectl drain`` leaves such pods alone
        too.
        """
        taint = Taint(self._taint_key, self._intent.id, "NoSchedule")
        return pod.created > self._intent.reserved_at and are_tolerated(
            [taint], pod.spec.tolerations or ()
        )

    def _needs_veto_check(self, pod: Pod, workload: WorkloadKey) -> bool:
        """Whether a pod's workload and namespace must be read again. A veto ends the drain.

        They must if the workload was not on the node when it was chosen, or if the pod's last step
        was stopped before it was sent. Only its workload tells whether a pod's volume was injected.
        """
        last = self._last_step(pod)
        known = {*self._intent.workloads, *self._intent.struck}
        was_not_sent = last is not None and last.was_not_sent
        return was_not_sent or str(workload) not in known or has_data_in_pod(workload, pod)

    def _unfinished_switchovers(
        self, running: Sequence[Pod], workloads: Mapping[str, str]
    ) -> list[str]:
        """What each database still waits for. ``workloads`` has those of the pods, by UID."""
        waits = []
        for name in self._intent.switchovers:
            here = [pod for pod in running if workloads.get(pod.uid) == name]
            key = WorkloadKey.parse(name)
            database = None if any(map(is_primary, here)) else read_workload(self._reads, key)
            if why := switchover_blocker(here, database, self._intent.victim.name, self._taint_key):
                waits.append(f"{here[0] if here else name}: {why}")
        return waits

    def _blocker(self, pod: Pod) -> str | None:
        """Why a pod can't be evicted at this moment, or None."""
        last = self._last_step(pod)
        if last is not None:
            pause = _RETRY_AFTER_REFUSAL if last.state is StepState.REFUSED else _RETRY_AFTER_ERROR
            if self._now < (last.settled_at or last.reserved_at) + pause:
                return last.detail or "its eviction is under way"
        reasons = (
            budget_reasons(pod, self._budgets_in(pod.namespace)) if self._respects_budgets else ()
        )
        return reasons[0].text if reasons else None

    def _budgets_in(self, namespace: str) -> Sequence[Budget]:
        if namespace not in self._budgets:
            self._budgets[namespace] = self._drawn.read_budgets(namespace)
        return self._budgets[namespace]

    def _last_step(self, pod: Pod) -> Step | None:
        """The newest step about a pod."""
        return next(
            (step for step in reversed(self._intent.steps) if step.victim.uid == pod.uid), None
        )

    def _finish(self, node: Node, pods: Sequence[Pod]) -> Next:
        """With nothing left to evict, end the drain or go on to the reboot or termination.

        ``pods`` are those that would go down with the machine.
        """
        if self._intent.action is Action.DRAIN:
            return Next(left=0)
        if waiting := self._wait_for_volumes(pods):
            return waiting
        if reasons := self._drawn.recheck_drained(node, pods, self._intent.id):
            return Next(why=reasons[0].text)
        if covered := [
            str(pod)
            for pod in pods
            if not pod.finished and budgets_of(pod, self._budgets_in(pod.namespace))
        ]:
            return Next(why=f"a disruption budget covers what is left there: {listed(covered)}")
        victim, action = final_step(node, self._intent.action)
        return Next(victim, action=action, left=0)

    def _wait_for_volumes(self, pods: Sequence[Pod]) -> Next | None:
        """Wait, or give up, while volumes of the evicted pods are attached. None if none is.

        A machine that goes down with them keeps them for minutes, and their pods can't start
        elsewhere.
        https://kubernetes.io/docs/concepts/cluster-administration/node-shutdown/#storage-force-detach-on-timeout
        """
        node = self._intent.victim.name
        staying = {
            f"{pod.namespace}/{claim}" for pod in pods if not pod.finished for claim in pod.claims
        }
        try:
            volumes = self._reads.attached(node, staying)
        except Forbidden as error:
            return Next(why=f"can't tell whether its volumes are detached: {error}")
        if not volumes:
            return None
        detail = f"still attached to node {node}: {listed(volumes)}"
        if self._now >= self._give_up_at:
            return Next(why=detail)
        return Next(
            wait_until=min(self._now + _MIN_POLL_INTERVAL, self._give_up_at), left=0, seen=detail
        )
