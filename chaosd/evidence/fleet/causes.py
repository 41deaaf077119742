"""Group the services that need a fix by its cause, so that the report is a short list of tasks.

Nobody reads 190 findings. But services are often made from the same Helm chart, and then one change
fixes them all. For example, 190 services drop connections when a pod stops. The report lists that
once, with "190 from chart base-service" and the patch that fits them.

:func:`group_by_cause` takes the workloads' entries in the report (``Judgement``), each with the
weaknesses that kills showed (``to_fix``). The overview and the metrics show the resulting causes. A
weakness has a *remedy*: a YAML patch or a sentence. It is shown for a whole group only if all
members were given the same. Otherwise the report says for whom it is.

Failed calls are attributed to each weakness of the same kill that can break a new connection.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.fixes.fix_list import name_problem
from chaosd.evidence.fixes.patches import (
    common_remedy,
    fold_setting,
    for_any_container,
    is_patch,
    patch_settings,
)
from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.progress import ToFix
from chaosd.evidence.weakness_table import LOSES_DATA, facts_of_weakness
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import workload_hash
from chaosd.text import clipped, several

_MAX_SHARES = 10
_MAX_CHARTS_NAMED = 3
_MIN_CHART_SHARE = 0.1
"""The part of a group that a chart needs to be named. A few services share one by chance."""
_MAX_NAME_LENGTH = 63
_MAX_SETTINGS_LENGTH = 260

type _Member = tuple[Judgement, ToFix]
"""A service in a group, and its finding. A service can be in twice, as with two dependencies."""


class Share(Struct, frozen=True):
    """How many services of a group have this chart, or this owner."""

    name: str
    services: int


class UsualPatch(Struct, frozen=True):
    """A patch that fits only so many ``services`` of a group."""

    remedy: str
    services: int


class Cause(Struct, frozen=True, rename="camel"):
    """One task in the report: the services that have the same weakness. It is public JSON."""

    code: str
    action: FailureKind | None
    """The kind of failure, for failed requests that no weakness explains. Else None."""
    title: str
    services: int
    failed: int
    """How many of the ``services`` didn't survive a kill that showed the weakness."""
    charts: tuple[Share, ...]
    """The ten charts with the most of these services. ``owners`` is the same for owners."""
    owners: tuple[Share, ...]
    fix: str
    """What to do, in a few words."""
    remedy: str | None
    """The patch or sentence that all services were given, or all from ``remedy_chart``."""
    remedy_chart: str | None
    workloads: tuple[str, ...]
    """The services, the best example first."""
    usual_patch: UsualPatch | None = None
    """Without a ``remedy``: what most services, or most from the largest chart, were given."""
    backends: tuple[str, ...] = ()
    """If the cause is one caller that stays connected to frozen pods: whose pods those are."""
    failed_backends: int = 0
    """How many of the ``backends`` didn't survive for that reason."""

    @property
    def id(self) -> str:
        """The cause's name in URLs and in the labels of metrics."""
        if self.backends:
            # A label has no room for a long name, and two clipped ones could be equal.
            return f"{self.code}-{workload_hash(self.workloads[0])}"
        return f"{self.code}-{self.action}" if self.action else self.code

    @property
    def origins(self) -> dict[str, str]:
        """Where one change fixes several services, such as "190 from chart base-service".

        Each key is the name of those services in URLs.
        """
        least = max(2, self.services * _MIN_CHART_SHARE)
        charts = [chart for chart in self.charts[:_MAX_CHARTS_NAMED] if chart.services >= least]
        from_charts = sum(chart.services for chart in charts)
        owner = self.owners[0]
        # Name the charts if they cover most services, or as many as the largest owner has.
        if from_charts > self.services / 2 or from_charts >= owner.services:
            return {self.id_of("chart", it.name): self._describe(it, "from chart") for it in charts}
        if owner.services > 1:
            return {self.id_of("owner", owner.name): self._describe(owner, "owned by")}
        return {}

    def id_of(self, share: Literal["chart", "owner"], name: str) -> str:
        """The name in URLs of those services that have one chart, or one owner."""
        return f"{self.id}.{share}-{workload_hash(name)}"

    def _describe(self, share: Share, relation: str) -> str:
        count = "all" if share.services == self.services else f"{share.services:,}"
        return f"{count} {relation} {clipped(share.name, _MAX_NAME_LENGTH)}"

    @property
    def extent(self) -> str:
        """The affected services: the only one by name, or a count with its origin."""
        if self.services == 1:
            return self.workloads[0]
        return ", ".join((several(self.services, "service"), *self.origins.values()))

    @property
    def harm(self) -> str | None:
        """A sentence on how many did not survive; None if all did."""
        if not self.failed:
            return None
        if self.backends:
            return f"{several(self.failed_backends, 'service')} did not survive a freeze."
        subject = "It" if self.services == 1 else f"{self.failed:,}"
        return f"{subject} did not survive the test."

    @property
    def meaning(self) -> str | None:
        """A sentence on what chaosd saw; None for a caller that is only suspected."""
        return None if self.backends and not self.failed else facts_of_weakness(self.code).meaning

    @property
    def patch(self) -> str | None:
        """The patch to show, with its ``scope``."""
        if self.usual_patch:
            return self.usual_patch.remedy
        return self.remedy if is_patch(self.remedy) else None

    @property
    def scope(self) -> str | None:
        """Which services the fix is for; None if it fits all."""
        if self.usual_patch:
            return f"For {self.usual_patch.services:,} of them (the rest differ)"
        return f"For those from chart {self.remedy_chart}" if self.remedy_chart else None

    @property
    def settings(self) -> list[str]:
        """What the patch sets, if that is short. Half of a patch would do harm."""
        settings = patch_settings(self.patch) if self.patch else []
        return settings if sum(map(len, settings)) <= _MAX_SETTINGS_LENGTH else []

    @property
    def setting_lines(self) -> list[str]:
        """The settings for a terminal. A long one is broken after a comma."""
        return [line for setting in self.settings for line in fold_setting(setting)]


