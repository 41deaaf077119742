"""Read days of the week and times of day, as people write them."""

import re

from chaosd.text import closest_match

DAYS = ("Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun")
DASH = "[-\u2010-\u2014\u2212]"
"""A hyphen, or one of the dashes that editors put in its place."""
CLOCK_PATTERN = "([01]?[0-9]|2[0-3]):[0-5][0-9](:00)?|(0?[1-9]|1[0-2])(:[0-5][0-9])? ?[AaPp][Mm]"
"""The times of day, for the JSON schema too."""

_FULL_NAMES = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")
_DAY_NUMBERS = {
    name[:length]: number
    for number, name in enumerate(_FULL_NAMES)
    for length in range(3, len(name) + 1)
}
_RANGE = re.compile(rf"{DASH}|\.\.|\bto\b", re.IGNORECASE)
_WORD = re.compile(r"\w+")
_MAX_QUOTED = 32
_MAX_CORRECTED = 80
_HOUR = 3_600
_HALF_A_DAY = 12 * _HOUR


def parse_days(text: str) -> frozenset[int]:
    """Read days like ``Mon-Fri``, ``Sat,Sun`` or ``friday to monday``; 0 is Monday.

    Raises ValueError with what to write instead.
    """
    try:
        return _read_days(text)
    except KeyError as error:
        name = error.args[0][:_MAX_QUOTED]
        advice = _correct_days(text) or f"{', '.join(DAYS)} or a range such as Mon-Fri"
        raise ValueError(f"unknown day {name!r}: write {advice}") from None


def _read_days(text: str) -> frozenset[int]:
    """Raises KeyError with the name of an unknown day."""
    days: set[int] = set()
    for part in text.split(","):
        first, *last = (day_number(name.strip()) for name in _RANGE.split(part, maxsplit=1))
        if last == [first]:
            advice = f"write {DAYS[first]} for the one day or Mon-Sun for all"
            raise ValueError(f"{part.strip()[:_MAX_QUOTED]!r} is not a range: {advice}")
        length = (last[0] - first) % 7 if last else 0
        days.update((first + step) % 7 for step in range(length + 1))
    return frozenset(days)


def day_number(name: str) -> int:
    """Read one day; 0 is Monday. Raises KeyError with the name if it is unknown."""
    if name.lower() not in _DAY_NUMBERS:
        raise KeyError(name)
    return _DAY_NUMBERS[name.lower()]


def _correct_days(text: str) -> str | None:
    """The entire text without its typos, so that a hint drops no day; None if that is unclear."""

    def correct(word: re.Match[str]) -> str:
        if word[0].lower() in (*_DAY_NUMBERS, "to"):
            return word[0]
        return (closest_match(word[0], (*DAYS, *_FULL_NAMES)) or word[0]).title()

    if len(text) > _MAX_CORRECTED:
        return None
    corrected = " ".join(_WORD.sub(correct, text).split())
    try:
        _read_days(corrected)
    except KeyError, ValueError:
        return None
    return corrected


def parse_clock(text: str, *, end: bool = False) -> int:
    """Read ``09:00``, ``9:00`` or ``5pm`` as seconds after midnight; ``24:00`` only as an `end`.

    Raises ValueError with what to write instead.
    """
    if text in ("24:00", "24:00:00") and end:
        return 24 * _HOUR
    if not re.fullmatch(CLOCK_PATTERN, text):
        last = "24:00" if end else "23:59"
        raise ValueError(f"not a time of day: write HH:MM, such as 09:00, from 00:00 to {last}")
    hour, minute, *_ = (*map(int, re.findall("[0-9]+", text)), 0)
    if text[-1].isalpha():
        hour = hour % 12 + (12 if text.lower().endswith("pm") else 0)
    return hour * _HOUR + minute * 60


def check_hours(start: str, end: str) -> None:
    """Raise ValueError if a window of two valid times may be meant on a 12-hour clock.

    From ``9:00`` to ``5:00`` would be open all night.
    """
    first = parse_clock(start)
    last = parse_clock(end, end=True)
    is_cut_short = last <= first < last + _HALF_A_DAY
    is_stretched = end[-1].isalpha() and first + _HALF_A_DAY < last
    if is_cut_short:
        check_half_of_day(end)
    if is_stretched:
        check_half_of_day(start)


def check_half_of_day(text: str) -> None:
    """Raise ValueError if a valid time has an hour of one digit, and neither am nor pm."""
    if re.fullmatch("[1-9]:[0-9:]+", text):
        seconds = parse_clock(text)
        choices = f"{render_clock(seconds + _HALF_A_DAY)} or {render_clock(seconds)}"
        raise ValueError(f"{text} may be in the afternoon or in the morning: write {choices}")


def render_clock(seconds: int) -> str:
    """Write seconds after midnight as ``HH:MM``."""
    return f"{seconds // _HOUR:02d}:{seconds // 60 % 60:02d}"


def render_days(days: frozenset[int]) -> str:
    """Write days in a form that `parse_days` reads back."""
    if len(days) == 7:
        return "Mon-Sun"
    parts: list[str] = []
    for first in sorted(day for day in days if (day - 1) % 7 not in days):
        run = [first]
        while (run[-1] + 1) % 7 in days:
            run.append((run[-1] + 1) % 7)
        names = [DAYS[day] for day in run]
        parts += [f"{names[0]}-{names[-1]}"] if len(names) > 2 else names
    return ",".join(parts)
