"""Compares ``risks --zone`` with the real scheduler, on kwok or on real kubelets.

A zone is taken away by a taint and by deleting its pods. The taint has a key of our own, because
Kubernetes removes the one for unreachable nodes from a node that is Ready.
"""

import json
import subprocess
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field

from chaosd.k8s.quantity import amount
from chaosd.risks.cluster import ZONE
from tests.cli.support import chaosd
from tests.contract.manifests import Json
from tests.risks.zones import placements
from tests.risks.zones.placements import FAILING, NAMESPACE, POOL, ZONES
from tests.support.waiting import until

_TAINT = "example.com/unreachable:NoSchedule"


@dataclass
class ZoneTrial:
    """Makes each of three ``nodes`` a zone. ``get`` reads a path of the cluster's API."""

    nodes: Sequence[str]
    image: str
    kubectl_path: str
    kubeconfig: str
    get: Callable[[str], Json]
    patience: float
    _old_labels: dict[str, Json] = field(default_factory=dict)
    _replicas: dict[str, int] = field(default_factory=dict)

    def run(self) -> None:
        """Take the zone away, follow the advice, and take it away again."""
        self._create()
        findings = self._forecast()
        assert self._fail_zone(self._replicas) == _pending(findings) == placements.PENDING
        assert {findings[name]["cause"] for name in ("bare", "disk")} == {"noController", "volume"}
        running = Counter(_app(pod) for pod in self._pods())
        assert (running["bare"], running["stateful"]) == (0, 2), "neither is replaced"

        patches = {name: entry["change"][0] for name, entry in findings.items() if entry["change"]}
        assert patches.keys() == placements.PATCHED
        self._kubectl("taint", "node", self.nodes[-1], f"{_TAINT}-")
        for name, patch in patches.items():
            self._kubectl("patch", "deployment", name, "-p", json.dumps(patch))
        until(lambda: all(map(self._is_rolled_out, patches)), self._describe, self.patience)
        # A rollout may leave the zone empty, and then its failure would show nothing.
        self._delete_pods(patches)
        self._settle(patches, scheduled=True)
        in_zone = {
            _app(pod) for pod in self._pods() if pod["spec"].get("nodeName") == self.nodes[-1]
        }
        assert in_zone >= patches.keys()
        assert not _pending(self._forecast()).keys() & patches.keys()
        assert self._fail_zone(patches) == {}

    def remove(self) -> None:
        """Leave the cluster as it was."""
        self._kubectl("taint", "node", self.nodes[-1], f"{_TAINT}-", check=False)
        for node, labels in self._old_labels.items():
            self._set_labels(node, {key: labels.get(key) for key in (ZONE, POOL)})
        self._kubectl("delete", "deployments,statefulsets", "--all")
        self._kubectl("delete", "namespace", NAMESPACE, "--wait=false", "--ignore-not-found")
        for pod in self.get(f"/api/v1/namespaces/{NAMESPACE}/pods")["items"]:
            if pod["metadata"].get("finalizers"):
                release = json.dumps({"metadata": {"finalizers": None}})
                self._kubectl("patch", "pod", pod["metadata"]["name"], "-p", release, check=False)
        self._kubectl("delete", "pods", "--all", "--grace-period=1", "--wait=false")
        self._kubectl("delete", "pv", placements.VOLUME, "--wait=false", "--ignore-not-found")

    def _create(self) -> None:
        memory = []
        for name, zone in zip(self.nodes, ZONES, strict=True):
            node = self.get(f"/api/v1/nodes/{name}")
            self._old_labels[name] = node["metadata"]["labels"]
            memory.append(amount(node["status"]["allocatable"]["memory"]))
            self._set_labels(name, {ZONE: zone, POOL: "true"})
        self._kubectl("create", "namespace", NAMESPACE)
        accounts = f"/api/v1/namespaces/{NAMESPACE}/serviceaccounts"
        until(lambda: self.get(accounts)["items"], accounts, self.patience)
        manifests = placements.list_manifests(self.image, max(memory))
        items = json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests})
        self._kubectl("create", "--validate=false", "-f", "-", stdin=items)
        self._replicas = {
            manifest["metadata"]["name"]: manifest["spec"].get("replicas", 1)
            for manifest in manifests
            if not manifest["kind"].startswith("PersistentVolume")
        }
        self._settle(self._replicas, scheduled=True)

    def _forecast(self) -> dict[str, Json]:
        """The findings by the name of their workload."""
        arguments = ("--zone", FAILING, "--namespace", NAMESPACE, "--output", "json")
        answer = chaosd("risks", *arguments, KUBECONFIG=self.kubeconfig)
        assert answer.code == 1, answer
        (outage,) = answer.json["forecast"]["zones"]
        return {finding["about"].rpartition("/")[2]: finding for finding in outage["findings"]}

    def _fail_zone(self, apps: Iterable[str]) -> dict[str, int]:
        """Returns how many pods of each app the scheduler finds no node for."""
        self._kubectl("taint", "node", self.nodes[-1], _TAINT)
        self._delete_pods(apps, f"--field-selector=spec.nodeName={self.nodes[-1]}")
        replaced = set(apps) - {"bare", "stateful"}
        pods = self._settle(replaced, scheduled=False)
        return dict(Counter(_app(pod) for pod in pods if _is_unschedulable(pod)))

    def _delete_pods(self, apps: Iterable[str], *options: str) -> None:
        self._kubectl("delete", "pods", "--wait=false", f"-lapp in ({','.join(apps)})", *options)

    def _settle(self, apps: Iterable[str], *, scheduled: bool) -> list[Json]:
        """Wait until all pods exist, and each runs or, unless ``scheduled``, was refused."""
        wanted = {app: self._replicas[app] for app in apps}

        def is_settled(pod: Json) -> bool:
            return pod["status"]["phase"] == "Running" or (_is_unschedulable(pod) and not scheduled)

        def read() -> list[Json] | None:
            pods = [pod for pod in self._pods() if _app(pod) in wanted and is_settled(pod)]
            return pods if Counter(map(_app, pods)) == wanted else None

        return until(read, self._describe, self.patience)

    def _is_rolled_out(self, name: str) -> bool:
        deployment = self.get(f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments/{name}")
        status = deployment["status"]
        counts = {status.get(key) for key in ("replicas", "updatedReplicas", "readyReplicas")}
        is_observed = status["observedGeneration"] == deployment["metadata"]["generation"]
        return is_observed and counts == {self._replicas[name]}

    def _pods(self) -> list[Json]:
        pods = self.get(f"/api/v1/namespaces/{NAMESPACE}/pods")["items"]
        return [pod for pod in pods if "deletionTimestamp" not in pod["metadata"]]

    def _describe(self) -> str:
        return self._kubectl("get", "pods", "--output=wide")

    def _set_labels(self, node: str, labels: Json) -> None:
        self._kubectl("patch", "node", node, "-p", json.dumps({"metadata": {"labels": labels}}))

    def _kubectl(self, *arguments: str, stdin: str = "", check: bool = True) -> str:
        command = [self.kubectl_path, "--kubeconfig", self.kubeconfig, "-n", NAMESPACE, *arguments]
        done = subprocess.run(
            command, input=stdin, capture_output=True, text=True, check=False, timeout=self.patience
        )
        assert not (check and done.returncode), (arguments, done.stderr)
        return done.stdout


def _app(pod: Json) -> str:
    return pod["metadata"]["labels"]["app"]


def _is_unschedulable(pod: Json) -> bool:
    conditions = pod["status"].get("conditions", ())
    return any(condition.get("reason") == "Unschedulable" for condition in conditions)


def _pending(findings: dict[str, Json]) -> dict[str, int]:
    return {name: finding["pending"] for name, finding in findings.items() if finding["pending"]}
