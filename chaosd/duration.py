"""Durations as people write them: ``90s``, ``1h30m``, ``1.5h``, ``2 days``."""

import re
from datetime import timedelta
from decimal import Decimal

_UNITS = {"w": 604_800, "d": 86_400, "h": 3_600, "m": 60, "s": 1}
_SPELLINGS = (  # not M, which may be a month
    "[Ww]|[Ww]eeks?",
    "[Dd]|[Dd]ays?",
    "[Hh]|[Hh]rs?|[Hh]ours?",
    "m|[Mm]ins?|[Mm]inutes?",
    "[Ss]|[Ss]ecs?|[Ss]econds?",
)
_NUMBER = r"[0-9]{1,12}(\.[0-9]{1,2})?"  # 1.500 may be fifteen hundred
PATTERN = "".join(f"(({_NUMBER}) ?({unit}) ?)?" for unit in _SPELLINGS)
"""What `parse` reads, for the JSON schema too."""
_ORDERED = re.compile(PATTERN)
_PART = re.compile(r"([0-9.]+) ?([a-z])")
_EXAMPLES = "such as 90s, 1h30m, 2d or 1w"
_MAX_SECONDS = 36_500 * 86_400  # a hundred years: sums with any date in use stay in range


def parse(text: str, *, zero: bool = False) -> timedelta:
    """Read a duration: numbers with the units w, d, h, m, s, in that order, each at most once.

    A day is 24 hours and a week 7 days, whatever daylight saving does. Raises ValueError with what
    to write instead, also for zero unless that is allowed.
    """
    text = text.strip()
    if not text or not _ORDERED.fullmatch(text):
        raise ValueError(f"not a duration: write one {_EXAMPLES}")
    seconds = sum(Decimal(number) * _UNITS[unit] for number, unit in _PART.findall(text.lower()))
    if seconds != int(seconds):
        raise ValueError(f"not a whole number of seconds: write one {_EXAMPLES}")
    if seconds > _MAX_SECONDS:
        raise ValueError("longer than a hundred years: write 36500d or less")
    if not seconds and not zero:
        raise ValueError(f"zero is too short: write a duration of at least 1s, {_EXAMPLES}")
    return timedelta(seconds=int(seconds))


def render(value: timedelta) -> str:
    """Write a duration in a short form that `parse` reads back; fractions of a second are cut.

    One unit where its number stays below 100 (``90s``, ``36h``), else the large units first
    (``2h13m5s``). Weeks appear only when they are whole. A negative value gets a leading minus,
    which `parse` refuses.
    """
    if value < timedelta(0):
        return f"-{render(-value)}"
    seconds = value // timedelta(seconds=1)
    if not seconds:
        return "0s"
    if seconds % _UNITS["w"] == 0:
        return f"{seconds // _UNITS['w']}w"
    for unit, length in _UNITS.items():
        if seconds % length == 0 and seconds // length < 100:
            return f"{seconds // length}{unit}"
    parts = []
    for unit in "dhms":
        number, seconds = divmod(seconds, _UNITS[unit])
        if number:
            parts.append(f"{number}{unit}")
    return "".join(parts)
