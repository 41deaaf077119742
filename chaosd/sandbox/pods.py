"""The simulated kubelets: they start, restart and stop pods, and reboot machines.

Nothing runs inside a pod, so they also imitate the program of chaosd's helper pods.
"""

import random
from collections import defaultdict
from dataclasses import dataclass
from datetime import datetime, timedelta

from chaosd.sandbox.annotations import seconds_of
from chaosd.sandbox.capacity import find_shortage
from chaosd.sandbox.cluster import Change, Cluster
from chaosd.sandbox.crashes import Crash, next_back_off
from chaosd.sandbox.cut_helpers import run_cut
from chaosd.sandbox.freeze_helpers import (
    EXIT_GONE,
    EXIT_REFUSED,
    HELPER,
    Order,
    exit_helper,
    order_of,
    run_freeze,
    run_thaw,
)
from chaosd.sandbox.health import Health
from chaosd.sandbox.objects import (
    Json,
    annotations_of,
    controller_of,
    field,
    for_status,
    is_deleting,
    is_finished,
    is_ready,
    key_of,
    labels_of,
    set_condition,
    stamp,
)
from chaosd.sandbox.scheduler import choose_node
from chaosd.sandbox.statuses import (
    container_status,
    finish,
    mark_exited,
    restarted,
    set_readiness,
    set_ready_conditions,
)
from chaosd.sandbox.termination import SIGKILLED, failing_probe_seconds, plan_termination
from chaosd.sandbox.writes import DeleteOptions, delete_pod

SCHEDULE = "sandbox.chaosd.io/schedule-seconds"
"""Seconds from a pod's creation until it is bound to a node."""
START = "sandbox.chaosd.io/start-seconds"
"""From being scheduled to Ready."""
STOP = "sandbox.chaosd.io/stop-seconds"
"""From SIGTERM to the exit of its containers, unless SIGKILL comes first."""
RUN = "sandbox.chaosd.io/run-seconds"
"""How long a Job's pod runs before it succeeds. Without it, the pod never ends."""
ON_SIGTERM = "sandbox.chaosd.io/on-sigterm"
""" "ignore" serves until SIGKILL (exit code 137); "die" ends at once (143). Else: exit code 0."""
REBOOT = "sandbox.chaosd.io/reboot-seconds"
"""On a node: from the restart of its machine to Ready."""
NEVER_READY = "sandbox.chaosd.io/never-ready"
""" "true" keeps a pod unready, also one that runs already."""
IMAGE_MISSING = "sandbox.chaosd.io/image-missing"
""" "true" keeps a pod from starting: its image is not found. One that runs goes on."""
LISTEN_AFTER = "sandbox.chaosd.io/listen-after-seconds"
"""For this long after it is Ready, a pod refuses connections."""
WARM_UP = "sandbox.chaosd.io/warm-up-seconds"
"""For this long after it begins to listen, a pod answers 503, except on its probes' paths."""
UNREADY_ON_SHUTDOWN = "sandbox.chaosd.io/unready-on-shutdown"
""" "true": once a pod is deleted, the path of its readiness probe answers 503."""
_CRITICAL_PRIORITY = 2_000_000_000

type Span = tuple[float, float]


@dataclass(frozen=True, slots=True)
class Timings:
    """Seconds, each drawn evenly from [low, high]."""

    schedule: Span = (0.05, 0.3)
    start: Span = (2.0, 5.0)
    stop: Span = (0.5, 2.0)
    reboot: Span = (8.0, 15.0)
    proxy: Span = (0.1, 0.6)
    """From a change of an EndpointSlice to kube-proxy's new rules."""

    @property
    def notice(self) -> Span:
        """How long a kubelet takes to notice that a container has exited.

        Real ones take up to a second. It is never longer than the time that pods take to stop.
        """
        return min(0.3, self.stop[0]), min(0.9, self.stop[1])

    @classmethod
    def instant(cls) -> Timings:
        """Everything takes no time."""
        return cls(schedule=(0, 0), start=(0, 0), stop=(0, 0), reboot=(0, 0), proxy=(0, 0))


