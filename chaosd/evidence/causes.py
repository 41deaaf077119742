"""Group what services need fixed by its cause: many have one fix, in a shared chart. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from msgspec import Struct

from chaosd.evidence.codes import BALANCER_LAGS, LOSES_DATA, NOT_SERVED
from chaosd.evidence.judged_workload import Judgement
from chaosd.evidence.patches import common_remedy, for_any_container, is_patch, patch_settings
from chaosd.evidence.progress import ToFix
from chaosd.evidence.weaknesses import name_problem, title_of
from chaosd.ledger.failure_kind import FailureKind
from chaosd.text import clipped, several

MAX_SHARES = 10
_MAX_CHARTS_NAMED = 3
_MIN_CHART_SHARE = 0.1
"""A few services of a large group share a chart by chance."""
_MAX_NAME_LENGTH = 63
_MAX_SETTINGS_LENGTH = 140

_Member = tuple[Judgement, ToFix]


class Share(Struct, frozen=True):
    """How many services of a group have this chart, or this owner."""

    name: str
    services: int


class Cause(Struct, frozen=True, rename="camel"):
    """The ``services`` with one weakness, of which ``failed`` didn't survive a kill that showed it.

    Failed callers that no weakness explains are kept apart by ``action``. ``charts`` and ``owners``
    are the ten largest. ``fix`` says what to do. ``remedy`` is the patch or sentence that all of
    them were given, or else all of those from the chart ``remedy_chart``.
    """

    code: str
    action: FailureKind | None
    title: str
    services: int
    failed: int
    charts: tuple[Share, ...]
    owners: tuple[Share, ...]
    fix: str
    remedy: str | None
    remedy_chart: str | None
    workloads: tuple[str, ...]

    @property
    def id(self) -> str:
        """Its name in addresses and labels."""
        return f"{self.code}-{self.action}" if self.action else self.code

    @property
    def origin(self) -> str | None:
        """Where one change fixes several, such as "190 from chart base-service"."""
        least = max(2, self.services * _MIN_CHART_SHARE)
        charts = [chart for chart in self.charts[:_MAX_CHARTS_NAMED] if chart.services >= least]
        from_charts = sum(chart.services for chart in charts)
        owner = self.owners[0]
        if from_charts > self.services / 2 or from_charts >= owner.services:
            return ", ".join(self._describe(chart, "from chart") for chart in charts)
        return self._describe(owner, "owned by") if owner.services > 1 else None

    def _describe(self, share: Share, relation: str) -> str:
        count = "all" if share.services == self.services else f"{share.services:,}"
        return f"{count} {relation} {clipped(share.name, _MAX_NAME_LENGTH)}"

    @property
    def extent(self) -> str:
        """Whom it affects: the only service by name, or a count with its origin."""
        if self.services == 1:
            return self.workloads[0]
        return ", ".join(filter(None, (several(self.services, "service"), self.origin)))

    @property
    def harm(self) -> str | None:
        """A sentence on how many did not survive; None if all did."""
        if not self.failed:
            return None
        return f"{'It' if self.services == 1 else f'{self.failed:,}'} did not survive."

    @property
    def has_patch(self) -> bool:
        return is_patch(self.remedy)

    @property
    def settings(self) -> list[str]:
        """What the patch sets, if that is short. Half of a patch would do harm."""
        settings = patch_settings(self.remedy) if self.remedy and self.has_patch else []
        return settings if sum(map(len, settings)) <= _MAX_SETTINGS_LENGTH else []


def group_by_cause(services: Iterable[Judgement]) -> tuple[Cause, ...]:
    """Lost data comes first, then what wasn't survived, then the most services."""
    groups: dict[tuple[str, FailureKind | None], list[_Member]] = {}
    for service in services:
        for to_fix in service.to_fix:
            action = to_fix.action if to_fix.code == NOT_SERVED else None
            groups.setdefault((to_fix.code, action), []).append((service, to_fix))
    causes = (_build_cause(code, action, members) for (code, action), members in groups.items())
    return tuple(sorted(causes, key=_worst_first))


def _worst_first(cause: Cause) -> tuple[bool, bool, int, str]:
    return cause.code != LOSES_DATA, not cause.failed, -cause.services, cause.id


def _build_cause(code: str, action: FailureKind | None, members: Sequence[_Member]) -> Cause:
    """A service can be a member twice, as with two dependencies."""
    services = {service.workload: service for service, _ in members}
    charts = _largest(service.chart for service in services.values())
    chart = charts[0].name if charts and charts[0].services > 1 else None
    of_all = common_remedy(to_fix.remedy for _, to_fix in members)
    of_chart = None
    if chart and not of_all:
        of_chart = common_remedy(each.remedy for service, each in members if service.chart == chart)
    if code == BALANCER_LAGS and len(services) > 1:
        # In a chart, that long sleep would also slow the services that have no balancer.
        of_all = of_chart = None
    return Cause(
        code=code,
        action=action,
        title=name_problem(code, action),
        services=len(services),
        failed=len({service.workload for service, to_fix in members if to_fix.has_failed}),
        charts=charts,
        owners=_largest(service.owner_or_namespace for service in services.values()),
        fix=title_of(code),
        remedy=of_all or of_chart,
        remedy_chart=chart if of_chart else None,
        workloads=_typical_first(members, chart),
    )


def _typical_first(members: Sequence[_Member], chart: str | None) -> tuple[str, ...]:
    """The first is shown as an example, so it has the largest chart and the most common fix."""
    remedies = {service.workload: for_any_container(each.remedy) for service, each in members}
    counts = Counter(remedies.values())
    of_chart = {service.workload for service, _ in members if chart and service.chart == chart}
    return tuple(sorted(remedies, key=lambda name: (name not in of_chart, -counts[remedies[name]])))


def _largest(names: Iterable[str | None]) -> tuple[Share, ...]:
    counts = Counter(filter(None, names))
    largest = sorted(counts, key=lambda name: (-counts[name], name))[:MAX_SHARES]
    return tuple(Share(name, counts[name]) for name in largest)
