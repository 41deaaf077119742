"""Reads a time as people type or paste it: ``14:05``, ``Jan 7, 2pm UTC``, ``yesterday``.

The library dateparser does the reading. This module refuses what that library would only guess.
"""

import re
from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta, timezone, tzinfo
from typing import Any, NamedTuple
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

# They take 10 MiB and 0.2 s. Programs write ISO 8601, which is read without them.
lazy from dateparser.date import DateDataParser
lazy from dateparser.timezone_parser import pop_tz_offset_from_string

from chaosd import duration
from chaosd.schedule.period import may_be_range

AROUND = timedelta(minutes=15)
"""How far a question about one time reaches before and after it."""
_SOON = timedelta(hours=1)
"""A time that is less far ahead was read from another clock, and doesn't mean yesterday's."""
_MAX_LENGTH = 100
_DAY = timedelta(days=1)
_NOT_A_TIME = "is not a time: write one like 2026-12-24 14:05, 14:05 or yesterday 2pm"
_DISTANCE = re.compile(r"(?<=:[0-9]{2})[ (]+(([0-9]+[wdhms])+ ago|in ([0-9]+[wdhms])+|now)\)?$")
"""What the pages print after a time, such as ``5m ago``. It is stale by the time it is pasted."""
_ZONE_NAME = re.compile(r"(?<![^ (])[-+A-Za-z][-+/\w]*|(?<=[0-9])[A-Za-z]{2,3}\b(?![-+])")
_SINCE = re.compile(r"(since|after|from) ", re.IGNORECASE)
_LAST = re.compile(r"((in|for|over|within|during) )?(the )?(last|past) |(now ?)?- ?", re.IGNORECASE)
"""What may stand before a duration that ends now. Grafana writes ``now-1h``."""
_LEFT_TO_GUESS = re.compile(
    r"\b(since|after|before|until|till|by)\b"
    r"|^(?!in ).*[0-9 ]([smhdwy]|mo|(sec|second|min|minute|hr|hour|day|week|month|year)s?)$"
)
"""The library drops these words, and takes a duration for the one moment that long ago."""
_CLOCK = re.compile(r"(at )?[0-9:]+ ?([ap]m)?|midnight")
_NAME_AFTER_OFFSET = re.compile(r"(?<= [-+][0-9]{4}) [A-Z]{3,5}( m=\S+)?$")
"""As Go prints a time: ``14:05:00 +0800 CST m=+0.1``."""
_RANGE_OF_HOURS = re.compile(r"(^| )[0-9]{1,2} ?- ?[0-9]{1,2} ?([ap]m)?$", re.IGNORECASE)
_PLAIN_NUMBER = re.compile(r"(?<![0-9])(?<!:[0-9]{2}[.,])[0-9]+(?![0-9.]* ?[smhdwy])")
"""A number that is neither the fraction of a second, nor has a unit as in ``2 hours ago``."""
_US_ZONES = {"ET": "New_York", "CT": "Chicago", "MT": "Denver", "PT": "Los_Angeles"}
"""The library would give these their winter's offset all year."""
_SHARED_ABBREVIATIONS = ("AST", "BST", "CST", "IST")
"""Each stands for several zones. IST, for example, is used in India, Ireland and Israel."""


class TypedTime(NamedTuple):
    """The earliest and the latest instant that a text can mean, in UTC.

    They differ for a whole day, and for the hour that repeats when daylight saving time ends.
    """

    first: datetime
    last: datetime
    is_day: bool


