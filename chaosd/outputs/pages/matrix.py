"""Lays out the evidence as a matrix: a row for each workload, a column for each kind of failure."""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from enum import StrEnum
from urllib.parse import urlencode

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.fleet.failure_kind_status import Column
from chaosd.evidence.fleet.judged_workload import NO_OWNER, Judgement
from chaosd.evidence.fleet.report import COMMON_FAILURES, Evidence
from chaosd.outputs.pages.trend import Trend, plot_weeks

ROWS_PER_PAGE = 50
MAX_OWNERS_OFFERED = 200
_MAX_WITH_FIXES = 10


class Rows(StrEnum):
    """Which of the selected workloads get a row."""

    ALL = "all"
    WEAK = "weak"
    TESTED = "tested"
    UNTESTED = "untested"

    def has(self, judgement: Judgement) -> bool:
        """Whether a workload is among them."""
        if self is Rows.WEAK:
            return bool(judgement.weaknesses)
        if self is Rows.UNTESTED:
            return judgement.needs_test
        return self is Rows.ALL or bool(judgement.kills)


class Selection(Struct, frozen=True):
    """What a reader asks for. The evidence is already limited to ``target``."""

    owner: str | None = None
    target: str | None = None
    show: Rows = Rows.ALL
    page: int = 1
    group: str | None = None
    """A cause or an obstacle of the overview."""

    @property
    def address(self) -> str:
        """The relative address of this selection, without the defaults."""
        parameters = {
            "owner": self.owner,
            "target": self.target,
            "show": None if self.show is Rows.ALL else self.show,
            "group": self.group,
            "page": None if self.page == 1 else self.page,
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
    are to be shown, and ``rows`` those on this page. ``owners`` are the largest ones,
    ``owners_left_out`` counts the others, and ``unowned`` the workloads that name none.
    """

    selection: Selection
    evidence: Evidence
    columns: tuple[Column, ...]
    matching: Sequence[Judgement]
    owners: tuple[OwnerChoice, ...]
    owners_left_out: int
    unowned: int
    not_counted: str | None
    group_title: str | None

    @property
    def has_overview(self) -> bool:
        """Whether the page shows the overview.

        Whoever narrows the rows or turns the page has already seen it.
        """
        selection = self.selection
        is_narrowed = selection.group or selection.show is not Rows.ALL or self.page > 1
        return self.evidence.services > 1 and not is_narrowed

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

    def address_of_page(self, page: int) -> str:
        """The address of another page of the same selection."""
        return replace(self.selection, page=page).address

    def address_of_group(self, group: str) -> str:
        """The address of those selected workloads that have one cause or obstacle."""
        return replace(self.selection, group=group, page=1).address

    def address_of_owner(self, judgement: Judgement) -> str:
        """The address of all workloads with the same owner."""
        return Selection(owner=judgement.owner_as_typed).address


def lay_out(evidence: Evidence, selection: Selection) -> Matrix:
    """Select and arrange what the page shows."""
    owned = evidence.of_owner(selection.owner) if selection.owner else evidence
    not_counted = owned.not_counted
    owned = owned.without_witnesses()
    evidence = evidence.without_witnesses()
    owners = _owner_choices(evidence.workloads, selection.owner)
    matching = [entry for entry in owned.workloads if selection.show.has(entry)]
    group_title = None
    if selection.group:
        group_title, names = owned.overview.members(selection.group) or (None, ())
        members = set(names)
        matching = [entry for entry in matching if entry.workload in members]
    return Matrix(
        selection=selection,
        evidence=owned,
        columns=_columns(owned.workloads),
        matching=matching,
        owners=tuple(sorted(owners[:MAX_OWNERS_OFFERED], key=lambda choice: choice.name)),
        owners_left_out=len(owners[MAX_OWNERS_OFFERED:]),
        unowned=sum(entry.owner_as_typed == NO_OWNER for entry in evidence.workloads),
        not_counted=not_counted,
        group_title=group_title,
    )


def _owner_choices(judgements: Iterable[Judgement], selected: str | None) -> list[OwnerChoice]:
    """List the owners that a reader can filter by.

    The selected owner comes first, even if it has no workload, and then the others, largest first.
    """
    labelled = Counter[str]()
    namespaces = Counter[str]()
    for judgement in judgements:
        if judgement.owner:
            labelled[judgement.owner_as_typed] += 1
        else:
            namespaces[judgement.owner_or_namespace] += 1
    names = {*labelled, *namespaces, selected or NO_OWNER} - {NO_OWNER}
    choices = (
        OwnerChoice(
            name=name,
            workloads=labelled[name] + namespaces[name],
            is_namespace=name in namespaces and name not in labelled,
        )
        for name in names
    )
    return sorted(
        choices,
        key=lambda choice: (
            choice.name != selected,
            choice.is_namespace,
            -choice.workloads,
            choice.name,
        ),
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
