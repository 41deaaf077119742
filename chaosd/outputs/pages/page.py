"""Render the templates as HTML or plain text, and define the filters that they use."""

import re
from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from functools import cache
from heapq import nsmallest
from itertools import groupby
from operator import attrgetter
from typing import Any
from zoneinfo import ZoneInfo

lazy from jinja2 import Environment, PackageLoader, StrictUndefined  # takes memory

from chaosd.duration import render
from chaosd.reasons import Reason
from chaosd.refusals import describe_counts, describe_refusal, find_step
from chaosd.text import MAX_LINES, one_line, several, table_lines, wrap
lazy from chaosd.api_client.manifest_text import format_manifest
lazy from chaosd.evidence.fixes.fix_list import name_problem
lazy from chaosd.evidence.fixes.patch_command import command_for_change, command_for_fix
lazy from chaosd.evidence.fleet.failure_kind_status import Column
lazy from chaosd.evidence.fleet.judged_workload import Judgement
lazy from chaosd.evidence.fleet.tally import Tally
lazy from chaosd.evidence.wording.account import details_of
lazy from chaosd.evidence.wording.history_text import describe_others
lazy from chaosd.outputs.pages.banner import headline, tone
lazy from chaosd.outputs.pages.manual import link_citations
lazy from chaosd.outputs.pages.next_kills import list_possible
lazy from chaosd.outputs.pages.node_fates import format_fates
lazy from chaosd.outputs.pages.recent import describe_fixed
lazy from chaosd.outputs.pages.template_bytecode import TemplateBytecode
lazy from chaosd.outputs.status import Obstacle, Status
lazy from chaosd.victims.kinds import kind_of

_CAMEL_CASE_BOUNDARY = re.compile(r"(?<=[a-z0-9])(?=[A-Z])")
_DAY = timedelta(days=1)
_SPECIAL_WORDS = {
    "dryRun": "dry run",
    "notRecovered": "not recovered",
    "underWay": "under way",
    "puttingBack": "being put back",
    "perHour": "per hour",
    "perDay": "per day",
    "concurrent": "at the same time",
    "minGap": "within the minimum gap",
    "limitConcurrent": "concurrency limit",
}
WIDTH = 80
"""The width of plain text, in columns."""
_VERBATIM = "¶"
_CELL = "¦"


def stamp(at: datetime) -> str:
    """Format a time for the ``datetime`` attribute of a ``time`` element."""
    return f"{at.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}"


def clock(at: datetime, now: datetime) -> str:
    """Format a time for people. The date is left out if it is today's."""
    at = at.astimezone(now.tzinfo)
    if at.date() == now.date():
        return f"{at:%H:%M:%S}"
    return f"{at:%b} {at.day}, {at:%H:%M}" if at.year == now.year else f"{at:%Y-%m-%d %H:%M}"


