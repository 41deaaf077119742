"""Find out whether a workload has a witness, also if its annotation has vanished.

Operators rewrite StatefulSets, and remove the annotations that aren't theirs.
"""

from collections.abc import Iterable, Sequence

from chaosd.api_client.cluster import ClusterClient
from chaosd.k8s.data import keeps_data
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.owner_keys import WITNESS, WITNESS_FOR, read_key
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import Workload
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import clipped
from chaosd.victims.hit import Hit
from chaosd.victims.pod.siblings import Siblings
from chaosd.victims.witness.claims import Claim, claim_of, named_witness
from chaosd.victims.witness.served import may_be_witness_for


def read_named_witness(workload: Workload, pods: Iterable[Pod], siblings: Siblings) -> str | None:
    """The witness that a workload names, or else one of its siblings. Raises CallFailed."""
    own = named_witness(workload, pods)
    if own is not None:
        return own
    sibling = siblings.find(lambda other: named_witness(other) is not None)
    return named_witness(sibling) if sibling else None


class WitnessSearch:
    """For one drawn victim. It lists each namespace's pods at most once."""

    def __init__(self, reads: ClusterClient) -> None:
        self._reads = reads
        self._witness_pods: dict[str, Sequence[Pod]] = {}
        self._siblings: dict[WorkloadKey, Siblings] = {}

    def claims(self, hits: Iterable[Hit]) -> tuple[tuple[Claim, ...], Reasons]:
        """The witnesses to ask, and a reason for each that is not named. Raises CallFailed."""
        claims = []
        reasons: Reasons = ()
        for hit in hits:
            key = hit.workload.key
            siblings = self._siblings.setdefault(key, Siblings(self._reads, hit.workload))
            if read_named_witness(hit.workload, hit.pods, siblings) is not None:
                claims.append(claim_of(hit))
            elif keeps_data(key, hit.pods):
                reasons += self._unnamed_reasons(key, siblings)
        return tuple(claims), reasons

    def _unnamed_reasons(self, key: WorkloadKey, siblings: Siblings) -> Reasons:
        pod = self._find_pod(key)
        if pod is None:
            sibling = siblings.find(lambda other: self._find_pod(other.key) is not None)
            pod = self._find_pod(sibling.key) if sibling else None
        if pod is None:
            return ()
        written = clipped(read_key(pod, WITNESS_FOR) or "", 60)
        detail = (
            f"pod {pod.name} is the witness for {written!r}, but {key} lacks the annotation"
            f" {WITNESS}. Add it to the workload or its pod template"
        )
        return (Reason(Code.WITNESS_MISSING, detail),)

    def _find_pod(self, key: WorkloadKey) -> Pod | None:
        namespace = key.namespace
        if namespace not in self._witness_pods:
            pages = self._reads.pod_metadata(namespace, "", only_unfinished=True)
            pods = [pod for page in pages for pod in page if read_key(pod, WITNESS_FOR)]
            self._witness_pods[namespace] = pods
        naming = (pod for pod in self._witness_pods[namespace] if may_be_witness_for(pod, key))
        return next(naming, None)
