"""How much of a fleet config/nodes.yaml can drain, after four weeks of config/fleet.yaml.

Run ``python -m tools.fleet.drains [SEED]``. Each node is really drained, in a copy of the same
cluster. The figures come from that cluster, and not from chaosd's records.
"""

import multiprocessing
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path
from typing import override

import yaml

from chaosd.sandbox import scenarios
from chaosd.sandbox.cluster import Change, Cluster
from chaosd.sandbox.objects import Json, is_deleting, is_ready, labels_of
from chaosd.schedule.times import Slot
from tests.support.scenes.helper_side import HELPERS
from tools.fleet.manifests import install
from tools.fleet.services import FULL_SIZE, Volume, deal
from tools.fleet.simulation import Fleet, load_file, read_live_file

_FILE = Path(__file__).parents[2] / "config/nodes.yaml"
_OPT_IN = {"chaosd.io/enabled": "true"}
_PODS_PER_NODE = 19
_REPLICAS = {1: 135, 2: 100, 3: 45, 5: 20}
_VOLUMES = {
    Volume.EMPTY_DIR: 180,
    Volume.READ_ONLY_HOST_PATH: 20,
    Volume.WRITABLE_HOST_PATH: 5,
    None: 95,
}
_DAYS = 29
"""Four weeks and a Monday, because the file drains on Tuesdays."""
_OBSERVE_EVERY = 30


@dataclass(frozen=True)
class Drained:
    """Of a node's ``pods``, so many ``moved``. ``outages`` counts lost last Ready pods."""

    pods: int
    moved: int
    outages: int


class MixedFleet(Fleet):
    """A fleet with single pods and local volumes, where one namespace in ``one_in`` opted in."""

    def __init__(self, size: int = FULL_SIZE, *, seed: int = 0, one_in: int = 1) -> None:
        self._one_in = one_in
        self.outages = 0
        super().__init__(size, seed=seed)
        self.nodes = [name for _, name in self.cluster.keys("nodes")]

    @override
    def _fill(self, cluster: Cluster) -> None:
        services = self.services.values()
        replicas = deal(_REPLICAS, len(services), self._random)
        volumes = deal(_VOLUMES, len(services), self._random)
        scenarios.namespace(cluster, HELPERS)
        for number in range(len(cluster.keys("nodes")), sum(replicas) // _PODS_PER_NODE):
            scenarios.node(cluster, f"node-{number}", zone=f"zone-{number % 3}")
        for service, count, volume in zip(services, replicas, volumes, strict=True):
            service.replicas, service.volume = count, volume
            install(cluster, service, opt_in=None)
        for _, name in list(cluster.keys("nodes")):
            _label(cluster, "nodes", name, _OPT_IN | {"pool": "spot"})
        for name in sorted({service.namespace for service in services})[:: self._one_in]:
            _label(cluster, "namespaces", name, _OPT_IN)

    def prepare_drains(self) -> None:
        """Go on from midnight to ten o'clock, and begin to watch for outages."""
        self._wait_until(self.scene.now() + timedelta(hours=10))
        self._daemon.context.instruments.kill_meter = None  # it has no script for a drain
        self.cluster.subscribe(self._note_outage)

    def add_drain_policy(self, *, is_partial: bool = True) -> None:
        """Add the policy of config/nodes.yaml, or a full drain despite emptyDirs and outages."""
        (policy,) = yaml.safe_load(_FILE.read_text(encoding="utf-8"))["policies"]
        if not is_partial:
            policy["node"] |= {"partial": False, "emptyDir": True, "allowOutage": True}
            policy |= {"spareFailed": False, "cooldown": "0s"}
        document = yaml.safe_load(read_live_file())
        document["policies"].append(policy)
        text = yaml.safe_dump(document)
        self.scene.file.write(load_file(text), str(policy))
        self._daemon.step("reload")

    def drain(self, node: str) -> Drained:
        """Ask for the drain of a node, and let it finish."""
        context = self._daemon.context
        before = self._pods_on(node)
        self.outages = 0
        self._daemon.process.timetable.attempts.run_slot(
            Slot("drain", f"Node/{node}", self.scene.now())
        )
        give_up_at = self.scene.now() + timedelta(hours=1)
        while context.open_intents() and self.scene.now() < give_up_at:
            self._daemon.step("observe")
            self._wait_until(context.after(_OBSERVE_EVERY))
        if problem := self.log.failures or context.open_intents():
            raise RuntimeError(f"the drain of {node} went wrong: {problem}")
        return Drained(len(before), len(before - self._pods_on(node)), self.outages)

    def _pods_on(self, node: str) -> set[str]:
        pods = self.cluster.all("pods")
        return {pod["metadata"]["uid"] for pod in pods if pod["spec"].get("nodeName") == node}

    def _note_outage(self, change: Change) -> None:
        if change.resource != "pods" or not change.old:
            return
        if _is_serving(change.old) and not _is_serving(change.new):
            pods = self.cluster.all("pods", change.key[0])
            app = labels_of(change.old).get("app")
            siblings = (pod for pod in pods if labels_of(pod).get("app") == app)
            self.outages += not any(map(_is_serving, siblings))


def _is_serving(pod: Json | None) -> bool:
    return pod is not None and is_ready(pod) and not is_deleting(pod)


def _label(cluster: Cluster, resource: str, name: str, labels: dict[str, str]) -> None:
    with cluster.edit(resource, "", name) as item:
        item["metadata"].setdefault("labels", {}).update(labels)


def _drain_in_copy(fleet: MixedFleet, node: str) -> Drained:
    """Drain in a forked process, so that this drain's cooldowns and limits affect no other."""
    forking = multiprocessing.get_context("fork")
    results: multiprocessing.SimpleQueue[Drained] = forking.SimpleQueue()
    child = forking.Process(target=lambda: results.put(fleet.drain(node)))
    child.start()
    child.join()
    if child.exitcode:
        raise RuntimeError(f"the drain of {node} failed")
    return results.get()


def _measure(seed: int) -> Iterator[tuple[str, list[Drained]]]:
    for one_in, share in ((1, "all"), (5, "a fifth")):
        fleet = MixedFleet(seed=seed, one_in=one_in)
        fleet.play(_DAYS)
        fleet.prepare_drains()
        for kind in ("partial", "full") if one_in == 1 else ("partial",):
            fleet.add_drain_policy(is_partial=kind == "partial")
            yield f"{kind}, {share} opted in", [_drain_in_copy(fleet, node) for node in fleet.nodes]


def main(seed: int = 0) -> None:
    """Print one line for each kind of drain."""
    for title, drains in _measure(seed):
        moved, pods = sum(drain.moved for drain in drains), sum(drain.pods for drain in drains)
        sys.stdout.write(
            f"{title}: {sum(drain.moved > 0 for drain in drains)} of {len(drains)} nodes drained,"
            f" {moved} of {pods} pods moved ({moved / pods:.0%}),"
            f" {sum(drain.outages for drain in drains)} workloads lost their last Ready pod\n"
        )


if __name__ == "__main__":
    main(*map(int, sys.argv[1:2]))
