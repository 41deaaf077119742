"""Remember each service's status in past weeks, for the report's plot of services by week.

A status, such as "needs a fix", goes by the kills of the 90 days before it, and the history soon
lacks what an old one needs. For example, web failed a kill 100 days ago, so it needed a fix 80 days
ago. That kill has expired, so working it out again today would miss the finding, and the early
weeks would always look too good.

So chaosd stores the statuses each night (:meth:`StatusLog.updated`), and the report prefers those
to what it works out (:meth:`StatusLog.correct`).

They are in the ConfigMap ``chaosd-risks``. Nothing is stored in a dry run, or while records are
missing, and a rollback of chaosd loses them. Missing weeks are rebuilt from the remaining kills, so
they can lack findings, or show services as "no longer known". The plot shows only today's services.
"""

from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime
from itertools import islice
from typing import Annotated
from zoneinfo import ZoneInfo

from msgspec import Meta, Struct

from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.progress import ServiceStatus, StatusChange
from chaosd.evidence.outcome import EVIDENCE_SPAN

MAX_SERVICES = 5000
_STATUSES = {str(status): status for status in ServiceStatus}

_Seconds = Annotated[int, Meta(ge=0, lt=2**36)]
type _Change = tuple[_Seconds, str]
"""Unix seconds and a status. That is plain text, so that a later release can add one."""


class Recorded(Struct, frozen=True, array_like=True):
    """One service's stored changes of status, oldest first."""

    seen: _Seconds
    """When the service was last recorded, in Unix seconds. The changes are complete until then."""
    changes: tuple[_Change, ...]


class StatusLog(Struct, frozen=True):
    """The stored statuses of the tested services, by workload.

    The worst come first, and those that were absent last night follow, so a log that is cut short
    loses the least.
    """

    services: Mapping[str, Recorded] = {}

    def correct(self, workload: str, derived: Sequence[StatusChange]) -> tuple[StatusChange, ...]:
        """Return a workload's past statuses: the stored ones, as far as they go.

        Before and after the stored time, those ``derived`` from today's kills remain.
        """
        record = self.services.get(workload)
        if record is None or not record.changes:
            return tuple(derived)
        recorded = []
        for seconds, word in record.changes:
            # A later release of chaosd may have stored a status that this one doesn't know.
            status = _STATUSES.get(word, ServiceStatus.FORGOTTEN)
            recorded.append(StatusChange(datetime.fromtimestamp(seconds, UTC), status))
        before = [change for change in derived if change.at < recorded[0].at]
        after = [change for change in derived if change.at.timestamp() > record.seen]
        return *before, *recorded, *after

    def updated(self, judged: Iterable[Judgement], now: datetime, zone: str) -> StatusLog:
        """Return the log to store, given today's report. Its weeks are in ``zone``."""
        services = {}
        for service in judged:
            past = (change for change in service.status_changes if change.at <= now)
            changes = _by_week([*past, StatusChange(now, service.status)], now, ZoneInfo(zone))
            # A service that was never tested needs no record.
            if any(status != ServiceStatus.UNTESTED for _, status in changes):
                services[service.workload] = Recorded(int(now.timestamp()), changes)
        # An absent service stays for 90 days, since it may only be scaled to zero.
        for workload, record in self.services.items():
            if record.seen > (now - EVIDENCE_SPAN).timestamp():
                services.setdefault(workload, record)
        return StatusLog(services).first(MAX_SERVICES)

    def first(self, count: int) -> StatusLog:
        """Keep only the first ``count`` services."""
        return StatusLog(dict(islice(self.services.items(), count)))


def _by_week(changes: Sequence[StatusChange], now: datetime, zone: ZoneInfo) -> tuple[_Change, ...]:
    """Keep what the plot needs: the last status of each of its weeks, if that is a new one."""
    begins = now - EVIDENCE_SPAN
    last_of_week = {}
    for change in changes:
        # A change from before the plot counts for its first week, since that status still held.
        year, week, _ = max(change.at, begins).astimezone(zone).isocalendar()
        last_of_week[year, week] = change
    kept: list[_Change] = []
    for change in last_of_week.values():
        if not kept or kept[-1][1] != change.status:
            kept.append((int(change.at.timestamp()), str(change.status)))
    return tuple(kept)
