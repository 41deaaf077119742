"""Turn the page /metrics of a witness into numbers. Anybody may have written the page."""

import re
from collections import defaultdict
from collections.abc import Mapping, Sequence

from chaosd.ledger.witnessed import DEFAULT_TOLERANCE, MAX_NUMBER, Counters

MAX_PAGE_BYTES = 256 << 10
_MAX_SERIES = 50
_MAX_LINE_BYTES = 500
_PREFIX = "chaosd_witness_"
_STARTED = "process_start_time_seconds"
_OWN_NAME = (
    rf"(?:{_PREFIX}(?:(?:operations|outage_seconds|lost|checks)_total|safe|synchronous"
    rf"|tolerance_seconds)|{_STARTED})"
)
_OWN_LINE = re.compile(
    rf'^(?:[^\w#:\n]*+{_OWN_NAME}(?!:?\w)|[ \t]*+\{{.*"{_OWN_NAME}").*'.encode(), re.MULTILINE
)
"""Also matches what is only meant to be such a line: a guard must not vanish with a typing error.
Since Prometheus 3, the name may stand in quotes among the labels."""
_QUOTED = r'"(?:[^"\\]|\\.)*+"'
_LABEL = re.compile(rf"\s*+(?:(\w++|{_QUOTED})\s*+=\s*+)?({_QUOTED})\s*+,?", re.ASCII)
_SAMPLE = re.compile(
    rf"\s*+(?P<name>\w*+)\s*+(?:\{{(?P<labels>(?:{_LABEL.pattern})*)\s*+\}})?"
    r"\s*+(?P<value>[!-~]++)(?:\s++[-+.\de]++)?\s*+(?:#.*)?",  # timestamp and exemplar
    re.ASCII,
)
_NAME_LABEL = "__name__"
_OK = 'operations_total{result="ok"}'
_OUTAGE = "outage_seconds_total"

type _Series = Mapping[str, Sequence[float]]


class GarbledError(ValueError):
    """The page breaks the contract. The message never quotes it."""


def parse_counters(page: bytes) -> Counters:
    """Read the metrics of the contract, and ignore all others. Raises GarbledError.

    Of several series of one metric, counters are added up, and gauges count by the lowest.
    """
    series = _read_series(page)
    for required in (_OK, _OUTAGE):
        if required not in series:
            raise GarbledError(f"it has no {_PREFIX}{required}")
    if ("lost_total" in series) != ("checks_total" in series):
        raise GarbledError(f"it must have both {_PREFIX}lost_total and checks_total, or neither")
    return Counters(
        ok=_count(series, _OK) or 0,
        failed=_count(series, 'operations_total{result="failed"}') or 0,
        unknown=_count(series, 'operations_total{result="unknown"}') or 0,
        outage=sum(series[_OUTAGE]),
        lost=_count(series, "lost_total"),
        checks=_count(series, "checks_total"),
        safe=_flag(series, "safe"),
        synchronous=_flag(series, "synchronous"),
        tolerance=min(series.get("tolerance_seconds", [DEFAULT_TOLERANCE])),
        started=max(series[_STARTED]) if _STARTED in series else None,
    )


def _read_series(page: bytes) -> _Series:
    lines = _OWN_LINE.findall(page)
    if len(lines) > _MAX_SERIES or any(len(line) > _MAX_LINE_BYTES for line in lines):
        raise GarbledError(
            f"it has over {_MAX_SERIES} series, or one of over {_MAX_LINE_BYTES} bytes"
        )
    try:
        samples = [_read_sample(line.decode()) for line in lines]
    except ValueError:
        raise GarbledError("its answer is not in Prometheus' text format") from None
    series = defaultdict[str, list[float]](list)
    for labels, value in samples:
        if not re.fullmatch(_OWN_NAME, labels[_NAME_LABEL]):
            continue
        name = labels[_NAME_LABEL].removeprefix(_PREFIX)
        if not 0 <= value <= MAX_NUMBER / _MAX_SERIES:  # also if it is NaN
            raise GarbledError("one of its metrics is negative, too large, or not a number")
        if name == "operations_total":
            name += f'{{result="{labels.get("result")}"}}'
        series[name].append(value)
    return dict(series)


def _read_sample(line: str) -> tuple[dict[str, str], float]:
    """The labels of a line, with the metric's name among them, and its value. Raises ValueError."""
    sample = _SAMPLE.fullmatch(line)
    if sample is None:
        raise ValueError("not a sample")
    pairs = [(_NAME_LABEL, sample["name"])] if sample["name"] else []
    for key, quoted in _LABEL.findall(sample["labels"] or ""):
        pairs.append((key.strip('"') or _NAME_LABEL, quoted[1:-1]))
    labels = dict(pairs)
    if len(labels) < len(pairs) or _NAME_LABEL not in labels:
        raise ValueError("no name, or a label twice")
    return labels, float(sample["value"])


def _count(series: _Series, name: str) -> int | None:
    if name not in series:
        return None
    if not all(value.is_integer() for value in series[name]):
        raise GarbledError(f"its {_PREFIX}{name} is not a whole number")
    return int(sum(series[name]))


def _flag(series: _Series, name: str) -> bool | None:
    if name not in series:
        return None
    if not set(series[name]) <= {0.0, 1.0}:
        raise GarbledError(f"its {_PREFIX}{name} is neither 0 nor 1")
    return all(series[name])
