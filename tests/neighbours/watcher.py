"""The truth about pods and nodes, from the API server's watches. It shares no code with chaosd.

Changes are ordered by their revision: the resourceVersion, which one etcd counts for all kinds.
"""

import http.client
import json
import math
import ssl
import threading
import time
import urllib.request
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

type Json = dict[str, Any]


@dataclass
class Pod:
    """One pod. ``left_at`` is the revision at which its deletion began."""

    namespace: str
    name: str
    app: str
    is_daemon: bool
    node: str | None = None
    address: str | None = None
    is_ready: bool = False
    is_gone: bool = False
    placed_at: float = math.inf
    left_at: float = math.inf

    @property
    def workload(self) -> str:
        return f"{self.namespace}/Deployment/{self.app}"

    @property
    def has_left(self) -> bool:
        return self.left_at < math.inf


@dataclass
class Taint:
    """One taint of a node, with the revisions at which it came and went."""

    node: str
    key: str
    effect: str
    added_at: float
    removed_at: float = math.inf

    @property
    def is_removed(self) -> bool:
        return self.removed_at < math.inf


@dataclass
class Service:
    """The Service of one app. Each outage is a list of its start and, once it is over, its end."""

    address: str
    is_up: bool = False
    outages: list[list[float]] = field(default_factory=list)


class Watcher:
    """Follows a cluster until its API server ends."""

    def __init__(self, url: str, token: str, ca: Path) -> None:
        self.timeline: list[tuple[float, str]] = []
        self._pods: dict[str, Pod] = {}
        self._nodes: dict[str, bool] = {}
        self._taints: list[Taint] = []
        self._services: dict[tuple[str, str], Service] = {}
        self._lock = threading.RLock()
        self._threads: list[threading.Thread] = []
        self._url, self._headers = url, {"Authorization": f"Bearer {token}"}
        self._tls = ssl.create_default_context(cafile=ca)

    def start(self) -> None:
        handlers = {"pods": self._see_pod, "nodes": self._see_node, "services": self._see_service}
        for kind, handler in handlers.items():
            url = f"{self._url}/api/v1/{kind}?watch=1&timeoutSeconds=3600"
            request = urllib.request.Request(url, headers=self._headers)
            stream = urllib.request.urlopen(request, context=self._tls)
            thread = threading.Thread(target=self._follow, args=(stream, handler), daemon=True)
            self._threads.append(thread)
            thread.start()

    def is_watching(self) -> bool:
        return all(thread.is_alive() for thread in self._threads)

    def pods(self, app: str | None = None, node: str | None = None) -> list[Pod]:
        """All pods that there ever were, or those of an app or a node."""
        with self._lock:
            pods = list(self._pods.values())
        return [pod for pod in pods if app in (None, pod.app) and node in (None, pod.node)]

    def ready(self, app: str | None = None, node: str | None = None) -> list[Pod]:
        return [pod for pod in self.pods(app, node) if pod.is_ready]

    def nodes(self) -> list[str]:
        """The nodes that exist and are Ready."""
        with self._lock:
            return sorted(name for name, is_ready in self._nodes.items() if is_ready)

    def is_gone(self, node: str) -> bool:
        return node not in self._nodes

    def taint(self, node: str, key: str) -> Taint | None:
        """The latest taint with this key that the node has, or had."""
        with self._lock:
            return next((t for t in self._taints[::-1] if (t.node, t.key) == (node, key)), None)

    def left_during(self, taint: Taint) -> list[Pod]:
        """The pods that left a node while it had a taint, except those of DaemonSets."""
        pods = [pod for pod in self.pods(node=taint.node) if not pod.is_daemon]
        return [pod for pod in pods if taint.added_at < pod.left_at < taint.removed_at]

    def outages(self) -> dict[str, float]:
        """The longest time in seconds that an app had no Ready pod, for the apps that had none."""
        with self._lock:
            return {
                app: max([*span, time.time()][1] - span[0] for span in service.outages)
                for (_, app), service in self._services.items()
                if service.outages
            }

    def addresses(self) -> tuple[set[str], set[str]]:
        """The addresses of Services with a Ready pod, and those of pods that still run."""
        with self._lock:
            services = {service.address for service in self._services.values() if service.is_up}
            return services, {pod.address for pod in self.pods() if pod.address and not pod.is_gone}

    def _follow(self, stream: Any, handler: Callable[[Json, bool], None]) -> None:
        with stream, suppress(OSError, http.client.HTTPException):
            for line in stream:
                event = json.loads(line)
                assert event["type"] != "ERROR", event
                with self._lock:
                    handler(event["object"], event["type"] == "DELETED")
                    self._update_services()

    def _see_pod(self, item: Json, is_gone: bool) -> None:
        meta, revision = item["metadata"], int(item["metadata"]["resourceVersion"])
        is_daemon = any(owner["kind"] == "DaemonSet" for owner in meta.get("ownerReferences", ()))
        new = Pod(meta["namespace"], meta["name"], meta["labels"]["app"], is_daemon)
        pod = self._pods.setdefault(meta["uid"], new)
        name = f"{pod.namespace}/{pod.name}"
        if pod.node is None and (node := item["spec"].get("nodeName")):
            pod.node, pod.placed_at = node, revision
        if not pod.has_left and (is_gone or "deletionTimestamp" in meta):
            pod.left_at = revision
            self._note(f"{name} leaves {pod.node}")
        is_ready = _is_ready(item) and not pod.has_left
        if is_ready and not pod.is_ready:
            self._note(f"{name} is Ready on {pod.node}")
        pod.is_ready, pod.is_gone, pod.address = is_ready, is_gone, item["status"].get("podIP")

    def _see_node(self, item: Json, is_gone: bool) -> None:
        node, revision = item["metadata"]["name"], int(item["metadata"]["resourceVersion"])
        self._nodes[node] = _is_ready(item)
        taints = {(taint["key"], taint["effect"]) for taint in item["spec"].get("taints", ())}
        if is_gone:
            taints.clear()
            del self._nodes[node]
            self._note(f"{node} is gone")
        known = {(t.key, t.effect): t for t in self._taints if t.node == node and not t.is_removed}
        for key, effect in taints - known.keys():
            self._taints.append(Taint(node, key, effect, revision))
            self._note(f"{node} gets the taint {key}:{effect}")
        for key, effect in known.keys() - taints:
            known[key, effect].removed_at = revision
            self._note(f"{node} loses the taint {key}:{effect}")

    def _see_service(self, item: Json, is_gone: bool) -> None:
        if app := item["spec"].get("selector", {}).get("app"):
            key = item["metadata"]["namespace"], app
            self._services.setdefault(key, Service(item["spec"]["clusterIP"]))

    def _update_services(self) -> None:
        serving = {(pod.namespace, pod.app) for pod in self.ready()}
        for key, service in self._services.items():
            if service.is_up and key not in serving:
                service.outages.append([time.time()])
                self._note(f"{key[1]} is DOWN")
            elif not service.is_up and key in serving and service.outages:
                service.outages[-1].append(time.time())
                self._note(f"{key[1]} is up again")
            service.is_up = key in serving

    def _note(self, text: str) -> None:
        self.timeline.append((time.time(), text))


def _is_ready(item: Json) -> bool:
    conditions = item["status"].get("conditions", ())
    return any((each["type"], each["status"]) == ("Ready", "True") for each in conditions)
