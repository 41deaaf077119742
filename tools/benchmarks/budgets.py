"""Budgets: how much worse than today a figure may get before its benchmark fails.

Only what a slow or busy machine doesn't change has a budget:

- a count, such as of requests or bytes;
- memory, as a ratio to the figure's own baseline, or else to the yardstick;
- the ratio of two CPU times that were measured in turns (``Figure.is_paired``).

Any other time is reported with its goal, and never fails a run.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from tools.benchmarks.figures import Budget, Figure, full_names

FILE = Path(__file__).with_name("budgets.json")
_TIME_HEADROOM = 2.0
"""Another processor or a busy neighbor slows one kind of work more than another, so even paired
times can only show a doubling, or growth that is worse than linear."""
_OTHER_HEADROOM = 1.1

type Limits = Mapping[str, float]
"""The budgets of one benchmark, by the full names of its figures."""


def read_budgets(file: Path = FILE) -> dict[str, Limits]:
    """Return the budgets of each benchmark that has some."""
    budgets: dict[str, Limits] = json.loads(file.read_text(encoding="utf-8"))
    return budgets


def apply_budgets(figures: Sequence[Figure], yardstick: float, limits: Limits) -> Iterator[Figure]:
    """Give a budget to each figure that can be judged. ``yardstick`` is in MiB, or 0 if unknown.

    One that ``limits`` doesn't name gets 0, so that a new or renamed figure is noticed.
    """
    for name, figure in zip(full_names(figures), figures, strict=True):
        if not _is_judged(figure):
            yield figure
        else:
            yield replace(figure, budget=Budget(_cost(figure, yardstick), limits.get(name, 0.0)))


def record_budgets(benchmark: str, figures: Sequence[Figure], file: Path = FILE) -> None:
    """Store what these figures cost, with headroom, as the budgets of their benchmark."""
    budgets = read_budgets(file)
    limits = dict(budgets.get(benchmark, {}))  # this run may lack kubectl
    for name, figure in zip(full_names(figures), figures, strict=True):
        if figure.budget:
            headroom = _TIME_HEADROOM if figure.is_time else _OTHER_HEADROOM
            limits[name] = float(f"{figure.budget.cost * headroom:.3g}")
    budgets[benchmark] = limits
    file.write_text(json.dumps(budgets, indent=2, ensure_ascii=False) + "\n", encoding="utf-8")


def misses_hard_goal(figure: Figure) -> bool:
    """Whether it misses a goal for memory or a count, which a slow machine doesn't excuse."""
    return figure.met is False and not figure.is_time


def _is_judged(figure: Figure) -> bool:
    if figure.is_time:
        return figure.is_paired
    return figure.met is not None or figure.is_watched


def _cost(figure: Figure, yardstick: float) -> float:
    # The baseline of a count can vary: how often kubectl polls depends on timing.
    if figure.ratio is not None and figure.unit != "requests":
        return figure.ratio
    if figure.unit == "MiB" and yardstick:
        return figure.value / yardstick
    return figure.value
