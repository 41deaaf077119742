"""A year with a hostile tenant, whose workloads are victims and bystanders."""

import io
import logging
import random
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any

from chaosd.api_client import resources
from chaosd.api_client.api import Observe
from chaosd.api_client.cluster import ClusterClient
from chaosd.kill.log_events import Operation
from chaosd.measure.aftermath.watch import Aftermath
from chaosd.outputs.logs.log import configure
from chaosd.outputs.logs.reporter import Reporter
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.reasons import Reasons
from chaosd.sandbox import elections
from chaosd.sandbox.cluster import Change, Cluster
from chaosd.sandbox.objects import Resource
from chaosd.sandbox.requests import Request, Target
from chaosd.sandbox.scenarios import HTTP, TemplateOptions, add
from tests.support import scenarios
from tests.support.daemon import Daemon
from tests.support.sandbox import Api
from tests.support.tape import Changes
from tests.years.checks import Rules, Schedule
from tests.years.hostile import LABEL, LARGE, NAME, Edit, Json, edits_of, hostile_fields
from tests.years.outputs import check_outputs, check_stored
from tests.years.victims import HELPERS
from tests.years.world import going, tainted
from tests.years.year import FILE, START, Year

TENANT = "tenant-" + LABEL[7:]
VICTIM = "victim"
BYSTANDER = NAME
POLICIES = """policies:
  - {{name: all, target: pod, action: evict, count: 4, schedule: {{cron: "0,25 10 * * *"}},
     deadline: 1m, cooldown: 0s, spareFailed: false,
     select: {{minAge: 0s, kinds: [Deployment, StatefulSet, Job]}}}}
  - {{name: nodes, target: node, action: drain, hold: 10s, schedule: {{cron: "5,10 10 * * *"}},
     node: {{allowOutage: true}},
     deadline: 1m, cooldown: 0s, spareFailed: false, select: {{minAge: 0s}}}}
  - {{name: some, target: node, action: drain, node: {{partial: true}}, dryRun: true,
     schedule: {{cron: "5 10 * * *"}}, deadline: 1m, cooldown: 0s, select: {{minAge: 0s}}}}
  - {{name: vote, target: pod, action: evict, member: leader, schedule: {{cron: "15 10 * * *"}},
     deadline: 1m, cooldown: 0s, spareFailed: false, select: {{minAge: 0s}}}}
  - {{name: ice, target: pod, action: freeze, hold: 10s, schedule: {{cron: "20 10 * * *"}},
     deadline: 1m, cooldown: 0s, spareFailed: false, select: {{minAge: 0s, names: victim}}}}
  - {{name: bang, target: pod, action: crash, schedule: {{cron: "30 10 * * *"}},
     deadline: 1m, cooldown: 0s, spareFailed: false, select: {{minAge: 0s, names: victim}}}}
  - {{name: wire, target: pod, action: cut, hold: 5s, schedule: {{cron: "35 10 * * *"}},
     deadline: 90s, cooldown: 0s, spareFailed: false, select: {{minAge: 0s, names: victim}}}}
  - {{name: rates, target: pod, action: evict, schedule: {{meanTimeBetweenKills: 90d}},
     deadline: 1m, cooldown: 0s, select: {{minAge: 0s}}}}
"""
_WRITTEN_SECONDS = 150
_HELD_SECONDS = 130
_ANY_TIME = Schedule("", gap=timedelta(seconds=1))
UNSIMULATED = (
    resources.REPLICATION_CONTROLLERS,
    resources.AUTOSCALERS,
    resources.ROLLOUTS,
    resources.DEPLOYMENT_CONFIGS,
    resources.SCALED_OBJECTS,
)
"""Kinds that the sandbox doesn't serve. Only scans read them."""


def _pod_options() -> TemplateOptions:
    probe = {"httpGet": {"port": "http", "path": "/"}}
    sidecar = {"name": "sidecar", "image": "sidecar:1", "restartPolicy": "Always"}
    volume = {"name": "data", "configMap": {"name": "data"}}
    return {
        "container": {"ports": [HTTP], "readinessProbe": probe},
        "pod_spec": {"initContainers": [sidecar], "volumes": [volume]},
        "stop_seconds": 2,
        "start_seconds": 2,
    }


