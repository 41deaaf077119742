"""What people do: they release, and fix what the report names."""

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime
from random import Random

from chaosd.evidence.fleet.report import Evidence
from chaosd.evidence.weakness_table import IGNORES_SIGTERM
from chaosd.sandbox.cluster import Cluster
from tools.fleet.manifests import release
from tools.fleet.services import CHARTS, Service


@dataclass(frozen=True)
class Fix:
    """A service has lost a weakness that the report named. ``chart``: by a new version of that."""

    at: datetime
    workload: str
    code: str
    chart: str | None = None


def changes_setup(code: str) -> bool:
    """Whether the fix shows in the manifest. One in the program looks like any other release."""
    return code != IGNORES_SIGTERM


class Teams:
    """The owners of services and charts."""

    def __init__(self, cluster: Cluster, services: Mapping[str, Service], random: Random) -> None:
        self._cluster = cluster
        self._services = {key: each for key, each in services.items() if each.release_gap}
        self._random = random
        self._working_days = 0
        self.fixes: list[Fix] = []

    def release(self) -> None:
        """Make the releases of one working day."""
        self._working_days += 1
        for number, service in enumerate(self._services.values()):
            if service.release_gap and (self._working_days + number) % service.release_gap == 0:
                release(self._cluster, service)

    def fix_a_service(self, report: Evidence) -> None:
        """Fix one weakness that doesn't come from a chart."""
        if own := [(each, code) for each, code in self._named(report) if not each.design.chart]:
            service, code = self._random.choice(own)
            self._fix(service, code)
            self.fixes.append(Fix(self._cluster.now(), service.key, code))

    def fix_a_chart(self, report: Evidence) -> None:
        """Fix the chart with the most findings. All its services that ever release get it now."""
        named = {each.key: each.design.chart for each, _ in self._named(report)}
        for chart, _ in Counter(filter(None, named.values())).most_common(1):
            for service in self._services.values():
                if service.design.chart != chart:
                    continue
                self._fix(service, CHARTS[chart])
                if service.key in named:
                    self.fixes.append(Fix(self._cluster.now(), service.key, CHARTS[chart], chart))

    def _named(self, report: Evidence) -> Iterator[tuple[Service, str]]:
        for judgement in sorted(report.workloads, key=lambda judgement: judgement.workload):
            service = self._services.get(judgement.workload)
            for weakness in judgement.weaknesses:
                if service and weakness.code in service.weaknesses:
                    yield service, weakness.code

    def _fix(self, service: Service, code: str) -> None:
        service.weaknesses.remove(code)
        service.setup += changes_setup(code)
        release(self._cluster, service)
