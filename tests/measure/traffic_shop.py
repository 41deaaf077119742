"""One kill in virtual time, whose real traffic a real Prometheus has."""

from collections.abc import Callable, Iterable
from datetime import timedelta
from typing import Any

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import Prometheus as Server
from chaosd.config.model import Select
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Shown
from chaosd.measure.aftermath.watch import Aftermath
from chaosd.measure.traffic.victim_errors import HitService, RealTraffic, with_due_counts
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import Timings
from tests.measure.aftermath import SELDOM
from tests.support import scenarios
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.scene import Scene, configured, only, policy
from tests.support.traffic import AGE


class Shop:
    """One kill of ``victim``, among a workload with a Service for each of ``names``."""

    def __init__(self, server: Server, victim: str, names: Iterable[str], **keys: Any) -> None:
        def fill(cluster: Cluster) -> None:
            scenarios.namespace(cluster, HELPERS)
            for name in dict.fromkeys((*names, victim)):
                scenarios.deployment(cluster, "shop", name, 2, opt_in=True, stop_seconds=0)
                scenarios.endpoints(cluster, "shop", name)

        select = Select(min_age=timedelta(0), names=f"^{victim}$")
        kills = policy(schedule=SELDOM, select=select, deadline=timedelta(seconds=60), **keys)
        self.scene = Scene(configured(kills, helper=HELPER, prometheus=server), fill, Timings())
        self.process = process = self.scene.process("a", without=("plan", "reload")).start()
        self._waiting: list[Callable[[], None]] = []
        api = process.connection.api
        self.traffic = RealTraffic(process.context, api, self._waiting.append)
        aftermath = Aftermath(process.context, ClusterClient(api), lambda do: do())
        process.context.instruments.bystanders = aftermath
        process.process.steps = {**process.process.steps, "aftermath": aftermath.step}
        process.wakes["aftermath"] = process.boot()
        self.since = api.clock.boot()
        process.attempt()
        self.scene.run(60)

    def hit(self, *names: str) -> None:
        """End the test requests, so long ago that the real ones are counted by now."""
        self._run_until(AGE - 130)
        keys = (WorkloadKey("shop", "Deployment", name) for name in names)
        services = [HitService(key, key.name, self.since, pods=2) for key in keys]
        self.await_counts(only(self.scene), services)

    def await_counts(self, intent: Intent, services: list[HitService]) -> None:
        context, clock = self.process.context, self.process.connection.api.clock
        context.showed(intent.id, with_due_counts(context, clock, intent, Shown(), services))

    def _run_until(self, age: float) -> None:
        passed = self.process.connection.api.clock.boot() - self.since
        self.scene.run(max(0, age - passed))

    def count(self) -> Shown:
        self.count_all()
        return only(self.scene).shown

    def count_all(self) -> None:
        """Let as much virtual time pass as has in Prometheus, and run the queries."""
        self._run_until(AGE)
        self.run_queries()

    def forget_waiting(self) -> None:
        """Drop the threads that have been started, as a restart does."""
        self._waiting.clear()

    def run_queries(self) -> None:
        self.traffic.count_due()
        while self._waiting:
            self._waiting.pop(0)()
