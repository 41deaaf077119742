"""Sum up all services on one screen: how many have each status, and why.

With hundreds of services, a line for each is too much to read. So ``chaosd report`` and the status
page begin with counts, such as "300 services: 190 need a fix, 80 passed, 30 are untested". Then
come the causes to fix, and the *obstacles*: why other services get no kill or no clear result. The
same counts for each past week show whether things are getting better.

:func:`build_overview` counts it all from the workloads' finished entries (``Judgement``), and
judges no kill. The properties word the result. A service has *recovered* if it failed no test, but
only its health check or connections were tested. To *pass*, it needs a test of a real page, or a
*witness*, the owner's own test client.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date, datetime, time, timedelta
from zoneinfo import ZoneInfo

from msgspec import Struct

from chaosd.evidence.fleet.causes import Cause, group_by_cause
from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.obstacles import NEEDS_WITNESS, PHRASES
from chaosd.evidence.fleet.partial_passes import UNSEEN_PHRASES, find_unseen
from chaosd.evidence.fleet.progress import ServiceStatus, StatusChange
from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.reasons import Spared
from chaosd.text import several

FIXED_SPAN = timedelta(days=30)
"""For how long the overview counts a confirmed fix."""
_WEEK = timedelta(weeks=1)
_PASSED = "Passed, but not fully tested"
_RECOVERED = "Good so far, but not passed yet"
_SPARED = {spared: spared.phrase for spared in Spared}
_SUSPECTS = {"suspects": f"in whose evictions other Services had errors (set {CHECK_PATH})"}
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
        """Build the counts. Each field is named after its status."""
        return cls(**{status.name.lower(): count for status, count in statuses.items()})

    def __getitem__(self, status: ServiceStatus) -> int:
        return int(getattr(self, status.name.lower()))

    @property
    def total(self) -> int:
        return sum(self[status] for status in ServiceStatus)

    @property
    def phrases(self) -> dict[ServiceStatus, str]:
        """Each count that isn't zero in words, such as "3 need a fix"."""
        statuses = (status for status in ServiceStatus if self[status])
        return {status: several(self[status], *PREDICATES[status]) for status in statuses}

    @property
    def in_short(self) -> str:
        """The counts in one sentence."""
        return f"{several(self.total, 'service')}: {', '.join(self.phrases.values())}."


PREDICATES = {
    ServiceStatus.NEEDS_FIX: ("needs a fix", "need a fix"),
    ServiceStatus.CHANGED: ("awaits a retest", "await a retest"),
    ServiceStatus.PASSED: ("passed", "passed"),
    ServiceStatus.RECOVERED: ("recovered", "recovered"),
    ServiceStatus.UNJUDGED: ("has no clear result", "have no clear result"),
    ServiceStatus.UNTESTED: ("is untested", "are untested"),
    ServiceStatus.FORGOTTEN: ("is no longer known", "are no longer known"),
}
"""What follows a number of services with each status, in the singular and the plural."""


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
    """The top of the report: all services by status, cause and obstacle. It is public JSON."""

    counts: Counts = Counts()
    causes: tuple[Cause, ...] = ()
    unjudged: tuple[Group, ...] = ()
    """The services without a clear result, by the reason."""
    blocked: tuple[Group, ...] = ()
    """The services that have opted in, but are never killed as they are, by the reason."""
    left_out: tuple[Group, ...] = ()
    """The services that are spared on purpose, by the reason."""
    fixed: int = 0
    """How many services have a fix that a kill confirmed in the last 30 days."""
    with_risks: int = 0
    """In how many services the nightly scan of manifests found a risk."""
    old_losses: tuple[str, ...] = ()
    """The services that lost data and have changed since, without a kill that confirms a fix."""
    weeks: tuple[WeekCounts, ...] = ()
    blind_spots: tuple[Group, ...] = ()
    """The services that passed, by what their kills could not see."""
    recovered: tuple[Group, ...] = ()
    """The services with that status, as at most one group."""
    path_command: str | None = None
    """A command that names a page to test for one of the ``recovered`` services."""
    suspects: tuple[Group, ...] = ()
    """The services that may have caused errors of others, whatever their status, as one group."""

    @property
    def obstacles(self) -> list[tuple[str, tuple[Group, ...]]]:
        """The groups of services that get no kill or no clear result, under their headings."""
        headings = (
            ("No clear result", self.unjudged),
            ("Opted in, but currently never killed", self.blocked),
            ("Left out on purpose", self.left_out),
        )
        return [(heading, groups) for heading, groups in headings if groups]

    @property
    def groups(self) -> list[tuple[str, tuple[Group, ...]]]:
        """The suspects, the recoveries, the passes with a blind spot, and then the obstacles."""
        headings = (
            ("Suspects", self.suspects),
            (_RECOVERED, self.recovered),
            (_PASSED, self.blind_spots),
        )
        return [(heading, groups) for heading, groups in headings if groups] + self.obstacles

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
        """A sentence that counts the services that only recovered, with the step to a pass."""
        step = f"To test what users get, set {CHECK_PATH}."
        return f"{_RECOVERED}: {self.recovered[0].in_short}. {step}" if self.recovered else None

    @property
    def blind_spots_in_short(self) -> str | None:
        """A sentence that counts the services that passed, but weren't fully tested."""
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
        """A sentence on lost data, which must stay in sight until a retest confirms a fix."""
        if not self.old_losses:
            return None
        first, *others = self.old_losses
        more = f" and {len(others):,} more" if others else ""
        return f"Lost data, and changed since, but no retest has confirmed a fix: {first}{more}."

    @property
    def risks_in_short(self) -> str | None:
        """A sentence that points to ``chaosd risks``, if the nightly scan found any."""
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
            why = "after a change, chaosd forgive, or errors that may be chance"
            sentences.append(f"{waiting} a retest, {why}.")
        return " ".join(sentences) or None


