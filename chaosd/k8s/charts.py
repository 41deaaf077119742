"""The Helm chart that an object comes from, by the labels that charts usually set."""

import re

from chaosd.k8s.meta import Object

_LABELS = ("helm.sh/chart", "chart")
"""Both are NAME-VERSION. Source: https://helm.sh/docs/chart_best_practices/labels/"""
_VERSION = re.compile(r"-v?\d+\.\d+.*")


def chart_of(obj: Object) -> str | None:
    """The chart's name without its version. A label has at most 63 characters."""
    label = next(filter(None, map(obj.labels.get, _LABELS)), None)
    return _VERSION.sub("", label) if label else None
