"""The control plane nodes of tools/cluster/kubeadm.sh, reached without the Kubernetes API."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import httpx

from tests.e2e.cluster import PATIENCE, Cluster, is_ready, restarts
from tests.e2e.manifests import Json
from tests.e2e.static_pods import address_of
from tests.support.waiting import until

ROOT = Path(__file__).parents[3]
ROLE = "node-role.kubernetes.io/control-plane"
_STATIC_PODS_PER_NODE = 4
_ETCDCTL = (
    "cd /etc/kubernetes/pki/etcd; etcdctl --endpoints https://127.0.0.1:2379"
    " --cacert ca.crt --cert healthcheck-client.crt --key healthcheck-client.key"
)


class ControlNodes:
    """Each node's etcd member has the node's name."""

    def __init__(self, cluster: Cluster) -> None:
        assert os.environ.get("E2E_KUBEADM"), "run make test-e2e-full GROUP=kubeadm"
        self._cluster = cluster
        self.pki = Path(os.environ["E2E_KUBECONFIG"]).parent
        nodes = cluster.get("/api/v1/nodes", labelSelector=ROLE)["items"]
        self.names = sorted(node["metadata"]["name"] for node in nodes)
        self.addresses = {name: address_of(cluster, name) for name in self.names}

    def run(self, node: str, script: str) -> str:
        """Run a script as root on a node."""
        tool = (str(ROOT / "tools/cluster/namespaces.sh"), str(self.pki.parents[1]))
        return self._cluster.run(
            *tool, "node", node.removeprefix("node"), "sh", "-ec", script
        ).stdout

    def leader(self) -> str:
        """The node whose member says that it leads."""
        rows = {node: self.run(node, f"{_ETCDCTL} endpoint status") for node in self.names}
        (leader,) = (node for node, row in rows.items() if row.split(", ")[8] == "true")
        return leader

    def followers(self) -> list[str]:
        return sorted(set(self.names) - {self.leader()})

    def ready_pods(self) -> dict[str, Json]:
        """Wait until all static pods are Ready, and return them by name."""

        def read() -> dict[str, Json] | None:
            try:
                pods = self._cluster.pods("kube-system", "tier=control-plane")
            except httpx.HTTPError:  # this API server's member may be down
                return None
            ready = {pod["metadata"]["name"]: pod for pod in pods if is_ready(pod)}
            return ready if len(ready) == _STATIC_PODS_PER_NODE * len(self.names) else None

        return until(read, "all static pods to be Ready", PATIENCE)

    def restarts(self, component: str) -> dict[str, int]:
        """How often a component has restarted, by node."""
        pods = self.ready_pods()
        return {node: restarts(pods[f"{component}-{node}"]) for node in self.names}

    @contextmanager
    def hanging(self, node: str) -> Iterator[None]:
        """Stop a node's member for a while. Its liveness probe bears that for two minutes."""
        status = self.ready_pods()[f"etcd-{node}"]["status"]["containerStatuses"][0]
        container = status["containerID"].rpartition("/")[2]
        self.run(node, f"ctr -n k8s.io tasks kill --signal SIGSTOP {container}")
        try:
            yield
        finally:
            self.run(node, f"ctr -n k8s.io tasks kill --signal SIGCONT {container}")

    def set_election_timeout(self, node: str, seconds: int) -> None:
        """Add the flag to a member's manifest unless it is there, and wait for the new pod."""
        flag = f"--election-timeout={seconds * 1000}"

        def has_flag() -> bool:
            return flag in self.ready_pods()[f"etcd-{node}"]["spec"]["containers"][0]["command"]

        if not has_flag():
            # The kubelet ignores files that begin with a dot.
            edit = rf"sed 's/^    - etcd$/&\n    - {flag}/' etcd.yaml >.new; mv .new etcd.yaml"
            self.run(node, f"cd /etc/kubernetes/manifests; {edit}")
            until(has_flag, f"{flag} on {node}", PATIENCE)