def read_span(text: str, now: datetime, zone: str, *, is_start: bool) -> tuple[datetime, datetime]:
    """Read which part of the past is meant: ``24h``, ``since 04:00``, ``14:05`` or ``yesterday``.

    A duration ends now. So does the span from a time that ``is_start``, or that follows "since".
    Raises ValueError like :func:`read_time`.
    """
    text = " ".join(text.split())
    if since := _SINCE.match(text):
        text = text[since.end() :]
    last = _LAST.match(text)
    lengths = (text[last.end() :], f"1 {text[last.end() :]}") if last else (text,)
    for length in lengths:
        with suppress(ValueError):
            return now - duration.parse(length), now
    try:
        then = read_time(text, now, zone, prefers_past=True)
    except ValueError as error:
        raise ValueError(f"{error}, or a duration like 24h") from None
    if then.first > now:
        when = f"{then.first.astimezone(ZoneInfo(zone)):%F %R} {zone}"
        raise ValueError(f"is {when}, which is in the future: write now, or an earlier time or day")
    if is_start or since:
        return then.first, now
    margin = timedelta() if then.is_day else AROUND
    return then.first - margin, min(then.last + margin, now)


def read_time(text: str, now: datetime, zone: str, *, prefers_past: bool = False) -> TypedTime:
    """Read a time or a day, which is in ``zone`` unless it names another.

    With ``prefers_past``, one without a day or a year is the most recent, unless it comes within an
    hour. Otherwise it is today or later. Raises ValueError with the rest of a sentence that begins
    with the text.
    """
    text = _DISTANCE.sub("", " ".join(text.split()))
    if len(text) > _MAX_LENGTH:
        raise ValueError(_NOT_A_TIME)
    text, local = _split_zone_name(text, ZoneInfo(zone), now)
    if may_be_range(f"on {text}") if ":" in text else _RANGE_OF_HOURS.search(text):
        raise ValueError("is not a time, but may be a range of hours: write only one time")
    if not (reading := _read_iso(text)):
        text, named = pop_tz_offset_from_string(text)
        local = named or local
        words = text.lower().strip()
        reading = _read_words(words, now.astimezone(local), prefers_past=prefers_past)
    at, is_day = reading
    if not 1970 < at.year < 2199:
        raise ValueError("is out of range: write a year from 1971 to 2198")
    first = last = at if at.tzinfo else at.replace(tzinfo=local)
    if is_day:
        first, last = (datetime.combine(at, clock, local) for clock in (time(), time(23, 59, 59)))
    earliest = first.astimezone(UTC)
    return TypedTime(earliest, max(earliest, last.replace(fold=1).astimezone(UTC)), is_day)


def _read_iso(text: str) -> tuple[datetime, bool] | None:
    """Read ISO 8601 or a Unix time, and say whether it is a whole day. None for anything else."""
    if re.fullmatch("[0-9]{10}([0-9]{3}){0,3}", text):  # in seconds, down to nanoseconds
        return datetime.fromtimestamp(int(text[:10]), UTC), False
    if text.isdecimal() and len(text) > len("20261224"):  # it would get a year such as 1799
        raise ValueError(_NOT_A_TIME)
    with suppress(ValueError):
        return datetime.combine(date.fromisoformat(text), time()), True
    with suppress(ValueError):
        return datetime.fromisoformat(text.upper()), False
    return None


def _split_zone_name(text: str, local: ZoneInfo, now: datetime) -> tuple[str, tzinfo]:
    """Separate a time from the zone that it names, or else return ``local``.

    Offsets, and the abbreviations of other zones, stay in the text for the library.
    """
    text = _NAME_AFTER_OFFSET.sub("", text)
    for match in _ZONE_NAME.finditer(text):
        if named := _find_zone(match[0], local, now):
            rest = f"{text[: match.start()]} {text[match.end() :]}".replace("( )", "")
            return " ".join(rest.split()), named
    return text, local


