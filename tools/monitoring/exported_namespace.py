"""Makes queries find a workload's namespace, with or without ``honor_labels``.

Without it, Prometheus puts chaosd's own namespace into ``namespace``, and the workload's into
``exported_namespace``. OpenShift enforces that after all relabelings, so only a query can undo it.
Panels are written for ``honor_labels``, and each of their selectors is rewritten here.
"""

import re
from typing import Any

from chaosd.outputs.metrics.metrics import DECLARED
from tools.monitoring.promql import replace

_CHOSEN = 'namespace=~"$namespace"'
_NAMES = "|".join(metric.name for metric in DECLARED if "namespace" in metric.labels)
_SELECTOR = rf"\b(?:{_NAMES})(?:_bucket|_count|_sum)?\{{[^}}]*\}}"
_MODIFIERS = r"(?: (?:offset|@) (?:end\(\)|[^ )]+))*"
# Only a function can take a range, so the function is rewritten together with its selector.
_SERIES = re.compile(rf"\w+\({_SELECTOR}\[[^]]+\]{_MODIFIERS}\)|{_SELECTOR}{_MODIFIERS}")


def rewrite_query(query: str) -> str:
    """Give each series its workload's namespace, and apply the chosen namespaces to that."""
    return _SERIES.sub(lambda match: _rewrite_series(match[0]), query)


def _rewrite_series(series: str) -> str:
    if _CHOSEN in series:
        renamed = series.replace(_CHOSEN, f'exported_namespace!="", exported_{_CHOSEN}')
        honored = series.replace(_CHOSEN, f'exported_namespace="", {_CHOSEN}')
        series = f"{renamed} or {honored}"
    return replace(series, "namespace", "$1", "exported_namespace", "(.+)")


def rewrite_dashboard(node: Any) -> Any:
    """Rewrite the queries of all panels, annotations and variables."""
    if isinstance(node, list):
        return [rewrite_dashboard(item) for item in node]
    if not isinstance(node, dict):
        return node
    return {
        key: rewrite_query(value)
        if key in ("expr", "query") and isinstance(value, str)
        else rewrite_dashboard(value)
        for key, value in node.items()
    }
