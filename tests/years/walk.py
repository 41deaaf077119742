"""One slot after the other of one action, in which one request goes wrong."""

import re
from collections import Counter
from datetime import UTC, datetime, timedelta
from functools import cache, partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from chaosd.api_client.clock import ServerClock
from chaosd.daemon.wiring import ExternalClients
from chaosd.evidence.assessment import assess_intent
from chaosd.ledger.ledger import Result
from chaosd.ledger.rules import note_forgiven
from chaosd.ledger.store import LedgerStore
from chaosd.ledger.witness_rules import forgive_loss
from chaosd.sandbox.cluster import Change
from chaosd.sandbox.scenarios import witness
from tests.support import scenarios
from tests.support.daemon import connected
from tests.support.etcd import EtcdOfPods
from tests.support.inprocess import InProcessTransport
from tests.support.offline import OfflineClient
from tests.support.witnesses import SimulatedNetwork
from tests.years.victims import HELPERS, KINDS, Machines, Members, fill
from tests.years.world import Call, Wire, World, going, serves, tainted

START = datetime(2026, 3, 4, 9, 59, 40, tzinfo=UTC)  # a Wednesday
OPENS, CLOSES = START.replace(hour=10, minute=0, second=0), START.replace(hour=10, minute=25)
SLOTS = [OPENS + timedelta(minutes=minutes) for minutes in (0, 10, 20, 30)]
PER_HOUR = QUORUM = 2
WEB = "shop/Deployment/web"
FILE = """
dryRun: false
pauseAfterOutage: 0s
surveyEvery: 1d
windows: {{allow: [{{weekly: {{days: Mon-Fri, from: "10:00", to: "10:25"}}}}]}}
limits: {{perHour: {per_hour}, concurrent: {pods}}}
helper: {{namespace: {helpers}, image: "chaosd@sha256:{digest}"}}
etcd: {etcd}
policies: [{{name: walk, schedule: {{cron: "0,10,20,30 10 * * *"}}, cooldown: 0s, {policy}}}]
"""
ETCD = "[{name: main, pods: {namespace: db, labels: app=etcd, scheme: http}}]"
SECONDS = {"late": 20, "slow": 8, "freeze": 40, "woken": 8, "stall": 100}
"""A lease is over in 15 s, and a strike is sent within 10 s or never."""
AT_READS = ("error", "woken", "stall", "crash")
OPTED_IN = ("web-", "n0", "n1", "new", "etcd-", "a", "chaosd-", "other-", "kube-")
VICTIMS = ("Pod", "Node")
CLAIMS = [
    f"Chaos{what}" for what in ("Killed", "Drained", "Rebooted", "Terminated", "Crashed", "Frozen")
]
GENERATED = r"(?<=/pods/)[^/]+|(?<=/nodes/)[^/]+|(?<=/replicasets/)[^/]+"
READ = re.compile("GET |cloud machine")
STRIKE = re.compile(
    f"POST .*/eviction|DELETE .*/pods/|POST .*/{HELPERS}/pods|PATCH .*/nodes/|cloud term|etcd move"
)


