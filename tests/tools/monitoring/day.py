"""A day of a cluster under chaosd, simulated in virtual time and scraped as Prometheus would.

Two processes of the real engine with the real metrics, a simulated cluster, and a story: a workload
that does not recover, a broken file, a halt, a pod of chaosd that is replaced, an etcd cluster that
loses its quorum, and in the end nobody to scrape. How long API requests take, how etcd is, a
freeze, a cut, a loss, a missed slot, a silent policy and what synthetic.py has are made up.
"""

import json
import logging
import random
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import structlog
from msgspec.structs import replace

from chaosd.api_client.api import Observe
from chaosd.api_client.clock import ServerClock
from chaosd.daemon.evidence_watch import EvidenceWatch
from chaosd.daemon.failure_watch import FailureWatch
from chaosd.daemon.was_it_chaosd import was_it_chaosd
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.history_answer import JudgedKill, judge_kills
from chaosd.findings import Risks
from chaosd.history.answer import Question
from chaosd.ledger.ledger import EtcdCost, Halt, Intent, Verdict
from chaosd.ledger.rules import halt
from chaosd.ledger.store import LedgerStore
from chaosd.ledger.turns import Misses, Turn
from chaosd.ledger.witness_rules import note_witnessed
from chaosd.outputs.logs.reporter import Reporter
from chaosd.outputs.metrics.evidence_series import list_evidence
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.outputs.metrics.rows import MAX_ROWS, Table
from tests.history.kills import frozen_leader
from tests.measure.kubernetes_api.stacked import with_api_stall
from tests.outputs.etcd_scene import backed_up, drilled, standing, with_sizes
from tests.outputs.metrics.company import judge_company
from tests.outputs.witness_stories import LOST
from tests.support import scenarios
from tests.support.daemon import Daemon, connected
from tests.support.etcd import reply
from tests.support.sandbox import Rule
from tests.support.scenes.cuts import as_cut
from tests.tools.monitoring.synthetic import measured, past_kills
from tests.years.world import Wire, World

WEDNESDAY = datetime(2026, 12, 16, 16, tzinfo=UTC)
OPENS = WEDNESDAY.replace(day=17, hour=8)
"""The windows, on Thursday; the story begins then."""
END = OPENS.replace(hour=17)
SCRAPED = 60
_OTHER_CLUSTERS_SPAN = timedelta(hours=2)
CONFIGURATION = """
cluster: prod-eu
dryRun: false
timezone: UTC
windows:
  allow:
    - {name: office hours, weekly: {days: Mon-Fri, from: "08:00", to: "18:00"}}
  deny:
    - {name: lunch, weekly: {days: Mon-Fri, from: "12:00", to: "13:00"}}
limits: {perHour: 3, perDay: 20, concurrent: 1}
policies:
  - name: web
    target: pod
    action: evict
    schedule: {every: 30m, jitter: 15m}
    select: {namespaces: [shop], names: "^(web|api|cart)$", minAge: 5m}
    deadline: 10m
    cooldown: 45m
  - name: payments
    target: pod
    action: evict
    schedule: {every: 1h, jitter: 20m}
    select: {namespaces: [shop], names: "^payments$", minAge: 5m, minReplicas: 1}
    deadline: 10m
  - name: newcomers
    target: pod
    action: evict
    dryRun: true
    draw: evidence
    schedule: {every: 90m, jitter: 30m}
    select: {namespaces: [shop], names: "^api$", minAge: 5m}
    deadline: 10m
  - name: nodes
    target: node
    action: drain
    schedule: {cron: "30 10,16 * * MON-FRI"}
    select: {minAge: 5m, names: "^(general|spot)-1$"}
    node: {pool: pool, minNodes: 2}
    hold: 10m
    spareFailed: false # web fails its evictions
    deadline: 30m
    cooldown: 0s
"""
OPTED_IN = (
    ("deployments.apps", "api"),
    ("deployments.apps", "payments"),
    ("statefulsets.apps", "cart"),
)
OWNERS = (
    ("deployments.apps", "web", "storefront"),
    ("deployments.apps", "search", "storefront"),
    ("deployments.apps", "api", "platform"),
    ("deployments.apps", "payments", "checkout"),
    ("statefulsets.apps", "cart", "checkout"),
)
NEVER_READY = "sandbox.chaosd.io/never-ready"


