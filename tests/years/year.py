"""A year of a cluster, from a seed: its people, and what chaosd promises them."""

import json
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from dataclasses import asdict
from datetime import UTC, datetime, timedelta
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from chaosd.api_client.clock import ServerClock
from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import CallFailed
from chaosd.config.model import ALERTS
from chaosd.daemon.wiring import Connection, ExternalClients
from chaosd.history.store import NAMES
from chaosd.interfaces import Clock
from chaosd.kill.halt import Halting, resume_now
from chaosd.kill.stray_taints import find_strays, remove_stray
from chaosd.ledger.ledger import Halt
from chaosd.ledger.store import LedgerStore, LedgerUnusable
from chaosd.probes.judge import Answer, State
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Change
from tests.support import scenarios
from tests.support.daemon import Daemon, Died, connected
from tests.support.etcd import EtcdOfPods
from tests.support.inprocess import InProcessTransport
from tests.support.offline import OfflineClient
from tests.support.witnesses import SimulatedNetwork
from tests.years.checks import SCHEDULES, Kill, Rules, complaint, wished
from tests.years.history import HistoryCheck
from tests.years.victims import DATA, HELPERS, Members
from tests.years.world import FAULTS, Call, Wire, World, going, serves, tainted

START = datetime(2026, 3, 2, 6, 0, tzinfo=UTC)
OPT_IN = "chaosd.io/enabled"
LEDGER = ("configmaps", "chaosd", "chaosd-ledger")
LEASE = ("leases.coordination.k8s.io", "chaosd", "chaosd")
QUORUM = 2
FILE = """
dryRun: false
placeboEvery: 1
pauseAfterOutage: 0s
surveyEvery: 1d
halted: {halted}
windows: {{allow: [{{weekly: {{days: Mon-Fri, from: "{begin:02}:00", to: "{end:02}:00"}}}}]}}
limits: {{perHour: {per_hour}, perDay: {per_day}, concurrent: 1}}
prometheus: {{url: "http://prometheus"}}
helper: {{namespace: chaosd-helper, image: "chaosd@sha256:{digest}"}}
etcd: [{{name: main, pods: {{namespace: db, labels: app=etcd, scheme: http}}}}]
policies:
  - {{name: shop, target: pod, action: evict, pdb: exercise, schedule: {{{shop}}},
     deadline: 2m, cooldown: 0s, spareFailed: false, select: {{namespaces: [shop], minAge: 0s}}}}
  - {{name: bank, target: pod, action: evict, pdb: bypass, schedule: {{{bank}}},
     deadline: 2m, cooldown: 0s, spareFailed: false, select: {{namespaces: [bank], minAge: 0s}}}}
  - {{name: nodes, target: node, {node_action}, schedule: {{{nodes}}},
     deadline: 5m, cooldown: 0s, spareFailed: false, select: {{minAge: 0s}}}}
  - {{name: db, target: etcd, action: {db_action}, schedule: {{{db}}},
     deadline: 2m, cooldown: 0s, clusters: [main]}}
"""
INVALID = ("", "policies: [", "halted: perhaps\npolicies: []\n", "polices: []\n", None)
"""What people write by mistake; None: they delete the file."""


class Alerts(Mapping[str, Answer]):
    """What Prometheus says to a daemon at any moment of a ``year``."""

    def __init__(self, year: Year, clock: Clock) -> None:
        self._year, self._clock = year, clock

    def __getitem__(self, name: str) -> Answer:
        now, (since, state) = self._clock.now(), self._year.fires[-1]
        return Answer(state, "Fire", now, min(since, now))

    def __iter__(self) -> Iterator[str]:
        return iter((ALERTS,))

    def __len__(self) -> int:
        return 1


