"""Remember each service's status in past weeks, for the plot of the fleet's progress.

A status goes by the kills of the 90 days before it, and the history soon lacks what an old one
needs. For example, web failed a kill 100 days ago, so it needed a fix 80 days ago. That kill has
expired, so working it out again today would miss the finding, and the early weeks would always look
too good.

So chaosd stores the statuses each night, and the report prefers those to what it works out.

They are in the ConfigMap ``chaosd-risks``. Nothing is stored in a dry run, or while records are
missing, and a rollback of chaosd loses them. Missing weeks are rebuilt from the remaining kills, so
they can lack findings, or show services as "no longer known". The plot shows only today's services.
"""

from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime
from itertools import groupby, islice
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
    """A service's changes, oldest first, until it was last ``seen``."""

    seen: _Seconds
    changes: tuple[_Change, ...]


class StatusLog(Struct, frozen=True):
    """The tested services, worst first. Those that were absent last night follow."""

    services: Mapping[str, Recorded] = {}

    def correct(self, workload: str, derived: Sequence[StatusChange]) -> tuple[StatusChange, ...]:
        """Replace what was ``derived`` from kills by what was recorded, as far as that goes."""
        record = self.services.get(workload)
        if record is None or not record.changes:
            return tuple(derived)
        recorded = [*map(_decode, record.changes)]
        return (
            *(change for change in derived if change.at < recorded[0].at),
            *recorded,
            *(change for change in derived if change.at.timestamp() > record.seen),
        )

    def updated(self, judged: Iterable[Judgement], now: datetime, zone: str) -> StatusLog:
        """Add each service's present status.

        An absent service stays, since it may only be scaled to zero.
        """
        services = {}
        for service in judged:
            past = (change for change in service.status_changes if change.at <= now)
            changes = _by_week([*past, StatusChange(now, service.status)], now, ZoneInfo(zone))
            if any(status != ServiceStatus.UNTESTED for _, status in changes):
                services[service.workload] = Recorded(int(now.timestamp()), changes)
        for workload, record in self.services.items():
            if record.seen > (now - EVIDENCE_SPAN).timestamp():
                services.setdefault(workload, record)
        return StatusLog(services).first(MAX_SERVICES)

    def first(self, count: int) -> StatusLog:
        """Keep only the first ``count`` services."""
        return StatusLog(dict(islice(self.services.items(), count)))


def _decode(change: _Change) -> StatusChange:
    seconds, word = change
    status = _STATUSES.get(word, ServiceStatus.FORGOTTEN)
    return StatusChange(datetime.fromtimestamp(seconds, UTC), status)


def _by_week(changes: Sequence[StatusChange], now: datetime, zone: ZoneInfo) -> tuple[_Change, ...]:
    """Keep what the plot needs: the last status of each of its weeks, if that is a new one."""
    begins = now - EVIDENCE_SPAN
    last_of_week = {
        max(change.at, begins).astimezone(zone).isocalendar()[:2]: change for change in changes
    }
    runs = groupby(last_of_week.values(), key=lambda change: change.status)
    return tuple((int(next(run).at.timestamp()), str(status)) for status, run in runs)
