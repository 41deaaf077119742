"""How a metric is declared, and how a gauge gets its series."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from msgspec import Struct
from prometheus_client.metrics_core import GaugeMetricFamily, Metric

type Values = float | Mapping[Any, float] | None
"""What a gauge reads: one value, none, or several keyed by a label or a tuple of labels."""


class Declared(Struct, frozen=True):
    """The declaration of a metric.

    ``series`` is its name with its labels, such as ``chaosd_paused{policy}``, and ``meaning`` its
    help text. A gauge has ``read``, which takes a Status (a BackupState in ``OF_BACKUPS``). A
    histogram has ``buckets``.
    """

    series: str
    meaning: str
    read: Callable[[Any], Values] | None = None
    buckets: Sequence[float] = ()

    @property
    def name(self) -> str:
        return self.series.partition("{")[0]

    @property
    def kind(self) -> str:
        if self.buckets:
            return "histogram"
        return "counter" if self.name.endswith("_total") else "gauge"

    @property
    def labels(self) -> tuple[str, ...]:
        labels = self.series.partition("{")[2].removesuffix("}")
        return tuple(labels.split(",")) if labels else ()


def by_labels(values: Values) -> Mapping[tuple[str, ...], float]:
    """Key what a gauge has read by the values of its labels."""
    if isinstance(values, Mapping):
        return {(key,) if isinstance(key, str) else key: value for key, value in values.items()}
    return {} if values is None else {(): values}


def gauge_family(declared: Declared, values: Mapping[tuple[str, ...], float]) -> Metric:
    """Build a gauge with a series for each of the values."""
    suffix = declared.name.rpartition("_")[2]
    unit = suffix if suffix in ("seconds", "bytes") else ""
    family = GaugeMetricFamily(declared.name, declared.meaning, labels=declared.labels, unit=unit)
    for labels, value in values.items():
        family.add_metric(labels, float(value))
    return family
