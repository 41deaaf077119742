"""Make the records of one period fit their ConfigMap, giving up the least useful part first.

The JSON itself is edited, so that the fields of a newer chaosd stay. A line that can't be read
stays as it is. Only one record is decoded at a time, since a period can have 15,000.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from typing import Any

import msgspec
from msgspec import Struct

type Lines = Sequence[str]
_Record = dict[str, Any]

NOT_KEPT = "its details are no longer stored"
"""Stands in for a sentence that was dropped."""
_MIN_AT_ONCE = 1000
"""Records that are shortened in one step, because each try compresses all of them."""
_LARGE_LINE = 8000
"""Characters. An ordinary record has a quarter of that."""
_DROPPED_AT_ONCE = 20  # one in so many


class _Heading(Struct, frozen=True, gc=False):
    workload: str = ""
    action: str = ""
    ended: str = ""


# Created at import: msgspec may crash if two threads decode a type for the first time at once.
_HEADINGS = msgspec.json.Decoder(_Heading)
_RECORDS = msgspec.json.Decoder(_Record)


def ever_shorter(lines: Lines) -> Iterator[Lines]:
    """Yield the lines with less and less in them, down to none.

    They are sorted by workload first. That loses nothing, and zlib, which looks back only 32 KiB,
    then needs about a third less.
    """
    headings = [_heading_of(line) for line in lines]
    order = sorted(range(len(lines)), key=lambda index: headings[index].workload)
    by_age = sorted(order, key=lambda index: (headings[index].ended, index))
    newest = {(headings[index].workload, headings[index].action): index for index in by_age}
    kept = dict(enumerate(lines))

    def edit(indexes: Collection[int], change: Callable[[_Record], None]) -> Iterator[Lines]:
        edited = {index: _edited(kept[index], change) for index in indexes}
        if any(line != kept[index] for index, line in edited.items()):
            kept.update(edited)
            yield [kept[index] for index in order]

    yield [kept[index] for index in order]
    # One tenant's long texts must not cost the others their details.
    large = [index for index in order if len(kept[index]) > _LARGE_LINE]
    yield from edit(large, _drop_timeline)
    yield from edit(large, _drop_details)
    timed = [index for index in by_age if '"times":{' in kept[index]]
    while timed:
        count = max(len(timed) // 2, _MIN_AT_ONCE)
        yield from edit(timed[:count], _drop_timeline)
        del timed[:count]
    # Reports quote only the newest kill of each workload and kind.
    yield from edit(kept.keys() - newest.values(), _drop_sentences)
    yield from edit(order, _drop_details)
    while by_age:
        del by_age[: len(by_age) // _DROPPED_AT_ONCE + 1]
        left = set(by_age)
        yield [kept[index] for index in order if index in left]


def _heading_of(line: str) -> _Heading:
    try:
        return _HEADINGS.decode(line)
    except ValueError, RecursionError:
        return _Heading()


def _edited(line: str, change: Callable[[_Record], None]) -> str:
    try:
        record = _RECORDS.decode(line)
        change(record)
    except ValueError, RecursionError, AttributeError, TypeError:
        return line
    return msgspec.json.encode(record).decode()


def _drop_timeline(record: _Record) -> None:
    """Drop a record's times, except the moments that its result depends on.

    A workload that somebody changed is judged by what came first. The moment ``stranded`` may be
    the only record of a proxy's errors. After a node's death, one workload's outage can excuse
    another's, and the last try shows whether a workload failed to the end.
    """
    record.pop("times", None)
    shown = record.get("shown", {})
    moments = shown.pop("moments", {})
    changed = shown.get("changes", ())
    deciding = ("tried", "outage") if shown.get("withoutDrain") else ()
    needed = {}
    for name, seen in moments.items():
        if name in changed or "stranded" in seen:
            needed[name] = seen
        elif kept := {key: seen[key] for key in deciding if key in seen}:
            needed[name] = kept
    if needed:
        shown["moments"] = needed


def _drop_sentences(record: _Record) -> None:
    """The codes and figures stay, so the kill is judged as before."""
    shown = record.get("shown", {})
    for weakness in shown.get("weaknesses", ()):
        weakness["said"] = NOT_KEPT
        weakness.pop("remedy", None)
    for name in ("passed", "unknown"):
        if name in shown:
            shown[name] = dict.fromkeys(shown[name], NOT_KEPT)


def _drop_details(record: _Record) -> None:
    """Without its bystanders, a kill counts as one in which they weren't measured."""
    _drop_timeline(record)
    _drop_sentences(record)
    shown = record.get("shown", {})
    shown.pop("bystanders", None)
    for fate in record.get("nodePods", {}).get("fates", {}).values():
        fate.pop("waited", None)
        if fate.get("why"):
            fate["why"] = NOT_KEPT
    if shown.get("blind"):
        shown["blind"] = NOT_KEPT
    counts = (each for it in shown.get("traffic", {}).values() for each in it.get("sources", ()))
    for check in (*shown.get("checks", {}).values(), shown.get("frontDoor", {}), *counts):
        if check.get("why"):
            check["why"] = NOT_KEPT