class Walk(World):
    """What happens when ``fault`` befalls the request number ``at`` of the first slot."""

    def __init__(self, action: str, folder: Path, fault: str = "", at: int = -1) -> None:
        self.kind, self._fault, self._at = KINDS[action], fault, at
        self.calls: list[Call] = []
        self.deeds: list[tuple[datetime, str, str]] = []
        super().__init__(f"{action}, {fault} at {at}", START, folder / f"{action}.yaml", 7)
        etcd = ETCD if self.kind.etcd else "[]"
        pods = self.kind.pods
        text = FILE.format(
            helpers=HELPERS,
            digest="0" * 64,
            etcd=etcd,
            policy=self.kind.policy,
            pods=pods,
            per_hour=PER_HOUR * pods,
        )
        self.file.write_text(text)
        self.cloud = Machines(self.cluster, self.after)
        self.etcd = EtcdOfPods(self.cluster, "db", "etcd", 3)
        self.etcd.on_move = lambda old, _new: self.did("moved", old)
        self.cloud.on_end = lambda node: self.did("ended", node)
        self.spawn()
        self.pass_time(11)
        if fault == "woken":  # alone, with a lease that will be over by then
            self.daemons["chaosd-1"].wakes["lead"] += 30
        else:
            self.spawn()

    def fill(self) -> None:
        """Victims of all kinds."""
        elects = "member: leader" in self.kind.policy
        plane = "target: controlPlane" in self.kind.policy
        fill(self.cluster, etcd=self.kind.etcd, elects=elects, plane=plane)
        if self.kind.has_witness:
            witness(self.cluster, "deployments.apps", "shop", "web")
            scenarios.settle(self.cluster)

    def outside(self, wire: Wire) -> ExternalClients:
        """The cloud, etcd and witnesses."""
        members: Any = Members(self.etcd, wire.carry)
        witnesses = SimulatedNetwork(self.cluster, self.time.advance)
        return ExternalClients(
            self.cloud.by(wire.carry),
            members,
            witnesses=witnesses,
            new_prometheus_client=OfflineClient,
        )

    def fault(self, call: Call) -> tuple[str, float]:
        """One request goes wrong."""
        if not SLOTS[0] <= self.now() < SLOTS[1]:
            return "", 0
        self.calls.append(call)
        if len(self.calls) - 1 != self._at:
            return "", 0
        return self._fault, SECONDS.get(self._fault, 0)

    # --- what the cluster sees

    def see(self, change: Change) -> None:
        """Note what was done to it."""
        old, new, name = change.old or {}, change.new or {}, change.key[-1]
        seen = sum(what == "frozen" for _, what, _ in self.deeds)
        for freeze in self.cluster.freezer.log[seen:]:
            self.did("frozen", freeze.pod[1])
        for cut in [*self.cluster.cuts.values()][sum(what == "cut" for _, what, _ in self.deeds) :]:
            self.did("cut", cut.pod[1])
        if change.resource == "nodes" and old and new:
            if tainted(new) and not tainted(old):
                self.did("tainted", name)
            if _boot(new) != _boot(old):
                self.did("rebooted", name)
        elif change.resource == "pods" and self.sending and not going(new) and not old:
            self.did("helper", name)
        elif change.resource == "pods" and old and old["metadata"]["namespace"] != HELPERS:
            node = self.cluster.get("nodes", "", old["spec"].get("nodeName", "")) or {}
            if self.sending and going(new) and not going(old):
                by = "evicted" if "/eviction" in self.sending.what else "deleted"
                is_drained = tainted(node) and not self.kind.is_partial
                self.did("drained" if is_drained and by == "evicted" else by, name)
                if old["metadata"]["labels"].get("role") == "replica":
                    self.fail(f"{name} is {by}, and did not lead")
                left = [pod for pod in self.cluster.all("pods", "db") if serves(pod)]
                if old["metadata"]["namespace"] == "db" and len(left) < QUORUM:
                    self.fail(f"etcd has lost its quorum with {name}")
            elif (
                self.kind.deed != "rebooted"
                and new
                and _container(old) not in ("", _container(new))
            ):
                self.did("crashed", name)

    def did(self, what: str, victim: str) -> None:
        """Complain of a deed that was not allowed."""
        call = None if what in ("frozen", "cut") else self.sending  # a helper acts by itself
        now = self.now()
        self.tell(f"{victim} is {what}")
        before = [when for when, item, _ in self.deeds if item == what]
        self.deeds.append((now, what, victim))
        if what not in (self.kind.deed, *self.kind.steps):
            self.fail(f"{victim} is {what}, and nobody asked for that")
        if not victim.startswith(OPTED_IN):
            self.fail(f"{victim} did not opt in")
        if what in ("drained", "helper"):
            return
        if self.kind.has_witness and now < SLOTS[1]:
            self.cluster.witnesses[WEB].lose(2, after=2)
        sent = call.sent if call else now
        slot = max((slot for slot in SLOTS if slot <= sent), default=START)
        if call and not call.leads:
            self.fail(f"{victim} is {what} by who does not lead")
        if not OPENS <= sent < CLOSES:
            self.fail(f"{victim} is {what} while the window is closed")
        if sent > slot + self.kind.deadline:
            self.fail(f"{victim} is {what} after its time")
        if sum(when >= slot for when in before) >= self.kind.pods:
            self.fail(f"{victim} is {what}, one too many in its slot")
        is_counted = what == self.kind.deed or not self.kind.is_partial
        if is_counted and len(before) >= PER_HOUR * self.kind.pods:
            self.fail(f"{victim} is {what}, one too many in an hour")

    def live(self) -> Walk:
        """Let all slots pass; in the end everything must be well. Raises Broken."""
        end = SLOTS[-1] + timedelta(minutes=5)
        if self.kind.has_witness:
            self.after((SLOTS[1] - self.now()).total_seconds() - 60, self._check_and_forgive_loss)
        while self.now() < end:
            self.pass_time(5)
            self.jump(end)
        left = [node["metadata"]["name"] for node in self.cluster.all("nodes") if tainted(node)]
        # One that was asked for too late finds its order over, ends, and stays to be read.
        left += [
            pod["metadata"]["name"]
            for pod in self.cluster.all("pods", HELPERS)
            if pod["status"].get("phase") not in ("Succeeded", "Failed")
        ]
        left += [freeze.pod[1] for freeze in self.cluster.freezer.frozen(self.now())]
        if left:
            self.fail(f"{left} are left")
        self._told_truly()
        if not any(what == self.kind.deed and at >= SLOTS[1] for at, what, _ in self.deeds):
            self.fail("nothing was struck afterwards")
        return self

    def _check_and_forgive_loss(self) -> None:
        """A kill in the first slot loses writes. chaosd says so, and only then."""
        clock = ServerClock(self.now, self.boot)
        store = LedgerStore(connected(InProcessTransport(self.api), clock).ledger)
        ledger = store.read().ledger
        results = [intent.shown.witnesses.get(WEB) for intent in ledger.all_intents()]
        # A kill that may have been somebody else's proves nothing, but its loss still spares.
        is_blamed = all(
            intent.result is Result.UNCLEAR or assess_intent(intent).failed_workloads == [WEB]
            for intent in ledger.all_intents()
        )
        if bool(self.deeds) != (WEB in ledger.losses) or (self.deeds and not is_blamed):
            self.fail(f"after {self.deeds}, chaosd says {results} and {ledger.losses}")
        # As `chaosd forgive` does: the loss is also a failure that isn't repeated.
        store.change(lambda ledger: note_forgiven(ledger, WEB, self.now()))
        store.change(partial(forgive_loss, workload=WEB))

    def _told_truly(self) -> None:
        """Every victim has an Event, no other one has one that says so, and no result was counted
        twice."""
        events = [(item["involvedObject"], item["reason"]) for item in self.cluster.all("events")]
        about = {(item["name"], reason) for item, reason in events if item["kind"] in VICTIMS}
        told = "tainted" if self.kind.is_partial else self.kind.deed  # the node, as in any drain
        victims = {victim for _, what, victim in self.deeds if what == told}
        if self.kind.deed != "moved" and (left := victims - {name for name, _ in about}):
            self.fail(f"no Event tells of {left}")
        struck = {victim for _, _, victim in self.deeds}
        if untrue := {item for item in about if item[1] in CLAIMS and item[0] not in struck}:
            self.fail(f"Events tell what did not happen: {untrue}")
        counted = Counter(intent for item in self.ever for intent, _ in item.tape.results)
        if counted and max(counted.values()) > 1:
            self.fail(f"a result was counted twice: {counted}")


