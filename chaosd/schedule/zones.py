"""Read the name of a time zone. A hint never names a zone that may have another time."""

import re
from collections.abc import Mapping
from contextlib import suppress
from functools import cache
from zoneinfo import ZoneInfo, available_timezones

from chaosd.text import closest_match

_MAX_LENGTH = 64
_MIN_CITY_LENGTH = 5
"""Shorter names are too often one letter away from another city."""
_OFFSET = re.compile(r"(?:utc|gmt)?_?([-+])([0-9]{1,2})(?::?00)?")
_NO_CITIES = ("east", "general", "jersey", "north", "south", "victoria", "west")
"""Last parts of zones that are also in the names of places elsewhere."""
_ANY_ZONE = "an IANA name in the form Area/City"


def parse_zone(text: str) -> str:
    """Return the IANA name of a time zone, such as ``Europe/Berlin``, in any case of letters.

    Raises ValueError with what to write instead.
    """
    advice = _ANY_ZONE
    # ZoneInfo imports a package of tzdata for each part of the name.
    if len(text) <= _MAX_LENGTH:
        with suppress(KeyError, ValueError, OSError, TypeError, ImportError):
            return ZoneInfo(text).key
        name = "_".join(text.lower().split())
        if name in _zones():
            return _zones()[name]
        advice = _advise(name)
    raise ValueError(f"unknown time zone {text[:_MAX_LENGTH]!r}: write {advice}")


@cache
def _zones() -> Mapping[str, str]:
    """All names, by their lower case."""
    return {name.lower(): name for name in sorted(available_timezones())}


def _advise(name: str) -> str:
    if offset := _OFFSET.fullmatch(name):
        # The signs in Etc/GMT are those of POSIX: Etc/GMT-8 is eight hours ahead of UTC.
        sign = "-" if offset[1] == "+" else "+"
        if fixed := _zones().get(f"etc/gmt{sign}{int(offset[2])}"):
            return f"{_ANY_ZONE}, or {fixed} for this offset all year (its sign is inverted)"
    if zone := _find_city(name):
        return zone
    if name.isalpha() and len(name) <= _MIN_CITY_LENGTH and name.endswith("t"):
        return f"{_ANY_ZONE}, because an abbreviation may mean several zones or half of the year"
    return _ANY_ZONE


def _find_city(name: str) -> str | None:
    """The zone of a city without its area, or with one typo in either part."""
    area, _, city = name.rpartition("/")
    if name in _NO_CITIES:
        return None
    places = {
        key: zone for key, zone in _zones().items() if "/" in key and not key.startswith("etc/")
    }
    if area and len(city) >= _MIN_CITY_LENGTH:
        # Another letter in the same place often makes another city: Ajman is not Amman.
        typos = [key for key in places if len(key) != len(name) or sorted(key) == sorted(name)]
        if key := closest_match(name, typos):
            return places[key]
    zones = [
        zone
        for key, zone in places.items()
        if key.endswith(f"/{city}") and (not area or closest_match(area, [key.partition("/")[0]]))
    ]
    return zones[0] if len(zones) == 1 else None
