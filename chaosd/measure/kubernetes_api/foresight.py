"""Tells users beforehand whether chaosd can test the Kubernetes API during control plane kills.

While chaosd kills a member of the cluster's own etcd, or an API server, it sends test reads to each
API server, and a long stall fails the kill. That only works if chaosd's pod can reach each server.
:func:`describe_api_readiness` checks this for ``chaosd check --cluster``. :func:`imagine_best_case`
makes up a flawless result, from which chaosd explains what such a kill could prove at best. Nothing
is killed here.
"""

from collections.abc import Iterable, Iterator

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.api_client.resources import NAMESPACES
from chaosd.calls import CallFailed
from chaosd.config.model import CONTROL_PLANE, ETCD, Configuration, TargetKind
from chaosd.ledger.api_reads import ApiReads
from chaosd.ledger.shown import Shown
from chaosd.measure.kubernetes_api.reader import ApiReader
from chaosd.measure.kubernetes_api.servers import choose_resource, find_servers
from chaosd.text import as_sentence, several
from chaosd.victims.control_plane.instances import API_SERVER, read_control_plane
from chaosd.victims.etcd.health import ClusterHealth

_READS_ONLY = "chaosd sends only reads: writes aren't tested, and can hang for longer."
_ADVICE = (
    "Let chaosd's pod reach that address (networkPolicy.apiServerPorts in the chart), and check"
    " that the server's certificate has the name kubernetes.default.svc."
)


def imagine_best_case(planned: ApiReads) -> Shown:
    """Return what a kill would show if every planned read were answered at once."""
    servers = tuple(replace(server, reads=1) for server in planned.servers)
    return Shown(kubernetes_api=replace(planned, servers=servers, is_final=True))


def describe_api_readiness(
    reads: ClusterClient,
    configuration: Configuration,
    etcd: Iterable[ClusterHealth],
    reader: ApiReader | None,
) -> list[str]:
    """Return lines that say which kills get test reads, and whether each server answers one.

    There are none if no policy has such kills. ``etcd`` has the declared clusters. Without a
    ``reader``, this process is outside the cluster, and calls no server directly.
    """
    policies = configuration.policies
    targeted = {name for policy in policies for name in policy.clusters}
    clusters = [health for health in etcd if health.cluster in targeted and health.members]
    of_control_plane = (policy for policy in policies if policy.target is TargetKind.CONTROL_PLANE)
    crashes_server = any(API_SERVER in policy.components for policy in of_control_plane)
    if not (clusters or crashes_server):
        return []
    try:
        plane = read_control_plane(reads)
        # An etcd counts only if the API servers store in it what chaosd reads: Leases or
        # Namespaces.
        resources = {health.cluster: choose_resource(plane, health) for health in clusters}
        judged = [f"{ETCD}/{name}" for name, resource in resources.items() if resource]
        if crashes_server and plane.of(API_SERVER):
            judged.append(f"{CONTROL_PLANE}/{API_SERVER}")
        if not judged:
            return []
        reads_namespace = NAMESPACES in resources.values()
        planned = replace(find_servers(reads, plane), reads_namespace=reads_namespace)
    except CallFailed as error:
        return [as_sentence(f"The API servers could not be listed: {error}")]
    summary = f"Kills of {' and '.join(judged)} are judged by the Kubernetes API. {_READS_ONLY}"
    return [summary, *_describe_servers(planned, reader)]


def _describe_servers(planned: ApiReads, reader: ApiReader | None) -> Iterator[str]:
    """Send one test read to each server, if that is possible, and yield lines with the outcome."""
    if planned.why:
        yield f"WARNING: they would be NOT MEASURED, because {planned.why}."
    elif reader is None:
        yield (
            "Whether chaosd can reach each API server is not checked from here."
            " To check it, run `chaosd check --cluster` in chaosd's pod."
        )
    else:
        servers = reader.try_servers(planned).servers
        failing = [server for server in servers if server.error]
        yield f"{len(servers) - len(failing)} of {several(len(servers), 'API server')} answered."
        for server in failing:
            yield f"WARNING: chaosd can't read from {server.address} ({server.error}). {_ADVICE}"
