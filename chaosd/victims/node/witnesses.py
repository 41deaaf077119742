"""What witnesses add to a drain: it waits for them as for budgets, and evicts them last."""

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta

from chaosd.api_client.cluster import ClusterClient
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.ledger.ledger import Intent
from chaosd.ledger.witness_rules import READ_BACK_TIME, hit_workloads
from chaosd.reasons import Reason
from chaosd.victims.eligibility import unhealthy_reasons
from chaosd.victims.witness.served import is_witness_for
from chaosd.victims.workloads import read_workload

_TIME_TO_LEAVE = timedelta(seconds=60)
"""A witness is evicted this long before the drain would give up, whatever it has read back."""


class DrainWitnesses:
    """For one round of evictions. ``waits`` has what each workload's witness objects now."""

    def __init__(self, reads: ClusterClient, intent: Intent, waits: Mapping[str, Reason]) -> None:
        self._reads = reads
        self._intent = intent
        self._waits = waits
        self._hit = hit_workloads(intent)
        self._are_healthy: dict[str, bool] = {}

    def blocker(self, pod: Pod, workload: str, left: Sequence[Pod]) -> str | None:
        """Why a pod must wait, while the pods ``left`` are on the node. Raises CallFailed."""
        if self._served_by(pod) and not all(map(self._served_by, left)):
            return "it is a witness, and goes last"
        baseline = self._intent.witnesses.get(workload)
        if baseline is None:
            return None
        if workload in self._waits:
            return self._waits[workload].text
        # A replica that is still shutting down looks caught up, so `safe` falls too late.
        sharing = (
            name for name, other in self._intent.witnesses.items() if other.uid == baseline.uid
        )
        if baseline.counters.safe is not None and not all(map(self._is_healthy, sharing)):
            return f"{workload} has a witness, and loses only one pod at a time"
        return None

    def read_back_blocker(self, pod: Pod, now: datetime, give_up_at: datetime) -> str | None:
        """Why a witness must stay a little longer: it takes with it what it has written."""
        baselines = self._intent.witnesses
        hit = self._hit.intersection(self._served_by(pod))
        awaited = {name for name in hit if baselines[name].counters.lost is not None}
        if not awaited:
            return None
        steps = (step for step in self._intent.steps if step.workload in awaited)
        hit_at = max((step.reserved_at for step in steps), default=self._intent.reserved_at)
        if now >= min(hit_at + READ_BACK_TIME, give_up_at - _TIME_TO_LEAVE):
            return None
        return "it is a witness, and gets time to read its writes back"

    def has_objection(self, workload: str) -> bool:
        """Whether its witness is stalled, unsafe or unreadable now."""
        return workload in self._waits

    def note_planned(self, workload: str) -> None:
        """Count a pod of this workload as evicted."""
        self._are_healthy[workload] = False

    def _served_by(self, pod: Pod) -> list[str]:
        """The workloads whose witness it is. Its word is enough: that only changes the order."""
        return [
            name
            for name, baseline in self._intent.witnesses.items()
            if baseline.uid == pod.uid or is_witness_for(pod, WorkloadKey.parse(name))
        ]

    def _is_healthy(self, name: str) -> bool:
        """Whether it has replaced the pods that this drain took."""
        if name not in self._are_healthy:
            drawn = (
                read_workload(self._reads, WorkloadKey.parse(name)) if name in self._hit else None
            )
            self._are_healthy[name] = drawn is None or not any(
                unhealthy_reasons(drawn.workload, pods=drawn.pods)
            )
        return self._are_healthy[name]
