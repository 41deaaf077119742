"""A simulated cluster and complete daemons in virtual time, where any request can go wrong."""

import random
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

from chaosd.api_client.api import Observe, Query
from chaosd.api_client.clock import ServerClock
from chaosd.calls import CallFailed, Unanswered
from chaosd.daemon.wiring import ExternalClients
from chaosd.http import Reply
from chaosd.k8s.nodes import DRAIN_TAINTS
from chaosd.ledger.store import LedgerUnusable
from chaosd.ledger.witness_rules import awaited_workloads
from chaosd.loading.load import FileSettings
from chaosd.sandbox.cluster import Change, Cluster
from chaosd.sandbox.controllers import Controllers
from tests.support.clock import VirtualClock
from tests.support.daemon import Daemon, Died, connected
from tests.support.inprocess import InProcessTransport
from tests.support.sandbox import Api
from tests.support.tape import Tape

FAULTS = {
    "error": "no answer, and no effect",
    "busy": "429, 500 or 503",
    "lost": "it takes effect, and the answer is lost",
    "twice": "a gateway sends it twice",
    "late": "it takes effect after the client gave up",
    "slow": "it takes effect late, and the answer comes later still",
    "freeze": "the process stands still, then sends it",
    "woken": "the process stands still once it has the answer, then goes on",
    "stall": "the same, of one thread alone",
    "crash": "the process dies before it",
    "crash after": "the process dies after it",
}


class Broken(BaseException):
    """A promise was broken; nothing in chaosd may catch this."""


@dataclass(frozen=True)
class Call:
    """A request of ``process``, made by its thread ``thread`` when it was ``sent``; ``leads`` says
    whether the Lease was its own then."""

    process: str
    thread: str
    what: str
    sent: datetime
    leads: bool


class Wire:
    """What carries the requests of one process."""

    def __init__(self, world: World, name: str) -> None:
        self._world, self._name = world, name
        self._inner = InProcessTransport(world.api)

    def send(
        self,
        method: str,
        path: str,
        query: Query,
        headers: Mapping[str, str],
        body: bytes | None,
        timeout: float,
    ) -> Reply:
        """Send a request to the API server."""

        def go() -> Reply:
            return self._inner.send(method, path, query, headers, body, timeout)

        reply: Reply = self.carry(f"{method} {path}", go, timeout)
        return reply

    def carry(self, what: str, go: Callable[[], Any], timeout: float) -> Any:
        """Have something done outside of the process, or let it go wrong."""
        world = self._world
        call = world.call(self._name, what)

        def heard() -> Any:
            before, world.sending = world.sending, call
            try:
                return go()
            finally:
                world.sending = before

        fault, seconds = world.fault(call)
        if not fault:
            return heard()
        world.tell(f"{self._name}: {fault} at {what}")
        return self._go_wrong(fault, heard, timeout, seconds, http="/api" in what)

    def _go_wrong(
        self, fault: str, go: Callable[[], Any], timeout: float, seconds: float, *, http: bool
    ) -> Any:
        world = self._world

        def wait(seconds: float, *, frozen: bool = False) -> None:
            world.pass_time(seconds, self._name if frozen else "")
            if self._name in world.gone:
                raise Died

        match fault:
            case "busy" if http:
                return Reply(world.random.choice((429, 500, 503)), {}, b"{}")
            case "lost":
                go()
            case "twice":
                go()
                return go()
            case "late":
                world.after(seconds, go)
                wait(timeout)
            case "slow":
                wait(min(seconds, timeout) / 2)
                reply = go()
                wait(min(seconds, timeout) / 2)
                return reply
            case "freeze":
                wait(seconds, frozen=True)
                return go()
            case "woken" | "stall":
                reply = go()
                wait(seconds, frozen=fault == "woken")
                return reply
            case "crash":
                raise Died
            case "crash after":
                go()
                raise Died
        raise Unanswered(fault)


