"""Compares ``blockers`` and the advice of ``risks`` with the real ``kubectl drain``.

It runs on any cluster with three nodes that it may cordon: on kwok, and on real kubelets.
"""

import json
import os
import re
import shlex
import subprocess
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from chaosd.k8s.selector import from_label_selector
from tests.cli.support import chaosd
from tests.risks.mixes import MIX, NEVER_READY, STUCK, Json, Mix
from tests.support.waiting import until

_FINALIZER = "example.com/hold"
_REFUSED_EVICTION = r"/pods/([^/]+)/eviction.*(?:429 Too Many Requests|500 Internal Server Error)"
_ANSWERED = re.compile(rf"{_REFUSED_EVICTION}|^pod/(\S+) evicted")
_REFUSED = re.compile(f"{_REFUSED_EVICTION}|cannot delete Pods|to terminate")
_LOG_LINE = re.compile(r"I\d{4} ")
_CREATE = ("create", "--validate=false", "-f", "-")
_MAX_TRIES = 10
_ENVIRON = {**os.environ, "GOGC": "off", "GOMAXPROCS": "1"}
"""Saves CPU in each of some hundred runs of kubectl."""


@dataclass
class Trial:
    """Mixes on a cluster. ``get`` reads a path of its API. Times are in seconds."""

    mixes: Sequence[Mix]
    kubectl_path: str
    kubeconfig: str
    get: Callable[[str], Json]
    patience: float
    drain_timeout: int

    def run(self) -> str:
        """Drain each node, follow all advice, and drain each node again. Returns the counts."""
        self._create()
        before = self._drain_all()
        assert 0.3 < len(before) / len(self.mixes) < 0.9, "both answers must be common"
        fixes = self._list_fixes()
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda fix: self._kubectl(*fix[0], stdin=fix[1]), fixes))
        self._settle()
        assert self._list_fixes() == [], "advice is left after all of it was followed"
        after = self._drain_all()
        unexpected = after ^ {mix.namespace for mix in self.mixes if mix.needs_person}
        left = [entry for entry in self._list_blockers() if _namespace(entry) in unexpected]
        assert not unexpected, (unexpected, left)
        return (
            f"{len(self.mixes)} mixes, {len(before)} blocked; after {len(fixes)} fixes,"
            f" {len(after)} are blocked by what has no patch: {', '.join(sorted(after))}"
        )

    def remove(self) -> None:
        """Leave the cluster as it was."""
        self._kubectl("uncordon", *self.mixes[0].nodes)
        for pod in self._list("/api/v1/pods"):
            if _FINALIZER in pod["metadata"].get("finalizers", ()):
                self._set_finalizers(pod, [])
        namespaces = [mix.namespace for mix in self.mixes]
        self._kubectl("delete", "namespace", "--wait=false", "--ignore-not-found", *namespaces)

    def _create(self) -> None:
        namespaces = [
            {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": mix.namespace}}
            for mix in self.mixes
        ]
        self._create_all(namespaces)
        accounts = "/api/v1/serviceaccounts"
        until(lambda: len(self._list(accounts)) == len(self.mixes), accounts, self.patience)
        self._create_all([manifest for mix in self.mixes for manifest in mix.manifests])
        self._settle()
        for pod in self._list("/api/v1/pods"):
            if STUCK in pod["metadata"]["labels"]:
                self._set_finalizers(pod, [_FINALIZER])
                self._kubectl("delete", *_address(pod), "--wait=false")
        self._settle()

    def _create_all(self, manifests: Sequence[Json]) -> None:
        items = json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests})
        self._kubectl(*_CREATE, stdin=items)

    def _set_finalizers(self, pod: Json, finalizers: list[str]) -> None:
        patch = json.dumps({"metadata": {"finalizers": finalizers}})
        self._kubectl("patch", *_address(pod), "--type=merge", "-p", patch)

    def _drain_all(self) -> set[str]:
        """Drain each node, which must go as ``blockers`` says. Returns the blocked mixes."""
        ever_blocked = set()
        for node in self.mixes[0].nodes:
            blockers = [entry for entry in self._list_blockers() if node in entry["nodeNames"]]
            forecast = {_namespace(entry) for entry in blockers}
            blocked = self._drain(node)
            missed = [output for mix, output in blocked.items() if mix not in forecast]
            invented = [entry for entry in blockers if _namespace(entry) not in blocked]
            assert not missed + invented, f"{node}: missed {missed}, invented {invented}"
            ever_blocked |= forecast
            self._kubectl("uncordon", node)
            self._settle()
        return ever_blocked

    def _drain(self, node: str) -> dict[str, str]:
        """Drain the pods of each mix from a node. Returns what kubectl said where it is blocked.

        A drain is blocked if it evicts nothing although all controllers have done their work.
        """
        blocked: dict[str, str] = {}
        self._kubectl("cordon", node)
        pods = self._pods_on(node)
        waiting = sorted(pods)
        for _ in range(_MAX_TRIES):
            with ThreadPoolExecutor(len(self.mixes)) as pool:
                tries = [pool.submit(self._try_drain, node, mix, pods[mix]) for mix in waiting]
            failures = {mix: done.result() for mix, done in zip(waiting, tries, strict=True)}
            self._settle(cordoned=True)
            left = self._pods_on(node)
            blocked |= {
                mix: output
                for mix, output in failures.items()
                if output and _REFUSED.search(output) and left.get(mix) == pods[mix]
            }
            waiting = [mix for mix in waiting if failures[mix] and mix in left.keys() - blocked]
            pods = left
            if not waiting:
                return blocked
        raise AssertionError(f"neither drained nor blocked: {failures}")

    def _try_drain(self, node: str, mix: str, pods: set[str]) -> str | None:
        """Run kubectl drain. Returns None if it succeeded, and otherwise what went wrong.

        It is stopped once each pod is evicted or refused, because it would retry for minutes.
        """
        command = [self.kubectl_path, "--kubeconfig", self.kubeconfig, "drain", node, "-v=6"]
        command += ["--ignore-daemonsets", f"--pod-selector={MIX}={mix}"]
        command += [f"--timeout={self.drain_timeout}s"]
        output = ""
        answered = set()
        with subprocess.Popen(
            command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=_ENVIRON
        ) as process:
            for line in process.stdout or ():
                if match := _ANSWERED.search(line):
                    answered.add(match[1] or match[2])
                if match or not _LOG_LINE.match(line):
                    output += line
                if answered >= pods and _REFUSED.search(output):
                    process.kill()
        return output if process.returncode else None

    def _pods_on(self, node: str) -> dict[str, set[str]]:
        """The names of the pods on a node by mix, without those of DaemonSets."""
        names: dict[str, set[str]] = {}
        for pod in self._list("/api/v1/pods"):
            if pod["spec"].get("nodeName") == node:
                of_mix = names.setdefault(pod["metadata"]["namespace"], set())
                if _owner(pod) != "DaemonSet":
                    of_mix.add(pod["metadata"]["name"])
        return names

    def _ask(self, command: str) -> Json:
        answer = chaosd(command, "--output", "json", KUBECONFIG=self.kubeconfig)
        assert answer.code in (0, 1), answer
        return answer.json

    def _list_blockers(self) -> list[Json]:
        blockers = self._ask("blockers")["outlook"]["blockers"]
        return [entry for entry in blockers if self._is_ours(_namespace(entry))]

    def _list_fixes(self) -> list[tuple[tuple[str, ...], str]]:
        """The arguments and input of kubectl for all advice, without repetitions."""
        findings = self._ask("risks")["findings"]
        ours = [entry for entry in findings if self._is_ours(_namespace(entry))]
        fixes = []
        for advice in (*ours, *self._list_blockers()):
            for patch in advice["change"]:
                arguments = ("patch", *_address(patch, patch["kind"]), "-p", json.dumps(patch))
                fixes.append((arguments, ""))
            fixes += [(_CREATE, json.dumps(manifest)) for manifest in advice.get("create", ())]
            if advice["run"]:
                fixes.append((tuple(shlex.split(advice["run"])[1:]), ""))
        return list(dict.fromkeys(fixes))

    def _settle(self, *, cordoned: bool = False) -> None:
        """Wait until every pod is Ready that can be, and every budget's status is up to date."""

        def list_unsettled() -> list[str]:
            pods = self._list("/api/v1/pods")
            unsettled = [pod for pod in pods if not _is_pod_settled(pod, cordoned=cordoned)]
            unsettled = unsettled or list(self._list_unsettled_controllers(pods))
            return [" ".join(_address(item, "")) + f" {item.get('status')}" for item in unsettled]

        until(lambda: not list_unsettled(), list_unsettled, self.patience)

    def _list_unsettled_controllers(self, pods: list[Json]) -> Iterator[Json]:
        live = [pod for pod in pods if "deletionTimestamp" not in pod["metadata"]]
        for plural in ("deployments", "statefulsets", "daemonsets"):
            for workload in self._list(f"/apis/apps/v1/{plural}"):
                wanted = workload["spec"].get("replicas", len(self.mixes[0].nodes))
                status = workload["status"]
                updated = status.get("updatedReplicas") or status.get("updatedNumberScheduled")
                if _is_stale(workload) or not len(_select(workload, live)) == wanted == updated:
                    yield workload
        for job in self._list("/apis/batch/v1/jobs"):
            if "startTime" not in job["status"]:  # an evicted pod's successor may take minutes
                yield job
        for autoscaler in self._list("/apis/autoscaling/v2/horizontalpodautoscalers"):
            namespace = autoscaler["metadata"]["namespace"]
            count = sum(pod["metadata"]["namespace"] == namespace for pod in live)
            if count < autoscaler["spec"]["minReplicas"]:
                yield autoscaler
        for budget in self._list("/apis/policy/v1/poddisruptionbudgets"):
            if not _is_budget_settled(budget, _select(budget, pods)):
                self._forget_replaced_pods(budget, live)
                self._refresh_if_overlapping(budget)
                yield budget

    def _refresh_if_overlapping(self, budget: Json) -> None:
        """When a pod changes, the controller updates only one of its budgets. Touch the other."""
        (mix,) = (mix for mix in self.mixes if mix.namespace == budget["metadata"]["namespace"])
        if sum(manifest["kind"] == "PodDisruptionBudget" for manifest in mix.manifests) > 1:
            annotation = f"example.com/refreshed={budget['metadata']['resourceVersion']}"
            self._kubectl("annotate", "--overwrite", *_address(budget, "pdb"), annotation)

    def _forget_replaced_pods(self, budget: Json, live: list[Json]) -> None:
        """Do what a busy controller does only after two minutes.

        If it misses the end of a StatefulSet's pod, it takes the new one for the evicted one.
        """
        disrupted = budget["status"].get("disruptedPods") or {}
        for pod in _select(budget, live):
            name = pod["metadata"]["name"]
            if name in disrupted and _is_ready(pod):
                patch = json.dumps({"status": {"disruptedPods": {name: None}}})
                flags = ("--subresource=status", "--type=merge", "-p", patch)
                self._kubectl("patch", *_address(budget, "pdb"), *flags)

    def _list(self, path: str) -> list[Json]:
        items = self.get(path)["items"]
        return [item for item in items if self._is_ours(item["metadata"]["namespace"])]

    def _is_ours(self, namespace: str) -> bool:
        return any(mix.namespace == namespace for mix in self.mixes)

    def _kubectl(self, *arguments: str, stdin: str = "") -> None:
        command = [self.kubectl_path, "--kubeconfig", self.kubeconfig, *arguments]
        done = subprocess.run(
            command, input=stdin, capture_output=True, text=True, check=False, env=_ENVIRON
        )
        assert done.returncode == 0, (arguments, done.stderr)


