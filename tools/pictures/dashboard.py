"""Draws the Grafana dashboards of a simulated day, with Grafana's own components.

`make pictures` draws them for the manual. ``python -m tools.pictures.dashboard FOLDER`` draws
every row as it looks on a good day, during a halt, at night, without etcd's quorum and without
chaosd, to be looked at after a change.
"""

import json
import math
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, NamedTuple

from playwright.sync_api import Browser, Route

from tests.tools.monitoring.day import END, OPENS, WEDNESDAY, Day, HaltedDay, simulate
from tests.tools.monitoring.prometheus import Prometheus
from tools.monitoring.files import DASHBOARD, RESILIENCE
from tools.pictures.chromium import MISSING, chromium, running

GRAFANA = Path(__file__).parent / "grafana"
WIDTH = 1600
DAY = timedelta(hours=24)
QUARTER = timedelta(days=90)
FIRST_SCREEN = 19
"""Rows of the grid that fit below Grafana's menus, in a window of 1600 by 900 pixels."""
VARIABLES = {
    "namespace": ".*",
    "policy": ".*",
    "owner": ".*",
    "page": "https://chaosd.example",
}
SHORT = timedelta(minutes=30)
PROGRAMS = {
    "npm": "NO NODE: install Node.js 26 or newer (https://nodejs.org)",
    "prometheus": "NO PROMETHEUS: install it (Debian, Ubuntu: apt-get install prometheus)",
    "promtool": "NO PROMTOOL: it comes with Prometheus",
}
FONTS = Path("/usr/share/fonts/opentype/inter")
"""Grafana's font. The browser's fallback is wider, and cuts off the last row of a table."""
FOLDERS_BY_PREFIX = {
    "/fonts/": FONTS,
    "/public/": GRAFANA / "node_modules/@grafana/ui/dist/public",
    "/": GRAFANA / "build",
}
PAGE = """<!doctype html><link rel="stylesheet" href="/main.css"><body style="margin: 0">
<div id="root"></div><script src="/main.js"></script>"""
_END_AT_A_WHOLE_ROW = """
  drawn => {
    const table = drawn.querySelector("[role=table]");
    const bottom = element => element.getBoundingClientRect().bottom;
    const ends = [...table.querySelectorAll("[role=row]")].map(bottom);
    drawn.style.height = `${Math.max(...ends.filter(end => end <= bottom(table)))}px`;
  }
"""


class Scene(NamedTuple):
    """A dashboard at a moment of the simulated day."""

    name: str
    at: datetime
    span: timedelta = DAY
    theme: str = "dark"
    dashboard: Path = DASHBOARD
    cluster: str = Day.cluster_name
    scrolls: bool = False
    """Whether its last panel is a table with more rows than fit. None is then shown in part."""


MORNING = (OPENS - timedelta(minutes=5), OPENS.replace(hour=11, minute=48))
"""The manual's pictures show these hours, which have kills with each result."""
MORNING_PACE = 0.45
"""The story of the day then fits into the morning."""
SCENES = {
    "good": END,
    "halted": END.replace(hour=14),
    "night": END.replace(hour=3),
    "quorum": END.replace(hour=15, minute=33),
    "gone": END + timedelta(minutes=20),
}


def missing() -> list[str]:
    """Return a message for each program or font that has to be installed first."""
    problems = [message for program, message in PROGRAMS.items() if shutil.which(program) is None]
    if not FONTS.is_dir():
        problems.append("NO FONT: install Inter (Debian, Ubuntu: apt-get install fonts-inter)")
    return problems if chromium() else [*problems, MISSING]


@contextmanager
def serve_simulated_day(
    start: datetime = WEDNESDAY, end: datetime = END, pace: float = 1
) -> Iterator[str]:
    """Run a Prometheus with the simulated day, and yield its URL."""
    with tempfile.TemporaryDirectory() as folder:
        samples = Path(folder) / "samples"
        simulate(samples, start, end, pace, clusters=True)
        with Prometheus(Path(folder), samples) as server:
            yield server.url


def build_page() -> None:
    """Bundle the page that draws; the first time its packages are installed (a minute)."""
    if not (GRAFANA / "node_modules").exists():
        sys.stdout.write("Installing Grafana's components (700 MB) ...\n")
        subprocess.run(["npm", "ci"], cwd=GRAFANA, check=True)
    subprocess.run(["npm", "run", "--silent", "build"], cwd=GRAFANA, check=True)


