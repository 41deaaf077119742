"""The costs as a table in Markdown, with the goals that they miss."""

from collections.abc import Iterator, Sequence

from tools.benchmarks.figures import number
from tools.benchmarks.questions.asking import MAX_SECONDS, Cost
from tools.benchmarks.questions.catalog import Question, Reach

HEAD = (
    "| Question | Code | Requests | CPU s | Wall s | Peak MiB | Lines | KiB | Remarks |\n"
    "| --- | --- | --- | --- | --- | --- | --- | --- | --- |"
)
_MAX_WORKLOAD_SECONDS = 1.0
_MAX_WORKLOAD_REQUESTS = 30
_MAX_REQUESTS_PER_THOUSAND = 600
_MAX_LINES = 100


def format_row(question: Question, costs: Sequence[Cost], deployments: int) -> str:
    """One row. With two costs, each cell has the earlier one first. The goals are the last's."""
    columns = zip(*map(_list_figures, costs), strict=True)
    cells = (" → ".join(dict.fromkeys(column)) for column in columns)
    cost = costs[-1]
    remarks = [f"misses {goal}" for goal in list_missed_counts(question, cost, deployments)]
    if question.reach is Reach.WORKLOAD and cost.wall >= _MAX_WORKLOAD_SECONDS:
        remarks.append("misses 1 s")
    if any(each.code < 0 for each in costs):
        remarks.append(f"-9: ended after {MAX_SECONDS} s")
    if len(costs) > 1 and cost.digest:
        remarks.append("same JSON" if costs[0].digest == cost.digest else "other JSON")
    return f"| `{question.text}` | {' | '.join(cells)} | {', '.join(remarks)} |"


def list_missed_counts(question: Question, cost: Cost, deployments: int) -> Iterator[str]:
    """The missed goals that a slow machine doesn't excuse."""
    most = _MAX_REQUESTS_PER_THOUSAND * max(1, deployments // 1000)
    if question.reach is Reach.WORKLOAD:
        most = _MAX_WORKLOAD_REQUESTS
    if cost.requests > most:
        yield f"{most:,} requests"
    if question.is_for_people and cost.lines > _MAX_LINES:
        yield f"{_MAX_LINES} lines"


def _list_figures(cost: Cost) -> list[str]:
    seconds = (round(cost.cpu, 2), round(cost.wall, 2))
    figures = (cost.requests, *seconds, round(cost.peak), cost.lines, round(cost.size / 1024))
    return [str(cost.code), *map(number, figures)]
