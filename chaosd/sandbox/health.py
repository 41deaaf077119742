"""What a kubelet's probes make of a pod that is frozen, depends on another, or flaps.

https://kubernetes.io/docs/concepts/configuration/liveness-readiness-startup-probes/
"""

import random
import re
from collections import defaultdict
from dataclasses import dataclass
from datetime import datetime, timedelta

from chaosd.sandbox.annotations import seconds_of
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import (
    Json,
    Key,
    annotations_of,
    field,
    is_active,
    is_ready,
    key_of,
    labels_of,
)

READINESS_NEEDS = "sandbox.chaosd.io/readiness-needs"
"""`APP` or `NAMESPACE/APP`: its readiness probe fails while no pod labelled app=APP answers."""
LIVENESS_NEEDS = "sandbox.chaosd.io/liveness-needs"
"""The same for its liveness probe."""
NEEDS_REPLICAS = "sandbox.chaosd.io/needs-replicas"
"""How many of those pods must answer, if one isn't enough."""
FLAP_EVERY = "sandbox.chaosd.io/flap-every-seconds"
"""The mean time between two moments at which a pod turns unready for no reason."""
FLAP_FOR = "sandbox.chaosd.io/flap-seconds"
"""How long it then stays unready."""
FLAP_BY = "sandbox.chaosd.io/flap-by"
""" "restart": its container restarts instead."""

_DEFAULT_FLAP_SECONDS = 10
_DEPOSED_RUNS_FOR = timedelta(seconds=10)
"""A thawed leader that lost its Lease tries to renew it for this long, and then exits."""
_READS_A_FILE = re.compile(r"(\S*sh -c )?(\S*/)?(cat|test|\[|ls|stat|true)(\s|$)")


@dataclass(slots=True)
class Verdict:
    """What the kubelet must do with a pod as of `at`, and when to check it again."""

    at: datetime
    ready: bool = True
    restart: str | None = None
    due: datetime | None = None

    def wake_at(self, due: datetime | None) -> None:
        """Check again at that time, at the latest."""
        if due is not None:
            self.due = min(due, self.due or due)


@dataclass(slots=True)
class _Probe:
    """One probe of one container. It runs every period, `phase` of a period after the epoch."""

    spec: Json
    phase: float
    fails_at: datetime | None = None
    passes_at: datetime | None = None

    def follow(self, now: datetime, *, hangs: bool, errs: bool) -> bool:
        """Take note of how the container answers, and return whether the probe has failed."""
        if hangs or errs:
            timeout = self._number("timeoutSeconds", 1) if hangs else 0
            gap = max(self._number("periodSeconds", 10), timeout)
            seconds = (self._number("failureThreshold", 3) - 1) * gap + timeout
            self.fails_at = self.fails_at or self._next_run(now) + timedelta(seconds=seconds)
            self.passes_at = None
        elif self.fails_at is not None:
            self.passes_at = self.passes_at or self._next_run(now)
            if now < self.fails_at or now >= self.passes_at:
                self.fails_at = None
                self.passes_at = None
        return self.fails_at is not None and now >= self.fails_at

    def _next_run(self, now: datetime) -> datetime:
        period = self._number("periodSeconds", 10)
        return now + timedelta(seconds=(self.phase * period - now.timestamp()) % period)

    def _number(self, name: str, default: int) -> int:
        number = self.spec.get(name)
        return number if isinstance(number, int) and 0 < number < 1 << 31 else default


@dataclass(slots=True)
class _Flap:
    """A pod's next flap, or the one that is under way."""

    rng: random.Random
    begins: datetime
    has_begun: bool = False