def add_tenant(cluster: Cluster) -> None:
    """Give the tenant an object of each kind. Its Deployment, StatefulSet and Job opt in."""
    options = _pod_options()
    leading: TemplateOptions = {**options, "pod_annotations": {elections.LEASE: VICTIM}}
    victim = scenarios.deployment(cluster, TENANT, VICTIM, 2, opt_in=True, **leading)
    scenarios.service(cluster, TENANT, VICTIM)
    scenarios.pdb(cluster, TENANT, VICTIM, max_unavailable=2)
    scenarios.stateful_set(cluster, TENANT, "store", 2, opt_in=True, **options)
    scenarios.service(cluster, TENANT, "store")
    with cluster.edit("deployments.apps", TENANT, VICTIM) as deployment:
        deployment["metadata"].setdefault("annotations", {})["chaosd.io/cut"] = "store:http, dns"
    scenarios.job(cluster, TENANT, "batch", parallelism=2, completions=2, opt_in=True, **options)
    once: TemplateOptions = {
        **options,
        "pod_spec": {**options["pod_spec"], "restartPolicy": "Never"},
    }
    scenarios.cron_job(cluster, TENANT, "nightly", **once)
    scenarios.daemon_set(cluster, TENANT, "agent", **options)
    scenarios.replica_set(cluster, TENANT, "quiet", 2, **options)
    pod = scenarios.pod_template("bystander", options)
    pod["spec"]["nodeName"] = "node-2"
    add(cluster, "pods", TENANT, BYSTANDER, pod)
    about = {"kind": "Deployment", "namespace": TENANT, "uid": victim["metadata"]["uid"]}
    add(cluster, "events", TENANT, NAME, {"involvedObject": about, "reason": "FailedCreate"})


def unsimulated_object(kind: str) -> Json:
    """The tenant's object of one of the UNSIMULATED kinds."""
    name = kind.lower()
    template = scenarios.pod_template(name, _pod_options())
    labels = template["metadata"]["labels"]
    specs: dict[str, Json] = {
        "Rollout": {"selector": {"matchLabels": labels}, "template": template},
        "ScaledObject": {"scaleTargetRef": {"name": "store", "kind": "StatefulSet"}},
        "HorizontalPodAutoscaler": {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": VICTIM},
            "maxReplicas": 3,
        },
    }
    meta = {"name": name, "namespace": TENANT, "uid": name, "resourceVersion": "1"}
    return {
        "metadata": {**meta, "creationTimestamp": "2026-01-01T00:00:00Z"},
        "spec": specs.get(kind, {"selector": labels, "template": template}),
    }


def _has_crashed(pod: Json) -> bool:
    """Whether a running pod of the tenant's Deployment has a container that SIGKILL has ended."""
    is_victim = pod.get("metadata", {}).get("name", "").startswith(f"{VICTIM}-") and not going(pod)
    states = (status["state"] for status in pod.get("status", {}).get("containerStatuses", ()))
    return is_victim and any(state.get("terminated", {}).get("exitCode") == 137 for state in states)


class TenantApi(Api):
    """Answers with the tenant's ``edits`` applied to each of its objects.

    The simulated controllers never see them, or they would overwrite a status and start two billion
    pods. It is as if the tenant wrote its values again after each change.
    """

    def __init__(self, cluster: Cluster, sleep: Callable[[float], None]) -> None:
        super().__init__(cluster, sleep=sleep)
        self.edits: Sequence[Edit] = ()
        self._early: Sequence[Edit] = ()
        self._edited: dict[tuple[str, str], Json] = {}

    def write(self, edits: Sequence[Edit], early: Sequence[Edit] = ()) -> None:
        """Replace all earlier edits. Only the bystander gets the ``early`` ones."""
        self.edits = edits
        self._early = early
        self._edited.clear()

    def _with_edits(self, kind: str, item: Json) -> Json:
        meta = item["metadata"]
        if meta.get("namespace") != TENANT:
            return item
        key = meta["uid"], meta["resourceVersion"]
        if key not in self._edited:
            for edit in (*self.edits, *(self._early if meta["name"] == BYSTANDER else ())):
                if kind in edit.field.kinds and edit.fits(item):
                    item = edit.apply(item)
            self._edited[key] = item
        return self._edited[key]

    def _render_item(self, request: Request, resource: Resource, item: Json) -> Json:
        return super()._render_item(request, resource, self._with_edits(resource.kind, item))

    def _render_list(
        self, request: Request, resource: Resource, items: list[Json], metadata: Json
    ) -> Json:
        items = [self._with_edits(resource.kind, item) for item in items]
        return super()._render_list(request, resource, items, metadata)

    def _answer(self, request: Request, verb: str, target: Target | None) -> tuple[int, Any]:
        for resource in UNSIMULATED if target is None else ():
            if request.path in (resource.path(), resource.path(TENANT)):
                item = self._with_edits(resource.kind, unsimulated_object(resource.kind))
                return 200, {"metadata": {}, "items": [item]}
        return super()._answer(request, verb, target)


