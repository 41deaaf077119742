"""Days of each month: by number, counted from its end, or by weekday."""

import re
from calendar import monthrange
from dataclasses import dataclass
from datetime import date

from chaosd.schedule.week import DASH, day_number

_MAX_DAY = 31
_MAX_QUOTED = 32
_LAST = -1
_ORDINALS = {
    **dict(zip(("first", "second", "third", "fourth", "fifth"), range(1, 6), strict=True)),
    **dict(zip(("1st", "2nd", "3rd", "4th", "5th"), range(1, 6), strict=True)),
    "last": _LAST,
}
_DAY = f"{DASH}?[0-9]{{1,2}}(?:st|nd|rd|th)?|last(?: day)?"
_RANGE = re.compile(rf"({_DAY})(?: ?(?:{DASH}|\.\.|to) ?({_DAY}))?")
_COUNT = re.compile("(first|last) ([0-9]{1,2}) days?")
_EXAMPLES = "15, 1-5, last, last 3 days, first Mon or last Fri"


@dataclass(frozen=True, slots=True)
class MonthDays:
    """Some days of every month. A month that lacks one, such as the 31st, goes without it."""

    text: str
    """As the user wrote them."""
    numbers: frozenset[int]
    """1 is the first day, and -1 the last."""
    weekdays: frozenset[tuple[int, int]]
    """Which one of its month (1 to 5, or -1 for the last), and the weekday (0 is Monday)."""

    def __contains__(self, day: date) -> bool:
        from_end = day.day - monthrange(day.year, day.month)[1] - 1
        return (
            day.day in self.numbers
            or from_end in self.numbers
            or ((day.day + 6) // 7, day.weekday()) in self.weekdays
            or (from_end // 7, day.weekday()) in self.weekdays
        )


def parse_month_days(text: str) -> MonthDays:
    """Read days like ``1-5, 15``, ``last 3 days`` or ``last Fri``.

    Raises ValueError with what to write instead.
    """
    parts = dict.fromkeys(" ".join(part.split()) for part in text.split(","))
    numbers: set[int] = set()
    weekdays: set[tuple[int, int]] = set()
    for part in parts:
        lower = part.lower()
        try:
            if match := _COUNT.fullmatch(lower):
                count = _read_day(match[2])
                numbers.update(range(1, count + 1) if match[1] == "first" else range(-count, 0))
            elif match := _RANGE.fullmatch(lower):
                numbers.update(_days_between(_read_day(match[1]), _read_day(match[2] or match[1])))
            else:
                ordinal, _, name = lower.partition(" ")
                weekdays.add((_ORDINALS[ordinal], day_number(name)))
        except KeyError, ValueError:
            problem = f"{part[:_MAX_QUOTED]!r} is not a day of the month"
            raise ValueError(f"{problem}: write days such as {_EXAMPLES}") from None
    return MonthDays(", ".join(parts), frozenset(numbers), frozenset(weekdays))


def _read_day(text: str) -> int:
    if text.startswith("last"):
        return _LAST
    number = int(re.sub(DASH, "-", text).rstrip("stndrh"))
    if not 1 <= abs(number) <= _MAX_DAY:
        raise ValueError(text)
    return number


def _days_between(first: int, last: int) -> list[int]:
    """A range may go on into the next month, like ``28-3``."""
    if first <= last and (first > 0) == (last > 0):
        return [*range(first, last + 1)]
    to_end = range(first, _MAX_DAY + 1 if first > 0 else 0)
    if last > 0 or last == _LAST:
        return [*to_end, *range(1, last + 1)]
    raise ValueError(last)