class Health:
    """Follows the probes of the pods that have a reason to fail them."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._probes: dict[str, dict[tuple[str, str], _Probe]] = defaultdict(dict)
        """By the pod's UID, and then by the container's ID and the probe's field."""
        self._flaps: dict[str, _Flap] = {}
        self.dependents: dict[Key, None] = {}
        """The pods to check again whenever any pod changes."""

    def forget(self, pod: Json) -> None:
        """Drop what is known of a pod that is gone."""
        self._probes.pop(pod["metadata"]["uid"], None)
        self._flaps.pop(pod["metadata"]["uid"], None)
        self.dependents.pop(key_of(pod), None)

    def check(self, pod: Json, now: datetime) -> Verdict:
        """Judge a pod whose containers have started."""
        verdict = Verdict(now)
        annotations = annotations_of(pod)
        depends = READINESS_NEEDS in annotations or LIVENESS_NEEDS in annotations
        if depends:
            self.dependents[key_of(pod)] = None
        if depends or self._cluster.freezer.of_pod(pod):
            statuses = pod["status"]["containerStatuses"]
            for container, status in zip(pod["spec"]["containers"], statuses, strict=False):
                self._check_readiness(pod, container, status, verdict)
                self._check_liveness(pod, container, status, verdict)
            self._check_freezes(pod, verdict)
        if mean := seconds_of(pod, FLAP_EVERY):
            self._check_flap(pod, max(mean, 1), verdict)
        return verdict

    def _check_readiness(self, pod: Json, container: Json, status: Json, verdict: Verdict) -> None:
        probe = self._probe(pod, container, status, "readinessProbe")
        frozen = self._cluster.freezer.holding(pod, verdict.at, container["name"]) is not None
        errs = self._lacks(pod, READINESS_NEEDS, verdict.at)
        if probe.follow(verdict.at, hangs=frozen and _asks_program(probe.spec), errs=errs):
            verdict.ready = False
            verdict.wake_at(probe.passes_at)
        else:
            verdict.wake_at(probe.fails_at)

    def _check_liveness(self, pod: Json, container: Json, status: Json, verdict: Verdict) -> None:
        """A frozen container doesn't react to SIGTERM until it is thawed, so it needs SIGKILL."""
        now = verdict.at
        probe = self._probe(pod, container, status, "livenessProbe")
        frozen = self._cluster.freezer.holding(pod, now, container["name"]) is not None
        if probe.fails_at is None or now < probe.fails_at:
            errs = self._lacks(pod, LIVENESS_NEEDS, now)
            probe.follow(now, hangs=frozen and _asks_program(probe.spec), errs=errs)
        if probe.fails_at is None:
            return
        grace = pod["spec"]["terminationGracePeriodSeconds"] if frozen else 0
        ends_at = probe.fails_at + timedelta(seconds=grace)
        if now >= ends_at:
            verdict.restart = container["name"]
        else:
            verdict.wake_at(ends_at)

    def _check_freezes(self, pod: Json, verdict: Verdict) -> None:
        for freeze in self._cluster.freezer.of_pod(pod):
            if freeze.until is None or freeze.holds(verdict.at):
                verdict.wake_at(freeze.until)
            elif freeze.deposed and verdict.at < freeze.until + _DEPOSED_RUNS_FOR:
                verdict.wake_at(freeze.until + _DEPOSED_RUNS_FOR)
            elif freeze.deposed:
                verdict.restart = freeze.container

    def _check_flap(self, pod: Json, mean: float, verdict: Verdict) -> None:
        """Flaps are a Poisson process. After a jump of the clock, each keeps its own time."""
        now = verdict.at
        uid = pod["metadata"]["uid"]
        if uid not in self._flaps:
            rng = random.Random(f"flaps/{uid}")
            self._flaps[uid] = _Flap(rng, now + timedelta(seconds=rng.expovariate(1 / mean)))
        flap = self._flaps[uid]
        ends = flap.begins + timedelta(seconds=seconds_of(pod, FLAP_FOR) or _DEFAULT_FLAP_SECONDS)
        restarts = annotations_of(pod).get(FLAP_BY) == "restart"
        if not flap.has_begun and now >= flap.begins:
            flap.has_begun = True
            verdict.at = flap.begins
            if restarts:
                verdict.restart = pod["spec"]["containers"][0]["name"]
        elif flap.has_begun and now >= ends:
            flap.has_begun = False
            flap.begins = ends + timedelta(seconds=flap.rng.expovariate(1 / mean))
            verdict.at = ends
        if flap.has_begun and not restarts:
            verdict.ready = False
        verdict.wake_at(ends if flap.has_begun else flap.begins)

    def _probe(self, pod: Json, container: Json, status: Json, kind: str) -> _Probe:
        probes = self._probes[pod["metadata"]["uid"]]
        key = status.get("containerID", ""), kind
        if key not in probes:
            probes[key] = _Probe(container.get(kind) or {}, random.Random(str(key)).random())
        return probes[key]

    def _lacks(self, pod: Json, annotation: str, now: datetime) -> bool:
        """Whether too few pods answer of the app that the annotation names."""
        needed = annotations_of(pod).get(annotation)
        if needed is None:
            return False
        namespace, _, app = needed.rpartition("/")
        answering = sum(
            is_active(other) and is_ready(other) and not self._cluster.freezer.holding(other, now)
            for other in self._cluster.all("pods", namespace or pod["metadata"]["namespace"])
            if labels_of(other).get("app") == app
        )
        return answering < (seconds_of(pod, NEEDS_REPLICAS) or 1)


def _asks_program(probe: Json) -> bool:
    """Whether a probe needs an answer from the program. The kernel accepts connections for it."""
    if command := field(probe, "exec.command"):
        return not _READS_A_FILE.match(" ".join(map(str, command)))
    return "httpGet" in probe or "grpc" in probe
