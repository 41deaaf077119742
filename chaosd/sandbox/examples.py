"""The clusters of `chaosd sandbox`, with something to kill and reasons not to (docs/sandbox.md)."""

from datetime import timedelta
from functools import partial

from chaosd.sandbox.callers import CALLS
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.health import LIVENESS_NEEDS
from chaosd.sandbox.members import CLIENT_PORT, ETCD, PEER_PORT
from chaosd.sandbox.objects import Json
from chaosd.sandbox.pods import IMAGE_MISSING, START
from chaosd.sandbox.scenarios import (
    HTTP,
    OPT_IN,
    add,
    endpoints,
    namespace,
    node,
    pdb,
    service,
    settle,
    stateful_set,
    witness,
    workload,
)
from chaosd.sandbox.static_pods import control_plane_node, slow_down_api_servers

AGE = timedelta(days=3)
ZONES = ("zone-a", "zone-b", "zone-c")
POOL = "pool"
"""The label that names a node's pool."""
TIER = "tier"
"""The label by which the examples in config/ select workloads."""
_OPTED_IN = {OPT_IN: "true"}
_SMALL: Json = {"resources": {"requests": {"cpu": "250m", "memory": "256Mi"}}}
_READY = {"httpGet": {"path": "/ready", "port": HTTP["containerPort"]}, "periodSeconds": 2}
_SERVER: Json = {"ports": [HTTP], "readinessProbe": _READY}
_GRACEFUL: Json = {**_SERVER, "lifecycle": {"preStop": {"sleep": {"seconds": 10}}}}


def demo(cluster: Cluster) -> Cluster:
    """Add three nodes in three zones, a shop, and a team with weak workloads; returns the cluster.

    One of the shop's api pods has opted out.
    """
    deployment = partial(workload, cluster, "deployments.apps")
    with cluster.backdated(AGE):
        for number, zone in enumerate(ZONES, 1):
            node(cluster, f"node-{number}", zone=zone)
        front = {TIER: "frontend"}
        back = {TIER: "backend"}
        deployment("shop", "web", replicas=4, labels=_OPTED_IN | front, container=_SERVER)
        pdb(cluster, "shop", "web", min_available=3)
        deployment("shop", "api", replicas=3, labels=_OPTED_IN | back, container=_GRACEFUL)
        workload(cluster, "statefulsets.apps", "shop", "cart", replicas=3, labels=_OPTED_IN)
        deployment("shop", "search", replicas=2, labels=_OPTED_IN)
        pdb(cluster, "shop", "search", min_available=2)
        namespace(cluster, "team-a", opt_in=True)
        deployment("team-a", "frontend", replicas=3, labels=front)
        deployment("team-a", "worker", replicas=2, labels=back)
        usual(cluster)
        deployment("billing", "reports", labels=_OPTED_IN, container=_GRACEFUL)
        for ns, name in (("shop", "web"), ("shop", "api"), ("billing", "reports")):
            service(cluster, ns, name)
        deployment("billing", "invoices", replicas=2, labels=_OPTED_IN)
        _add_blind_probes(cluster)
        _add_lossy_database(cluster)
        _add_stuck_caller(cluster)
        settle(cluster)
        for name, overrides in (("reports", {START: "20"}), ("invoices", {IMAGE_MISSING: "true"})):
            with cluster.edit("deployments.apps", "billing", name) as item:
                item["spec"]["template"]["metadata"]["annotations"] = overrides  # for future pods
        pods = [pod["metadata"] for pod in cluster.all("pods", "shop")]
        name = next(meta["name"] for meta in pods if meta["labels"]["app"] == "api")
        with cluster.edit("pods", "shop", name) as item:
            item["metadata"]["labels"][OPT_IN] = "false"
        settle(cluster)
    return cluster


