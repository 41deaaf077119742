"""Runs complete kills in the sandbox, whose pods are real servers behind a cluster IP."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

from chaosd.daemon.wiring import run_in_background
from chaosd.ledger.shown import Served, ServiceCheck, Shown
from chaosd.measure.sampler import KillMeter
from chaosd.reasons import Reason
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import is_ready
from chaosd.sandbox.scenarios import HTTP
from chaosd.sandbox.server import AcceleratedClock, HttpPods
from chaosd.schedule.times import EVERY_WORKLOAD, Slot
from tests.daemon.inside import START as NOW
from tests.daemon.inside import Inside
from tests.daemon.site import QUICK, Site
from tests.support import scenarios
from tests.support.waiting import until

SPEED = 3
WEB = "shop/Deployment/web"
PROBED = {"readinessProbe": {"httpGet": {"path": "/ready", "port": "http"}}}
PRE_STOP = {"lifecycle": {"preStop": {"sleep": {"seconds": 4}}}}
PATH = {"chaosd.io/check-path": "/"}
FILE = """
dryRun: false
windows: {{allow: always}}
pauseAfterOutage: 0s
helper: {{namespace: chaosd, image: "chaosd@sha256:{digest}"}}
limits: {{perHour: 100, perDay: 100, concurrent: {concurrent}}}
policies:
  - {{name: web, schedule: {{every: 300d}}, cooldown: 0s, deadline: 2m, {keys}}}
"""
EVICT = "target: pod, action: evict, select: {minAge: 0s, minReplicas: 1}"
CRASH = EVICT.replace("evict", "crash")
FREEZE = EVICT.replace("evict", "freeze, hold: 24s, tolerance: 5s, spareFailed: false")
DRAIN = "target: node, action: drain, hold: 0s, select: {minAge: 0s}"


def web(
    replicas: int,
    container: dict[str, Any],
    pods: dict[str, str] | None = None,
    notes: dict[str, str] | None = None,
    *,
    opt_in: bool = True,
) -> Callable[[Cluster], None]:
    """Deployment web behind a Service, with annotations for its ``pods`` and for itself."""

    def fill(cluster: Cluster) -> None:
        listening = {"ports": [HTTP], **container}
        options: Any = {"opt_in": True} if opt_in else {}
        scenarios.deployment(cluster, "shop", "web", replicas, container=listening, **options)
        scenarios.service(cluster, "shop", "web")
        with cluster.edit("deployments.apps", "shop", "web") as deployment:
            deployment["metadata"].setdefault("annotations", {}).update(notes or {})
            deployment["spec"]["template"]["metadata"]["annotations"] = pods or {}

    return fill


class Kills:
    """A daemon that kills when it is told to."""

    def __init__(
        self,
        folder: Path,
        fill: Callable[[Cluster], None],
        keys: str = EVICT,
        kubelet: type[HttpPods] = HttpPods,
        top: str = "",
        concurrent: int = 1,
    ) -> None:
        clock = AcceleratedClock(NOW, SPEED)
        text = FILE.format(keys=keys, digest="0" * 64, concurrent=concurrent) + top
        timings = replace(QUICK, start=(2, 2))
        self.site = Site(
            folder, text, fill=fill, now=clock.now, speed=SPEED, timings=timings, kubelet=kubelet
        )
        self.daemon = Inside(self.site, clock, "one")
        self.context = self.daemon.context
        self.context.instruments.kill_meter = KillMeter(
            self.context, self.daemon.connection.api, run_in_background
        )

    def attempt(self, *, placebo: bool = False) -> None:
        """Try until a kill begins: the workload may still be recovering from the one before."""

        def begins() -> bool:
            slot = Slot("web", EVERY_WORKLOAD, self.context.clock.now(), placebo=placebo)
            ended = self.daemon.process.timetable.attempts.run(slot, slot.action_id(0))
            skipped[:] = ended.reasons
            # On a stalled machine, the last recheck or the ledger's write takes too long, and
            # nothing is sent.
            late = self.site.intents(
                action_id=slot.action_id(0), detail="not sent: its time was up"
            )
            return ended.result not in ("skipped", "refused") and not late

        def all_ready() -> bool:
            return all(map(is_ready, self.site.cluster.all("pods", "shop")))

        skipped: list[Reason] = []
        until(lambda: all_ready() and begins(), lambda: skipped)

    def next(self) -> Shown:
        """What one more kill shows."""
        before = {intent.id for intent in self.site.intents()}
        self.attempt()

        def shown() -> list[Shown]:
            new = [intent for intent in self.site.intents() if intent.id not in before]
            return [intent.shown for intent in new if intent.shown.checks]

        return self.site.until(shown)[0]

    def first(self, wanted: Callable[[ServiceCheck], bool], workload: str = WEB) -> Shown:
        """That of the first kill whose check is ``wanted``. A busy machine may spoil a measurement,
        and the check then says so."""
        with self.site, self.daemon:
            for _ in range(5):
                shown = self.next()
                if wanted(shown.checks[workload]):
                    return shown
                assert shown.checks[workload].served is Served.NOT_MEASURED, shown
        raise AssertionError(shown)


def codes(shown: Shown) -> set[str]:
    return {weakness.code for weakness in shown.weaknesses}
