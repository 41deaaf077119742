"""The simulated day without its story or schedules: a test says when to kill, and whom."""

from chaosd.schedule.times import EVERY_WORKLOAD, Slot
from tests.support.daemon import Daemon
from tests.tools.monitoring.day import Day

_POLICY = """
  - name: NAME
    target: pod
    action: evict
    schedule: {cron: "0 0 29 2 *"}
    select: {namespaces: [shop], names: ^NAME$, minAge: 0s}
    spareFailed: false
    cooldown: 0s
"""


class Drill(Day):
    """Each kill of shop/web, which the team storefront owns, is not survived. Those of api are."""

    configuration = """
cluster: prod-eu
dryRun: false
pauseAfterOutage: 0s
windows: {allow: always}
limits: {perHour: 100, perDay: 100}
policies:""" + "".join(_POLICY.replace("NAME", name) for name in ("web", "api"))

    def _tell(self, pace: float) -> None:
        """Nothing happens by itself."""

    def _add_the_past(self) -> None:
        """Nothing has happened before."""

    @property
    def leader(self) -> Daemon:
        [leader] = (daemon for daemon in self.daemons.values() if daemon.context.leading)
        return leader

    def kill(self, name: str) -> None:
        """Have the leader evict a pod of a Deployment."""
        self.leader.process.timetable.attempts.run_slot(Slot(name, EVERY_WORKLOAD, self.now()))
        assert self.leader.context.open_intents(), f"{name} was not killed"

    def crash_leader(self) -> None:
        """End the leader without a last scrape, and start another process."""
        del self.daemons[self.leader.name]
        self.spawn()

    def exposition(self, daemon: Daemon) -> bytes:
        """What a scrape of this process gets now."""
        self._measure(daemon)
        return self._metrics[daemon.name].render()[0]