class Day(World):
    """The cluster and the processes of chaosd in it. With a ``pace`` of 0.5 the story takes half as
    long."""

    cluster_name = "prod-eu"
    configuration = CONFIGURATION

    def __init__(self, start: datetime, folder: Path, pace: float = 1.0) -> None:
        self._evidence: dict[str, EvidenceWatch] = {}
        self._failures: dict[str, FailureWatch] = {}
        self._metrics: dict[str, Metrics] = {}
        self._latency = random.Random(5)
        super().__init__("a day", start, folder / f"{self.cluster_name}.yaml", 7)
        self.file.write_text(self.configuration.replace("prod-eu", self.cluster_name))
        self._quorum = True
        self._breaking = False
        self._broken = ""
        self._frozen: list[Intent] = []
        self.spawn()
        self.after(30, self._add_the_past)  # any earlier, the ledger would seem lost
        self._check_services()
        self._tell(pace)

    def fill(self) -> None:
        """Two pools of nodes, and workloads that opted in."""
        scenarios.nodes(self.cluster)
        for kind, name in OPTED_IN:
            with self.cluster.edit(kind, "shop", name) as item:
                item["metadata"].setdefault("labels", {})["chaosd.io/enabled"] = "true"
        for kind, name, owner in OWNERS:
            with self.cluster.edit(kind, "shop", name) as item:
                item["metadata"].setdefault("labels", {})["team"] = owner

    def _add_the_past(self) -> None:
        history = connected(Wire(self, "past"), ServerClock(self.now, self.boot)).history
        history.record(past_kills(self.start), self.now(), self.fail)

    def _check_services(self) -> None:
        """Give each recovery its Service check, while chaosd still waits for one."""
        for daemon in self.daemons.values():
            context = daemon.context
            if context.leading and context.current:
                for intent in context.current.ledger.outcomes.values():
                    if intent.verdict is Verdict.RECOVERED and not intent.shown.checks:
                        context.showed(intent.id, measured(intent))
        self.after(20, self._check_services)

    def _measure(self, daemon: Daemon) -> None:
        """Let the gauges catch up."""
        self._evidence[daemon.name].step()
        self._failures[daemon.name].step()

    def spawn(self, off: timedelta = timedelta(0)) -> Daemon:
        """Start a daemon that is watched."""
        daemon = super().spawn(off)
        daemon.context.night.risks = Risks(WEDNESDAY, {"one-replica": 2})
        metrics = self._metrics[daemon.name]
        self._evidence[daemon.name] = EvidenceWatch(daemon.context, daemon.connection, metrics)
        self._failures[daemon.name] = FailureWatch(daemon.context, daemon.connection.api, metrics)
        return daemon

    def watched(self, name: str) -> tuple[Any, Observe]:
        """The real reporter; only its log is left out. How long requests take is made up."""
        metrics = self._metrics[name] = Metrics("1.0.0")
        quiet = structlog.make_filtering_bound_logger(logging.CRITICAL)
        logger = structlog.wrap_logger(None, wrapper_class=quiet)

        def observe(verb: str, resource: str, code: str, _: float) -> None:
            seconds = self._latency.lognormvariate(-4.5, 0.8)
            metrics.observe_request(verb, resource, code, seconds)

        return Reporter(metrics, logger, self.now), observe

    def scraped(self) -> Iterator[str]:
        """The samples of all processes now, as lines of OpenMetrics."""
        at = int(self.now().timestamp())
        for number, daemon in enumerate(self.ever):
            if daemon.name not in self.daemons:
                continue
            self._look_at_etcd(daemon)
            self._measure(daemon)
            self._metrics[daemon.name].record_freezes(self._frozen)
            pod = f"chaosd-6d5f8b9c4-{'7xk2p' if number == 0 else 'm4r8t'}"
            of_it = {"namespace": "chaosd", "job": "chaosd/chaosd", "pod": pod}
            of_it["instance"] = f"10.42.0.{number + 17}:8080"
            for family in self._metrics[daemon.name].collect():
                if not family.name.startswith("chaosd_"):
                    continue
                for sample in family.samples:
                    labels = (
                        f"{name}={json.dumps(value, ensure_ascii=False)}"
                        for name, value in {**of_it, **sample.labels}.items()
                        if value
                    )
                    yield f"{sample.name}{{{','.join(labels)}}} {sample.value} {at}\n"

    def history(self, since: datetime) -> tuple[JudgedKill, ...]:
        """The kills that `chaosd history` lists now."""
        connection = connected(Wire(self, "bob"), ServerClock(self.now, self.boot))
        ledger = LedgerStore(connection.ledger).read().ledger
        now = self.now()
        question = Question.read("", "", f"{(now - since).total_seconds():.0f}s", now, "UTC")
        answer = was_it_chaosd("", question, connection, None, ledger, now)
        assert answer.count == len(answer.kills)
        return judge_kills(answer, ledger, now).kills

    # ---- the story

    def _tell(self, pace: float) -> None:
        faults = self.api.faults
        refused = Rule(do="status", status=429, verbs=("create",), path="/eviction$", count=1)
        fails = Rule(do="status", status=500, verbs=("create",), path="/events", count=3)
        for clock, do in (
            ("08:20", lambda: faults.add(refused)),
            ("08:40", lambda: faults.add(fails)),
            ("09:00", self._break),
            ("09:55", self._repair),
            ("10:10", lambda: self._metrics[self.ever[-1].name].missed("newcomers")),
            ("10:50", lambda: self._frozen.append(frozen_leader(self.now()))),
            ("10:52", self._thaw),
            ("11:20", lambda: self.file.write_text("broken")),
            ("11:40", lambda: self.file.write_text(CONFIGURATION)),
            ("13:40", lambda: self._annotate("incident 4711")),
            ("14:20", lambda: self._annotate(None)),
            ("14:50", self._replace),
            ("15:10", lambda: self._pause("payments")),
            ("15:15", self._fall_silent),
            ("15:20", self._lose_data),
            ("15:30", lambda: setattr(self, "_quorum", False)),
            ("15:36", lambda: setattr(self, "_quorum", True)),
        ):
            hours, minutes = map(int, clock.split(":"))
            after = timedelta(hours=hours - OPENS.hour, minutes=minutes) * pace
            self.after((OPENS + after - self.start).total_seconds(), do)

    def _thaw(self) -> None:
        frozen = self._frozen.pop()
        for intent in (frozen, as_cut(frozen)):
            self._metrics[self.ever[-1].name].concluded(intent, Outcome.SURVIVED)

    def _break(self) -> None:
        self._breaking = True
        self._break_the_next()

    def _break_the_next(self) -> None:
        """The next pod that takes a victim's place never gets ready."""
        if not self._breaking:
            return
        for pod in self.cluster.all("pods"):
            about = pod["metadata"]
            ready = any(
                condition["type"] == "Ready" and condition["status"] == "True"
                for condition in pod.get("status", {}).get("conditions", [])
            )
            if about["namespace"] == "shop" and not ready and "deletionTimestamp" not in about:
                with self.cluster.edit("pods", "shop", about["name"]) as item:
                    item["metadata"].setdefault("annotations", {})[NEVER_READY] = "true"
                self._broken = about["name"]
                return
        self.after(0.7, self._break_the_next)

    def _repair(self) -> None:
        self._breaking = False
        if self._broken:
            with self.cluster.edit("pods", "shop", self._broken) as item:
                del item["metadata"]["annotations"][NEVER_READY]

    def _annotate(self, why: str | None) -> None:
        with self.cluster.edit("configmaps", "chaosd", "chaosd-ledger") as item:
            item["metadata"].setdefault("annotations", {}).pop("chaosd.io/halt", None)
            if why is not None:
                item["metadata"]["annotations"]["chaosd.io/halt"] = why

    def _pause(self, policy: str) -> None:
        store = LedgerStore(connected(Wire(self, "alice"), ServerClock(self.now, self.boot)).ledger)
        stop = Halt("alice", "moves to another cluster", self.now())
        store.change(lambda ledger: halt(ledger, stop, policy))

    def _fall_silent(self) -> None:
        store = LedgerStore(connected(Wire(self, "past"), ServerClock(self.now, self.boot)).ledger)
        misses = Misses(6, self.start, self.now(), "limitPerHour")
        silent = {"nodes": Turn(killed_at=self.start, misses=misses)}
        store.change(lambda ledger: replace(ledger, turns=ledger.turns | silent))

    def _lose_data(self) -> None:
        """A witness reports a loss in the last eviction."""
        store = LedgerStore(connected(Wire(self, "db"), ServerClock(self.now, self.boot)).ledger)
        outcomes = store.read().ledger.outcomes.values()
        evictions = (intent for intent in outcomes if intent.verdict and not intent.undo)
        last = max(evictions, key=lambda intent: intent.reserved_at)
        results = {last.workload: LOST}
        store.change(lambda ledger: note_witnessed(ledger, last.id, results, self.now()))

    def _replace(self) -> None:
        """As a rolling update does: the new one is there before the old one ends."""
        old = self.ever[-1]
        self.spawn()
        self.after(60, lambda: self._stop(old))

    def _stop(self, daemon: Daemon) -> None:
        daemon.process.lead.release()
        del self.daemons[daemon.name]

    def _look_at_etcd(self, daemon: Daemon) -> None:
        alarms = {"b": "NOSPACE", "c": "NOSPACE"}
        ill = () if self._quorum else (reply("a", alarms=alarms), "no answer", "no answer")
        daemon.context.etcd.clusters = {"main": with_sizes(standing(*ill, at=self.now()))}
        daemon.context.etcd.backups = {"main": backed_up(self.now())}
        daemon.context.etcd.drill = drilled(self.now())
        if self.now().minute == 0:
            self._metrics[daemon.name].observe_cost("main", EtcdCost(1.2, 1.4, reads=80, failed=3))
            self._metrics[daemon.name].concluded(with_api_stall(self.now()), Outcome.SURVIVED)


