"""Which blockers the text of ``chaosd blockers`` shows: the worst of each of its sections."""

from collections.abc import Iterator
from math import inf
from operator import attrgetter
from typing import Any

from chaosd.cli.fitting import Fields, Some, keep_worst
from chaosd.risks.blockers.blockers import Down, Outlook
from chaosd.risks.blockers.record import Blocker, Cause
from chaosd.text import MAX_LINES

_MAX_DETAILED = 10
_LENGTHS = (
    (_MAX_DETAILED, MAX_LINES),
    (_MAX_DETAILED, 10),
    (5, 10),
    (3, 10),
    (3, 5),
    (2, 3),
    (1, 1),
)
"""How many blockers a section shows with their fixes, and how many rows a table has."""


def list_sections(
    outlook: Outlook, detailed: int | None = None, rows: int | None = None
) -> dict[str, Some[Any]]:
    """The sections by their names in the template. Without limits, they leave out nothing."""
    by_nodes = attrgetter("nodes")
    scratch = [it for it in outlook.blockers if it.cause == Cause.EMPTY_DIR]
    others = [it for it in outlook.blockers if it.cause != Cause.EMPTY_DIR]
    notices = [it for it in outlook.notices if it.cause != Cause.EMPTY_DIR]
    return {
        "permanent": keep_worst([it for it in others if it.always], detailed, by_nodes),
        "temporary": keep_worst([it for it in others if not it.always], detailed, by_nodes),
        "scratch": keep_worst(scratch, rows, by_nodes),
        "notices": keep_worst(notices, rows, by_nodes),
        "down": keep_worst(outlook.down, rows, _downtime),
        "slow": keep_worst(outlook.slow, rows, attrgetter("seconds")),
    }


def _downtime(outage: Down) -> float:
    """An unknown one comes first: that pod may be gone for good, or wait for its node."""
    return inf if outage.seconds is None else outage.seconds


def list_detailed(outlook: Outlook) -> list[Blocker]:
    """The blockers that may be shown with a fix. Finding those of all takes another scan."""
    sections = list_sections(outlook, _MAX_DETAILED, 0)
    return [*sections["permanent"].shown, *sections["temporary"].shown]


def shorten(fields: Fields, outlook: Outlook) -> Iterator[Fields]:
    """Yield the template's fields with shorter and shorter sections."""
    return ({**fields, **list_sections(outlook, *lengths)} for lengths in _LENGTHS)
