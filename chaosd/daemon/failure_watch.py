"""Keep the gauge of failed kills up to date, with the owner that each alert is routed by."""

from datetime import datetime

from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import CallFailed
from chaosd.config.model import Configuration
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.context import Context
from chaosd.outputs.metrics.failure_series import find_failures, list_failures, under_cap
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.risks.read_owner import read_owner

MAX_TRIES = 6
"""How often to read an owner, before an alert goes out with the namespace in its place."""
_POLL_SECONDS = 10.0


class FailureWatch:
    """Finds recent failures in the leader, once Prometheus has scraped it.

    It reads each owner itself. The evidence has owners too, but can take minutes to read.
    """

    def __init__(self, context: Context, api: Api, metrics: Metrics) -> None:
        self._context = context
        self._reads = ClusterClient(api)
        self._metrics = metrics
        self._owners: dict[str, str] = {}  # of the listed workloads
        self._failed_tries: dict[str, int] = {}

    def step(self) -> datetime:
        """Update the gauge, and return when to run again."""
        context = self._context
        configuration = context.loaded.configuration
        current = context.current
        if not context.leading:
            self._owners = {}
            self._metrics.record_failures(None)
        elif configuration and current and self._metrics.was_scraped:
            failures = find_failures(current.ledger, context.clock.now())
            self._update_owners({each.workload for each in under_cap(failures)}, configuration)
            self._metrics.record_failures(list_failures(failures, self._owners))
        return context.after(_POLL_SECONDS)

    def _update_owners(self, workloads: set[str], configuration: Configuration) -> None:
        owners = {name: self._owners[name] for name in workloads & self._owners.keys()}
        failed_tries = {}
        for workload in sorted(workloads - owners.keys()):
            key = WorkloadKey.parse(workload)
            tries = self._failed_tries.get(workload, 0)
            if not key.namespace or tries >= MAX_TRIES:
                owners[workload] = key.namespace
                continue
            try:
                owners[workload] = read_owner(self._reads, key, configuration)
            except CallFailed as error:
                self._context.report.failed("read an owner", error)
                failed_tries[workload] = tries + 1
        self._owners, self._failed_tries = owners, failed_tries