def story(cluster: Cluster) -> Cluster:
    """Add the four workloads of `chaosd sandbox --demo`; returns the cluster."""
    deployment = partial(workload, cluster, "deployments.apps", "shop", labels=_OPTED_IN)
    with cluster.backdated(AGE):
        for number, zone in enumerate(ZONES, 1):
            node(cluster, f"node-{number}", zone=zone)
        for name, container in (("api", _GRACEFUL), ("web", _SERVER), ("search", _GRACEFUL)):
            deployment(name, replicas=2, container=container)
            service(cluster, "shop", name)
        with cluster.edit("deployments.apps", "shop", "api") as item:
            item["metadata"]["annotations"] = {"chaosd.io/check-path": "/products"}
        pdb(cluster, "shop", "search", min_available=2)
        _add_lossy_database(cluster)
        usual(cluster)
        settle(cluster)
    return cluster


def _add_blind_probes(cluster: Cluster) -> None:
    """Add a readiness probe that misses a hang, and a liveness probe that calls a dependency."""
    deployment = partial(workload, cluster, "deployments.apps")
    port = {"port": HTTP["containerPort"]}
    connects: Json = {"ports": [HTTP], "readinessProbe": {"tcpSocket": port}}
    deployment("media", "images", replicas=2, labels=_OPTED_IN, container=connects)
    service(cluster, "media", "images")
    with cluster.edit("deployments.apps", "media", "images") as item:
        item["metadata"]["annotations"] = {"chaosd.io/check-path": "/"}
    alive = {"httpGet": {"path": "/health", **port}, "periodSeconds": 5}
    deployment("billing", "statements", container={"livenessProbe": alive})
    with cluster.edit("deployments.apps", "billing", "statements") as item:
        item["spec"]["template"]["metadata"]["annotations"] = {LIVENESS_NEEDS: "reports"}


def _add_stuck_caller(cluster: Cluster) -> None:
    """Add a gRPC server with a good probe, and a caller whose channel stays on a hung pod."""
    deployment = partial(workload, cluster, "deployments.apps", "delivery", labels=_OPTED_IN)
    port = HTTP["containerPort"]
    probe = {"grpc": {"port": port}, "periodSeconds": 3}
    server = _GRACEFUL | {"ports": [{**HTTP, "name": "grpc"}], "readinessProbe": probe}
    deployment("shipping", replicas=2, container=server)
    service(cluster, "delivery", "shipping", ports=[{"name": "grpc", "port": port}])
    deployment("checkout", replicas=2)
    with cluster.edit("deployments.apps", "delivery", "checkout") as item:
        item["spec"]["template"]["metadata"]["annotations"] = {CALLS: "shipping"}


def _add_lossy_database(cluster: Cluster) -> None:
    """Add a database with a witness. It loses its newest writes whenever it loses a pod."""
    workload(cluster, "statefulsets.apps", "orders", "db", replicas=2, labels=_OPTED_IN)
    script = witness(cluster, "statefulsets.apps", "orders", "db")
    script.synchronous = False
    script.lose_with_pods(partial(cluster.all, "pods", "orders"), app="db", writes=3, outage=4)


def usual(cluster: Cluster) -> None:
    """Add what every cluster has, and empty namespaces for chaosd itself."""
    for name in ("default", "chaosd", "chaosd-helper"):
        namespace(cluster, name)
    endpoints(cluster, "default", "kubernetes", "10.0.0.254")
    workload(cluster, "daemonsets.apps", "logging", "agent")
    critical = {"priorityClassName": "system-cluster-critical"}
    workload(cluster, "deployments.apps", "kube-system", "coredns", replicas=2, pod=critical)
    everywhere = {"priorityClassName": "system-node-critical"}
    workload(cluster, "daemonsets.apps", "kube-system", "kube-proxy", pod=everywhere)


