"""Find the workloads behind the addresses that sent to a frozen pod.

It makes a bounded number of requests. In any doubt a caller stays unknown.

That includes a caller that is outside the cluster, behind NAT or on the host's network, one whose
pod is gone or got its address after the kill began, and one that chaosd may not read. In a
dual-stack cluster, a pod of another namespace can't be found by its second address.
"""

from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from datetime import datetime
from itertools import chain, islice

from msgspec import Struct

from chaosd.api_client.cluster import ClusterClient, PodPages
from chaosd.calls import CallFailed
from chaosd.history.revision import revision_of
from chaosd.k8s.meta import Object, WorkloadKey, find_condition
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import Workload, known_by_name
from chaosd.kill.measurement_plan import is_consent
from chaosd.ledger.ledger import UNKNOWN, Revision
from chaosd.measure.callers.conduct import Identity
from chaosd.victims.opt_in import opt_in_reasons, opt_in_state
from chaosd.victims.target import Scope
from chaosd.victims.workloads import BARE, read_workload_key, read_workload_object, workload_of

_MAX_PAGES = 4
"""Of the pods of one namespace."""
_MAX_SEARCHES = 10
"""Outside the victim's namespace. For each address, the API server scans all pods."""
_MAX_WORKLOADS = 10

type OwnerOf = Callable[[Object, Object], str]
"""Names the owner of a workload, given the workload and its namespace."""


def find_pods(
    reads: ClusterClient,
    addresses: Mapping[str, bool],
    home: str,
    namespaces: Collection[str] | None,
) -> dict[str, Pod]:
    """Find the only pod that has each address now. ``addresses`` says which ones were stuck.

    ``home`` is the victim's namespace. ``namespaces`` are those that chaosd is confined to.
    """
    holders: dict[str, dict[str, Pod]] = {address: {} for address in addresses}

    def collect(pages: PodPages) -> None:
        with suppress(CallFailed):
            for pod in chain.from_iterable(islice(pages, _MAX_PAGES)):
                for address in () if pod.finished else holders.keys() & pod.ips:
                    holders[address][pod.uid] = pod

    if addresses:
        collect(reads.pods(home, ""))
    # Before a pod is accused, make sure that no other one claims its address.
    wanted = [
        address for address, is_stuck in addresses.items() if is_stuck or not holders[address]
    ]
    wanted.sort(key=lambda address: (not addresses[address], bool(holders[address])))
    if namespaces is None:
        searches = (reads.pods_at(address) for address in wanted)
    else:
        searches = (reads.pods(name, "") for name in namespaces if wanted and name != home)
    for pages in islice(searches, _MAX_SEARCHES):
        collect(pages)
    return {address: pods.popitem()[1] for address, pods in holders.items() if len(pods) == 1}


def _had_address(pod: Pod, at: datetime) -> bool:
    """Whether its address was its own by then. A new sandbox may get that of a pod that is gone."""
    sandbox = find_condition(pod.status.conditions, "PodReadyToStartContainers")
    starts = [status.state.running.started_at for status in pod.statuses if status.state.running]
    if sandbox.status == "True":
        starts.append(sandbox.last_transition_time)
    return not pod.spec.host_network and any(start and start < at for start in starts)


def _has_stopped(pod: Pod, since: datetime) -> bool:
    is_running = all(pod.running_id(container.name) for container in pod.containers)
    return pod.deleting or pod.started >= since or not is_running


class _Home(Struct, frozen=True):
    workload: Workload
    namespace: Object


def name_pods(
    reads: ClusterClient, scope: Scope, pods: Mapping[str, Pod], began: datetime, owner_of: OwnerOf
) -> dict[str, Identity]:
    """Identify the pods that had their address when the kill ``began``, by address."""
    homes: dict[WorkloadKey, _Home | None] = {}
    identities = {}
    for address, pod in pods.items():
        if not _had_address(pod, began):
            continue
        key = workload_of(pod)
        if key not in homes and len(homes) < _MAX_WORKLOADS:
            homes[key] = _read_home(reads, pod)
        if home := homes.get(key):
            states = (opt_in_state(obj, scope) for obj in (home.workload, pod, home.namespace))
            reasons = opt_in_reasons(scope.configuration.opt_in, *states)
            identities[address] = Identity(
                str(home.workload.key),
                owner_of(home.workload, home.namespace),
                _revision_of(pod, home.workload),
                has_opted_in=is_consent(reasons),
                has_stopped=_has_stopped(pod, began),
            )
    return identities


def _read_home(reads: ClusterClient, pod: Pod) -> _Home | None:
    try:
        key = read_workload_key(reads, pod)
        if key.kind == BARE:
            workload: Workload | None = known_by_name(key, pod, pod.metadata)
        else:
            workload = read_workload_object(reads, key, pod)
        namespace = reads.namespace(pod.namespace)
    except CallFailed:
        return None
    if workload is None or namespace is None or workload.against:
        return None
    # Whoever creates a pod can write any owner into it.
    is_foreign = workload.selector is not None and not workload.selector.matches(pod.labels)
    return None if is_foreign else _Home(workload, namespace)


def _revision_of(pod: Pod, workload: Workload) -> Revision:
    """During a rollout, the pod may be of the release before."""
    counts = workload.counts
    has_old_pods = counts.rolling_out or (counts.replicas or 0) > (workload.desired or 0)
    return UNKNOWN if pod.deleting or has_old_pods else revision_of(workload)
