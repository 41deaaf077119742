"""Discount the pods that would remain after a kill, if their nodes may be about to be emptied.

Autoscalers, upgrades and ``kubectl drain`` taint a node before they evict its pods. Each has its
own key, so the sign is any blocking taint that the pod doesn't tolerate.

``PreferNoSchedule`` doesn't block. The victim's own node may be tainted: there, only the room for
its replacement matters.
"""

from collections.abc import Iterable, Mapping

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Forbidden
from chaosd.k8s.nodes import DRAIN_TAINTS, Node
from chaosd.k8s.pods import Pod, Taint
from chaosd.k8s.scheduling import CORDON, are_tolerated
from chaosd.victims.target import Scope

_MAX_NODES = 10
"""How many nodes one decision reads. A freeze repeats it every two seconds."""


class TaintedNodes:
    """Reads the nodes of remaining pods, each at most once. In namespaced mode it reads none.

    ``drained`` is the node of the drain that asks. chaosd's own taint there is ignored. A node
    that may not be read counts as untainted, unless ``is_draw``: a draw fails without nodes anyway.
    The ``known`` nodes were just read.
    """

    def __init__(
        self,
        reads: ClusterClient,
        scope: Scope,
        drained: str | None = None,
        *,
        is_draw: bool = False,
        known: Mapping[str, Node] = frozendict(),
    ) -> None:
        self._is_draw = is_draw
        self._reads = reads
        self._is_readable = scope.configuration.namespaces is None
        self._drained = drained
        self._nodes: dict[str, Node | None] = dict(known)

    def count_kept(self, remaining: Iterable[Pod], needed: int) -> tuple[int, str | None]:
        """Count the pods whose nodes keep them, and say why if that is fewer than ``needed``.

        The nodes with the most pods are read first, and only until the answer is known. Pods beyond
        ``_MAX_NODES`` count, unless none on the nodes that were read does. Raises CallFailed.
        """
        by_node: dict[str, list[Pod]] = {}
        for pod in remaining:
            by_node.setdefault(pod.node, []).append(pod)
        names = sorted(by_node, key=lambda name: (-len(by_node[name]), name))
        unread = sum(len(by_node[name]) for name in names[_MAX_NODES:])
        kept = 0
        first_threat = None
        for name in names[:_MAX_NODES] if needed else ():
            threats = [self._read_threat(pod) for pod in by_node[name]]
            kept += threats.count(None)
            if kept and kept + unread >= needed:
                return kept + unread, None
            first_threat = first_threat or next(filter(None, threats), None)
        return kept + unread if kept else 0, first_threat

    def _read_threat(self, pod: Pod) -> str | None:
        """Say in a clause why the pod may soon be gone; None if its node shows no such sign."""
        if pod.node and self._is_readable and pod.node not in self._nodes:
            try:
                self._nodes[pod.node] = self._reads.node(pod.node)
            except Forbidden:
                if self._is_draw:
                    raise
                self._is_readable = False
        if pod.node not in self._nodes:
            return None
        where = f"{pod.name} runs on node {pod.node}"
        node = self._nodes[pod.node]
        if node is None:
            return f"{where}, which is gone"
        taint = find_blocking_taint(node, pod, is_drained=node.name == self._drained)
        if taint is None:
            return None
        return f"{where}, and doesn't tolerate its taint {taint.key}:{taint.effect}"


def find_blocking_taint(node: Node, pod: Pod, *, is_drained: bool = False) -> Taint | None:
    """Find a taint that keeps such a pod off a node. ``is_drained`` excludes chaosd's own."""
    # A controller adds the taint of a cordon a moment later.
    for taint in (*node.taints, *((CORDON,) if node.spec.unschedulable else ())):
        is_own = is_drained and taint.key in DRAIN_TAINTS
        if not (is_own or are_tolerated([taint], pod.spec.tolerations or ())):
            return taint
    return None
