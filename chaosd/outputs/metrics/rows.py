"""Gauges whose series are the rows of a table, such as one for each kill. Each table has a cap."""

from collections.abc import Iterator, Mapping
from enum import StrEnum

from prometheus_client.metrics_core import Metric

from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.weakness_table import WEAKNESSES
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.shown import Weakness
from chaosd.outputs.metrics.declared import Declared, gauge_family
from chaosd.text import clipped

type Labels = Mapping[str, str]
WORKLOAD = "namespace,workload_type,workload"
"""The labels that name a workload, as kube-prometheus writes them."""
MAX_TEXT_LENGTH = 250
"""Characters in a label that holds a sentence, a list or an owner."""


class Table(StrEnum):
    """The lists that could grow with the cluster."""

    KILLS = "kills"
    FAILURES = "failures"
    TESTED = "tested"
    UNTESTED = "untested"
    WEAKNESSES = "weaknesses"
    OWNERS = "owners"
    SERVICES = "services"
    CAUSES = "causes"
    OWNER_CAUSES = "ownerCauses"


MAX_ROWS: Mapping[Table, int] = {
    Table.KILLS: 300,
    Table.FAILURES: 100,
    Table.TESTED: 500,
    Table.UNTESTED: 200,
    Table.WEAKNESSES: 300,
    Table.OWNERS: 100,
    Table.SERVICES: 1500,
    Table.CAUSES: 50,
    Table.OWNER_CAUSES: 3000,
}
_OMITTED = Declared(
    "chaosd_rows_omitted{table}",
    "How many rows of a table have no series because its cap is reached.",
)
_LIMIT = Declared("chaosd_rows_limit{table}", "The cap of a table, in rows.")
DECLARED = (_OMITTED, _LIMIT)


class Series:
    """The values of some gauges."""

    def __init__(self) -> None:
        self._values: dict[Declared, dict[tuple[str, ...], float]] = {}

    def set(self, gauge: Declared, value: float | None, labels: Labels) -> None:
        """Give a gauge a series, with those of the labels that it declares. None gives it none."""
        if value is not None:
            key = tuple(labels[name] for name in gauge.labels)
            self._values.setdefault(gauge, {})[key] = value

    def count_rows(self, table: Table, rows: int) -> None:
        """Show the cap of a table, and how many of all its ``rows`` are beyond that."""
        limit = MAX_ROWS[table]
        self.set(_LIMIT, limit, {"table": table})
        self.set(_OMITTED, max(rows - limit, 0), {"table": table})

    def add_caps_of(self, other: Series) -> None:
        """Also show the caps of other tables. A scrape must have each gauge only once."""
        for gauge in DECLARED:
            self._values.setdefault(gauge, {}).update(other._values.get(gauge, {}))

    def families(self, *, caps: bool = True) -> Iterator[Metric]:
        """Yield the gauges that have a series, with or without those of the ``caps``."""
        for gauge, values in self._values.items():
            if caps or gauge not in DECLARED:
                yield gauge_family(gauge, values)


def workload_labels(workload: str) -> dict[str, str]:
    """Split ``namespace/Kind/name`` into labels.

    A node has an empty namespace. With ``honorLabels``, that keeps Prometheus from adding chaosd's.
    """
    key = WorkloadKey.parse(workload)
    return {"namespace": key.namespace, "workload_type": key.kind.lower(), "workload": key.name}


def owned_labels(judged: Judgement) -> dict[str, str]:
    """The labels that name a workload and its owner."""
    return {**workload_labels(judged.workload), "owner": as_label(judged.owner_or_namespace)}


def as_label(text: str) -> str:
    """Make any text short and printable. One that UTF-8 lacks would fail the entire scrape."""
    return clipped(text, MAX_TEXT_LENGTH)


def weakness_labels(weakness: Weakness | None, workload: str) -> dict[str, str]:
    """The code of a weakness or a risk, what was seen, and the title of its fix.

    Anybody may read metrics, and a patch can hold a secret, such as a key in a path's query.
    """
    if weakness is None:
        return {"weakness": "", "problem": "", "fix": ""}
    facts = WEAKNESSES.get(weakness.code)
    # A risk has no such title.
    fix = facts.fix if facts else weakness.remedy and f"see chaosd report {workload}"
    return {
        "weakness": as_label(weakness.code),
        "problem": as_label(weakness.said),
        "fix": as_label(fix),
    }
