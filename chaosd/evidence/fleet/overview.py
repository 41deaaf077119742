"""Sum up a fleet on one screen: how many services have each status, and why.

With hundreds of services, a line for each is too much to read. So the report begins with counts,
such as "300 services: 190 need a fix, 80 passed, 30 are untested". Then come the causes to fix, and
the reasons why others have no result. The same counts for each past week show whether the fleet is
getting better.

Everything here is counted from the workloads' finished entries. It judges no kill.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date, datetime, time, timedelta
from zoneinfo import ZoneInfo

from msgspec import Struct

from chaosd.evidence.codes import LOSES_DATA
from chaosd.evidence.fleet.causes import Cause, group_by_cause
from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.obstacles import NEEDS_WITNESS, PHRASES
from chaosd.evidence.fleet.partial_passes import UNSEEN_PHRASES, find_unseen
from chaosd.evidence.fleet.progress import ServiceStatus, StatusChange
from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.text import several

FIXED_SPAN = timedelta(days=30)
_WEEK = timedelta(weeks=1)
_PASSED = "Passed, but not fully tested"
_RECOVERED = "Good so far, but not passed yet"
_STAND_IN = {ServiceStatus.RECOVERED: "without a test of a real page"}


class Counts(Struct, frozen=True, rename="camel"):
    """Services by their status. Each counts once."""

    needs_fix: int = 0
    changed: int = 0
    passed: int = 0
    recovered: int = 0
    unjudged: int = 0
    untested: int = 0
    forgotten: int = 0

    @classmethod
    def of(cls, statuses: Counter[ServiceStatus]) -> Counts:
        return cls(**{status.name.lower(): count for status, count in statuses.items()})

    def __getitem__(self, status: ServiceStatus) -> int:
        return int(getattr(self, status.name.lower()))

    @property
    def total(self) -> int:
        return sum(self[status] for status in ServiceStatus)

    @property
    def in_short(self) -> str:
        """The counts in one sentence, without those that are zero."""
        parts = (several(self[each], *_PREDICATES[each]) for each in ServiceStatus if self[each])
        return f"{several(self.total, 'service')}: {', '.join(parts)}."


_PREDICATES = {
    ServiceStatus.NEEDS_FIX: ("needs a fix", "need a fix"),
    ServiceStatus.CHANGED: ("awaits a retest", "await a retest"),
    ServiceStatus.PASSED: ("passed", "passed"),
    ServiceStatus.RECOVERED: ("recovered", "recovered"),
    ServiceStatus.UNJUDGED: ("has no clear result", "have no clear result"),
    ServiceStatus.UNTESTED: ("is untested", "are untested"),
    ServiceStatus.FORGOTTEN: ("is no longer known", "are no longer known"),
}


class WeekCounts(Struct, frozen=True):
    """Today's services at the end of the week that began on ``monday``, or now."""

    monday: date
    counts: Counts


class Group(Struct, frozen=True):
    """The services that have one obstacle or blind spot. ``title`` follows their number."""

    code: str
    title: str
    services: int
    workloads: tuple[str, ...]

    @property
    def in_short(self) -> str:
        return f"{self.services:,} {self.title}"


class Overview(Struct, frozen=True, rename="camel"):
    """The report by cause.

    ``unjudged`` says why services have that status. ``blocked`` have opted in, but are never killed
    as they are; ``left_out`` are spared on purpose. ``fixed`` counts the services with a fix that a
    kill confirmed in 30 days, and ``with_risks`` those that the nightly scan named. ``old_losses``
    lost data before their setup changed, and no kill has confirmed a fix. ``blind_spots`` groups
    the services that passed by what their kills could not see. ``recovered`` has those of that
    status, and ``path_command`` names a path for one of them.
    """

    counts: Counts = Counts()
    causes: tuple[Cause, ...] = ()
    unjudged: tuple[Group, ...] = ()
    blocked: tuple[Group, ...] = ()
    left_out: tuple[Group, ...] = ()
    fixed: int = 0
    with_risks: int = 0
    old_losses: tuple[str, ...] = ()
    weeks: tuple[WeekCounts, ...] = ()
    blind_spots: tuple[Group, ...] = ()
    recovered: tuple[Group, ...] = ()
    path_command: str | None = None

    @property
    def obstacles(self) -> list[tuple[str, tuple[Group, ...]]]:
        """The groups under their headings."""
        headings = (
            ("No clear result", self.unjudged),
            ("Opted in, but currently never killed", self.blocked),
            ("Left out on purpose", self.left_out),
        )
        return [(heading, groups) for heading, groups in headings if groups]

    @property
    def groups(self) -> list[tuple[str, tuple[Group, ...]]]:
        """The recoveries, the passes with a blind spot, and then the obstacles."""
        headings = ((_RECOVERED, self.recovered), (_PASSED, self.blind_spots))
        return [*(pair for pair in headings if pair[1]), *self.obstacles]

    @property
    def step_to_passes(self) -> str | None:
        """Say how services that only recovered can pass. It ends with a command."""
        if command := self.path_command:
            return f"To test what users get, name a page that they request, as in: {command}"
        if self.recovered:
            return f"To see what a pass needs, run: chaosd report {self.recovered[0].workloads[0]}"
        return None

    @property
    def recovered_in_short(self) -> str | None:
        step = f"To test what users get, set {CHECK_PATH}."
        return f"{_RECOVERED}: {self.recovered[0].in_short}. {step}" if self.recovered else None

    @property
    def blind_spots_in_short(self) -> str | None:
        groups = ", ".join(group.in_short for group in self.blind_spots)
        return f"{_PASSED}: {groups}." if groups else None

    @property
    def witness_note(self) -> str | None:
        """Explain what a witness is, if a group is told to run one."""
        if not any(group.code in NEEDS_WITNESS for group in self.unjudged):
            return None
        return "A witness is a test client that you run, and whose results chaosd reads."

    @property
    def losses_in_short(self) -> str | None:
        if not self.old_losses:
            return None
        first, *others = self.old_losses
        more = f" and {len(others):,} more" if others else ""
        return f"Lost data, and changed since, but no retest has confirmed a fix: {first}{more}."

    @property
    def risks_in_short(self) -> str | None:
        if not self.with_risks:
            return None
        services = several(self.with_risks, "service")
        return f"The nightly scan of manifests also found risks in {services}: chaosd risks"

    @property
    def fixes_in_short(self) -> str | None:
        """Say what was fixed, and what may have been."""
        sentences = []
        if self.fixed:
            fixed = several(self.fixed, "service")
            sentences.append(
                f"In the last {FIXED_SPAN.days} days, retests confirmed a fix in {fixed}."
            )
        if changed := self.counts.changed:
            waiting = several(changed, "awaits", "await")
            sentences.append(f"{waiting} a retest, after a change or chaosd forgive.")
        return " ".join(sentences) or None

    def members(self, group: str) -> tuple[str, Sequence[str]] | None:
        """The title and the workloads of a cause or an obstacle, by its name in addresses."""
        groups = {cause.id: (cause.title, cause.workloads) for cause in self.causes}
        for heading, obstacles in self.groups:
            for each in obstacles:
                groups[each.code] = f"{heading}: {each.in_short}", each.workloads
        return groups.get(group)


