"""The expressions of the dashboards and the alerts, as Prometheus is asked them."""

import json
import re
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from tools.monitoring.files import ALERTS, DASHBOARD, RESILIENCE, ROOT

type Json = dict[str, Any]

DASHBOARDS = (DASHBOARD, RESILIENCE)
PAGE = ROOT / "docs" / "monitoring.md"
VALUES = {
    "cluster": ".*",
    "namespace": ".*",
    "policy": ".*",
    "__interval": "5m",
    "__to:date:seconds": "end()",
    "__rate_interval": "5m",
    "__range": "1h",
    "__range_s": "3600",
    "__from": "0",
    "__to": "9999999999999",
    "owner": ".*",
    "page": "",
}
"""What Grafana puts in the place of variables; All is ``.*``."""
_VARIABLE = re.compile(r"\$([a-z_]+)|\$\{([a-z_:]+)\}")
_METRIC = re.compile(r"\bchaosd_[a-z_]+")
_SUFFIX = re.compile(r"_(bucket|count|sum)$")


class Expression(NamedTuple):
    """Where an expression stands, and its text with variables in it."""

    place: str
    text: str

    @property
    def asked(self) -> str:
        """The text with values in the place of variables; KeyError for one that nobody knows."""
        return self.asked_with({})

    def asked_with(self, chosen: dict[str, str]) -> str:
        """The same, with other values for some variables."""
        values = {**VALUES, **chosen}
        return _VARIABLE.sub(lambda match: values[match[1] or match[2]], self.text)

    @property
    def metrics(self) -> set[str]:
        """The metrics that it names, as they are declared."""
        recorded = re.sub(r"\b\w+:chaosd_\w+(:\w+)?", "", self.text)
        return {_SUFFIX.sub("", name) for name in _METRIC.findall(recorded)}


def dashboard(path: Path = DASHBOARD) -> Json:
    """A dashboard as it is in version control."""
    result: Json = json.loads(path.read_text())
    return result


def panels(*paths: Path) -> list[Json]:
    """The panels of some dashboards, or of both, also those of collapsed rows."""
    tops = (top for path in paths or DASHBOARDS for top in dashboard(path)["panels"])
    every = (item for top in tops for item in (top, *top.get("panels", ())))
    return [panel for panel in every if panel["type"] != "row"]


def of_panels(*paths: Path) -> Iterator[Expression]:
    """Those of the panels of some dashboards, or of both, in their order, and of annotations."""
    for panel in panels(*paths):
        for target in panel["targets"]:
            yield Expression(f"{panel['title']} {target['refId']}", target["expr"])
    for item in dashboard()["annotations"]["list"]:
        yield Expression(f"annotation {item['name']}", item["expr"])


def of_panel(place: str, *paths: Path) -> Expression:
    """One of those, such as "Recent kills A"."""
    [expression] = (item for item in of_panels(*paths) if item.place == place)
    return expression


def time_range(start: datetime, end: datetime) -> dict[str, str]:
    """Grafana's variables for a time range."""
    seconds = f"{(end - start).total_seconds():.0f}"
    return {
        "__range": f"{seconds}s",
        "__range_s": seconds,
        "__from": f"{start.timestamp() * 1000:.0f}",
        "__to:date:seconds": f"{end.timestamp():.0f}",
    }


def documented() -> Any:
    """The annotation as the manual has it."""
    [block] = re.findall(r"```json\n(.*?)\n```", PAGE.read_text(), re.DOTALL)
    return json.loads(block)


def written(first: str) -> Any:
    """The YAML of the manual that begins with this key."""
    (text,) = re.findall(rf"```yaml\n({first}:\n.*?)```", PAGE.read_text(), re.DOTALL)
    return yaml.safe_load(text)


def documented_annotation(namespace: str, workload: str) -> Expression:
    """The manual's query, with a team's own names in it. Its values are times in milliseconds."""
    labels = f'namespace="{namespace}", workload="{workload}"'
    text = documented()["expr"].replace('namespace="shop", workload="web"', labels)
    return Expression("documented annotation", text)


def of_rules() -> Iterator[Expression]:
    """Those of alerts and of what is recorded for them."""
    for group in yaml.safe_load(ALERTS.read_text())["groups"]:
        for rule in group["rules"]:
            yield Expression(rule.get("alert") or rule["record"], rule["expr"])


def of_variables() -> Iterator[Expression]:
    """The selectors that the values of variables are looked up in."""
    for item in (item for path in DASHBOARDS for item in dashboard(path)["templating"]["list"]):
        if item["type"] != "query":
            continue
        if result := re.fullmatch(r"query_result\((.*)\)", item["query"]["query"]):
            yield Expression(f"variable {item['name']}", result[1])
        else:
            selector = re.fullmatch(r"label_values\((.*), (\w+)\)", item["query"]["query"])
            assert selector
            yield Expression(
                f"variable {item['name']}", f"count by ({selector[2]}) ({selector[1]})"
            )
