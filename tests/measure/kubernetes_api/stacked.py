"""A control plane with stacked etcd, whose API is measured in virtual time."""

from collections.abc import Callable
from datetime import datetime
from types import SimpleNamespace

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import CallFailed, Unanswered
from chaosd.config.model import Action, EtcdCluster, TargetKind
from chaosd.ledger.api_reads import ApiReads, ServerReads
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Shown
from chaosd.measure.kubernetes_api.meter import ApiMeter
from chaosd.measure.kubernetes_api.reader import ApiReader
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import Timings
from chaosd.sandbox.static_pods import API_SERVER, control_plane_node
from tests.history.kills import over
from tests.measure.aftermath import SELDOM
from tests.support import scenarios
from tests.support.etcd import FakeEtcd, FakeMember
from tests.support.inprocess import InProcessTransport
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured, policy

IPS = {f"cp-{number}": f"192.0.2.{number + 1}" for number in range(3)}
LOCAL = "https://127.0.0.1:2379"
SLICE = ("endpointslices.discovery.k8s.io", "default", "kubernetes")
_ETCD = {"target": TargetKind.ETCD, "clusters": ("main",), "schedule": SELDOM}
KILL_LEADER = policy(action=Action.KILL, member="leader", **_ETCD)
MOVE_LEADER = policy(action=Action.MOVE_LEADER, **_ETCD)


def with_api_stall(at: datetime, seconds: float = 1.9, role: str = "leader") -> Intent:
    """A kill of etcd that stalled the API."""
    server = ServerReads("192.0.2.2:6443", "cp-1", reads=40, stall=seconds, at_most=seconds + 0.2)
    shown = Shown(kubernetes_api=ApiReads((server,), is_final=True, role=role))
    return replace(over(at), action=Action.KILL, workload="Etcd/main", shown=shown)


def _fill(cluster: Cluster, etcd_servers: str) -> None:
    scenarios.namespace(cluster, HELPERS)
    for name, ip in IPS.items():
        opt_in = True if name == "cp-0" else None
        control_plane_node(cluster, name, opt_in=opt_in, components=(API_SERVER, "etcd"))
        with cluster.edit("nodes", "", name) as node:
            node["status"]["addresses"] = [{"type": "InternalIP", "address": ip}]
        with cluster.edit("pods", "kube-system", f"{API_SERVER}-{name}") as pod:
            pod["spec"]["containers"][0]["command"] = [API_SERVER, f"--etcd-servers={etcd_servers}"]
    scenarios.endpoints(cluster, "default", "kubernetes", *IPS.values())
    with cluster.edit(*SLICE) as endpoints:
        endpoints["ports"] = [{"name": "https", "port": 6443}]


class Stacked:
    """The victim is on cp-0. ``errors`` has what a read from each node's API server meets now."""

    def __init__(self, kills=KILL_LEADER, etcd_servers=LOCAL, http_port=2379, advertised=None):
        """chaosd asks the members at ``http_port``. They advertise port 2379, or ``advertised``."""
        etcd = FakeEtcd()
        for number, (name, ip) in enumerate(IPS.items()):
            etcd.members[name] = FakeMember(f"b{number}", name, f"https://{ip}:{http_port}")
            etcd.members[name].advertised = advertised or f"https://{ip}:2379"
        declared = EtcdCluster("main", tuple(member.client for member in etcd.members.values()))
        configuration = configured(kills, helper=HELPER, etcd=(declared,))
        self.scene = Scene(configuration, lambda cluster: _fill(cluster, etcd_servers), Timings())
        self.scene.sandbox.etcd = self.etcd = etcd
        self.scene.settle()
        self.errors: dict[str, CallFailed] = {}
        self.spared = "/nothing/"
        """Reads whose path contains this meet no error."""
        self.sent: list[tuple[str, str, object]] = []
        self.networks: dict[str, InProcessTransport] = {}
        self.pause = 0.0
        """For how many seconds the meter oversleeps next."""
        self._threads: list[Callable[[], None]] = []
        self.leader = self.start("a")

    def start(self, name: str) -> Process:
        """Start a replica of chaosd."""
        process = self.scene.process(name, through=lambda it: self.networks.setdefault(name, it))
        connection = process.connection
        process.context.instruments.api_meter = ApiMeter(
            process.context,
            ClusterClient(connection.api),
            connection.etcd,
            lambda: ApiReader(self.connect, connection.namespace),
            lambda work: work() if self._threads else self._threads.append(work),
            self._sleep,
        )
        return process.start()

    def connect(self, address: str):
        """Return the transport to one API server."""
        node = next(name for name, ip in IPS.items() if address == f"{ip}:6443")

        def send(method, path, query, *rest):
            self.sent.append((method, path, query))
            if node in self.errors and self.spared not in path:
                raise self.errors[node].with_traceback(None)
            return InProcessTransport(self.scene.sandbox.api).send(method, path, query, *rest)

        return SimpleNamespace(send=send)

    def _sleep(self, seconds: float) -> None:
        assert self.scene.seconds() < 300, "the meter would retry for hours"
        pause, self.pause = self.pause, 0.0
        self.scene.run(seconds + pause)

    def after(self, seconds: float, do: Callable[[], object]) -> None:
        """Have something done so many seconds from now."""
        self.scene.at(self.scene.seconds() + seconds, do)

    def stall(self, seconds: float, *nodes: str, error: CallFailed | None = None) -> None:
        """Let these API servers, or all, fail from just after the kill."""
        errors = dict.fromkeys(nodes or IPS, error or Unanswered("no answer in time"))
        self.after(0.1, lambda: self.errors.update(errors))
        self.after(0.1 + seconds, self.errors.clear)

    def set_ready(self, node: str, *, is_ready: bool) -> None:
        """Report the readiness of a node's API server, as its kubelet would."""
        with self.scene.cluster.edit("pods", "kube-system", f"{API_SERVER}-{node}") as pod:
            ready = next(each for each in pod["status"]["conditions"] if each["type"] == "Ready")
            ready["status"] = str(is_ready)
            ready["lastTransitionTime"] = f"{self.scene.now():%Y-%m-%dT%H:%M:%SZ}"

    def cut_off(self, name: str, seconds: float, after: float = 0.1) -> None:
        """Let a replica's ordinary requests fail."""
        self.after(after, lambda: setattr(self.networks[name], "refused", True))
        self.after(after + seconds, lambda: setattr(self.networks[name], "refused", False))

    def kill(self) -> Intent:
        """Attempt a kill, and let the meter run to its end."""
        ended = self.leader.attempt()
        assert not ended.reasons
        for thread in self._threads:
            thread()
        self.scene.run(60)
        return self.intent

    @property
    def intent(self) -> Intent:
        (intent,) = self.scene.ledger().all_intents()
        return intent
