"""A simulated cluster in virtual time with the adapters on it, and what it was asked."""

from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta

from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.api_client.retries import RetryPolicy
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.clock import VirtualClock
from tests.support.inprocess import InProcessTransport
from tests.support.sandbox import Api as SandboxApi
from tests.support.sandbox import RequestRecord, Rule
from tests.support.scripted import NO_RETRIES


class Lab:
    """A cluster that is filled ``with lab.filled()``, and then a day old and Ready."""

    def __init__(self, retry: RetryPolicy = NO_RETRIES) -> None:
        self.clock = VirtualClock()
        self.cluster = Cluster(self.clock.now, seed=3)
        self.sandbox = SandboxApi(self.cluster, sleep=self.clock.sleep)
        self.transport = InProcessTransport(self.sandbox)
        self.api = Api(self.transport, self.clock.server, retry=retry)
        self.reads = ClusterClient(self.api)

    @contextmanager
    def filled(self) -> Iterator[Cluster]:
        """What is built in here, with two nodes, is a day old and settled afterwards."""
        with self.cluster.backdated(timedelta(days=1)):
            scenarios.namespace(self.cluster, "kube-system")
            for name in ("node-a", "node-b"):
                scenarios.node(self.cluster, name, labels={"pool": name[-1]})
            yield self.cluster
            scenarios.settle(self.cluster)

    def fault(self, rule: Rule) -> None:
        """Put a fault in force."""
        self.sandbox.faults.add(rule)

    def requests(self) -> list[RequestRecord]:
        """What was asked since the last call."""
        result = self.sandbox.journal.requests
        self.sandbox.journal.clear()
        return result

    def asked(self) -> list[str]:
        """The same as short lines, ``VERB PATH``."""
        return [f"{request.verb} {request.path}" for request in self.requests()]
