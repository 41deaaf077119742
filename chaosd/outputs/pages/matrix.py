"""Lays out the evidence as a matrix: a row for each workload, a column for each kind of failure."""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from enum import StrEnum
from typing import Any
from urllib.parse import urlencode

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.fleet.failure_kind_status import Column
from chaosd.evidence.fleet.groups import find_group
from chaosd.evidence.fleet.judged_workload import NO_OWNER, Judgement
from chaosd.evidence.fleet.report import COMMON_FAILURES, Evidence
from chaosd.outputs.pages.trend import Trend, plot_weeks

ROWS_PER_PAGE = 50
MAX_OWNERS_OFFERED = 200
_MAX_WITH_FIXES = 10


class Rows(StrEnum):
    """Which of the selected services get a row: all, or those with one status."""

    ALL = "all"
    NEEDS_FIX = "needsFix"
    CHANGED = "changed"
    PASSED = "passed"
    RECOVERED = "recovered"
    UNJUDGED = "unjudged"
    UNTESTED = "untested"
    TESTED = "tested"
    """All but the untested ones."""
    WEAK = "weak"
    """The same as ``NEEDS_FIX``, as in the report's JSON."""

    def has(self, judgement: Judgement) -> bool:
        """Whether a workload is among them."""
        if self is Rows.ALL or not judgement.is_service:
            return self is Rows.ALL
        if self is Rows.TESTED:
            return not judgement.needs_test
        return judgement.status.value == (Rows.NEEDS_FIX if self is Rows.WEAK else self)


class Selection(Struct, frozen=True):
    """What a reader asks for. The evidence is already limited to ``target``."""

    owner: str | None = None
    target: str | None = None
    show: Rows = Rows.ALL
    page: int = 1
    group: str | None = None
    """The name of another count, such as a cause: see ``evidence.fleet.groups``."""

    @property
    def is_narrowed(self) -> bool:
        """Whether only the services behind one count get a row."""
        return bool(self.group) or self.show is not Rows.ALL

    def address(self, **changes: Any) -> str:
        """The relative address of this selection's first page, with some fields changed."""
        selection = replace(self, **{"page": 1} | changes)
        parameters = {
            "owner": selection.owner,
            "target": selection.target,
            "show": None if selection.show == Rows.ALL else selection.show,
            "group": selection.group,
            "page": None if selection.page == 1 else selection.page,
        }
        query = urlencode({name: value for name, value in parameters.items() if value}, safe="/")
        return f"workloads?{query}" if query else "workloads"


class OwnerChoice(Struct, frozen=True):
    """An owner to filter by. ``is_namespace``: it stands in for workloads that name no owner."""

    name: str
    workloads: int
    is_namespace: bool


class Matrix(Struct, frozen=True):
    """One page of the matrix.

    ``evidence`` is about all workloads of the selected owner. ``matching`` are those of them that
    are to be shown, and ``rows`` those on this page. ``owners`` are the largest ones, each
    with the rows that choosing it gives. ``owners_left_out`` counts the others, and ``unowned``
    the rows that name none.
    """

    selection: Selection
    evidence: Evidence
    columns: tuple[Column, ...]
    matching: Sequence[Judgement]
    owners: tuple[OwnerChoice, ...]
    owners_left_out: int
    unowned: int
    group_title: str | None

    @property
    def has_overview(self) -> bool:
        """Whether the page shows the overview.

        Whoever narrows the rows or turns the page has already seen it.
        """
        return self.evidence.services > 1 and not self.selection.is_narrowed and self.page == 1

    @property
    def lists_fixes(self) -> bool:
        """Whether each row's fixes follow the matrix. Many would only repeat the overview."""
        return sum(bool(entry.weaknesses) for entry in self.rows) <= _MAX_WITH_FIXES

    @property
    def trend(self) -> Trend | None:
        return plot_weeks(self.evidence.overview.weeks)

    @property
    def pages(self) -> int:
        """The number of pages; at least one."""
        return max(1, math.ceil(len(self.matching) / ROWS_PER_PAGE))

    @property
    def page(self) -> int:
        """The number of this page. A bookmark beyond the end leads to the last one."""
        return min(self.selection.page, self.pages)

    @property
    def skipped(self) -> int:
        """How many rows are on earlier pages."""
        return (self.page - 1) * ROWS_PER_PAGE

    @property
    def rows(self) -> Sequence[Judgement]:
        """The workloads on this page, worst first."""
        return self.matching[self.skipped : self.skipped + ROWS_PER_PAGE]


def lay_out(evidence: Evidence, selection: Selection) -> Matrix:
    """Select and arrange what the page shows."""
    owned = evidence.of_owner(selection.owner) if selection.owner else evidence
    # Whoever asks about witnesses alone gets them.
    everybody = evidence.counted or list(evidence.workloads)
    group_title, members = None, everybody
    if selection.group:
        members = find_group(evidence, selection.group)[1]
        group_title = find_group(owned, selection.group)[0]  # it may have the owner's count
    shown = [entry for entry in members if selection.show.has(entry)]
    owners = _owner_choices(everybody, shown, selection.owner)
    return Matrix(
        selection=selection,
        evidence=owned,
        columns=_columns(owned.workloads),
        matching=[entry for entry in shown if not selection.owner or entry.is_of(selection.owner)],
        owners=tuple(sorted(owners[:MAX_OWNERS_OFFERED], key=lambda choice: choice.name)),
        owners_left_out=len(owners[MAX_OWNERS_OFFERED:]),
        unowned=sum(entry.is_of(NO_OWNER) for entry in shown),
        group_title=group_title,
    )


def select_evidence(evidence: Evidence, selection: Selection) -> Evidence:
    """Return what all pages of a selection show, for JSON: its counts, and its rows."""
    if selection.is_narrowed:
        matrix = lay_out(evidence, selection)
        return replace(matrix.evidence, workloads=tuple(matrix.matching))
    return evidence.of_owner(selection.owner) if selection.owner else evidence


def _owner_choices(
    everybody: Sequence[Judgement], shown: Iterable[Judgement], selected: str | None
) -> list[OwnerChoice]:
    """List the owners that a reader can filter by, and count their workloads among the ``shown``.

    The selected owner comes first, even if it has no workload, and then the others, largest first.
    """
    labelled = {entry.owner_as_typed for entry in everybody if entry.owner}
    namespaces = {entry.owner_or_namespace for entry in everybody if not entry.owner}
    rows = Counter(it.owner_as_typed if it.owner else it.owner_or_namespace for it in shown)
    choices = (
        OwnerChoice(name, rows[name], is_namespace=name in namespaces and name not in labelled)
        for name in {*labelled, *namespaces, selected or NO_OWNER} - {NO_OWNER}
    )
    return sorted(
        choices, key=lambda it: (it.name != selected, it.is_namespace, -it.workloads, it.name)
    )


def _columns(judgements: Iterable[Judgement]) -> tuple[Column, ...]:
    """Choose the columns of the matrix.

    First come the failures that every service meets, even if untested, and then the others that
    were tried.

    The order doesn't depend on the results, so that a reader finds a column in the same place.
    """
    tried = set[Column]()
    for judgement in judgements:
        tried.update(tally.column for tally in judgement.by_action)
        tried.update(outdated.column for outdated in judgement.changed)
    common = tuple(map(Column, COMMON_FAILURES))
    return *common, *sorted(tried.difference(common))