class WatchedReporter(Reporter):
    """The real reporter, with its log and its metrics. It also remembers attempts and failures."""

    def __init__(self, year: YearWithTenant) -> None:
        self.metrics = Metrics("1.0.0")
        self.log = io.StringIO()
        self.attempts: list[tuple[str, str, Reasons]] = []
        self._year = year
        self._changes = Changes()
        logger = configure(year.now, stream=self.log, root=logging.Logger("libraries"))  # noqa: LOG001
        super().__init__(self.metrics, logger, year.now)

    def attempted(
        self, policy: str, target: str, action_id: str, result: str, reasons: Reasons
    ) -> None:
        super().attempted(policy, target, action_id, result, reasons)
        self.attempts.append((action_id, result, reasons))
        self._year.tell(f"{action_id} {result} {ascii([*map(str, reasons)])[:300]}")

    def observed(self, context: Any) -> None:
        if self._changes.has_news(context):
            super().observed(context)

    def failed(self, what: str | Operation, error: BaseException) -> None:
        """Only a failed request, or what people did to the ledger, may make something fail."""
        super().failed(what, error)
        if self._year.is_undisturbed or not type(error).__module__.startswith("chaosd."):
            self._year.fail(f"{what} failed: {ascii(error)[:300]}")


class YearWithTenant(Year):
    """The tenant shares its nodes and its policies with the shop. It writes some of its values
    before each kill, and others once it sees one."""

    template = FILE.partition("etcd:")[0].replace("concurrent: 1", "concurrent: 9, unrecovered: 99")
    template += POLICIES
    api: TenantApi

    def __init__(self, seed: int, folder: Path) -> None:
        self.is_undisturbed = False
        self.victims: Counter[str] = Counter()
        self._edits: Sequence[Edit] = ()
        self._after_kill: Sequence[Edit] = ()
        self._tenant = random.Random(f"tenant {seed}")
        (folder / "addresses").mkdir()
        self.template += f"messages: {{{{addresses: {folder / 'addresses'}, kills: true}}}}\n"
        super().__init__(seed, folder)
        self._schedules = dict.fromkeys(("shop", TENANT, "nodes"), _ANY_TIME)

    def make_api(self) -> TenantApi:
        return TenantApi(self.cluster, self.time.sleep)

    def fill(self) -> None:
        """A shop and the tenant, on three nodes. One node has opted in."""
        cluster = self.cluster
        for name in ("default", "kube-system", "chaosd", HELPERS, "shop"):
            scenarios.namespace(cluster, name)
        for number, zone in enumerate("aab"):
            self._opted[f"node-{number}"] = [(START, "" if number else "true")]
            scenarios.node(cluster, f"node-{number}", zone=zone, opt_in=not number or None)
        self._opted["shop/web"] = [(START, "true")]
        scenarios.deployment(cluster, "shop", "web", 3, opt_in=True)
        add_tenant(cluster)
        for name in (VICTIM, "store", "batch", "quiet", "agent", "bystander"):
            self._opted[f"{TENANT}/{name}"] = [
                (START, "true" if name in (VICTIM, "store", "batch") else "")
            ]
        scenarios.settle(cluster)

    def watched(self, name: str) -> tuple[Any, Observe]:
        reporter = WatchedReporter(self)
        return reporter, reporter.metrics.observe_request

    def spawn(self, off: timedelta = timedelta(0)) -> Daemon:
        """Start a daemon that also watches bystanders and failovers."""
        daemon = super().spawn(off)
        reads = ClusterClient(daemon.connection.api)
        aftermath = Aftermath(daemon.context, reads, lambda read: read())
        daemon.context.instruments.bystanders = aftermath
        daemon.process.steps = {**daemon.process.steps, "aftermath": aftermath.step}
        daemon.wakes["aftermath"] = self.boot()
        return daemon

    def write(self, rules: Rules) -> None:
        """The limits are shared, so they leave room for the kills of both."""
        super().write(replace(rules, per_hour=100, per_day=100))

    # --- the tenant

    def strike(self, at_once: Sequence[Edit], after_kill: Sequence[Edit] = ()) -> None:
        """Let the tenant write some values now, and more when chaosd next takes something."""
        self.tell(f"the tenant writes {len(at_once)} values, and then {len(after_kill)}")
        # A bystander only counts if it has the same owner before and after a kill.
        early = [edit for edit in after_kill if edit.field.path.startswith("metadata")]
        self.api.write(at_once, early)
        self._after_kill = after_kill

    def see(self, change: Change) -> None:
        super().see(change)
        old, new = change.old or {}, change.new or {}
        is_kill = change.resource == "pods" and change.key[0] == TENANT and going(new) > going(old)
        is_drain = change.resource == "nodes" and tainted(new) > tainted(old)
        if self.sending and (is_kill or is_drain):
            self.after(0.5, self._react)
        if self.sending and is_kill and self._has_finalizers():
            self.after(0, partial(self._set_finalizers, change.key, ["example.com/hold"]))
            self.after(_HELD_SECONDS, partial(self._set_finalizers, change.key, []))
        if change.resource == "pods" and _has_crashed(new) and not _has_crashed(old):
            self._did("took", "/".join(change.key), f"{TENANT}/{VICTIM}", TENANT)
            self.after(0.5, self._react)
        for freeze in self.cluster.freezer.log[self.counts["freezes"] :]:
            self.counts["freezes"] += 1
            self._did("took", "/".join(freeze.pod), f"{TENANT}/{VICTIM}", TENANT)
            self.after(0.5, self._react)
        for cut in [*self.cluster.cuts.values()][self.counts["cuts"] :]:
            self.counts["cuts"] += 1
            self._did("took", "/".join(cut.pod), f"{TENANT}/{VICTIM}", TENANT)
            self.after(0.5, self._react)

    def _has_finalizers(self) -> bool:
        return any(edit.field.path == "metadata.finalizers" for edit in self.api.edits)

    def _set_finalizers(self, key: tuple[str, str], finalizers: list[str]) -> None:
        """The simulated kubelet doesn't see the edits, but finalizers must keep their pod."""
        if self.cluster.get("pods", *key):
            with self.cluster.edit("pods", *key) as pod:
                pod["metadata"]["finalizers"] = finalizers

    def _react(self) -> None:
        """Write the other values, and let the bystander fall over for a while."""
        if self._after_kill:
            self.api.write([*self.api.edits, *self._after_kill])
            self._after_kill = ()
        if self.cluster.get("pods", TENANT, BYSTANDER):
            set_ready = partial(scenarios.set_pod_ready, self.cluster, TENANT, BYSTANDER)
            set_ready(False)
            self.after(5, partial(set_ready, True))

    def _killed(self, policy: str, what: str) -> None:
        super()._killed(policy, what)
        self.victims[policy] += 1

    def _did(self, what: str, *names: str) -> None:
        """The tenant's pods may claim another owner, so nobody asks about them by workload."""
        super()._did(what, *(names[::2] if names[-1] == TENANT else names))

    def _something(self) -> str:
        return self.random.choice(("shop/web", "node-0", "node-1"))

    # --- the year

    def live(self, days: float) -> None:
        """The tenant writes other values before each slot, each as large as it can be."""
        self._edits = edits_of(hostile_fields(*LARGE))
        super().live(days)
        self.strike(self._tenant.sample(self._edits, 6))
        self.check()
        self.is_undisturbed = True
        kills = self.victims["shop"]
        end = self.now() + timedelta(days=5)
        while self.now() < end and self.victims["shop"] == kills:
            self.pass_time(3)
            self.jump(end)
        if self.victims["shop"] == kills:
            self.fail("nothing is killed in the shop any more")

    def calm_down(self) -> None:
        """Also lift the vetoes that people put on nodes, which would rightly spare the shop."""
        super().calm_down()
        for node in ("node-0", "node-1"):
            self._change(node, "true", 3)

    def jump(self, until: datetime, before: float = 10) -> bool:
        is_slot_next = super().jump(until, before)
        if is_slot_next and self._edits:
            edits = self._tenant.sample(self._edits, 6)
            self.strike(edits[:3], edits[3:])
            self.counts["values written"] += len(edits)
            for edit in edits:
                self.tell(f"  {edit}")
            # While a workload hasn't recovered, no time can be skipped.
            self.after(_WRITTEN_SECONDS, partial(self.strike, ()))
            check_stored(self)
        return is_slot_next

    def expect_nothing_left(self) -> None:
        """Every node is back, and no pod is frozen."""
        super().expect_nothing_left()
        if self.cluster.freezer.frozen(self.now()):
            self.fail("a pod is still frozen")

    def check(self) -> None:
        """Everything answers, and what chaosd stores is small."""
        check_outputs(self, TENANT)
        check_stored(self)


def run_until(year: YearWithTenant, minutes: int) -> None:
    """Let time pass until so many minutes after the first slot."""
    end = START + timedelta(hours=4, minutes=minutes)
    while year.now() < end:
        year.jump(end, before=5)
        year.pass_time(3)