class World:
    """One clock for a cluster, for daemons that run by the configuration ``file``, and for what is
    done :meth:`after` some time. ``sending`` is the request that the cluster is hearing."""

    def __init__(self, name: str, start: datetime, file: Path, seed: int = 0) -> None:
        self.name, self.start, self.file = name, start, file
        self.random = random.Random(seed)
        self.time = VirtualClock(start)
        self.now = self.time.now
        self.cluster = Cluster(self.now, seed=seed)
        self.fill()
        self.api = self.make_api()
        self.controllers = Controllers(self.cluster)
        self.sending: Call | None = None
        self.story: list[str] = []
        self.depth = self._number = 0
        self.gone: set[str] = set()
        self.frozen: set[str] = set()
        self.daemons: dict[str, Daemon] = {}
        self.ever: list[Daemon] = []
        self._acting: list[tuple[str, str]] = []
        self._script: list[tuple[datetime, int, Callable[[], object]]] = []
        self.cluster.subscribe(self.see)

    # --- what a kind of world says

    def fill(self) -> None:
        """Put something into the cluster."""

    def make_api(self) -> Api:
        """The API server of the cluster."""
        return Api(self.cluster, sleep=self.time.sleep)

    def see(self, change: Change) -> None:
        """Hear of a change in the cluster."""

    def fault(self, call: Call) -> tuple[str, float]:
        """Which of FAULTS befalls a request ("": none), and how many seconds that takes."""
        return "", 0

    # --- the story

    def tell(self, what: str) -> None:
        """Add a line to the story."""
        self.story.append(f"{self.now():%a %d %b %H:%M:%S} {what}")

    def fail(self, why: str) -> None:
        """End it all, in the midst of whatever is going on."""
        raise Broken(f"{self.name}: {why}\n  " + "\n  ".join(self.story[-25:]))

    def call(self, process: str, what: str) -> Call:
        """A request that leaves ``process`` now."""
        lease = self.cluster.get("leases.coordination.k8s.io", "chaosd", "chaosd")
        spec = lease["spec"] if lease else {}
        leads = spec.get("holderIdentity") == process and (
            datetime.fromisoformat(spec["renewTime"]) > self.now() - timedelta(seconds=15)
        )
        thread = self._acting[-1][1] if self._acting else ""
        return Call(process, thread, what, self.now(), leads)

    # --- time

    def boot(self) -> float:
        """Seconds since the start."""
        return (self.now() - self.start).total_seconds()

    def after(self, seconds: float, do: Callable[[], object]) -> None:
        """Have something done later; nobody hears of an error."""
        self._number += 1
        self._script.append((self.now() + timedelta(seconds=seconds), self._number, do))

    def pass_time(self, seconds: float, frozen: str = "") -> None:
        """Let everybody act who is not in the middle of something, nor ``frozen``."""
        end = self.now() + timedelta(seconds=seconds)
        self.depth += 1
        self.frozen.add(frozen)
        while True:
            wake = self.controllers.step() or end
            script = min(self._script, default=(end, 0, None), key=lambda item: item[:2])
            awake = [daemon for daemon in self.daemons.values() if daemon.name not in self.frozen]
            boot, thread, daemon = min(
                ((*item.due(), item) for item in awake),
                key=lambda due: due[0],
                default=(1e9, "", None),
            )
            steps = max(
                self.start + timedelta(seconds=boot), self.now() + timedelta(milliseconds=1)
            )
            at = min(wake, script[0], steps, end)
            self.time.set(max(at, self.now()))
            if at >= end:
                break
            if at == script[0] and script[2]:
                self._script.remove(script)
                self._quietly(script[2])
            elif at == steps and daemon:
                self.step(daemon, thread)
        self.depth -= 1
        self.frozen.discard(frozen)

    def jump(self, until: datetime, before: float = 10) -> bool:
        """Skip what would be quiet: nothing is open, and the leader would only renew its lease.
        Returns whether a slot comes next, ``before`` which so many seconds are left."""
        leader = next((daemon for daemon in self.daemons.values() if daemon.context.leading), None)
        if not leader or leader.context.open_intents() or not leader.context.plan.next_slots:
            return False
        last = leader.context.store.last
        if last and any(map(awaited_workloads, last.ledger.outcomes.values())):
            return False  # a witness is still being read
        planned = [at for at, _ in leader.jobs.values()]
        shown = [at for at in leader.context.plan.next_slots.values() if at > self.now()]
        if not (shown or planned):
            return False  # it has yet to plan
        slot = min([*shown, *planned])
        coming = min([slot, until, *(item[0] for item in self._script)])
        at = coming - timedelta(seconds=before)
        if at < self.now() + timedelta(seconds=30):
            return False
        self.time.set(at)
        with self.cluster.edit("leases.coordination.k8s.io", "chaosd", "chaosd") as lease:
            lease["spec"]["renewTime"] = f"{at:%Y-%m-%dT%H:%M:%S.%fZ}"
        for daemon in self.daemons.values():
            daemon.wakes = {name: self.boot() - (name == "lead") for name in daemon.wakes}
        return coming == slot

    def _quietly(self, do: Callable[[], object]) -> None:
        try:
            do()
        except CallFailed, LedgerUnusable, Died:
            self.tell("(which failed)")

    # --- processes

    def step(self, daemon: Daemon, thread: str) -> None:
        """Let one thread of a daemon go on."""
        self._acting.append((daemon.name, thread))
        try:
            daemon.step(thread)
        except Died:
            self.end(daemon)
        finally:
            self._acting.pop()

    def end(self, daemon: Daemon) -> None:
        """A process is gone; another comes in its place."""
        if daemon.name not in self.gone:
            self.tell(f"{daemon.name} ends")
            self.gone.add(daemon.name)
            del self.daemons[daemon.name]
            self.after(self.random.uniform(1, 60), self.restart)

    def restart(self) -> None:
        """Start a daemon in the place of one that is gone."""
        self.spawn()

    def watched(self, name: str) -> tuple[Any, Observe]:
        """The report of a process, and what hears of its requests."""
        return Tape(), lambda *_: None

    def outside(self, wire: Wire) -> ExternalClients | None:
        """What a process reaches by its wire beside the API server."""
        return None

    def spawn(self, off: timedelta = timedelta(0)) -> Daemon:
        """Start a daemon, on a machine whose clock is ``off``."""
        self._number += 1
        name, machine = f"chaosd-{self._number}", lambda: self.now() + off
        wire, (report, observe) = Wire(self, name), self.watched(name)
        clock = ServerClock(machine, self.boot)
        connection = connected(wire, clock, self.outside(wire), observe)
        settings = FileSettings(self.file, {}, clock.now)
        daemon = Daemon(name, connection, settings, report)
        self.daemons[name] = daemon
        self.ever.append(daemon)
        return daemon


def tainted(node: Mapping[str, Any]) -> bool:
    """Whether chaosd holds a node."""
    return any(taint["key"] in DRAIN_TAINTS for taint in node.get("spec", {}).get("taints") or ())


def going(pod: Mapping[str, Any]) -> bool:
    """Whether a pod is on its way out, or gone."""
    return not pod or "deletionTimestamp" in pod["metadata"]


def serves(pod: Mapping[str, Any]) -> bool:
    """Whether a pod is Ready, and stays."""
    states = {
        condition["type"]: condition["status"] for condition in pod["status"].get("conditions", ())
    }
    return not going(pod) and states.get("Ready") == "True"