def nodes(cluster: Cluster) -> Cluster:
    """Add six nodes in two pools and three zones; returns the cluster.

    Four of them can't be drained, each for another reason: a budget, a pod without a controller,
    data on the node's disk, and no opt-in.
    """
    small = partial(workload, cluster, container=_SMALL)
    with cluster.backdated(AGE):
        for pool in ("general", "spot"):
            for number, zone in enumerate(ZONES, 1):
                name = f"{pool}-{number}"
                labels = {POOL: pool} | ({} if name == "general-2" else _OPTED_IN)
                node(cluster, name, zone=zone, labels=labels)
        pinned: Json = {"nodeName": "spot-2"}
        small("deployments.apps", "shop", "payments", replicas=1, pod=pinned)
        pdb(cluster, "shop", "payments", min_available=1)
        bare_pod = {"nodeName": "spot-3", "containers": [{"name": "main", **_SMALL}]}
        add(cluster, "pods", "shop", "toolbox", {"spec": bare_pod}, {"app": "toolbox"})
        disk = {"name": "index", "hostPath": {"path": "/disks/index"}}
        pinned = {"nodeName": "general-3", "volumes": [disk]}
        writes = {**_SMALL, "volumeMounts": [{"name": "index", "mountPath": "/index"}]}
        small("deployments.apps", "shop", "search", replicas=1, pod=pinned, container=writes)
        small("deployments.apps", "shop", "web", replicas=6, labels=_OPTED_IN)
        with cluster.edit("deployments.apps", "shop", "web") as item:  # it has no Service
            item["metadata"]["annotations"] = {"chaosd.io/actions": "evict, crash, freeze"}
        pdb(cluster, "shop", "web", min_available=4)
        small("deployments.apps", "shop", "api", replicas=4)
        pdb(cluster, "shop", "api", max_unavailable=1)
        small("statefulsets.apps", "shop", "cart", replicas=3)
        pdb(cluster, "shop", "cart", max_unavailable=1)
        usual(cluster)
        settle(cluster)
    return cluster


def control_plane(cluster: Cluster) -> Cluster:
    """Add three control plane nodes that opted in, a worker, and a shop; returns the cluster.

    The liveness probe of shop/ingress calls the API server of the first node.
    """
    with cluster.backdated(AGE):
        hosts = [
            control_plane_node(cluster, f"control-{number}", zone=zone, opt_in=True)
            for number, zone in enumerate(ZONES, 1)
        ]
        node(cluster, "node-1")
        namespace(cluster, "shop", opt_in=True)
        workload(cluster, "deployments.apps", "shop", "web", replicas=2)
        alive = {"httpGet": {"path": "/health", "port": HTTP["containerPort"]}, "periodSeconds": 5}
        workload(cluster, "deployments.apps", "shop", "ingress", container={"livenessProbe": alive})
        with cluster.edit("deployments.apps", "shop", "ingress") as item:
            needs = {LIVENESS_NEEDS: "kube-system/kube-apiserver-control-1"}
            item["spec"]["template"]["metadata"]["annotations"] = needs
        usual(cluster)
        with cluster.edit("endpointslices.discovery.k8s.io", "default", "kubernetes") as item:
            ips = (host["status"]["addresses"][0]["address"] for host in hosts)
            item["endpoints"] = [{"addresses": [ip]} for ip in ips]
            item["ports"] = [{"name": "https", "port": 6443}]
        settle(cluster)
        slow_down_api_servers(cluster)
    return cluster


def etcd(cluster: Cluster, members: int = 3) -> Cluster:
    """Add a StatefulSet etcd/etcd and shop/web, both opted in; returns the cluster.

    Each member has its own node, and a budget allows one eviction at a time. The pods start with
    the controllers, and are Ready when a real process answers: see members.py.
    """
    labels = {"app.kubernetes.io/name": ETCD}
    ports = [
        {"name": "client", "containerPort": CLIENT_PORT},
        {"name": "peer", "containerPort": PEER_PORT},
    ]
    container = {"name": ETCD, "command": [ETCD], "ports": ports}
    with cluster.backdated(AGE):
        for number in range(members):
            node(cluster, f"node-{number + 1}", zone=ZONES[number % len(ZONES)])
        workload(cluster, "deployments.apps", "shop", "web", replicas=3, labels=_OPTED_IN)
        usual(cluster)
        settle(cluster)
        stateful_set(
            cluster,
            ETCD,
            ETCD,
            members,
            labels=labels | _OPTED_IN,
            pod_labels=labels,
            container=container,
        )
        with cluster.edit("statefulsets.apps", ETCD, ETCD) as item:
            item["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}}]
        pdb(cluster, ETCD, ETCD, match=labels, max_unavailable=1)
    return cluster
