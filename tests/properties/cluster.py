"""What Kubernetes, Prometheus and the freeze's helper report of a case."""

import math
import re
from collections.abc import Iterator
from typing import Any

from tests.outputs.stories import after
from tests.properties.cases import HOLD, PORTS, READY_PATH, SIDE_PORT, Burst
from tests.properties.network import OWN_PATH, SERVICE_IP, address_of
from tests.properties.world import BEGINS, REPLICAS, SUCCESSOR, VICTIM, World

type Json = dict[str, Any]
_LONG_AGO = after(-86_400)
_FIRST_CALLER = 10
_REQUESTS_PER_SECOND = 20
_SOCKETS = {
    "lets go": {"sends": 2, "lastSent": 4, "closed": 6},
    "redials": {"sends": 2, "lastSent": 4, "closed": 6, "queuedUntil": HOLD - 1},
    "waits": {"sends": 2, "lastSent": 4},
    "keeps sending": {"sends": HOLD // 2, "lastSent": HOLD - 1},
}


def _metadata(name: str, app: str = "web", owner: tuple[str, str] | None = None) -> Json:
    labels = {"app": app, "pod-template-hash": "7f9c"}
    if not app.startswith("not-"):
        labels["chaosd.io/enabled"] = "true"
    metadata = {"name": name, "namespace": "shop", "uid": f"uid-{name}", "labels": labels}
    if owner:
        reference = {"apiVersion": "apps/v1", "kind": owner[0], "name": owner[1]}
        metadata["ownerReferences"] = [reference | {"uid": f"uid-{owner[1]}", "controller": True}]
    return metadata | {"resourceVersion": "7", "generation": 1, "creationTimestamp": _LONG_AGO}


def _probe(kind: str, port: int, protocol: str) -> Json:
    get = {"port": port, "scheme": "HTTPS" if protocol == "https" else "HTTP"}
    command = {"exec": {"command": ["check"]}}
    requests = {"grpc": {"grpc": {"port": port}}, "tcp": command}
    handlers = {
        "request": requests.get(protocol, {"httpGet": get | {"path": READY_PATH}}),
        "own": {"httpGet": get | {"path": OWN_PATH}},
        "live": {"httpGet": get | {"path": "/live"}},
        "side": {"httpGet": {"port": SIDE_PORT, "path": "/metrics"}},
        "tcp": {"tcpSocket": {"port": port}},
        "exec": command,
    }
    return handlers[kind] | {"periodSeconds": 30 if kind == "live" else 1}


def _container(world: World, part: str) -> Json:
    pod, name = world.case.pod, world.case.names[part]
    container: Json = {"name": name.container, "image": f"example.com/{name.image}:1"}
    if transport := pod.helper_port if part == "helper" else "TCP":
        port = {"containerPort": PORTS[part], "name": name.port, "protocol": transport}
        container["ports"] = [port]
    if kind := {"app": pod.probe, "proxy": pod.proxy_probe, "helper": pod.helper_probe}[part]:
        container["readinessProbe"] = _probe(kind, PORTS[part], pod.protocol)
    if part == "app" and pod.runs_jobs:
        container["command"] = ["bundle", "exec", "sidekiq"]
    if part == "app" and pod.has_http_liveness:
        container["livenessProbe"] = _probe("live", PORTS[part], pod.protocol)
    if seconds := world.sleep_of(part):
        container["lifecycle"] = {"preStop": {"sleep": {"seconds": seconds}}}
    return container


class Cluster:
    """The objects of the namespace ``shop``: the Deployment ``web``, and its callers."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._case = case = world.case
        self._containers = [_container(world, part) for part in case.pod.parts]
        self._port = {"name": case.names[case.pod.listener].port, "protocol": "TCP"}
        self._callers = {
            number: f"{caller.who.replace(' ', '-')}-{number}"
            for number, caller in enumerate(case.callers, _FIRST_CALLER)
            if caller.who.endswith("opted in")
        }

    def list(self, plural: str, at: float) -> list[Json]:
        """List the objects of one resource as they are at that time."""
        match plural:
            case "namespaces":
                return [{"metadata": _metadata("shop") | {"namespace": "", "labels": {}}}]
            case "pods":
                pods = dict.fromkeys(self._world.list_pods(at), "web") | self._callers
                return [self._pod(number, app, at) for number, app in pods.items()]
            case "deployments" | "replicasets":
                return [self._owner(plural, app, at) for app in ("web", *self._callers.values())]
            case "services" if self._case.pod.has_service:
                ports = [self._port | {"port": 80, "targetPort": PORTS[self._case.pod.listener]}]
                spec = {"clusterIP": SERVICE_IP, "selector": {"app": "web"}, "ports": ports}
                return [{"metadata": _metadata("web"), "spec": spec}]
            case "endpointslices" if self._case.pod.has_service:
                return [self._slice(at)]
        return []

    def _owner(self, plural: str, app: str, at: float) -> Json:
        replicas = REPLICAS - (self._case.is_scaled_down and at >= 0.3)
        generation = 1 + REPLICAS - replicas
        metadata = _metadata(app, app)
        if plural == "replicasets":
            metadata = _metadata(f"{app}-7f9c", app, ("Deployment", app))
        elif path := self._case.pod.check_path:
            metadata["annotations"] = {"chaosd.io/check-path": path}
        labels = {"labels": metadata["labels"]}
        template = {"metadata": labels, "spec": {"containers": self._containers}}
        selector = {"matchLabels": {"app": app}}
        counts = ("replicas", "readyReplicas", "updatedReplicas", "availableReplicas")
        return {
            "metadata": metadata | {"generation": generation},
            "spec": {"replicas": replicas, "selector": selector, "template": template},
            "status": dict.fromkeys(counts, replicas) | {"observedGeneration": generation},
        }

    def _pod(self, number: int, app: str, at: float) -> Json:
        pod, containers = self._case.pod, self._containers
        metadata = _metadata(f"{app}-7f9c-{number}", app, ("ReplicaSet", f"{app}-7f9c"))
        annotations = metadata["annotations"] = {}
        if pod.is_annotated:
            name = self._case.names["app"].container
            annotations["kubectl.kubernetes.io/default-container"] = name
        if pod.mesh == "ambient":
            annotations["ambient.istio.io/redirection"] = "enabled"
        elif pod.mesh:
            containers = [{"name": pod.mesh, "image": "example.com/mesh:1"}, *containers]
        if self._world.is_stopping(number, at):
            metadata |= {"deletionTimestamp": after(30), "deletionGracePeriodSeconds": 30}
        if number == SUCCESSOR:
            metadata["creationTimestamp"] = after(0)
        ready = {"type": "Ready", "status": str(self._world.is_ready(number, at))}
        status = {
            "phase": "Running",
            "podIP": address_of(number),
            "conditions": [ready | {"lastTransitionTime": _LONG_AGO}],
            "containerStatuses": [self._status(number, each["name"], at) for each in containers],
        }
        spec = {"nodeName": f"n{number}", "containers": containers}
        return {"metadata": metadata, "spec": spec, "status": status}

    def _status(self, number: int, name: str, at: float) -> Json:
        case, world = self._case, self._world
        status = {"name": name, "containerID": f"containerd://{name}", "ready": True}
        is_hit = number == VICTIM and world.hit and name == case.names[world.hit].container
        if not (is_hit and case.action == "crash" and at >= 0.6):
            return status | {"state": {"running": {"startedAt": _LONG_AGO}}}
        ended = {"terminated": {"exitCode": 137, "finishedAt": after(BEGINS)}}
        running = {"running": {"startedAt": after(0.6)}}
        status |= {"containerID": "containerd://new", "ready": world.is_ready(number, at)}
        return status | {"restartCount": 1, "state": running, "lastState": ended}

    def _slice(self, at: float) -> Json:
        return {
            "metadata": _metadata("web-1") | {"labels": {"kubernetes.io/service-name": "web"}},
            "addressType": "IPv4",
            "ports": [self._port | {"port": PORTS[self._case.pod.listener]}],
            "endpoints": [*self._endpoints(at)],
        }

    def _endpoints(self, at: float) -> Iterator[Json]:
        for number in self._world.list_pods(at):
            name, ready = f"web-7f9c-{number}", self._world.is_ready(number, at)
            is_stopping = self._world.is_stopping(number, at)
            yield {
                "addresses": [address_of(number)],
                "conditions": {"ready": ready, "serving": ready, "terminating": is_stopping},
                "targetRef": {"kind": "Pod", "name": name, "uid": f"uid-{name}"},
            }


def report_sockets(world: World) -> Json:
    """Write the report of a freeze's helper."""
    case = world.case
    peers = [
        {
            "address": address_of(1 if caller.who == "sibling" else number),
            "port": SIDE_PORT if caller.is_at_side_port else PORTS[case.pod.listener],
            "firstSent": 1,
        }
        | _SOCKETS[caller.conduct]
        for number, caller in enumerate(case.callers, _FIRST_CALLER)
        if world.is_unread(caller)
    ]
    return {"sockets": {"until": HOLD - 1, "longestGap": 2, "peers": peers}}


def answer_query(errors: Burst, promql: str, at: float) -> dict[str, object]:
    """Answer as a Prometheus that scrapes ingress-nginx every 5 s. Its time is 0 at the kill."""
    is_ours = 'requests{exported_namespace="shop",exported_service="web"' in promql
    if span := re.search(r"\[(\d+)s:5s\]$", promql):
        since, until = -math.inf, math.inf
        if "status=~" in promql:
            since, until = errors.start, errors.start + errors.seconds
        ends = range(math.floor(at / 5) * 5, round(at) - int(span[1]), -5)
        seconds = ((end, max(0.0, min(end, until) - max(end - 5, since))) for end in ends)
        values = [[end, str(each * _REQUESTS_PER_SECOND)] for end, each in seconds]
        return {"resultType": "matrix", "result": [{"values": values}]}
    value = None
    if promql == "vector(time())":
        value = at
    elif promql == "count(nginx_ingress_controller_requests{})":
        value = 1
    elif is_ours and promql.startswith("max(count_over_time("):
        value = 48
    return {"resultType": "vector", "result": [{"value": [at, str(value)]}] if value else []}
