"""Paths and contents of the generated monitoring files."""

from pathlib import Path

from tools.monitoring.dashboard import render, render_resilience

ROOT = Path(__file__).parents[2]
DASHBOARD = ROOT / "deploy" / "monitoring" / "dashboard.json"
RESILIENCE = DASHBOARD.with_name("resilience.json")
ALERTS = ROOT / "deploy" / "monitoring" / "alerts.yaml"
CHART_FILES = ROOT / "deploy" / "chart" / "files"
"""Holds copies, because Helm can't read files outside a chart."""


def generated_files() -> dict[Path, str]:
    """Return the expected text of every generated or copied file."""
    dashboards = {DASHBOARD: render(), RESILIENCE: render_resilience()}
    return {
        **dashboards,
        **{CHART_FILES / path.name: text for path, text in dashboards.items()},
        CHART_FILES / ALERTS.name: ALERTS.read_text(encoding="utf-8"),
    }


def write() -> None:
    for path, text in generated_files().items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