def build_overview(
    services: Sequence[Judgement], begins: datetime, now: datetime, zone: str
) -> Overview:
    """Sum up services, given worst first. Their kills are known from ``begins`` on."""
    counts = Counts.of(Counter(service.status for service in services))
    spared = [(service.spared, service) for service in services if service.spared]
    blocked = ((why, service) for why, service in spared if not why.is_intended)
    left_out = ((why, service) for why, service in spared if why.is_intended)
    unjudged = ((service.unjudged, service) for service in services if service.unjudged)
    unseen = ((spot, service) for service in services for spot in find_unseen(service))
    recovered = [service for service in services if service.status is ServiceStatus.RECOVERED]
    tallies = (tally for service in recovered for tally in service.by_action)
    commands = (spot.command for tally in tallies for spot in tally.blind_spots)
    return Overview(
        recovered=_group(((service.status, service) for service in recovered), _STAND_IN),
        path_command=next(filter(None, commands), None),
        suspects=_group((("suspects", it) for it in services if it.suspected_of), _SUSPECTS),
        counts=counts,
        causes=group_by_cause(services),
        unjudged=_group(unjudged, PHRASES),
        blocked=_group(blocked, _SPARED),
        left_out=_group(left_out, _SPARED),
        blind_spots=_group(unseen, UNSEEN_PHRASES),
        fixed=sum(is_lately_fixed(service, now) for service in services),
        with_risks=sum(bool(service.risks) for service in services),
        old_losses=tuple(service.workload for service in services if service.has_old_loss),
        weeks=tuple(_count_weeks(services, counts, begins, now.astimezone(ZoneInfo(zone)))),
    )


def is_lately_fixed(service: Judgement, now: datetime) -> bool:
    """Whether a kill has confirmed a fix in the service within :data:`FIXED_SPAN`."""
    # A fix that a calling service made counts for that caller alone.
    return any(now - fix.at <= FIXED_SPAN for fix in service.fixed if not fix.caller)


def _group[Code: str](
    pairs: Iterable[tuple[Code, Judgement]], phrases: Mapping[Code, str]
) -> tuple[Group, ...]:
    """Group services by the code that each is paired with, the largest group first."""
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
    """Count the statuses at the end of each week since ``begins``, in the time zone of ``now``.

    The week that is under way gets the ``current`` counts.
    """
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