def _find_zone(word: str, local: ZoneInfo, now: datetime) -> tzinfo | None:
    name = word.upper()
    # chaosd prints this name all year, although CET is also the abbreviation of its winter time.
    if name == local.key.upper():
        return local
    # `date` and messages print the local abbreviation, which may be another zone's too, or -03.
    for month in (1, 7):
        at = now.replace(month=month, day=1).astimezone(local)
        if name == (at.tzname() or "").upper():
            return timezone(at.utcoffset() or timedelta())
    if name in _SHARED_ABBREVIATIONS:
        raise ValueError(
            f"is ambiguous, because several time zones are called {name}: write an offset"
            " like +05:30, or a name like Asia/Kolkata"
        )
    with suppress(ZoneInfoNotFoundError, OSError, ValueError):
        return ZoneInfo(f"America/{_US_ZONES[name]}" if name in _US_ZONES else word)
    return None


def _read_words(text: str, now: datetime, *, prefers_past: bool) -> tuple[datetime, bool]:
    """Ask the library, and say whether it is a whole day. ``now`` is in the zone of the text."""
    settings: dict[str, Any] = {
        "RELATIVE_BASE": now.replace(tzinfo=None),
        "TIMEZONE": "UTC",
        "RETURN_TIME_AS_PERIOD": True,
    }
    if re.match("[0-9]{4}[-/.]", text):  # otherwise 2027-13-01 would be the 13th of January
        settings |= {"DATE_ORDER": "YMD", "STRICT_DATE_ORDER": "all"}

    def read(**more: object) -> tuple[datetime, bool]:
        with suppress(OverflowError):
            data = DateDataParser(["en"], settings=settings | more).get_date_data(text)
            # A month, or "last night", is too vague. So is 14, which may be an hour or a day.
            is_vague = data.period != "time" and (data.period != "day" or text.isdecimal())
            if data.date_obj and not is_vague:
                return data.date_obj, data.period == "day"
        raise ValueError(_NOT_A_TIME)

    at, is_day = read()
    # A distance doesn't depend on the wall clock, which jumps with daylight saving time.
    if text.endswith("ago") and not is_day:
        return now.astimezone(UTC) - (now.replace(tzinfo=None) - at), False
    swapped, _ = read(DATE_ORDER=settings.get("DATE_ORDER", "DMY"))
    if at.day != at.month and (swapped.day, swapped.month) == (at.month, at.day):
        raise ValueError(
            f"is ambiguous, because it may be {at:%B} {at.day} or {swapped:%B} {swapped.day}:"
            f" write {at:%F} or {swapped:%F}"
        )
    if _is_guessed(at, text, now) or (prefers_past and _LEFT_TO_GUESS.search(text)):
        raise ValueError(_NOT_A_TIME)
    # Asked for a direction at once, the library would never take "Friday" on a Friday for today.
    if not prefers_past:
        return read(PREFER_DATES_FROM="future") if at.date() < now.date() else (at, is_day)
    soon = now.timestamp() + (1 if is_day else _SOON.total_seconds())
    # Just before midnight, 00:05 comes soon too.
    for time_meant in (at + _DAY, at) if _CLOCK.fullmatch(text) else (at,):
        if time_meant.replace(tzinfo=at.tzinfo or now.tzinfo).timestamp() < soon:
            return time_meant, is_day
    earlier, _ = read(PREFER_DATES_FROM="past")
    # On the first of a month, the library goes back to the wrong month for a time without a day.
    if earlier != at and read(RELATIVE_BASE=settings["RELATIVE_BASE"] - _DAY)[0] == at - _DAY:
        return at - _DAY, is_day
    # Today's date with a later hour is more likely in another time zone than a year old.
    is_today = at.date() == now.date() and at - earlier > 7 * _DAY
    return at if is_today else earlier, is_day


def _is_guessed(at: datetime, text: str, now: datetime) -> bool:
    """Whether the library dropped a number, as in ``today 9``, or made ``Jan 7 14`` a year."""
    numbers = {int(number) for number in _PLAIN_NUMBER.findall(text)}
    used = {*at.timetuple()[:6], at.year % 100, at.hour % 12 or 12}
    return not numbers <= used or (abs(at.year - now.year) > 1 and at.year not in numbers)