class HaltedDay(Day):
    """Another cluster, which is halted after its first kills. It reports 300 scripted services."""

    cluster_name = "prod-us"

    def _tell(self, pace: float) -> None:
        self.after(3600, lambda: self._annotate("release freeze"))

    def _measure(self, daemon: Daemon) -> None:
        # Only in the last scrapes, because thousands of series are slow to write.
        if self.now() >= self.start + _OTHER_CLUSTERS_SPAN - timedelta(seconds=SCRAPED):
            evidence = list_evidence(judge_company(300, self.now()), {}, lambda _: True)
            self._metrics[daemon.name].record_evidence(evidence)


class BrokenDay(Day):
    """Another cluster, where a workload stays down, with more untested ones than are listed."""

    cluster_name = "staging"

    def fill(self) -> None:
        """Also a namespace of previews."""
        super().fill()
        scenarios.namespace(self.cluster, "previews")
        for number in range(MAX_ROWS[Table.UNTESTED] + 10):
            scenarios.deployment(self.cluster, "previews", f"branch-{number}")

    def _tell(self, pace: float) -> None:
        self.after(600, self._break)


def simulate(
    path: Path,
    start: datetime = WEDNESDAY,
    end: datetime = END,
    pace: float = 1,
    *,
    clusters: bool = False,
) -> Day:
    """Write the samples of the day to a file that `promtool tsdb create-blocks-from` takes.

    With ``clusters``, two more clusters are scraped in the last two hours. Returns the first.
    """
    with TemporaryDirectory() as folder, path.open("w") as file:
        days = [Day(start, Path(folder), pace)]
        if clusters:
            days += (
                kind(end - _OTHER_CLUSTERS_SPAN, Path(folder)) for kind in (HaltedDay, BrokenDay)
            )
        for day in days:
            while day.now() < end:
                day.pass_time(SCRAPED)
                file.writelines(day.scraped())
        file.write("# EOF\n")
    return days[0]
