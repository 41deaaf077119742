"""The simulated cluster under an engine's ports, and what the cluster itself saw."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from chaosd.api_client.clock import ServerClock
from chaosd.daemon.wiring import Connection, ExternalClients
from chaosd.ledger import store
from chaosd.ledger.ledger import Ledger, Step
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import Controllers
from tests.support import scenarios
from tests.support.clock import VirtualClock
from tests.support.daemon import connected
from tests.support.etcd import FakeEtcd
from tests.support.inprocess import InProcessTransport
from tests.support.sandbox import Api as SandboxApi
from tests.support.sandbox import Journal, Removal

NAMESPACE = "chaosd"


def reserved(cluster: Cluster, about: Callable[[Step], bool]) -> list[str]:
    """The intents whose unsettled step this is true of, by the ledger as it lies in the cluster."""
    item = cluster.get("configmaps", NAMESPACE, "chaosd-ledger")
    ledger = store.decode(item["data"]["ledger.json"]) if item else Ledger()
    steps = [(intent.id, intent.unsettled) for intent in ledger.unsettled()]
    return [key for key, step in steps if step and about(step)]


class Witness(Journal):
    """A journal that looks, at the instant of each removal, which intent was reserved for it."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__()
        self._cluster = cluster
        self.struck: list[tuple[Removal, str]] = []

    def add_removal(self, record: Removal) -> None:
        """Note a removal, and the intent that the ledger has reserved for it ("" for none)."""
        super().add_removal(record)
        own = reserved(self._cluster, lambda step: step.victim.uid == record.uid)
        self.struck.append((record, own[0] if own else ""))


@dataclass
class Sandbox:
    """A cluster with its controllers and its API, in virtual time."""

    cluster: Cluster
    controllers: Controllers
    api: SandboxApi
    journal: Witness
    etcd: FakeEtcd | None = None

    def step(self) -> datetime | None:
        """Let the controllers do what is due; when they want to be called next."""
        return self.controllers.step()

    def removals(self) -> list[Removal]:
        """Every pod that was really removed through the API."""
        return self.api.journal.removals


def cordon(cluster: Cluster, *names: str, on: bool = True) -> None:
    """Keep new pods off these nodes (off all that there are, if none is named), or no longer."""
    for name in names or [node["metadata"]["name"] for node in cluster.all("nodes")]:
        with cluster.edit("nodes", "", name) as item:
            item["spec"]["unschedulable"] = on


def build(fill: Callable[[Cluster], None]) -> Callable[[VirtualClock], Sandbox]:
    """A maker of sandboxes with three nodes and what ``fill`` puts in, all Ready for a day."""

    def make(clock: VirtualClock) -> Sandbox:
        cluster = Cluster(clock.now, seed=7)
        start = clock.now()
        clock.advance(-86_400)
        for name in ("default", "kube-system", NAMESPACE, "shop"):
            scenarios.namespace(cluster, name)
        for number in range(3):
            scenarios.node(cluster, f"node-{number}", zone=f"zone-{number}")
        fill(cluster)
        scenarios.settle(cluster)
        clock.set(start)
        journal = Witness(cluster)
        api = SandboxApi(cluster, journal=journal, sleep=clock.sleep)
        return Sandbox(cluster, Controllers(cluster), api, journal)

    return make


def connection(
    sandbox: Sandbox, clock: Any, through: Callable[[Any], Any] = lambda transport: transport
) -> Connection:
    """What a person's command has; ``through`` wraps its transport."""
    transport = through(InProcessTransport(sandbox.api))
    gateway: Any = sandbox.etcd or FakeEtcd()
    return connected(
        transport, ServerClock(clock.now, clock.boot), ExternalClients(gateway=gateway)
    )


DISRUPTED = "karpenter.sh/disrupted"


def add_taint(
    cluster: Cluster, name: str, key: str = DISRUPTED, effect: str = "NoSchedule"
) -> None:
    """Taint a node, as Karpenter does before it evicts the node's pods."""
    with cluster.edit("nodes", "", name) as item:
        item["spec"]["taints"] = [*item["spec"].get("taints", ()), {"key": key, "effect": effect}]
