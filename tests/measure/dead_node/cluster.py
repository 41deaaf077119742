"""A sandbox in which a rebooted node dies silently: its pods stay Ready for a while."""

from contextlib import suppress
from datetime import timedelta

from chaosd.evidence.assessment import assess_intent
from chaosd.sandbox.listener import Listener
from chaosd.sandbox.objects import for_status, is_ready, labels_of, set_condition
from chaosd.sandbox.pods import REBOOT, Kubelet
from chaosd.sandbox.scenarios import HTTP
from chaosd.sandbox.server import HttpPods
from tests.measure.kills import PATH, PROBED, Kills
from tests.support import scenarios

NODE = "node-0"
NOTICE = timedelta(seconds=12)
# Some workloads have all their pods on the node.
POLICY = (
    "target: node, action: reboot, pdb: bypass, node: {allowOutage: true}, select: {minAge: 0s}"
)


class DyingPods(HttpPods):
    """After the death, a pod labeled ``fails`` answers 502 to every second request.

    With ``for-good`` it never stops. With ``while-down`` it does when the node is back. With
    ``its-probe``, a pod on node-1 answers, but isn't Ready for the first three seconds.
    """

    died_at = None
    is_down = False

    def _reboot(self, node, now):
        self.died_at, self.is_down = now, True
        for pod in self._cluster.pods_on(NODE):
            self._end_processes(pod, now)
        for pod in self._cluster.pods_on("node-1"):
            if labels_of(pod).get("fails") == "its-probe":
                self._due[pod["metadata"]["uid"]]["ready"] = now + timedelta(seconds=3)
                self._set_ready(pod, False, now)
        self._due_time(node, REBOOT, now, self._timings.reboot)
        with self._cluster.edit("nodes", "", NODE) as item:  # so that it is reconciled
            item["metadata"]["annotations"]["died"] = "true"

    def reconcile_node(self, node, now):
        if not self.is_down or node["metadata"]["name"] != NODE:
            return None
        due = super().reconcile_node(node, now)
        self.is_down = due is not None
        if self.is_down and now < self.died_at + NOTICE:
            return min(due, self.died_at + NOTICE)
        if self.is_down and is_ready(node):
            silent = for_status(node)
            set_condition(silent, "Ready", "Unknown", now, reason="NodeStatusUnknown")
            self._cluster.put("nodes", silent)
        return due

    def run(self, pod, node, now):
        is_dead = self.is_down and node["metadata"]["name"] == NODE
        return None if is_dead else super().run(pod, node, now)

    def ready(self, pod):
        turns = iter(range(10**9))

        def serve(connection):
            with suppress(OSError):
                fails = {"for-good": self.died_at, "while-down": self.is_down}
                is_broken = fails.get(labels_of(pod).get("fails"))
                if request := connection.recv(4096):
                    status = (
                        502 if is_broken and b"/ready" not in request and next(turns) % 2 else 200
                    )
                    connection.sendall(b"HTTP/1.1 %d X\r\nContent-Length: 0\r\n\r\n" % status)

        address = self._server_address(pod)
        if address and address not in self._listeners:
            self._listeners[address] = Listener(address, serve)
            self._proxy.update_ports()
        return Kubelet.ready(self, pod)


def add(cluster, name, nodes, *, namespace="shop", notes=PATH, labels=None, opt_in=True):
    """Add a Deployment with a Service, and a pod on each of these nodes, given by number."""
    options = {"opt_in": True} if opt_in else {}
    container = {"ports": [HTTP], **PROBED}
    scenarios.deployment(cluster, namespace, name, len(nodes), container=container, **options)
    scenarios.service(cluster, namespace, name)
    with cluster.edit("deployments.apps", namespace, name) as deployment:
        deployment["metadata"].setdefault("annotations", {}).update(notes)
        deployment["spec"]["template"]["metadata"]["labels"].update(labels or {})
    scenarios.settle(cluster)
    pods = [pod for pod in cluster.all("pods", namespace) if labels_of(pod)["app"] == name]
    for pod, number in zip(pods, nodes, strict=True):
        with cluster.edit("pods", namespace, pod["metadata"]["name"]) as item:
            item["spec"]["nodeName"] = f"node-{number}"


def kill_node(folder, fill, *, away=20):
    """Let the node die for so many seconds, and return the intent with its measurements."""

    def with_node(cluster):
        with cluster.edit("nodes", "", NODE) as node:
            node["metadata"]["labels"]["chaosd.io/enabled"] = "true"
            node["metadata"].setdefault("annotations", {})[REBOOT] = str(away)
        fill(cluster)

    def run(attempt):
        kills = Kills(folder / str(attempt), with_node, POLICY, kubelet=DyingPods)
        with kills.site, kills.daemon:
            kills.next()
            return kills.site.until(lambda: [it for it in kills.site.intents() if it.verdict])[0]

    for attempt in range(4):  # a busy machine may spoil a measurement, and the check then says so
        intent = run(attempt)
        if not any(check.was_slow for check in intent.shown.checks.values()):
            break
    return intent


def outcomes(intent):
    """The outcome of each workload that lost a pod, by its name."""
    assessed = assess_intent(intent).workloads
    return {
        name.split("/")[2]: assessed[name].outcome for name in assessed if name != intent.workload
    }
