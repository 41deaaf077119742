"""One process of a scene: its clock, its actors, and hooks on its requests."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, NoReturn

from chaosd.api_client.clock import ServerClock
from chaosd.daemon.wiring import ExternalClients
from chaosd.interfaces import Settings
from chaosd.ledger.ledger import Intent
from chaosd.reasons import Reasons
from chaosd.schedule.times import EVERY_WORKLOAD, Slot
from chaosd.victims.guard import Guard
from chaosd.victims.node.cloud import Ec2
from tests.support.clock import VirtualClock
from tests.support.daemon import Daemon, Died, connected
from tests.support.etcd import FakeEtcd
from tests.support.inprocess import InProcessTransport
from tests.support.tape import Tape
from tests.support.witnesses import SimulatedNetwork
lazy from tests.support.scenes.scene import Scene

_DOZE_SECONDS = {"lead": 9, "plan": 9, "observe": 300, "reload": 300}
"""Just often enough to keep the Lease, and to plan each slot before its time."""


def die() -> NoReturn:
    """As with SIGKILL, in the middle of a request."""
    raise Died


class Clock(VirtualClock):
    """The time of a scene. ``jump`` moves wall clocks alone, also backwards; boot time goes on."""

    def __init__(self, start: datetime) -> None:
        self._jumped = timedelta(0)
        super().__init__(start)

    def boot(self) -> float:
        """Virtual seconds since the start."""
        return (self.now() - self._jumped - self._start).total_seconds()

    def jump(self, by: timedelta) -> None:
        """Set every wall clock."""
        self._jumped += by
        self.advance(by)


@dataclass(frozen=True)
class Off:
    """A process's clock, whose wall time is off."""

    clock: Clock
    by: timedelta

    def now(self) -> datetime:
        """Its wall time."""
        return self.clock.now() + self.by

    def boot(self) -> float:
        """Boot time is not off."""
        return self.clock.boot()


class Hook:
    """A transport that calls ``do`` once, right before a request, to provoke a race.

    A request matches if ``"METHOD PATH "`` contains ``where``. ``on_request`` counts matching
    requests from 1. With None, the hook does nothing until :meth:`arm` is called.
    """

    def __init__(self, where: str, do: Callable[[], object], on_request: int | None = 1) -> None:
        self.where, self.do = where, do
        self.left = on_request or 0
        self.transport: Any = None

    def arm(self, *, on_request: int) -> None:
        """Fire before that matching request, counted from now: 1 is the next one."""
        self.left = on_request

    def __call__(self, transport: Any) -> Hook:
        """Wrap this transport."""
        self.transport = transport
        return self

    def send(self, method: str, path: str, query: Any, *args: Any) -> Any:
        """Pass a request on. A dry run never matches."""
        if self.where in f"{method} {path} " and self.left and ("dryRun", "All") not in query:
            self.left -= 1
            if not self.left:
                self.do()
        return self.transport.send(method, path, query, *args)


@dataclass(frozen=True)
class Ended:
    """How an attempt ended, as its process told it. ``again_at``: it didn't, and is tried again."""

    result: str
    reasons: Reasons = ()
    intent: Intent | None = None
    again_at: datetime | None = None


class Process(Daemon):
    """One process. Its threads are moved on by hand (:meth:`step`), or by :meth:`Scene.run`, but
    for those that it is ``without`` (hours of virtual time are quicker so). One that ``dozes``
    polls less often while no intent is open."""

    def __init__(
        self,
        scene: Scene,
        name: str,
        *,
        off: timedelta = timedelta(0),
        pod: str = "",
        config_map: str | None = None,
        through: Callable[[Any], Any] = lambda transport: transport,
        guard: Guard | None = None,
        cloud: Ec2 = Ec2(),  # noqa: B008 - asks nobody
        without: Sequence[str] = (),
        settings: Settings | None = None,
        dozes: bool = False,
    ) -> None:
        self.scene = scene
        self._dozes = dozes
        self.alive, self.awake = True, True
        self.ended: list[Ended] = []
        clock = ServerClock(Off(scene.clock, off).now, scene.clock.boot)
        transport = through(InProcessTransport(scene.sandbox.api))
        gateway: Any = scene.sandbox.etcd or FakeEtcd()
        self.network = SimulatedNetwork(scene.cluster, scene.clock.advance)
        outside = ExternalClients(cloud, gateway, witnesses=self.network)
        connection = connected(transport, clock, outside, pod=pod, config_map=config_map)
        if guard is not None:
            connection.etcd_guard = guard
        super().__init__(name, connection, settings or scene.file, Told(self))
        self.wakes = {name: at for name, at in self.wakes.items() if name not in without}

    def start(self) -> Process:
        """Load the configuration, look at the lease (and lead if it is free), read the ledger."""
        for thread in ("reload", "lead", "observe"):
            self.step(thread)
        return self

    def step(self, *threads: str) -> None:
        """Let some of its threads go on, one after the other; that changes nothing about when they
        do so by themselves."""
        for thread in threads:
            wakes = dict(self.wakes)
            super().step(thread)
            self.wakes = wakes

    def act(self) -> None:
        """Let the thread go on that is due first."""
        _, thread = self.due()
        super().step(thread)
        if not (self._dozes and self.context.leading):
            return
        if thread == "attempts":
            self.wakes["observe"] = self.boot()
        elif thread in _DOZE_SECONDS and not self.context.open_intents():
            self.wakes[thread] = self.boot() + _DOZE_SECONDS[thread]

    @property
    def planned(self) -> list[Slot]:
        """The slots that it would run, in their order."""
        slots = [what for _, what in self.jobs.values() if isinstance(what, Slot)]
        return sorted(slots, key=lambda slot: slot.at)

    @property
    def next_slot(self) -> datetime | None:
        """When it runs the next of them."""
        return min((at for at, _ in self.jobs.values()), default=None)

    def attempt(self, at: datetime | None = None, **slot: Any) -> Ended:
        """One slot (now, unless told otherwise) of policy ``web``, and how its last attempt
        ended."""
        slot = {"policy": "web", "workload": EVERY_WORKLOAD, **slot}
        ended = self.process.timetable.attempts.run_slot(Slot(at=at or self.clock.now(), **slot))
        again = [item.again_at for item in ended if item.again_at]
        return Ended("skipped", again_at=max(again)) if again else self.ended[-1]

    def live(self, policy: str, seconds: float) -> None:
        """Attempt, and run for so long; wherever it dies in that, it is gone afterwards."""
        with suppress(Died):
            self.attempt(policy=policy)
            self.scene.run(seconds)
        self.die()

    def die(self) -> None:
        """As with SIGKILL."""
        self.alive = False

    def stop(self) -> None:
        """As with SIGTERM."""
        self.context.work.stopping = True
        self.process.lead.release()
        self.alive = False


class Told(Tape):
    """A report that also keeps each attempt with its intent."""

    def __init__(self, process: Process) -> None:
        super().__init__()
        self._process = process

    def attempted(
        self, policy: str, target: str, action_id: str, result: str, reasons: Reasons
    ) -> None:
        super().attempted(policy, target, action_id, result, reasons)
        newest = self._process.context.store.last
        known = newest.ledger.all_intents() if newest and result != "skipped" else ()
        intent = next((item for item in known if item.action_id == action_id), None)
        self._process.ended.append(Ended(result, reasons, intent))
