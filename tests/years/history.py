"""What `chaosd history` says, held against what the cluster saw: never a false "no", and never an
invented kill or reboot."""

import io
from collections.abc import Iterator
from contextlib import redirect_stderr
from dataclasses import dataclass
from datetime import datetime, timedelta

from chaosd.api_client.clock import ServerClock
from chaosd.cli.session import NotStarted, Session
from chaosd.history.answer import Answer, Place, Question, look_up
from chaosd.history.records import Kill
from tests.support.accounts import in_history
from tests.support.daemon import connected
from tests.support.inprocess import InProcessTransport
from tests.years.world import World

AROUND = timedelta(minutes=1)
NEVER_TOUCHED = "default/Deployment/nothing"
_NEWEST = 3


@dataclass(frozen=True)
class Deed:
    """What chaosd did ``at`` some time: it ``took`` a pod, ``tainted`` or ``rebooted`` a node, or
    ``deposed`` a leader. People may ask about it by any of its ``names``; the first is its own."""

    at: datetime
    what: str
    names: tuple[str, ...]


class Asker:
    """One run of `chaosd history` whose requests never go wrong. Raises NotStarted."""

    def __init__(self, world: World) -> None:
        self._now = world.now()
        session = Session()
        connection = connected(InProcessTransport(world.api), ServerClock(world.now, world.boot))
        session.access = session.connection = connection.for_one_question()
        self._history = session.connection.history
        with redirect_stderr(io.StringIO()):  # programs only read the answer
            self._ledger = session.newest()

    def ask(self, name: str, since: datetime, until: datetime) -> Answer:
        question = Question(Place.parse(name), since, min(until, self._now))
        return look_up(question, self._history, self._ledger, self._now, "UTC")


class HistoryCheck:
    """Fails the ``world`` when the history contradicts the ``deeds`` that the cluster saw."""

    def __init__(self, world: World) -> None:
        self.deeds: list[Deed] = []
        self._world = world
        self._checked_until = world.start

    def saw(self, what: str, *names: str) -> None:
        self.deeds.append(Deed(self._world.now(), what, names))

    def check(self, *, everything: bool = False) -> None:
        """Ask about the newest deeds and records, or about all of them."""
        world = self._world
        try:
            asker = Asker(world)
        except NotStarted:
            return  # an error is no answer
        for deed in self.deeds if everything else self.deeds[-_NEWEST:]:
            for name in deed.names:
                if asker.ask(name, deed.at - AROUND, deed.at + AROUND).by_chaosd is False:
                    world.fail(f"a false no about {name}: chaosd {deed.what} it at {deed.at}")
        for kill in asker.ask("", self._checked_until - AROUND, world.now()).kills:
            for invented in self._inventions(kill):
                world.fail(f"the history has invented that chaosd {invented}: {kill}")
        self._checked_until = world.now()

    def expect_clear_no(self) -> None:
        """A history that is never sure would pass every other check."""
        now = self._world.now()
        answer = Asker(self._world).ask(NEVER_TOUCHED, now - AROUND, now)
        # chaosd doesn't watch that place during a kill, and says so. No other doubt names it.
        if answer.has_kills or any(NEVER_TOUCHED not in why for why in answer.unsure):
            self._world.fail(f"there is no clear no, although all is well: {answer}")

    def _inventions(self, kill: Kill) -> Iterator[str]:
        """What a record says for certain, and the cluster never saw."""
        if kill.unclear:
            return
        seen = {(deed.what, deed.names[0]) for deed in self.deeds if deed.at >= kill.at - AROUND}
        claims = {
            ("took", f"{workload.partition('/')[0]}/{pod}")
            for workload, pods in kill.others.items()
            for pod in pods
        }
        if kill.action == "moveLeader":
            claims = {("deposed", kill.workload)}
        elif not kill.workload.startswith("Node/"):
            claims.add(("took", kill.victim))
        else:
            claims.add(("tainted", kill.workload))
            # The cluster sees a reboot only when the node is back.
            if kill.ended and f"{kill.workload}, reboot" in in_history(kill):
                claims.add(("rebooted", kill.workload))
        yield from (f"{what} {name}" for what, name in sorted(claims - seen))