def _address(item: Json, kind: str = "pod") -> tuple[str, ...]:
    return ("-n", item["metadata"]["namespace"], f"{kind}/{item['metadata']['name']}")


def _namespace(advice: Json) -> str:
    return (advice.get("workload") or advice["about"]).partition("/")[0]


def _owner(pod: Json) -> str | None:
    return next((owner["kind"] for owner in pod["metadata"].get("ownerReferences", ())), None)


def _select(item: Json, pods: list[Json]) -> list[Json]:
    selector = from_label_selector(item["spec"]["selector"])
    assert selector is not None
    return [
        pod
        for pod in pods
        if pod["metadata"]["namespace"] == item["metadata"]["namespace"]
        and selector.matches(pod["metadata"]["labels"])
    ]


def _is_stale(item: Json) -> bool:
    return item["status"].get("observedGeneration") != item["metadata"]["generation"]


def _condition(item: Json, kind: str) -> Json:
    conditions = item["status"].get("conditions") or ()
    return next((condition for condition in conditions if condition["type"] == kind), {})


def _is_ready(pod: Json) -> bool:
    is_deleting = "deletionTimestamp" in pod["metadata"]
    return _condition(pod, "Ready").get("status") == "True" and not is_deleting


def _is_pod_settled(pod: Json, *, cordoned: bool) -> bool:
    metadata = pod["metadata"]
    if "deletionTimestamp" in metadata:
        is_held = _FINALIZER in metadata.get("finalizers", ())
        return is_held and metadata["deletionGracePeriodSeconds"] == 0
    if "nodeName" not in pod["spec"]:
        return cordoned and _condition(pod, "PodScheduled").get("reason") == "Unschedulable"
    if _owner(pod) == "Job" and "endless" not in metadata["labels"]:
        return pod["status"]["phase"] == "Succeeded" and not metadata.get("finalizers")
    if NEVER_READY in metadata["labels"]:
        return pod["status"]["phase"] == "Running" or "readinessGates" not in pod["spec"]
    return _is_ready(pod)


def _is_budget_settled(budget: Json, pods: list[Json]) -> bool:
    spec = budget["spec"]
    has_failed = _condition(budget, "DisruptionAllowed").get("reason") == "SyncFailed"
    needs_scale = not isinstance(spec.get("minAvailable"), int)
    if needs_scale and any(_owner(pod) in ("Job", "DaemonSet") for pod in pods):
        return has_failed
    if has_failed or _is_stale(budget) or budget["status"].get("disruptedPods"):
        return False
    return budget["status"]["currentHealthy"] == sum(map(_is_ready, pods))
