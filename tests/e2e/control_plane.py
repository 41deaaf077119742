"""More API servers and schedulers for the cluster of tools/cluster/namespaces.sh, as static pods.

They share its etcd and its keys. The API servers stay out of the Service ``kubernetes``, and the
schedulers have a name that no pod asks for.
"""

import json
import shutil
import socket
import socketserver
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.e2e.cluster import PATIENCE, Cluster
from tests.e2e.manifests import Json, bare_pod
from tests.e2e.static_pods import address_of, keeper
from tests.support.waiting import until

PORT = 16443
SELECTOR = "tier=control-plane"
_ROLE = "node-role.kubernetes.io/control-plane"
_HUB = "10.200.0.1"
_ETCD = ("127.0.0.1", 2379)
"""The cluster's etcd listens on the loopback of the hub, where the tests run."""


class _Relay(socketserver.BaseRequestHandler):
    """Passes one connection of an API server on to etcd."""

    def handle(self) -> None:
        with socket.create_connection(_ETCD) as etcd:
            answers = threading.Thread(target=_copy, args=(etcd, self.request), daemon=True)
            answers.start()
            _copy(self.request, etcd)
            answers.join()


def _copy(source: socket.socket, sink: socket.socket) -> None:
    with suppress(OSError):
        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := source.recv(1 << 16):
            sink.sendall(data)
    with suppress(OSError):
        sink.shutdown(socket.SHUT_RDWR)


class _RelayServer(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 256  # an API server opens a connection for each resource


class ControlPlane:
    """Starts one component on each node. The pods that keep the manifests are in ``namespace``."""

    def __init__(self, cluster: Cluster, namespace: str, folder: Path, etcd_port: int) -> None:
        self._cluster = cluster
        self._namespace = namespace
        self._folder = folder
        self._etcd_port = etcd_port
        self._pki = Path(cluster.environ["KUBECONFIG"]).parent
        self._nodes: list[str] = []

    def _start(self, node: str, pod: Json) -> None:
        """Make a node part of the control plane, and wait until its static pod is Ready."""
        cluster = self._cluster
        self._nodes.append(node)
        cluster.apply(self._namespace, [keeper(cluster, node, pod)])
        cluster.ready_pods("kube-system", SELECTOR, len(self._nodes))
        cluster.kubectl("label", "node", node, f"{_ROLE}=")

    def stop(self) -> None:
        """Remove all static pods, and make their nodes workers again."""
        cluster = self._cluster
        for node in self._nodes:
            cluster.kubectl("label", "node", node, f"{_ROLE}-")
            cluster.kubectl(
                "-n", self._namespace, "delete", "pod", f"keeper-{node}", "--ignore-not-found"
            )
        until(lambda: not cluster.pods("kube-system", SELECTOR), "no static pods", PATIENCE)
        cluster.kubectl("-n", "kube-system", "delete", "lease/kube-scheduler", "--ignore-not-found")

    def _issue_certificate(self, node: str) -> None:
        self._cluster.run(
            *("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "1"),
            *("-subj", "/CN=kube-apiserver", "-addext", "basicConstraints=CA:FALSE"),
            *("-addext", f"subjectAltName=IP:{address_of(self._cluster, node)}"),
            *("-CA", f"{self._pki}/ca.crt", "-CAkey", f"{self._pki}/ca.key"),
            *("-keyout", f"{self._folder}/{node}.key", "-out", f"{self._folder}/{node}.crt"),
        )

    def start_api_server(self, node: str) -> None:
        self._issue_certificate(node)
        flags = (
            f"--etcd-servers=http://{_HUB}:{self._etcd_port}",
            f"--advertise-address={address_of(self._cluster, node)}",
            "--endpoint-reconciler-type=none",
            "--watch-cache=false",
            "--feature-gates=SizeBasedListCostEstimate=false,APIServerIdentity=false",
            "--service-cluster-ip-range=10.96.0.0/24",
            "--authorization-mode=Node,RBAC",
            "--allow-privileged",
            f"--client-ca-file={self._pki}/ca.crt",
            f"--tls-cert-file={self._folder}/{node}.crt",
            f"--tls-private-key-file={self._folder}/{node}.key",
            "--service-account-issuer=https://kubernetes.default.svc",
            f"--service-account-key-file={self._pki}/api.crt",
            f"--service-account-signing-key-file={self._pki}/api.key",
        )
        self._start(node, self._static_pod(node, "kube-apiserver", flags))

    def start_scheduler(self, node: str) -> None:
        configuration = {
            "apiVersion": "kubescheduler.config.k8s.io/v1",
            "kind": "KubeSchedulerConfiguration",
            "clientConnection": {"kubeconfig": self._cluster.environ["KUBECONFIG"]},
            "profiles": [{"schedulerName": "unused"}],
        }
        file = self._folder / f"scheduler-{node}.json"
        file.write_text(json.dumps(configuration))
        self._start(node, self._static_pod(node, "kube-scheduler", (f"--config={file}",)))

    def _static_pod(self, node: str, component: str, flags: tuple[str, ...]) -> Json:
        """The nodes see the host's files, so the pod mounts them at their own paths."""
        program = Path(shutil.which(component) or component).resolve(strict=True)
        command = (str(program), f"--secure-port={PORT}", *flags)
        folders = {"programs": program.parent, "pki": self._pki, "own": self._folder}
        pod = bare_pod(component, self._cluster.workload_image, command, node, cpu="250m")
        labels = {"component": component, "tier": "control-plane"}
        pod["metadata"] |= {"namespace": "kube-system", "labels": labels}
        pod["spec"] |= {
            "hostNetwork": True,
            "volumes": [
                {"name": name, "hostPath": {"path": str(path)}} for name, path in folders.items()
            ],
        }
        pod["spec"]["containers"][0] |= {
            "volumeMounts": [
                {"name": name, "mountPath": str(path), "readOnly": True}
                for name, path in folders.items()
            ],
            "readinessProbe": {
                "httpGet": {"scheme": "HTTPS", "path": "/readyz", "port": PORT},
                "periodSeconds": 1,
                "timeoutSeconds": 15,
            },
        }
        return pod


@contextmanager
def control_plane(cluster: Cluster, namespace: str, folder: Path) -> Iterator[ControlPlane]:
    """Yield an empty control plane, and remove what was started."""
    with _RelayServer((_HUB, 0), _Relay) as relay:
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        plane = ControlPlane(cluster, namespace, folder, relay.server_address[1])
        try:
            yield plane
        finally:
            plane.stop()
            relay.shutdown()
