"""The boundaries of a ``dates`` rule, and the rule that begins or ends at a time of day."""

import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta, timezone

from chaosd.schedule.week import CLOCK_PATTERN, DASH, check_half_of_day, parse_clock

EACH_YEAR = 4
"""The year of dates that are written without one; it has a 29 February."""

_DATE = "[0-9]{4}[-/][0-9]{1,2}[-/][0-9]{1,2}|[0-9]{2}-[0-9]{2}"
_OFFSET = "[Zz]|[-+](0[0-9]|1[0-4]):?[0-5][0-9]"
BOUNDARY_PATTERN = f"^({_DATE})([Tt ]({CLOCK_PATTERN}|24:00(:00)?)( ?({_OFFSET}))?)?$"
"""A day with or without a time, for the JSON schema."""
_BOUNDARY = re.compile(
    f"(?P<day>{_DATE})(?:[Tt ](?P<clock>[0-9:]+(?: ?[AaPp][Mm])?) ?(?P<offset>.*))?"
)
_HOUR = "[0-9][0-9:]{0,7}(?: ?[AaPp][Mm])?"
_RANGE = re.compile(f" (?P<start>{_HOUR})(?P<rest> ?- ?{_HOUR})$")
_DAY = timedelta(days=1)
_REWRITTEN_DAY = "00:00:00"
"""What YAML tools add to an unquoted day, in UTC. As an end, it would leave out that whole day."""


def parse_boundary(text: str, *, end: bool = False) -> date:
    """Read a day, such as ``2026-12-24`` or ``12-24``, or a `datetime` if a time follows it.

    Only an `end` may be at ``24:00``. Raises ValueError with what to write instead.
    """
    match = _BOUNDARY.fullmatch(re.sub(DASH, "-", text))
    day = _read_day(match["day"]) if match else None
    if not match or not day:
        examples = "2026-12-24, 2026-12-24 15:00, or 12-24 each year"
        raise ValueError(f"no such day from 2000 to 2199: write one like {examples}")
    if not match["clock"]:
        return day
    since_midnight = timedelta(seconds=parse_clock(match["clock"], end=end))
    check_half_of_day(match["clock"])
    if may_be_range(text):
        advice = "this may be a range of hours: put its start in first, and its end in last"
        if day.year != EACH_YEAR and re.fullmatch(_OFFSET, match["offset"]):
            advice += ". If it is an offset from UTC, write T between the day and the time"
        raise ValueError(advice)
    zone = _read_offset(match["offset"]) if match["offset"] else None
    if zone and day.year == EACH_YEAR:
        raise ValueError("a time of each year is local: remove the offset, or add the year")
    if end and match["clock"] == _REWRITTEN_DAY and zone in (None, UTC):
        whole, midnight = map(render_boundary, (day, datetime.combine(day, time(), zone)))
        raise ValueError(
            "this may be a day that a YAML tool has rewritten. To include the day, write"
            f' "{whole}", in quotes. To end when it begins, write "{midnight}".'
            " Write first in the same form"
        )
    if since_midnight == _DAY and not zone:
        return day
    return datetime.combine(day, time(), zone) + since_midnight


def _read_day(text: str) -> date | None:
    """The day, if it exists in the years with known zones and holidays."""
    *year, month, day = map(int, re.split("[-/]", text))
    with suppress(ValueError):
        if not year or 2000 <= year[0] < 2200:
            return date(year[0] if year else EACH_YEAR, month, day)
    return None


def _read_offset(text: str) -> timezone:
    if not re.fullmatch(_OFFSET, text):
        advice = "write nothing there to use the key timezone, or Z for UTC, or one like +02:00"
        raise ValueError(f"unknown offset {text[:32]!r} after the time: {advice}")
    digits = re.sub("[^0-9]", "", text) or "0000"
    offset = timedelta(hours=int(digits[:2]), minutes=int(digits[2:]))
    return timezone(-offset if text[0] == "-" else offset)


def may_be_range(text: str) -> bool:
    """Whether a day is followed by what reads like ``09:00-12:00`` or ``22:00-0600``.

    ISO 8601 takes the second part for an offset from UTC, and with a ``T`` it is one.
    """
    match = _RANGE.search(re.sub(DASH, "-", text.strip()))
    if not match or re.fullmatch(" -[0-9]{4}", match["rest"]):  # as `date +"%R %z"` prints it
        return False
    # Programs print an instant with seconds and a plain hyphen, such as 22:00:00-06:00. Even that
    # is doubtful if it could be a range within one day, such as 03:00:00-06:00.
    start, end = match["start"], match["rest"].strip()
    is_printed = start.count(":") == 2 and text.isascii() and re.fullmatch(_OFFSET, end)
    return not is_printed or start.zfill(8)[:5].replace(":", "") < end[1:].replace(":", "")


def parse_instant(text: str) -> datetime:
    """Read ISO 8601, unless its offset may be the end of a range of hours. Raises ValueError."""
    if may_be_range(text):
        raise ValueError("this may be a range of hours")
    return datetime.fromisoformat(text)


def has_offset(boundary: date) -> bool:
    """Whether a boundary is an instant, and so doesn't depend on the configured time zone."""
    return isinstance(boundary, datetime) and boundary.tzinfo is not None


def render_boundary(boundary: date) -> str:
    """Write a boundary in a form that `parse_boundary` reads back."""
    text = boundary.isoformat()
    if isinstance(boundary, datetime):
        is_west = (boundary.utcoffset() or timedelta()) < timedelta()  # else it looks like a range
        text = boundary.isoformat("T" if is_west else " ", "minutes").replace("+00:00", "Z")
    return text.removeprefix(f"{EACH_YEAR:04}-")


@dataclass(frozen=True, slots=True)
class Period:
    """The time from `first` to `last`, at least one of which has a time of day.

    A day alone is included whole, and a time in `last` is the first one outside. Either both have
    an offset, or both are local. Those in `EACH_YEAR` repeat, and may run over New Year.
    """

    first: date
    last: date
    name: str = ""

    @property
    def start(self) -> datetime:
        """The first moment inside."""
        first = self.first
        return first if isinstance(first, datetime) else datetime.combine(first, time())

    @property
    def end(self) -> datetime:
        """The first moment outside."""
        last = self.last
        return last if isinstance(last, datetime) else datetime.combine(last + _DAY, time())

    @property
    def is_over_new_year(self) -> bool:
        """Whether it repeats, and ends in the year after its start."""
        return self.first.year == EACH_YEAR and self.last.toordinal() < self.first.toordinal()

    def intervals(self, first_year: int, last_year: int) -> Iterator[tuple[datetime, datetime]]:
        """Yield at least the intervals that reach into these years. Local times are naive."""
        if self.first.year != EACH_YEAR:
            yield self.start, self.end
            return
        for year in range(first_year - 1, last_year + 1):
            yield _in_year(self.start, year), _in_year(self.end, year + self.is_over_new_year)

    def describe(self, zone: str) -> str:
        """Put it in words. `zone` is the name of the zone of local times."""
        text = f"{render_boundary(self.first)} to {render_boundary(self.last)}"
        if has_offset(self.first):
            return text
        return f"{text} {zone}" + (" each year" if self.first.year == EACH_YEAR else "")


def _in_year(moment: datetime, year: int) -> datetime:
    """Move a moment from `EACH_YEAR` to `year`. A missing 29 February takes no time."""
    year += moment.year - EACH_YEAR  # the end of 31 December is in the next year
    try:
        return moment.replace(year=year)
    except ValueError:
        return datetime.combine(date(year, 3, 1), time())