def panels_above(dashboard: Path, bottom: float) -> list[int]:
    """Return the ids of the panels that end above a row of the grid, without collapsed rows."""
    panels = json.loads(dashboard.read_text())["panels"]
    return [
        panel["id"]
        for panel in panels
        if panel["gridPos"]["y"] + panel["gridPos"]["h"] <= bottom and not panel.get("collapsed")
    ]


def rows(dashboard: Path) -> dict[str, list[int]]:
    """Return the panel ids of each row, including the id of the row itself."""
    ids_by_row: dict[str, list[int]] = {}
    for panel in json.loads(dashboard.read_text())["panels"]:
        if panel["type"] == "row":
            ids = ids_by_row[panel["title"]] = []
        ids += [panel["id"], *(child["id"] for child in panel.get("panels", ()))]
    return ids_by_row


class Drawing:
    """The page that draws panels. It is served at the origin of the Prometheus that it queries."""

    def __init__(self, browser: Browser, prometheus: str) -> None:
        self._origin = prometheus
        self._page = browser.new_page(viewport={"width": WIDTH, "height": 1000})
        self._page.route(f"{prometheus}/**", self._serve)
        self._page.goto(f"{prometheus}/")

    def draw(self, scene: Scene, panels: list[int], path: Path) -> None:
        """Draw some panels of a scene."""
        options = {
            "dashboard": json.loads(scene.dashboard.read_text()),
            "variables": {**VARIABLES, "cluster": scene.cluster},
            "theme": scene.theme,
            "from": (scene.at - scene.span).timestamp() * 1000,
            "to": scene.at.timestamp() * 1000,
            "panels": panels,
        }
        self._page.clock.set_fixed_time(scene.at)
        self._page.evaluate("options => window.draw(options)", options)
        self._page.wait_for_load_state("networkidle")
        drawn = self._page.locator("#drawn")
        if scene.scrolls:
            drawn.evaluate(_END_AT_A_WHOLE_ROW)
        drawn.screenshot(path=path)

    def _serve(self, route: Route) -> None:
        """Answer from files: the page, and the fonts and icons that Grafana's server has."""
        path = route.request.url.removeprefix(self._origin).partition("?")[0]
        if path.startswith("/api/"):
            route.continue_()
            return
        folder = next(prefix for prefix in FOLDERS_BY_PREFIX if path.startswith(prefix))
        file = FOLDERS_BY_PREFIX[folder] / path.removeprefix(folder)
        if path == "/":
            route.fulfill(body=PAGE, content_type="text/html")
        elif file.is_file():
            route.fulfill(path=file)
        else:
            route.fulfill(status=404)


def take(browser: Browser, folder: Path) -> list[Path]:
    """Draw the first screen of the dashboard chaosd and the open rows of Resilience."""
    start, end = MORNING
    pictures = (
        (Scene("dashboard", end, end - start, scrolls=True), FIRST_SCREEN),
        (
            Scene("resilience", end, QUARTER, dashboard=RESILIENCE, cluster=HaltedDay.cluster_name),
            math.inf,
        ),
    )
    paths = [folder / f"{scene.name}.png" for scene, _ in pictures]
    build_page()
    with serve_simulated_day(start, end, MORNING_PACE) as prometheus:
        drawing = Drawing(browser, prometheus)
        for (scene, bottom), path in zip(pictures, paths, strict=True):
            drawing.draw(scene, panels_above(scene.dashboard, bottom), path)
    return paths


def main(folder: Path) -> int:
    """Draw everything into a folder."""
    if problems := missing():
        sys.stderr.write("\n".join(problems) + "\n")
        return 1
    folder.mkdir(parents=True, exist_ok=True)
    build_page()
    executable: Any = chromium()
    with running(executable) as browser, serve_simulated_day() as prometheus:
        drawing = Drawing(browser, prometheus)
        for name, at in SCENES.items():
            for dashboard, span, span_name in (
                (DASHBOARD, DAY, "24h"),
                (DASHBOARD, SHORT, "30m"),
                (RESILIENCE, QUARTER, "90d"),
            ):
                for row, panels in rows(dashboard).items():
                    path = folder / f"{name}-{span_name}-{row.lower().replace(' ', '-')}.png"
                    drawing.draw(Scene(name, at, span, dashboard=dashboard), panels, path)
                    sys.stdout.write(f"{path}\n")
    return 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