def away(at: datetime, now: datetime) -> str:
    """Say how far a time is from now, such as ``in 42s``. Long distances are rounded down."""
    distance = abs(at - now)
    if distance < timedelta(seconds=1):
        return "now"
    minute = timedelta(minutes=1)
    hour = timedelta(hours=1)
    unit = minute if distance >= 10 * minute else timedelta(seconds=1)
    if distance >= _DAY:
        unit = _DAY if distance >= 14 * _DAY else hour
    text = render(distance // unit * unit)
    return f"in {text}" if at > now else f"{text} ago"


def words(code: object) -> str:
    """Turn a code or another camelCase name into words."""
    text = str(code)
    return _SPECIAL_WORDS.get(text) or _CAMEL_CASE_BOUNDARY.sub(" ", text).lower()


def heading_and_detail(obstacle: Obstacle | Reason) -> tuple[str, str]:
    """Format a reason as a heading in words, such as ``night: window closed``, and a detail."""
    if isinstance(obstacle, Reason):
        return words(obstacle.code), obstacle.detail
    reason = obstacle.reason
    prefix = f"{obstacle.policy}: " if obstacle.policy else ""
    return prefix + words(reason.code), reason.detail


def seconds(value: float | None) -> str:
    """Format a measured duration; None becomes an empty string."""
    if value is None:
        return ""
    if value < 10:
        return f"{value:.1f} s"
    return f"{value:.0f} s" if value < 120 else render(timedelta(seconds=round(value)))


def html(template: str, now: datetime, zone: str, root: str, fields: Mapping[str, Any]) -> str:
    """Render an HTML page with times in ``zone``.

    ``root`` is the relative address of ``/``, so that links work behind any prefix.
    """
    compiled = _environment(for_browsers=True).get_template(template)
    local_now = now.astimezone(ZoneInfo(zone))
    return link_citations(compiled.render(now=local_now, zone=zone, root=root, **fields), root)


def configmap(namespace: str) -> str:
    """Name the ledger in chaosd's ``namespace`` as arguments for kubectl."""
    return f"configmap chaosd-ledger -n {namespace}"


def status_text(status: Status, namespace: str) -> str:
    """Render the status for ``curl`` and ``chaosd status``. ``namespace`` is chaosd's own."""
    fields = {"status": status, "configmap": configmap(namespace)}
    whole = text("status.txt", status.now, status.zone, {**fields, "is_short": False})
    if whole.count("\n") <= MAX_LINES:
        return whole
    return text("status.txt", status.now, status.zone, {**fields, "is_short": True})


def text(template: str, now: datetime, zone: str, fields: Mapping[str, Any]) -> str:
    """Render a template as plain text of 80 columns.

    In the template, ``¦`` separates the cells of a table. The first row has the headers and sets
    the indentation of the table. A line that begins with ``¶`` is not wrapped.
    """
    compiled = text_environment().get_template(template)
    local_now = now.astimezone(ZoneInfo(zone))
    lines = compiled.render(now=local_now, zone=zone, **fields).splitlines()
    output: list[str] = []
    for in_table, block in groupby(lines, key=lambda line: _CELL in line):
        if in_table:
            rows = [line.split(_CELL) for line in block]
            indent = " " * (len(rows[0][0]) - len(rows[0][0].lstrip()))
            headers, *rows = ([cell.strip() for cell in row] for row in rows)
            output += [indent + line for line in table_lines(headers, rows, WIDTH - len(indent))]
        else:
            output += [part.rstrip() for line in block for part in _fit(line)]
    return re.sub(r"\n{3,}", "\n\n", "\n".join(output)).strip("\n") + "\n"


def _fit(line: str) -> list[str]:
    return [line.removeprefix(_VERBATIM)] if line.startswith(_VERBATIM) else wrap(line, WIDTH)


def text_environment() -> Environment:
    """Return Jinja's environment for the text templates."""
    return _environment(for_browsers=False)


def _sanitize(value: object) -> object:
    return one_line(value).replace(_CELL, "|") if isinstance(value, str) else value


def few(items: Sequence[Any], most: int = 10) -> dict[str, Any]:
    """Return the first ``most`` items as ``shown``, and the number of the others as ``more``."""
    return {"shown": items[:most], "more": max(0, len(items) - most)}


def worst(items: Sequence[Any], most: int | None) -> Sequence[Any]:
    """Return all items in their order, or if they are too many, the ``most`` of lowest ``rank``."""
    return (
        items if most is None or len(items) <= most else nsmallest(most, items, attrgetter("rank"))
    )


def tested_by(judgements: Sequence[Judgement], column: Column) -> list[tuple[Judgement, Tally]]:
    """List the workloads that met a kind of failure, each with its counts, worst first."""
    tested = [
        (judgement, tally)
        for judgement in judgements
        for tally in judgement.by_action
        if tally.column == column
    ]
    return sorted(tested, key=lambda row: not row[1].failed)


def _on_use(get_filter: Callable[[], Callable[..., object]]) -> Callable[..., object]:
    """Wrap a lazily imported filter, so that it is loaded only when a template calls it."""

    def apply(*arguments: object) -> object:
        return get_filter()(*arguments)

    return apply


@cache
def _environment(*, for_browsers: bool) -> Environment:
    text_options = {"finalize": _sanitize, "bytecode_cache": TemplateBytecode()}
    options: dict[str, Any] = {} if for_browsers else text_options
    environment = Environment(
        loader=PackageLoader("chaosd.outputs.pages"),
        autoescape=for_browsers,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        **options,
    )
    environment.filters |= {
        "away": away,
        "change_command": _on_use(lambda: command_for_change),
        "clock": clock,
        "counts": describe_counts,
        "details": _on_use(lambda: details_of),
        "fates": _on_use(lambda: format_fates),
        "few": few,
        "fixed": _on_use(lambda: describe_fixed),
        "heading_and_detail": heading_and_detail,
        "headline": _on_use(lambda: headline),
        "kind_of": _on_use(lambda: kind_of),
        "others": _on_use(lambda: describe_others),
        "patch_command": _on_use(lambda: command_for_fix),
        "possible_kills": _on_use(lambda: list_possible),
        "problem": _on_use(lambda: name_problem),
        "refusal": describe_refusal,
        "seconds": seconds,
        "several": several,
        "span": render,
        "stamp": stamp,
        "step": find_step,
        "tested_by": tested_by,
        "tone": _on_use(lambda: tone),
        "words": words,
        "worst": worst,
        "yaml": _on_use(lambda: format_manifest),
    }
    return environment