def _boot(node: Any) -> str:
    return str(node["status"]["nodeInfo"]["bootID"])


def _container(pod: Any) -> str:
    statuses = pod.get("status", {}).get("containerStatuses") or [{}]
    return str(statuses[0].get("containerID", ""))


@cache
def recorded(action: str) -> tuple[Call, ...]:
    """The requests of the first slot when nothing goes wrong."""
    with TemporaryDirectory() as folder:
        return tuple(Walk(action, Path(folder)).live().calls)


def places(action: str) -> dict[tuple[str, ...], int]:
    """Where a thread sends a request for the first time between the same neighbours. Who leads and
    what the file says is asked in the same way whatever is killed."""
    result: dict[tuple[str, ...], int] = {}
    for thread in ("attempts", "observe", "review", "lead", "reload", "plan"):
        own = [index for index, call in enumerate(recorded(action)) if call.thread == thread]
        names = (re.sub(GENERATED, "*", recorded(action)[index].what) for index in own)
        named = ["", *names, ""]
        for place, index in enumerate(own):
            if thread in ("attempts", "observe", "review") or action == "evict":
                result.setdefault((thread, *named[place : place + 3]), index)
    return result


def trials(action: str, fault: str, *, every: bool) -> list[int]:
    """The requests at which a fault is tried: kills and what comes right before them, or
    ``every`` one in a place where no action before this one in KINDS has any. A read has no effect,
    so that most faults come to the same there."""
    known = {place for other in [*KINDS][: [*KINDS].index(action)] for place in places(other)}
    return [
        index
        for place, index in places(action).items()
        if (any(map(STRIKE.match, place[2:])) or (every and place not in known))
        and (fault in AT_READS or not READ.match(place[2]))
    ]
