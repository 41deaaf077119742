"""Find the pod that is a workload's witness. Both must say so, and be in one namespace."""

from ipaddress import ip_address
from itertools import chain

from msgspec import Struct

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Forbidden
from chaosd.k8s.meta import PARTS, WorkloadKey
from chaosd.k8s.owner_keys import WITNESS, WITNESS_FOR, read_key
from chaosd.k8s.owner_values import parse_local_service_port
from chaosd.k8s.pods import Pod
from chaosd.k8s.selector import MAX_SENT_SELECTOR
from chaosd.k8s.services import SelectingService
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import clipped
from chaosd.victims.pod.siblings import Siblings
from chaosd.victims.witness.search import read_named_witness
from chaosd.victims.witness.served import Served, is_witness_for, served_by
from chaosd.victims.workloads import WorkloadPods, read_workload, workload_of


class WitnessPod(Struct, frozen=True):
    """Where a witness answers."""

    uid: str
    restarts: int
    address: str
    port: int


def find_witness(reads: ClusterClient, key: WorkloadKey) -> WitnessPod | str:
    """Find a workload's witness, or say why it has none. Raises CallFailed."""
    workload = read_workload(reads, key)
    if workload is None:
        return "the workload is gone"
    siblings = Siblings(reads, workload.workload)
    named = _read_service(reads, workload, siblings)
    if isinstance(named, str):
        return named
    service, port = named
    ready = _read_ready_pods(reads, service)
    if len(ready) != 1:
        return f"Service {service.name} selects {len(ready)} Ready pods, and must select one"
    (pod,) = ready
    if why := _read_mismatch(pod, key, siblings) or _objection(pod, workload):
        return f"pod {pod.name} {why}"
    mappings = (each for each in service.spec.ports or () if port in (each.name, str(each.port)))
    number = next((mapping.number_at(pod) for mapping in mappings), None)
    if number is None:
        return f"Service {service.name} has no port {port} that leads to pod {pod.name}"
    return WitnessPod(pod.uid, _count_restarts(pod, number), pod.ips[0], number)


def _count_restarts(pod: Pod, port: int) -> int:
    """Of the container that declares the port, or else of all. A sidecar's resets no counter."""
    names = {
        container.name
        for container in pod.containers
        if any(declared.container_port == port for declared in container.ports or ())
    }
    counts = (entry.restart_count for entry in pod.statuses if entry.name in names or not names)
    return max(sum(counts), 0)


def read_witness_pod_reasons(reads: ClusterClient, pod: Pod) -> Reasons:
    """A reason if the pod is a witness. Its own word is not enough. Raises CallFailed."""
    served = served_by(pod)
    key = (served.built_in or _find_custom(reads, served)) if served else None
    workload = read_workload(reads, key) if key else None
    if workload is None or _objection(pod, workload):
        return ()
    try:
        named = _read_service(reads, workload, Siblings(reads, workload.workload))
    except Forbidden as error:
        return (Reason(Code.FORBIDDEN, f"it may be a witness: {error.message}"),)
    if isinstance(named, str) or not named[0].selects(pod):
        return ()
    return (Reason(Code.WITNESS_POD, f"it is the witness of {key}"),)


def _find_custom(reads: ClusterClient, served: Served) -> WorkloadKey | None:
    """Only the references to a custom object have the exact spelling of its kind."""
    namespace = served.namespace
    of_pods = (workload_of(pod) for page in reads.pod_metadata(namespace, "") for pod in page)
    pages = (page for kind in sorted(PARTS) for page in reads.part_owners(kind, namespace))
    of_parts = (owner for page in pages for _, owner in page)
    return next(filter(served.is_workload, chain(of_pods, of_parts)), None)


def _read_service(
    reads: ClusterClient, members: WorkloadPods, siblings: Siblings
) -> tuple[SelectingService, str] | str:
    """The Service and the port that the workload names, or what is wrong with them."""
    namespace = members.workload.key.namespace
    text = read_named_witness(members.workload, members.pods, siblings)
    if text is None:
        return f"the annotation {WITNESS} is gone"
    named = parse_local_service_port(text, namespace)
    if named is None:
        advice = "write SERVICE:PORT, such as db-witness:9090, for a Service in the same namespace"
        return f"{WITNESS} is {clipped(text, 60)!r}: {advice}"
    service = reads.service(namespace, named.service)
    return (service, named.port) if service else f"there is no Service {named.service}"


def _read_ready_pods(reads: ClusterClient, service: SelectingService) -> list[Pod]:
    labels = ",".join(f"{key}={value}" for key, value in (service.spec.selector or {}).items())
    if not labels:
        return []
    pages = reads.pods(service.namespace, labels if len(labels) <= MAX_SENT_SELECTOR else "")
    ready = (pod for page in pages for pod in page if pod.ready and not pod.deleting)
    return list({pod.uid: pod for pod in ready if service.selects(pod)}.values())


def _read_mismatch(pod: Pod, key: WorkloadKey, siblings: Siblings) -> str | None:
    """What is wrong, unless the pod names the workload or a sibling. Completes "pod x ..."."""
    if is_witness_for(pod, key) or siblings.find(lambda other: is_witness_for(pod, other.key)):
        return None
    text = read_key(pod, WITNESS_FOR)
    if text is None:
        return f"doesn't have the annotation {WITNESS_FOR}: {key.kind}/{key.name}"
    return f"has {WITNESS_FOR}: {clipped(text, 60)!r}, and needs {key.kind}/{key.name}"


def _objection(pod: Pod, workload: WorkloadPods) -> str | None:
    """Why this pod can't be the workload's witness. Completes the sentence "pod x ..."."""
    if any(own.uid == pod.uid for own in workload.pods):
        return "is one of the workload's own"
    if pod.spec.host_network:
        return "is on the host's network"
    return None if pod.ips and _is_pod_address(pod.ips[0]) else "has no usable address"


def _is_pod_address(text: str) -> bool:
    """Whoever may write a pod's status chooses its address. Clouds serve secrets on link-local."""
    try:
        address = ip_address(text)
    except ValueError:
        return False
    address = getattr(address, "ipv4_mapped", None) or address
    return not (
        "%" in text or address.is_link_local or address.is_multicast or address.is_unspecified
    )