def build_overview(
    services: Sequence[Judgement], begins: datetime, now: datetime, zone: str
) -> Overview:
    """Sum up services, given worst first. Their kills are known from ``begins`` on."""
    counts = Counts.of(Counter(service.status for service in services))
    spared = [(service.spared, service) for service in services if service.spared]
    unjudged = ((service.unjudged, service) for service in services if service.unjudged)
    unseen = ((spot, service) for service in services for spot in find_unseen(service))
    recovered = [service for service in services if service.status is ServiceStatus.RECOVERED]
    tallies = (tally for service in recovered for tally in service.by_action)
    commands = (spot.command for tally in tallies for spot in tally.blind_spots)
    return Overview(
        recovered=_group(((service.status, service) for service in recovered), _STAND_IN),
        path_command=next(filter(None, commands), None),
        counts=counts,
        causes=group_by_cause(services),
        unjudged=_group(unjudged, PHRASES),
        blocked=_group((pair for pair in spared if not pair[0].is_intended), PHRASES),
        left_out=_group((pair for pair in spared if pair[0].is_intended), PHRASES),
        blind_spots=_group(unseen, UNSEEN_PHRASES),
        fixed=sum(_is_lately_fixed(service, now) for service in services if service.fixed),
        with_risks=sum(bool(service.risks) for service in services),
        old_losses=tuple(
            service.workload
            for service in services
            if service.to_retest and any(each.code == LOSES_DATA for each in service.to_retest)
        ),
        weeks=tuple(_count_weeks(services, counts, begins, now.astimezone(ZoneInfo(zone)))),
    )


def _is_lately_fixed(service: Judgement, now: datetime) -> bool:
    return any(now - fix.at <= FIXED_SPAN for fix in service.fixed if not fix.caller)


def _group[Code: str](
    pairs: Iterable[tuple[Code, Judgement]], phrases: Mapping[Code, str]
) -> tuple[Group, ...]:
    members: dict[Code, list[str]] = {}
    for obstacle, service in pairs:
        members.setdefault(obstacle, []).append(service.workload)
    groups = (
        Group(str(obstacle), phrases[obstacle], len(names), tuple(sorted(names)))
        for obstacle, names in members.items()
    )
    return tuple(sorted(groups, key=lambda group: (-group.services, group.code)))


def _count_weeks(
    services: Sequence[Judgement], current: Counts, begins: datetime, now: datetime
) -> Iterator[WeekCounts]:
    # In a large cluster, most services have the same past: they were never tested.
    pasts = Counter(service.status_changes for service in services)
    first_day = min(begins, now).astimezone(now.tzinfo).date()
    monday = first_day - timedelta(days=first_day.weekday())
    while (end := datetime.combine(monday + _WEEK, time(), now.tzinfo)) <= now:
        statuses = Counter[ServiceStatus]()
        for past, count in pasts.items():
            if status := _status_before(end, past):
                statuses[status] += count
        yield WeekCounts(monday, Counts.of(statuses))
        monday += _WEEK
    yield WeekCounts(monday, current)


def _status_before(end: datetime, changes: Sequence[StatusChange]) -> ServiceStatus | None:
    """Return a service's last status before ``end``; None if it didn't exist yet."""
    return next((change.status for change in reversed(changes) if change.at < end), None)
