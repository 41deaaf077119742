"""Keep a command's text within two screens, whatever the size of the cluster."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import datetime
from heapq import nlargest
from typing import Any, NamedTuple

from chaosd.text import MAX_LINES
lazy from chaosd.outputs.pages.page import text

type Fields = Mapping[str, Any]


class Some[T](NamedTuple):
    """The part of a list that is shown, and the number of the others."""

    shown: Sequence[T]
    more: int


def keep_worst[T](items: Sequence[T], most: int | None, badness: Callable[[T], float]) -> Some[T]:
    """Keep the ``most`` worst items, in their order. Of equal ones, the first are kept."""
    if most is None:
        return Some(items, 0)
    indexes = nlargest(most, range(len(items)), key=lambda index: badness(items[index]))
    return Some([items[index] for index in sorted(indexes)], len(items) - len(indexes))


def choose_fitting(template: str, now: datetime, zone: str, variants: Iterable[Fields]) -> Fields:
    """Return the first fields with which a template fits, or else the last ones.

    ``variants`` say less and less. Each has to say what it leaves out, and how to get that.
    """
    fields: Fields = {}
    for fields in variants:
        if text(template, now, zone, fields).count("\n") <= MAX_LINES:
            break
    return fields
