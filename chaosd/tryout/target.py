"""The pods that ``chaosd try`` may evict. It only adds reasons to those of the daemon."""

from collections.abc import Sequence
from datetime import datetime
from threading import Event
from typing import override

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Forbidden
from chaosd.k8s.data import keeps_data
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.owner_keys import SHUTDOWN_PROBE, WITNESS, read_keys
from chaosd.kill.measurement_plan import allows_measuring
from chaosd.ledger.ledger import Intent, Step, StepState, Victim
from chaosd.reasons import Code, Reason, Reasons
from chaosd.tryout.settings import KIND
from chaosd.tryout.unchecked import Unchecked
from chaosd.victims.pod.drawn import DrawnWorkload
from chaosd.victims.pod.eviction import read_node_vetoes
from chaosd.victims.pod.target import PodTarget
from chaosd.victims.target import Candidate, Examined, Scope, Struck
from chaosd.victims.witness.claims import named_witness

INTERRUPTED = Reason(Code.STOPPING, "the command was interrupted before the eviction")
_REPLACED = Reason(Code.CHANGED, "the pod that you confirmed is gone")


class TryTarget(PodTarget):
    """Offers only the ``confirmed`` pod, if there is one yet, and none once it is ``stopped``.

    What the caller may not read is noted in ``unchecked``.
    """

    def __init__(
        self,
        reads: ClusterClient,
        confirmed: Victim | None,
        stopped: Event,
        unchecked: set[Unchecked],
    ) -> None:
        super().__init__(reads)
        self._confirmed = confirmed
        self._stopped = stopped
        self._unchecked = unchecked

    @override
    def read(self, scope: Scope, key: WorkloadKey) -> DrawnWorkload | Reason:
        """Read a workload, or say why it is not one for this command."""
        if key.kind != KIND:
            detail = f"chaosd try takes only Deployments, not the kind {key.kind}"
            return Reason(Code.KIND_NOT_SELECTED, detail)
        drawn = super().read(scope, key)
        return drawn if isinstance(drawn, Reason) else _unsuitable_reason(drawn) or drawn

    @override
    def victims(self, scope: Scope, candidate: Candidate) -> Sequence[Candidate]:
        """The other pods stay in the list, because measurements count them."""
        pods = super().victims(scope, candidate)
        if self._confirmed is None:
            return pods
        path = self._confirmed.path
        # The attempt reports the reason of the first pod that has one.
        own = [pod for pod in pods if pod.key == path]
        others = (pod for pod in pods if pod.key != path)
        spared = Reason(Code.NAME_NOT_SELECTED, "another pod was confirmed") if own else _REPLACED
        return [*own, *(replace(pod, reasons=(spared, *pod.reasons)) for pod in others)]

    @override
    def examine(self, scope: Scope, candidate: Candidate) -> Examined:
        """Also respect the veto of the pod's node."""
        examined = super().examine(scope, candidate)
        vetoes = self._read_vetoes_of_node(scope, examined.victim) if examined.victim else ()
        return Examined((*examined.reasons, *vetoes)) if vetoes else examined

    def _read_vetoes_of_node(self, scope: Scope, pod: Victim) -> Reasons:
        try:
            return read_node_vetoes(self._reads, scope, pod.node)
        except Forbidden:
            self._unchecked.add(Unchecked.NODE_VETO)
            return ()

    @override
    def recheck(self, scope: Scope, intent: Intent, step: Step) -> Examined:
        """Ask for Ctrl-C last, so that it counts until the request is sent."""
        if self._confirmed is None or step.victim.uid != self._confirmed.uid:
            return Examined((_REPLACED,))
        if vetoes := self._read_vetoes_of_node(scope, step.victim):
            return Examined(vetoes)
        examined = super().recheck(scope, intent, step)
        return Examined((INTERRUPTED,)) if self._stopped.is_set() else examined

    @override
    def fence(self, intent: Intent, step: Step, now: datetime) -> Struck:
        """Fence the eviction; report ``unclear`` if RBAC forbids that.

        A daemon waits for the permission until the deadline. A person won't get it by then.
        """
        try:
            return super().fence(intent, step, now)
        except Forbidden:
            detail = "the answer was lost, and you may not patch pods/status to stop a late request"
            return Struck(StepState.UNCLEAR, detail)


def _unsuitable_reason(drawn: DrawnWorkload) -> Reason | None:
    workload = drawn.workload
    if keeps_data(workload.key, drawn.pods):
        detail = "its pods mount a volume claim, and chaosd try can't see whether data is lost"
        return Reason(Code.KEEPS_DATA, detail)
    if named_witness(workload, drawn.pods) is not None:
        detail = f"it names a witness in {WITNESS}, which chaosd try can't ask"
        return Reason(Code.HAS_WITNESS, detail)
    if not allows_measuring(read_keys(workload)):
        detail = f"its annotation {SHUTDOWN_PROBE} forbids measuring, so a kill would show nothing"
        return Reason(Code.VETOED, detail)
    return None