def pick(rng: random.Random, item: Json, annotation: str, span: Span) -> timedelta:
    """The duration in the object's annotation, or a random one from the span."""
    # Always drawn, so that an annotation doesn't shift the draws of other objects.
    drawn = rng.uniform(*span)
    annotated = seconds_of(item, annotation)
    return timedelta(seconds=drawn if annotated is None else annotated)


class Kubelet:
    """Simulates the scheduler, every node's kubelet, and the node controller for unready nodes.

    A subclass can run real processes in pods by overriding `address`, `ready`, `run` and `kill`.
    They are called while the cluster is locked, so they must not block.
    """

    def __init__(self, cluster: Cluster, timings: Timings) -> None:
        self._cluster = cluster
        self._timings = timings
        self._rng = random.Random(f"controllers/{cluster.seed}")
        self._due: dict[str, dict[str, datetime]] = defaultdict(dict)
        """When each step that takes time is over, by the UID of a pod or node."""
        self._crashes: dict[str, dict[str, Crash]] = defaultdict(dict)
        """The last crash of each container, by its pod's UID and its name."""
        self._dead: dict[str, set[str]] = defaultdict(set)
        """The containers that have crashed and not been restarted yet, by their pod's UID."""
        self.health = Health(cluster)

    def observe(self, change: Change) -> None:
        """When a pod is removed, kill its process and forget its timers."""
        if change.resource == "pods" and change.new is None and change.old is not None:
            self._end_processes(change.old, change.at)
            self.health.forget(change.old)
            self._signal_removed_helper(change.old, change.at)
            for by_uid in (self._due, self._crashes, self._dead):
                by_uid.pop(change.old["metadata"]["uid"], None)

    def _signal_removed_helper(self, pod: Json, now: datetime) -> None:
        """A helper that is deleted without a grace period still gets SIGTERM, if its node hears."""
        freeze = self._cluster.freezer.of_helper(pod)
        if freeze and freeze.until and self._is_reachable(pod):
            self._cluster.freezer.end(freeze, "signal", now)
        if (cut := self._cluster.cuts.get(pod["metadata"]["uid"])) and self._is_reachable(pod):
            cut.end(now)

    def _is_reachable(self, pod: Json) -> bool:
        node = self._cluster.get("nodes", "", pod["spec"].get("nodeName", ""))
        return node is not None and is_ready(node)

    def is_working(self, pod: Json) -> bool:
        """Whether a pod's program runs, isn't frozen, and can reach the API server."""
        return (
            pod["status"].get("phase") == "Running"
            and not self._dead.get(pod["metadata"]["uid"])
            and not self._cluster.freezer.holding(pod, self._cluster.now())
            and self._is_reachable(pod)
        )

    def _end_processes(self, pod: Json, now: datetime, container: str | None = None) -> None:
        """SIGKILL ends frozen processes too."""
        for freeze in self._cluster.freezer.of_pod(pod, container):
            self._cluster.freezer.end(freeze, "containerEnded", now)
        self.kill(pod)

    def _due_time(self, item: Json, step: str, now: datetime, span: Span) -> datetime:
        """When a step is due. The delay is drawn once, on the first call."""
        due = self._due[item["metadata"]["uid"]]
        if step not in due:
            due[step] = now + pick(self._rng, item, step, span)
        return due[step]

    def _notice_delay(self, pod: Json) -> timedelta:
        """How long it takes to act on the exit of this pod's containers."""
        rng = random.Random(pod["metadata"]["uid"])
        return timedelta(seconds=rng.uniform(*self._timings.notice))

    def address(self, pod: Json) -> str:
        """The IP address of a starting pod, on loopback."""
        return self._cluster.address(pod)

    def ready(self, pod: Json) -> bool:
        """Whether the containers of a pod that runs would pass their readiness probes."""
        return annotations_of(pod).get(NEVER_READY) != "true"

    def kill(self, pod: Json) -> None:
        """Kill the pod's process, if it has one."""

    def close(self) -> None:
        """Kill the processes of all pods."""

    def route(self, service: Json, now: datetime) -> datetime | None:  # noqa: ARG002
        """Route a Service's connections to its pods, and return when to check again."""
        return None

    def reconcile(self, pod: Json, now: datetime) -> datetime | None:
        """Advance the pod by one step, and return when to check it again."""
        if not pod["spec"].get("nodeName") and not is_deleting(pod) and not is_finished(pod):
            due = self._due_time(pod, SCHEDULE, now, self._timings.schedule)
            if now < due:
                return due
            pod = self._bind(pod, now)
        name = pod["spec"].get("nodeName")
        node = self._cluster.get("nodes", "", name) if name else None
        if node is None:
            if name or is_deleting(pod):
                self._collect(pod, now)
            return None
        if not is_ready(node):
            self._set_ready(pod, False, now)
            return None
        if is_deleting(pod):
            return self._stop(pod, now)
        if is_finished(pod):
            return None
        if pod["status"].get("phase") != "Running":
            if not self._admit(pod, node, now):
                return None
            if runs_at := self._create_containers(pod, now):
                return runs_at
            if annotations_of(pod).get(IMAGE_MISSING) == "true":
                self._report_waiting(pod, "ErrImagePull", now)
                return None
            pod = self._start(pod, node, now)
        return self.run(pod, node, now)

    def _bind(self, pod: Json, now: datetime) -> Json:
        """Bind the pod to a node or mark it unschedulable, and return it."""
        node, why = choose_node(self._cluster, pod)
        copy = for_status(pod)
        if node:
            copy["spec"] = {**pod["spec"], "nodeName": node}
            set_condition(copy, "PodScheduled", "True", now)
        else:
            set_condition(copy, "PodScheduled", "False", now, reason="Unschedulable", message=why)
        return self._cluster.put("pods", copy)

    def _admit(self, pod: Json, node: Json, now: datetime) -> bool:
        """Whether the node admits a pod that is bound to it. Without room, the pod fails for good.

        A real kubelet evicts other pods for a critical one. This one just admits it.
        """
        if self._is_admitted(pod):
            return True
        others = [*filter(self._is_admitted, self._cluster.pods_on(node["metadata"]["name"]))]
        shortage = find_shortage(pod, node, others)
        if shortage and pod["spec"].get("priority", 0) < _CRITICAL_PRIORITY:
            status = {**shortage.rejected_status, "startTime": stamp(now)}
            self._cluster.put("pods", {**for_status(pod), "status": status})
            return False
        self._due[pod["metadata"]["uid"]]["admitted"] = now
        return True

    def _is_admitted(self, pod: Json) -> bool:
        steps = self._due.get(pod["metadata"]["uid"], {})
        return "admitted" in steps or pod["status"].get("phase") == "Running"

    def _create_containers(self, pod: Json, now: datetime) -> datetime | None:
        """When the containers of an admitted pod will run; None once it is time.

        With a readiness probe, they run for the second half of their start time without being
        ready. Without one, a container is ready as soon as it runs.
        """
        steps = self._due[pod["metadata"]["uid"]]
        due = self._due_time(pod, START, now, self._timings.start)
        steps["ready"] = due
        if any("readinessProbe" in container for container in pod["spec"]["containers"]):
            due -= (due - steps["admitted"]) / 2
        if now >= due:
            return None
        if not pod["status"].get("containerStatuses"):
            self._report_waiting(pod, "ContainerCreating", now)
        return due

    def _report_waiting(self, pod: Json, reason: str, now: datetime) -> None:
        """Report containers that don't run yet."""
        statuses = []
        for container in pod["spec"]["containers"]:
            waiting = {"reason": reason}
            if reason == "ErrImagePull":
                waiting["message"] = (
                    f'failed to pull image "{container.get("image", "")}": not found'
                )
            status = container_status(pod, container, now)
            del status["containerID"]
            statuses.append(status | {"started": False, "state": {"waiting": waiting}})
        copy = for_status(pod)
        copy["status"].setdefault("startTime", stamp(now))
        copy["status"]["containerStatuses"] = statuses
        set_condition(copy, "Initialized", "True", now)
        set_readiness(copy, False, now)
        self._cluster.put("pods", copy)

    def _start(self, pod: Json, node: Json, now: datetime) -> Json:
        """Start the pod's containers, and return the pod."""
        ip = self.address(pod)
        hosts = [entry["address"] for entry in node["status"].get("addresses") or ()]
        copy = for_status(pod)
        copy["status"] |= {
            "phase": "Running",
            "startTime": pod["status"].get("startTime", stamp(now)),
            "hostIP": hosts[0] if hosts else "",
            "hostIPs": [{"ip": host} for host in hosts[:1]],
            "podIP": ip,
            "podIPs": [{"ip": ip}],
            "containerStatuses": [
                container_status(pod, container, now) for container in pod["spec"]["containers"]
            ],
        }
        for kind in ("PodReadyToStartContainers", "Initialized"):
            set_condition(copy, kind, "True", now)
        is_up = now >= self._due[pod["metadata"]["uid"]]["ready"]
        set_readiness(copy, is_up and not _lasting_order(pod) and self.ready(pod), now)
        return self._cluster.put("pods", copy)

    def run(self, pod: Json, node: Json, now: datetime) -> datetime | None:
        """Manage a running pod, and return when to check it again."""
        if order := _lasting_order(pod):
            return self._run_lasting_order(pod, order)
        if HELPER in labels_of(pod):
            self._help(pod, node, now)
            return None
        uid = pod["metadata"]["uid"]
        if self._dead[uid]:
            return min(self._revive(pod, name, now) for name in sorted(self._dead[uid]))
        ready_at = self._due[uid].get("ready", now)
        if ready_at > now:
            return ready_at
        verdict = self.health.check(pod, now)
        if verdict.restart is not None:
            self._restart_unhealthy(pod, verdict.restart, verdict.at)
            return now
        self._set_ready(pod, self.ready(pod) and verdict.ready, verdict.at)
        verdict.wake_at(self._complete(pod, now))
        return verdict.due

    def _restart_unhealthy(self, pod: Json, name: str, now: datetime) -> None:
        """Restart a container. Without a readiness probe, only its restart count shows that."""
        probed = any("readinessProbe" in container for container in pod["spec"]["containers"])
        if probed or pod["spec"].get("restartPolicy") == "Never":
            self.restart(pod, name, now)
            return
        self._end_processes(pod, now, name)
        copy = for_status(pod)
        for status in copy["status"]["containerStatuses"]:
            if status["name"] == name:
                status.update(restarted(pod, status, now))
        self._cluster.put("pods", copy)

    def _complete(self, pod: Json, now: datetime) -> datetime | None:
        """Complete a Job's pod after its `run-seconds`. Until then, return when that will be."""
        seconds = seconds_of(pod, RUN)
        if seconds is None or field(controller_of(pod), "kind") != "Job":
            return None
        due = self._due[pod["metadata"]["uid"]].setdefault(RUN, now + timedelta(seconds=seconds))
        if now < due:
            return due
        self._end_processes(pod, now)
        copy = for_status(self._cluster.get("pods", *key_of(pod)) or pod)
        finish(copy, 0, "", now)
        self._cluster.put("pods", copy)
        return None

    def _crash(self, pod: Json, name: str, now: datetime) -> None:
        """SIGKILL a container's process. The pod's status doesn't show it yet."""
        uid = pod["metadata"]["uid"]
        self._end_processes(pod, now, name)
        back_off = next_back_off(self._crashes[uid].get(name), now)
        self._crashes[uid][name] = Crash(now, self._notice_delay(pod), back_off)
        self._dead[uid].add(name)

    def _revive(self, pod: Json, name: str, now: datetime) -> datetime:
        """Report a crashed container and restart it when due. Returns when to continue."""
        uid = pod["metadata"]["uid"]
        crash = self._crashes[uid][name]
        if now < crash.noticed_at:
            return crash.noticed_at
        copy = for_status(self._cluster.get("pods", *key_of(pod)) or pod)
        status = next(item for item in copy["status"]["containerStatuses"] if item["name"] == name)
        if "running" in status["state"]:
            mark_exited(status, SIGKILLED, "", crash.at)
            set_ready_conditions(copy, False, now)
            if pod["spec"].get("restartPolicy") == "Never":
                finish(copy, SIGKILLED, "", now)
        elif now >= crash.restart_at:
            status |= restarted(pod, status, now) | {"ready": False}
            self._dead[uid].remove(name)
            self._due[uid]["ready"] = now + pick(self._rng, pod, START, self._timings.start)
        elif crash.back_off and "terminated" in status["state"]:
            message = (
                f"back-off {crash.back_off.seconds}s restarting failed container={name} "
                f"pod={pod['metadata']['name']}_{pod['metadata']['namespace']}({uid})"
            )
            status["lastState"] = status["state"]
            status["state"] = {"waiting": {"reason": "CrashLoopBackOff", "message": message}}
        self._cluster.put("pods", copy)
        return max(now, crash.restart_at)

    def _stop(self, pod: Json, now: datetime) -> datetime | None:
        """End the containers of a deleted pod, show how they ended, and then remove the pod."""
        steps = self._due[pod["metadata"]["uid"]]
        if not is_finished(pod):
            if due := self._terminate(pod, now):
                return due
            steps["remove"] = now + self._notice_delay(pod)
        elif now >= steps.get("remove", now):
            delete_pod(self._cluster, pod, DeleteOptions(0))
            return None
        return steps["remove"]

    def _terminate(self, pod: Json, now: datetime) -> datetime | None:
        """Run preStop hooks, SIGTERM and SIGKILL. Returns when to continue, or None when done."""
        if (order := _lasting_order(pod)) and pod["status"].get("phase") == "Running":
            return self._run_lasting_order(pod, order)
        deleted = self._due[pod["metadata"]["uid"]].setdefault("deleted", now)
        needed = self._due_time(pod, STOP, deleted, self._timings.stop) - deleted
        pod_annotations = annotations_of(pod)
        on_sigterm = pod_annotations.get(ON_SIGTERM, "")
        thaws = [freeze.until for freeze in self._cluster.freezer.of_pod(pod) if freeze.until]
        if self._cluster.freezer.holding(pod, now):
            on_sigterm = "ignore"
        else:  # a SIGTERM that was pending arrived with the thaw
            needed += max([deleted, *thaws]) - deleted
        plan = plan_termination(pod, on_sigterm, needed.total_seconds())
        closes = deleted + timedelta(seconds=plan.serves_for)
        exits = deleted + timedelta(seconds=plan.runs_for)
        if pod["status"].get("phase") != "Running":  # nothing to run a hook in, or to signal
            closes = deleted
            exits = min(exits, deleted + needed)
        if now >= closes:
            self._end_processes(pod, now)
        if now >= exits:
            copy = for_status(pod)
            finish(copy, plan.exit_code, "", now)
            self._cluster.put("pods", copy)
            return None
        unready = exits
        if (seconds := failing_probe_seconds(pod)) is not None:
            failing = deleted if pod_annotations.get(UNREADY_ON_SHUTDOWN) == "true" else closes
            unready = failing + timedelta(seconds=seconds)
        if now >= unready:
            self._set_ready(pod, False, now)
        return min(due for due in (closes, unready, exits, *thaws) if due > now)

    def _collect(self, pod: Json, now: datetime) -> None:
        """Remove a pod that has no kubelet, as the pod garbage collector does.

        Its containers' statuses are left as they are.
        """
        if not is_finished(pod):
            copy = for_status(pod)
            copy["status"]["phase"] = "Failed"
            if pod["spec"].get("nodeName"):
                details = {"reason": "DeletionByPodGC", "message": "PodGC: node no longer exists"}
                set_condition(copy, "DisruptionTarget", "True", now, **details)
            pod = self._cluster.put("pods", copy)
        delete_pod(self._cluster, pod, DeleteOptions(0))

    def _set_ready(self, pod: Json, ready: bool, now: datetime) -> None:
        if pod["status"].get("phase") == "Running" and is_ready(pod) is not ready:
            copy = for_status(pod)
            set_readiness(copy, ready, now)
            self._cluster.put("pods", copy)

    def restart(self, pod: Json, only: str | None, now: datetime) -> None:
        """Kill the container `only` (None: all) and restart it at once, if the restartPolicy
        allows.

        A helper pod that went down with its machine runs again regardless, as it does under a
        kubelet that has lost the status of its container.
        """
        if pod["status"].get("phase") != "Running" or HELPER in labels_of(pod):
            return
        self._end_processes(pod, now, only)
        self._dead.pop(pod["metadata"]["uid"], None)
        copy = for_status(pod)
        if pod["spec"].get("restartPolicy") == "Never":
            finish(copy, SIGKILLED, "", now)
        else:
            copy["status"]["containerStatuses"] = [
                restarted(pod, status, now) if only in (None, status["name"]) else status
                for status in copy["status"]["containerStatuses"]
            ]
            set_readiness(copy, False, now)
            start_delay = pick(self._rng, pod, START, self._timings.start)
            self._due[pod["metadata"]["uid"]]["ready"] = now + start_delay
        self._cluster.put("pods", copy)

    def reconcile_node(self, node: Json, now: datetime) -> datetime | None:
        """Bring a rebooting node back when it is due, and return when to check it again."""
        steps = self._due[node["metadata"]["uid"]]
        due = steps.get(REBOOT)
        if due is None or now < due:
            return due
        del steps[REBOOT]
        for pod in self._cluster.pods_on(node["metadata"]["name"]):
            self.restart(pod, None, now)
        copy = for_status(node)
        copy["status"]["nodeInfo"]["bootID"] = self._cluster.new_uid()
        set_condition(copy, "Ready", "True", now, reason="KubeletReady")
        self._cluster.put("nodes", copy)
        return None

    def _reboot(self, node: Json, now: datetime) -> None:
        for pod in self._cluster.pods_on(node["metadata"]["name"]):
            self._end_processes(pod, now)
        self._due_time(node, REBOOT, now, self._timings.reboot)
        copy = for_status(node)
        set_condition(copy, "Ready", "Unknown", now, reason="NodeStatusUnknown")
        self._cluster.put("nodes", copy)

    def _help(self, pod: Json, node: Json, now: datetime) -> None:
        """Carry out an order to crash, kill or reboot as the helper would, with its exit code.

        A helper that reboots its machine goes down with it, and doesn't exit.
        """
        order = order_of(pod)
        options = order.options
        boot = (node["status"].get("nodeInfo") or {}).get("bootID")
        victim = self._find_running_container(node["metadata"]["name"], order.container)
        if order.action not in ("reboot", "kill") and victim is None:
            code = EXIT_GONE
            message = f"no process of container {order.container} is there"
        elif order.action in ("reboot", "kill") and options["--boot-id"] != boot:
            code = EXIT_GONE
            message = f"the machine has restarted: its boot ID is {boot}"
        elif not order.is_in_time(now):
            code = EXIT_REFUSED
            message = f"it is {stamp(now)} here: too early or too late"
        elif order.action == "kill":  # nothing runs on a node outside of pods
            code = EXIT_GONE
            message = f"no process {options['--program']} listens on TCP port {options['--port']}"
        elif victim is not None:
            victim_pod, container_name = victim
            self._crash(victim_pod, container_name, now)
            code = 0
            message = f"killed the process of container {order.container}"
        else:
            self._reboot(node, now)
            return
        exit_helper(self._cluster, pod, code, message)

    def _run_lasting_order(self, pod: Json, order: Order) -> datetime | None:
        """Advance a helper that runs for a while, and return when to continue."""
        victim = self._find_running_container(pod["spec"]["nodeName"], order.container)
        if order.action == "cut":
            return run_cut(self._cluster, pod, order, victim, self._notice_delay(pod))
        if order.action == "freeze":
            return run_freeze(self._cluster, pod, order, victim, self._notice_delay(pod))
        return run_thaw(self._cluster, pod, order, victim, self._due[pod["metadata"]["uid"]])

    def _find_running_container(self, node: str, container: str) -> tuple[Json, str] | None:
        """Find a running container on a node by its ID. Returns its pod and its name."""
        for pod in self._cluster.pods_on(node):
            for status in pod["status"].get("containerStatuses") or ():
                alive = status["name"] not in self._dead[pod["metadata"]["uid"]]
                runs = alive and "running" in status["state"]
                if runs and status["containerID"].endswith(f"://{container}"):
                    return pod, status["name"]
        return None


def _lasting_order(pod: Json) -> Order | None:
    """The order of a helper pod that freezes, thaws or cuts, or None for any other pod."""
    order = order_of(pod) if HELPER in labels_of(pod) else None
    return order if order and order.action in ("freeze", "thaw", "cut") else None