class Year(World):
    """Everything that happens, decided by ``seed``. ``trouble`` is how many requests go wrong."""

    template = FILE

    def __init__(self, seed: int, folder: Path) -> None:
        self.trouble = 0.0
        self.counts: Counter[str] = Counter()
        self.kills: list[Kill] = []
        self.halted = self._halting = False
        self._files: list[tuple[datetime, object]] = []
        self._stops: list[tuple[datetime, object]] = []
        self._opted: dict[str, list[tuple[datetime, object]]] = {}
        self.fires: list[tuple[datetime, State]] = [(START, State.HOLDS)]
        self._is_check_due = self._is_blackout = False
        super().__init__(f"seed {seed}", START, folder / f"{seed}.yaml", seed)
        self.history = HistoryCheck(self)
        choice = self.random.choice
        self._schedules = {name: choice(some) for name, some in SCHEDULES.items()}
        self._texts = {name: item.text for name, item in self._schedules.items()}
        self._texts["node_action"] = choice(("action: drain, hold: 20s", "action: reboot"))
        self._texts["digest"] = "0" * 64
        self._texts["db_action"] = choice(("kill", "moveLeader"))
        self.etcd = EtcdOfPods(self.cluster, "db", "etcd", 3)
        self.etcd.on_move = lambda _old, _new: self._see_move()
        self.write(Rules())
        for _ in range(self.random.choice((2, 3))):
            self.spawn()

    def fill(self) -> None:
        """Nodes, some of which opted in, and workloads in two namespaces."""
        cluster = self.cluster
        for name in ("default", "kube-system", "chaosd", HELPERS, "shop", "bank", "db"):
            scenarios.namespace(cluster, name)
        self._opted["db/etcd"] = [(START, "true")]  # it is declared
        for number in range(4):
            self._opted[f"node-{number}"] = [(START, "true" if number < 2 else "")]
            scenarios.node(cluster, f"node-{number}", zone="a", opt_in=number < 2 or None)
        for space, name in (("shop", "web"), ("shop", "cart"), ("bank", "books"), ("bank", "safe")):
            self._opted[f"{space}/{name}"] = [(START, "" if name == "safe" else "true")]
            scenarios.deployment(cluster, space, name, 3, opt_in=name != "safe" or None)
            scenarios.pdb(cluster, space, name, max_unavailable=1)
        scenarios.daemon_set(cluster, "shop", "agent")
        scenarios.stateful_set(
            cluster, "db", "etcd", 3, image="quay.io/coreos/etcd:3.6", pod_spec=DATA
        )
        scenarios.settle(cluster)

    def outside(self, wire: Wire) -> ExternalClients:
        """The etcd cluster, and witnesses."""
        members: Any = Members(self.etcd, wire.carry)
        witnesses = SimulatedNetwork(self.cluster, self.time.advance)
        return ExternalClients(
            gateway=members, witnesses=witnesses, new_prometheus_client=OfflineClient
        )

    def fault(self, call: Call) -> tuple[str, float]:
        """Strikes go wrong most often, what is asked all the time hardly ever."""
        verb, _, path = call.what.partition(" ")
        idle = verb == "GET" and path.endswith(("/chaosd", "/chaosd-ledger"))
        strike = "/eviction" in path or verb == "DELETE"
        often = 3 if strike else 0.05 if idle else 1
        if self.depth > 5 or self.random.random() >= self.trouble * often:
            return "", 0
        fault = self.random.choice(list(FAULTS))
        if strike:
            self.after(self.random.uniform(0, 15), self.halt)
        if strike and fault in ("error", "crash") and "/shop/" in path:
            self._delete_pod(path.removesuffix("/eviction"))
        self._check_history_soon()
        return fault, self.random.uniform(1, 90)

    def _check_history_soon(self) -> None:
        """Once the request under way has had its effect, and before anybody can react."""

        def check() -> None:
            self._is_check_due = False
            self._check_history()

        if not self._is_check_due:
            self._is_check_due = True
            self.after(0, check)

    def _check_history(self, *, everything: bool = False) -> None:
        self.counts["history checks"] += 1
        if not any(daemon.context.leading for daemon in self.daemons.values()):
            self.counts["history checks without a leader"] += 1
        self.history.check(everything=everything)

    # --- what the cluster sees

    def see(self, change: Change) -> None:
        """Tell what chaosd did, and whether it was allowed to."""
        old, new = change.old or {}, change.new or {}
        name = change.key[-1]
        if change.resource == "nodes" and old and new:
            self._see_node(name, old, new)
        elif change.resource == "pods":
            if self.sending and going(new) and not going(old) and change.key[0] != HELPERS:
                self._see_removal(name, old)
            if "fenced" in str(new) and "fenced" not in str(old):
                self.counts["fences"] += 1
                self.tell(f"{name} is fenced")
        elif change.resource == LEASE[0] and old and new:
            holder = new["spec"]["holderIdentity"]
            if holder not in ("", old["spec"]["holderIdentity"]):
                self.counts["takeovers"] += 1
                self.tell(f"{holder} takes over")
        if change.resource in (LEDGER[0], LEASE[0]):
            self._see_ledger()

    def _see_node(self, name: str, old: Any, new: Any) -> None:
        if old["status"]["nodeInfo"]["bootID"] != new["status"]["nodeInfo"]["bootID"]:
            self.counts["reboots"] += 1
            self.tell(f"{name} has restarted")
            self._did("rebooted", f"Node/{name}")
            for pod in self.cluster.all("pods", "shop"):
                if pod["spec"].get("nodeName") == name:
                    self._did("rebooted the node of", *_names_of(pod))
            if not tainted(old):
                self.fail(f"{name} was not drained before")
        if tainted(new) and not tainted(old):
            self._did("tainted", f"Node/{name}")
            self._killed("nodes", name)
        elif tainted(old) and not tainted(new):
            self.counts["nodes put back"] += 1
            self.tell(f"{name} is back")

    def _see_removal(self, name: str, old: Any) -> None:
        """A pod goes because a process asked for it."""
        assert self.sending
        space, sent = old["metadata"]["namespace"], self.sending.sent
        what = f"{space}/{old['metadata']['labels']['app']}"
        self._did("took", *_names_of(old))
        node = self.cluster.get("nodes", "", old["spec"]["nodeName"])
        if not tainted(node or {}):
            self._killed(space, what)
        elif "/eviction" not in self.sending.what or self.halted:
            self.fail(f"{name} went in a drain, without its budget or after a halt")
        elif {*wished(self.fires, sent)} == {State.FAILS}:
            self.fail(f"{name} went in a drain while an alert was firing")
        elif set(wished(self._opted[what], sent)) == {"false"}:
            self.fail(f"{name} went in a drain, and had a veto")
        elif "" not in (why := wished(self._stops, sent)) or not any(wished(self._files, sent)):
            self.fail(f"{name} went in a drain, though {why[-1] or 'the file was invalid'}")
        if space == "db" and sum(map(serves, self.cluster.all("pods", "db"))) < QUORUM:
            self.fail(f"etcd has lost its quorum with {name}")
        if "fenced" in str(old["status"].get("conditions")):
            self.tell("  (it had been fenced)")

    def _see_move(self) -> None:
        self._did("deposed", "Etcd/main")
        self._killed("db", "db/etcd")

    def _did(self, what: str, *names: str) -> None:
        self.history.saw(what, *names)
        self._check_history_soon()

    def _see_ledger(self) -> None:
        """Whether people's hands at the ledger stop everything; only people may change that."""
        why, before = self._stopped(), self._stops[-1][1] if self._stops else None
        if why == before or (before is None and why):
            return
        self._stops.append((self.now(), why))
        self.tell(f"the ledger stops everything: {why}" if why else "the ledger is well")
        if before and not why and self.sending and self.sending.process != "ann":
            self.fail(f"{self.sending.process} changed that by itself: {before}")
        if why and "annotation" not in why:
            self.kills.clear()  # with what was killed, the limits are forgotten

    def _stopped(self) -> str:
        ledger = self.cluster.get(*LEDGER)
        if ledger is None:
            return "the ledger was gone"
        if self._named() not in (None, ledger["metadata"]["uid"]):
            return "the ledger was another one"
        try:
            halt = json.loads(ledger["data"]["ledger.json"]).get("halt") or {}
        except ValueError:
            return "the ledger was damaged"
        if halt.get("who") == "chaosd":
            return "chaosd had halted, after the ledger was damaged"
        halted = "chaosd.io/halt" in ledger["metadata"].get("annotations", {})
        return "an annotation said halt" if halted else ""

    def _named(self) -> str | None:
        """The ledger that the lease names."""
        lease = self.cluster.get(*LEASE) or {"metadata": {}}
        named: str | None = lease["metadata"].get("annotations", {}).get("chaosd.io/ledger-uid")
        return named

    def _killed(self, policy: str, what: str) -> None:
        assert self.sending, f"somebody else took {what}"
        sent = self.sending.sent + timedelta(seconds=1)  # API servers tell it in whole seconds
        evicted = "/eviction" in self.sending.what or "move-leader" in self.sending.what
        kill = Kill(self.now(), sent, policy, what, evicted or policy in ("nodes", "ice", "wire"))
        self.tell(f"KILL {what}, sent at {sent:%H:%M:%S}")
        self.counts["kills"] += 1
        opted, schedule = self._opted[what], self._schedules[policy]
        wrong = complaint(kill, self.kills, self._files, opted, schedule)
        self.kills.append(kill)
        if "" not in (why := wished(self._stops, self.sending.sent)):
            wrong = str(why[-1])
        if self.halted:
            wrong = "a halt was acknowledged"
        if State.HOLDS not in wished(self.fires, kill.sent):
            wrong = "an alert was firing, or Prometheus away"
        if wrong:
            self.fail(f"{what} was taken: {wrong}")

    def spawn(self, off: timedelta = timedelta(0)) -> Daemon:
        """Start a daemon, on a machine whose clock may be wrong."""
        wrong = self.random.choice((0, 0, 3, -40, 7200, -90000))
        daemon = super().spawn(off + timedelta(seconds=wrong))
        daemon.context.probes.answers = Alerts(self, daemon.clock)
        return daemon

    def restart(self) -> None:
        """No daemon starts during a blackout."""
        if self._is_blackout:
            self.after(5, self.restart)
        else:
            self.spawn()

    def step(self, daemon: Daemon, thread: str) -> None:
        """Let one thread of a daemon go on; now and then its lease is renewed late."""
        super().step(daemon, thread)
        if self.random.random() < self.trouble * 0.05:
            daemon.wakes["lead"] += self.random.uniform(0, 40)

    # --- people

    def live(self, days: float) -> None:
        """Let people and faults have their way; at the end everything must be well again."""
        end = self.now() + timedelta(days=days)
        while self.now() < end:
            if self.jump(end, self.random.uniform(5, 15)):
                self.trouble = self.random.choice((0, 0.03, 0.1, 0.3))
                self.after(90, self._calm)
                if self.random.random() < 0.4:
                    self.after(self.random.uniform(0, 60), self.random.choice(self.acts))
            self.pass_time(3)
        self._calm()
        self.tell("all is calm")
        self.write(Rules())
        self.calm_down()
        self._burn(State.HOLDS)
        self.pass_time(60)
        self._mend()
        self.pass_time(900)
        self.expect_nothing_left()
        kills = self.counts["kills"]
        end = self.now() + timedelta(days=5)
        while self.now() < end and self.counts["kills"] == kills:
            self.pass_time(3)
            self.jump(end)
        if self.counts["kills"] == kills:
            self.fail("nothing is killed any more")
        self._check_history(everything=True)
        self.history.expect_clear_no()

    def calm_down(self) -> None:
        """Let one workload be killed again. Vetoes on all nodes would rightly spare it."""
        self._change("shop/web", "true", 3)
        nodes = [what for what in self._opted if "/" not in what]
        if nodes and all(self._opted[node][-1][1] == "false" for node in nodes):
            for node in nodes:
                self._change(node, "true", 3)

    def expect_nothing_left(self) -> None:
        """Every node is back."""
        if any(tainted(node) for node in self.cluster.all("nodes")):
            self.fail("a node is still out of service")

    def _calm(self) -> None:
        self.trouble = 0.0

    @property
    def acts(self) -> list[Callable[[], object]]:
        """What people do."""
        usual = [self.halt, self._edit, self._relabel, self._relabel, self._scale, self._terminate]
        losses = [self._damage, self._delete, self._lose_history, self._black_out]
        return [*usual, *losses, self._spoil, self._annotate, self._burn]

    def _command(self) -> Connection:
        """What a command of a person has."""
        wire = Wire(self, "ann")
        return connected(wire, ServerClock(self.now, self.boot), self.outside(wire))

    def halt(self) -> None:
        """Halt by command, and resume some time after it was acknowledged."""
        if self._halting:
            return
        self._halting = True
        connection = self._command()
        halt = Halt("ann", "release", self.now())
        command = Halting(
            LedgerStore(connection.ledger), connection.clock, connection.targets, halt
        )

        def step() -> None:
            try:
                if not command.step():
                    self.acknowledged()
                    self.after(self.random.uniform(10, 20_000), self._resume)
                    return
            except CallFailed, LedgerUnusable, Died:
                self.counts["errors of people"] += 1
            self.after(5, step)

        self.tell("ann halts")
        step()

    def acknowledged(self) -> None:
        """A halt has been acknowledged."""
        self.tell("HALT is acknowledged")
        self.halted = True

    def _resume(self) -> None:
        self.halted = False
        self.tell("ann resumes")
        connection = self._command()
        try:
            resume_now(LedgerStore(connection.ledger))
            self._halting = False
        except CallFailed, LedgerUnusable, Died:
            self.after(1, self._resume)

    def _burn(self, state: State | None = None) -> None:
        """A critical alert fires for some time, or Prometheus is away."""
        if state is None:
            self.counts["fires"] += 1
            state = State.FAILS if self.counts["fires"] % 2 else State.UNKNOWN
            self.after(self.random.uniform(10, 20_000), lambda: self._burn(State.HOLDS))
        self.fires.append((self.now(), state))
        self.tell(f"no critical alert fires: {state}")

    def _annotate(self) -> None:
        """Halt with kubectl alone, and take that back in the same way."""

        def take_back() -> None:
            if self.cluster.get(*LEDGER):
                with self.cluster.edit(*LEDGER) as item:
                    item["metadata"].get("annotations", {}).pop("chaosd.io/halt", None)

        if self.cluster.get(*LEDGER):
            text = self.random.choice(("", "deploying"))
            with self.cluster.edit(*LEDGER) as item:
                item["metadata"].setdefault("annotations", {})["chaosd.io/halt"] = text
            self.after(self.random.uniform(10, 20_000), take_back)

    def _damage(self) -> None:
        """Edit the ledger, and lose a part of it."""
        if self.cluster.get(*LEDGER):
            with self.cluster.edit(*LEDGER) as item:
                text = item["data"]["ledger.json"]
                item["data"]["ledger.json"] = text[: self.random.randrange(len(text))]
            self._check_history(everything=True)
            self.after(self.random.uniform(10, 900), self._mend)

    def _delete(self) -> None:
        """Delete the ledger; maybe it comes back from a backup, as another object."""
        if self.cluster.get(*LEDGER):
            item = self.cluster.remove(*LEDGER)
            if self.random.random() < 0.5:
                meta = {**item["metadata"], "uid": self.cluster.new_uid()}
                self.cluster.add(LEDGER[0], {**item, "metadata": meta})
            self._check_history(everything=True)
            self.after(self.random.uniform(10, 900), self._mend)

    def _lose_history(self) -> None:
        """Delete or damage some ConfigMaps of the history."""
        for name in NAMES:
            key = ("configmaps", "chaosd", name)
            harm = self.random.choice(("deleted", "damaged", ""))
            if not harm or not self.cluster.get(*key):
                continue
            self.tell(f"{name} is {harm}")
            self.counts["histories lost"] += 1
            if harm == "deleted":
                self.cluster.remove(*key)
            else:
                with self.cluster.edit(*key) as item:
                    item["binaryData"] = dict.fromkeys(item["binaryData"], "bm90IHpsaWI=")
        self._check_history(everything=True)

    def _black_out(self) -> None:
        """Every daemon dies, and none runs for minutes or days. Meanwhile records may be lost."""
        if self._is_blackout:
            return
        self._is_blackout = True
        self.counts["blackouts"] += 1
        for daemon in list(self.daemons.values()):
            self.end(daemon)
        self._check_history()
        self.pass_time(100)  # until late requests have arrived
        self.random.choice((self._delete, self._reinstall, self._lose_history))()
        self.time.set(self.now() + timedelta(hours=self.random.choice((0, 2, 30))))
        self._is_blackout = False
        self.pass_time(90)
        self._check_history(everything=True)

    def _reinstall(self) -> None:
        """Delete all that chaosd has stored, unless it holds a node or somebody wants it halted."""
        if self._halting or any(tainted(node) for node in self.cluster.all("nodes")):
            return
        self.tell("chaosd is installed again")
        self.counts["reinstalls"] += 1
        for key in (LEDGER, LEASE, *(("configmaps", "chaosd", name) for name in NAMES)):
            if self.cluster.get(*key):
                self.cluster.remove(*key)
        self._stops.clear()
        self.kills.clear()

    def _delete_pod(self, path: str) -> None:
        """Somebody else deletes the very pod whose eviction never arrives."""
        self.tell(f"bob deletes {path}")
        self.counts["pods deleted by others"] += 1
        InProcessTransport(self.api).send("DELETE", path, (), {}, None, 5)

    def _mend(self) -> None:
        """`chaosd undo NODE`, and resume, once chaosd has begun a new ledger."""
        connection, now = self._command(), self.now()
        reads = ClusterClient(connection.api)
        try:
            store = LedgerStore(connection.ledger, self._named())
            lost = store.read().ledger.halt
            for node in find_strays(reads, store, connection.namespace, now):
                remove_stray(reads, node.node, node.value)
        except CallFailed, LedgerUnusable, Died:
            self.after(5, self._mend)
            return
        self.counts["ledgers mended"] += bool(lost and lost.who == "chaosd")
        self._resume()

    def _relabel(self) -> None:
        value = self.random.choice(("true", "true", "true", "false", ""))
        self._change(self._something(), value, 3)

    def _something(self) -> str:
        return self.random.choice([what for what in self._opted if what != "db/etcd"])

    def _scale(self) -> None:
        what = self._something()
        self._change(what, str(self._opted[what][-1][1]), self.random.randint(1, 5))

    def _change(self, what: str, value: str, replicas: int) -> None:
        """Edit a node or a Deployment: its label, and how many pods it has."""
        space, _, name = what.rpartition("/")
        self._opted[what].append((self.now(), value))
        self.tell(f"{what} says {value!r}, and has {replicas} pods")
        with self.cluster.edit("deployments.apps" if space else "nodes", space, name) as item:
            labels = {**item["metadata"].get("labels", {}), OPT_IN: value}
            item["metadata"]["labels"] = {key: text for key, text in labels.items() if text}
            if space:
                item["spec"]["replicas"] = replicas

    def _terminate(self) -> None:
        if not self.daemons:
            return
        daemon = self.random.choice(list(self.daemons.values()))
        self.tell(f"{daemon.name} is told to end")
        daemon.context.work.stopping = True

        def end(left: int) -> None:
            if daemon.name in self.gone:
                return
            if left and "attempts" in daemon.busy:
                self.after(1, lambda: end(left - 1))
                return
            try:
                daemon.process.lead.release()
            finally:
                self.end(daemon)

        end(20)

    def _edit(self) -> None:
        some = self.random.randint
        self.write(Rules(some(1, 5) == 1, some(8, 11), some(14, 17), some(1, 2), some(2, 6)))

    def _spoil(self) -> None:
        """Make an error in the file, and fix it."""
        text = self.random.choice(INVALID)
        self._files.append((self.now(), None))
        self.tell(f"the file is invalid: {text!r}")
        if text is None:
            self.file.unlink(missing_ok=True)
        else:
            self.file.write_text(text)
        self.after(self.random.uniform(10, 900), self._edit)

    def write(self, rules: Rules) -> None:
        """Edit the file."""
        values = {**asdict(rules), "halted": str(rules.halted).lower()}
        self._files.append((self.now(), rules))
        self.file.write_text(self.template.format(**values, **self._texts))
        self.tell(f"the file says {rules}")


def _names_of(pod: Any) -> tuple[str, ...]:
    """How people ask about a pod: by its own name, by its workload's, and by its namespace."""
    meta = pod["metadata"]
    space = meta["namespace"]
    return f"{space}/{meta['name']}", f"{space}/{meta['labels']['app']}", space


def lived(seed: int, days: float = 10, kind: type[Year] = Year) -> Counter[str]:
    """What happened in so many days; raises Broken."""
    with TemporaryDirectory() as folder:
        year = kind(seed, Path(folder))
        year.live(days)
    ended = [attempt for daemon in year.ever for attempt in daemon.tape.attempts]
    year.counts["refusals"] = sum(bool(reasons) for _, _, reasons in ended)
    year.counts["halts kept"] = sum(
        any(reason.code is Code.HALTED for reason in reasons) for _, _, reasons in ended
    )
    return year.counts
