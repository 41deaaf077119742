"""The results of benchmarks: figures with a unit, a baseline and a goal, and their tables."""

import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from typing import override

from rich.console import Console
from rich.table import Table

_WIDTH_WITHOUT_TERMINAL = 170
_TIME_UNITS = frozenset({"s", "CPU s", "ms", "µs", "m CPU", "% of a core"})


@dataclass(frozen=True)
class Budget:
    """A figure as a ratio that doesn't depend on the machine's speed, and the limit for that."""

    cost: float
    limit: float

    @property
    def is_exceeded(self) -> bool:
        return self.cost > self.limit

    @override
    def __str__(self) -> str:
        return f"{'OVER: ' if self.is_exceeded else ''}{number(self.cost)} of {number(self.limit)}"


@dataclass(frozen=True)
class Figure:
    """One number. ``baseline`` is what it is compared with, in the same unit and from the same run.

    ``at_most`` is the goal for the value, ``ratio_at_most`` the one for the ratio. A figure gets a
    ``budget`` if it has a goal, or ``is_watched``. The others only explain these.

    A time gets a budget only if it ``is_paired``: it and its baseline are CPU times, each the
    lowest of several rounds in which they took turns. Other times are only reported.
    """

    what: str
    value: float
    unit: str
    baseline: float | None = None
    against: str = ""
    at_most: float | None = None
    ratio_at_most: float | None = None
    is_watched: bool = False
    is_paired: bool = False
    budget: Budget | None = None

    @property
    def is_time(self) -> bool:
        """Whether the value depends on the machine's speed and load."""
        return self.unit in _TIME_UNITS

    @property
    def ratio(self) -> float | None:
        """The value in units of its baseline; None when there is none."""
        return self.value / self.baseline if self.baseline else None

    @property
    def met(self) -> bool | None:
        """Whether the goal was met; None when there is none."""
        if self.at_most is not None:
            return self.value <= self.at_most
        if self.ratio_at_most is not None and self.ratio is not None:
            return self.ratio <= self.ratio_at_most
        return None

    def as_json(self) -> dict[str, object]:
        """All of it, with the ratio and whether the goal was met."""
        return {**asdict(self), "ratio": self.ratio, "met": self.met}


def as_table(title: str, figures: Sequence[Figure]) -> Table:
    """One benchmark's figures for people."""
    table = Table(title=title, title_justify="left", title_style="bold", box=None, pad_edge=False)
    table.add_column("")
    table.add_column("value", justify="right")
    table.add_column("unit")
    table.add_column("ratio", justify="right")
    table.add_column("of")
    table.add_column("budget")
    table.add_column("goal")
    for figure in figures:
        table.add_row(
            figure.what,
            number(figure.value),
            figure.unit,
            times(figure.ratio),
            figure.against,
            str(figure.budget or ""),
            _goal(figure),
        )
    return table


def console() -> Console:
    """Return the console for tables, with a fixed width if stdout is not a terminal."""
    return Console(width=None if sys.stdout.isatty() else _WIDTH_WITHOUT_TERMINAL, highlight=False)


def number(value: float) -> str:
    """Format a value with about three significant digits."""
    if value >= 100 or value == int(value):
        return f"{value:,.0f}"
    if value >= 10:
        return f"{value:.1f}"
    if value >= 1:
        return f"{value:.2f}"
    return f"{value:.3g}"


def times(ratio: float | None) -> str:
    """A ratio as people say it: ``2.3 x``, or ``1/24`` for what is far smaller."""
    if ratio is None:
        return ""
    if 0 < ratio < 0.5:
        return f"1/{number(1 / ratio)}"
    return f"{number(ratio)} x"


def full_names(figures: Iterable[Figure]) -> Iterator[str]:
    """Name each figure. An indented one is named after the figure that it belongs to, too."""
    heading = ""
    for figure in figures:
        if figure.what.startswith(" "):
            yield f"{heading} / {figure.what.strip()}"
        else:
            heading = figure.what
            yield heading


def missed(results: Mapping[str, Sequence[Figure]]) -> list[str]:
    """Describe the figures that don't reach their goal."""
    return [
        f"{text}, {_goal(figure)}" for text, figure in _describe(results) if figure.met is False
    ]


def over_budget(results: Mapping[str, Sequence[Figure]]) -> list[str]:
    """Describe the figures that exceed their budget."""
    return [
        f"{text}, {figure.budget}"
        for text, figure in _describe(results)
        if figure.budget and figure.budget.is_exceeded
    ]


def keep_better(first: Sequence[Figure], second: Sequence[Figure]) -> list[Figure]:
    """Of two runs of a benchmark, keep the cheaper result for each figure that has a budget."""
    others = dict(zip(full_names(second), second, strict=True))
    return [
        min(figure, others.get(name, figure), key=lambda run: run.budget.cost if run.budget else 0)
        for name, figure in zip(full_names(first), first, strict=True)
    ]


def _describe(results: Mapping[str, Sequence[Figure]]) -> Iterator[tuple[str, Figure]]:
    for benchmark, figures in results.items():
        for name, figure in zip(full_names(figures), figures, strict=True):
            yield f"{benchmark}: {name}: {number(figure.value)} {figure.unit}", figure


def _goal(figure: Figure) -> str:
    if figure.met is None:
        return ""
    limit = times(figure.ratio_at_most) if figure.at_most is None else number(figure.at_most)
    return f"{'met' if figure.met else 'MISSED'}: at most {limit}"