def group_by_cause(services: Iterable[Judgement]) -> tuple[Cause, ...]:
    """Group the services by what they need fixed, worst first."""
    groups: dict[tuple[str, FailureKind | None], list[_Member]] = {}
    by_caller: dict[str, list[_Member]] = {}
    for service in services:
        for to_fix in service.to_fix:
            # Each caller that stays on frozen pods is a cause of its own, for all its backends.
            if to_fix.backend:
                by_caller.setdefault(service.workload, []).append((service, to_fix))
            else:
                groups.setdefault(to_fix.cause, []).append((service, to_fix))
    causes = [(_build_cause(*key, members), members) for key, members in groups.items()]
    causes += [(_build_callers_cause(members), members) for members in by_caller.values()]
    causes.sort(key=lambda pair: _rank_worst_first(*pair))
    return tuple(cause for cause, _ in causes)


def _rank_worst_first(
    cause: Cause, members: Sequence[_Member]
) -> tuple[bool, bool, bool, int, str]:
    """Return a cause's sort key.

    Lost data comes first, then an outage of cluster DNS, which hides other failures, then what
    wasn't survived, then the most services.
    """
    affected = len(cause.backends) or cause.services
    return cause.code != LOSES_DATA, not _find_dns(members), not cause.failed, -affected, cause.id


def _find_dns(members: Sequence[_Member]) -> set[str]:
    """Find cluster DNS among the members, if it failed when a node died with all its pods."""
    return {service.workload for service, fix in members if fix.is_cluster_dns and fix.has_failed}


def _build_callers_cause(members: Sequence[_Member]) -> Cause:
    """Sum up the backends on whose frozen pods one caller stays."""
    caller, first = members[0]
    backends = tuple(sorted(to_fix.backend for _, to_fix in members if to_fix.backend))
    failed = sum(to_fix.has_failed for _, to_fix in members)
    name = clipped(WorkloadKey.parse(caller.workload).name, _MAX_NAME_LENGTH)
    keeps = "keeps" if failed else "may keep"
    title = f"{name} {keeps} calling hung pods of {several(len(backends), 'service')}"
    cause = _build_cause(first.code, None, members)
    return replace(cause, title=title, backends=backends, failed_backends=failed)


def _build_cause(code: str, action: FailureKind | None, members: Sequence[_Member]) -> Cause:
    """Sum up the services that share one weakness, and find their common fix."""
    services = {service.workload: service for service, _ in members}
    charts = _count_largest_shares(service.chart for service in services.values())
    chart = charts[0].name if charts and charts[0].services > 1 else None
    from_chart = [(service, fix) for service, fix in members if chart and service.chart == chart]
    facts = facts_of_weakness(code)
    of_all = of_chart = usual = None
    # Some patches would harm a shared chart's other services, so a group gets none. Otherwise take
    # the remedy that reaches furthest: of all members, else of the largest chart, else of most.
    if facts.fits_whole_chart or len(services) == 1:
        of_all = common_remedy(to_fix.remedy for _, to_fix in members)
        if not of_all:
            of_chart = common_remedy(to_fix.remedy for _, to_fix in from_chart)
        if not (of_all or of_chart):
            usual = _find_usual_patch(members, from_chart or members)
    return Cause(
        code=code,
        action=action,
        title=name_problem(code, action),
        services=len(services),
        failed=len({service.workload for service, to_fix in members if to_fix.has_failed}),
        charts=charts,
        owners=_count_largest_shares(service.owner_or_namespace for service in services.values()),
        fix=facts.fix,
        remedy=of_all or of_chart,
        remedy_chart=chart if of_chart else None,
        workloads=_list_typical_first(members, chart),
        usual_patch=usual,
    )


def _find_usual_patch(members: Sequence[_Member], among: Sequence[_Member]) -> UsualPatch | None:
    """Find the patch that most of ``among`` were given, and count the ``members`` that it fits."""
    # Patches that differ only in the container's name are the same patch.
    patches = Counter(for_any_container(to_fix.remedy) for _, to_fix in among)
    [(usual, count)] = patches.most_common(1)
    if count <= len(among) / 2 or not is_patch(usual):
        return None
    fitting = {
        service.workload: to_fix.remedy
        for service, to_fix in members
        if for_any_container(to_fix.remedy) == usual
    }
    remedy = common_remedy(fitting.values())
    return UsualPatch(remedy, len(fitting)) if remedy else None


def _list_typical_first(members: Sequence[_Member], chart: str | None) -> tuple[str, ...]:
    """List the members' workloads, the most typical first.

    The first is shown as an example, so it has the largest chart and the most common fix. Cluster
    DNS comes before them all, since it has to be fixed first.
    """
    remedies = {service.workload: for_any_container(fix.remedy) for service, fix in members}
    counts = Counter(remedies.values())
    of_chart = {service.workload for service, _ in members if chart and service.chart == chart}
    dns = _find_dns(members)

    def rank(name: str) -> tuple[bool, bool, int]:
        return name not in dns, name not in of_chart, -counts[remedies[name]]

    return tuple(sorted(remedies, key=rank))


def _count_largest_shares(names: Iterable[str | None]) -> tuple[Share, ...]:
    """Count the services of each chart or owner, and keep the largest."""
    counts = Counter(filter(None, names))
    largest = sorted(counts, key=lambda name: (-counts[name], name))[:_MAX_SHARES]
    return tuple(Share(name, counts[name]) for name in largest)
