"""Takes the pictures in docs/pictures: the status page, and the Grafana dashboard.

Seeds and start times are fixed, so every run shows the same events; times differ by seconds. Run
it again when the page or the dashboard changes. An argument takes only some pictures: ``demo``,
``fleet``, ``page`` (those two) or ``dashboard``.
"""

import math
import sys
import tempfile
from collections.abc import Generator, Sequence
from contextlib import ExitStack
from itertools import chain
from pathlib import Path
from threading import Event
from typing import NamedTuple

from PIL import Image
from playwright.sync_api import Browser, FloatRect, Page

from chaosd.cli.sandbox import SPEED, START, Stage
from chaosd.cli.sandbox_run import LAGGING
from chaosd.cli.sandbox_steps import Steps
from chaosd.sandbox.paced_clock import PacedClock
from tests.browser.stages import asked, status_of
from tools.benchmarks.crowd import silent
from tools.fleet.simulation import Fleet
from tools.pictures import dashboard, fleet
from tools.pictures.chromium import MISSING, chromium, running
from tools.pictures.files import FOLDER, ROOT
from tools.pictures.history import add_history

COLOURS = 256
_SCREEN_HEIGHT = 844


class Picture(NamedTuple):
    """A screenshot of a page, from its top to the end of what the selector ``end`` finds.

    In ``path``, ``{kill}`` stands for the id of the first measured eviction of shop/web.
    """

    name: str
    path: str
    end: str
    width: int = 1120
    dark: bool = False


OF_THE_DEMO = (
    Picture("page-light", "/", "#recent"),
    Picture("page-dark", "/", "#recent", dark=True),
    Picture("workloads-light", "/workloads?show=tested", ".card"),
    Picture("kill", "/kills/{kill}", "#fix"),
    Picture("phone", "/", "#now", width=390),
    Picture("why", "/why?target=shop/Deployment/search", ".card >> nth=1"),
)
OF_THE_FLEET = (
    Picture("fleet-light", f"/{fleet.PAGE}", ".overview"),
    Picture("fleet-dark", f"/{fleet.PAGE}", ".overview", dark=True),
)
MARGIN = 10


def main(arguments: Sequence[str]) -> int:
    """Take all pictures, or those that the argument names."""
    if list(arguments) not in ([], ["page"], ["demo"], ["fleet"], ["dashboard"]):
        sys.stderr.write("usage: python -m tools.pictures [page|demo|fleet|dashboard]\n")
        return 2
    executable = chromium()
    if executable is None:
        sys.stderr.write(f"{MISSING}\n")
        return 1
    FOLDER.mkdir(parents=True, exist_ok=True)
    with ExitStack() as stack, tempfile.TemporaryDirectory() as folder:
        browser = stack.enter_context(running(executable))
        scenes = {"demo": _demo_scene(), "fleet": _fleet_scene(Path(folder))}
        for scene in scenes.values():  # after an error, it still has threads to stop
            stack.callback(scene.close)
        wanted = "".join(arguments)
        chosen = (scene for name, scene in scenes.items() if wanted in ("", "page", name))
        for address, pictures in chain(*chosen):
            for picture in pictures:
                _take(browser, address, picture, Path(folder))
        if wanted not in ("", "dashboard"):
            return 0
        if problems := dashboard.missing():
            sys.stderr.write("\n".join((*problems, "The dashboard was not drawn.")) + "\n")
            return 1
        for raw in dashboard.take(browser, Path(folder)):
            _save(raw)
    return 0


def _demo_scene() -> Generator[tuple[str, Sequence[Picture]]]:
    """The sandbox's shop. Its clock is paced, so that a busy machine doesn't change the results."""
    clock = PacedClock(START, SPEED)
    with Stage(SPEED, None, None, 0, 0, silent, controllers=LAGGING, clock=clock) as stage:
        try:
            steps = Steps(stage, clock, Event())
            steps.wait_for_daemon()
            steps.wait("a failed request", lambda: _measured_eviction(stage) is not None)
            kill = _measured_eviction(stage)
            steps.wait("a workload that stays down", lambda: bool(status_of(stage)["unrecovered"]))
            steps.wait("a moment between two kills", lambda: _is_calm(stage))
            add_history(stage)
            pictures = [each._replace(path=each.path.format(kill=kill)) for each in OF_THE_DEMO]
            yield stage.address, pictures
        finally:
            clock.allow(math.inf)  # the daemon can't finish an attempt while time stands still


def _fleet_scene(folder: Path) -> Generator[tuple[str, Sequence[Picture]]]:
    """Two weeks after the first chart was fixed. That takes several minutes to play."""
    evidence = Fleet().play(105).read_report()
    yield fleet.write_page(evidence, folder), OF_THE_FLEET


def _measured_eviction(stage: Stage) -> str | None:
    """The id of the newest kill of shop/web that failed a request, and is fully recorded."""
    kills = asked(stage, "history?target=shop/Deployment/web&since=1h")["kills"]
    for kill in kills:
        shown = kill.get("shown", {})
        has_failed = any(check.get("failed") for check in shown.get("checks", {}).values())
        if has_failed and shown.get("weaknesses") and shown.get("bystanders"):
            return str(kill["id"])
    return None


def _is_calm(stage: Stage) -> bool:
    """Whether chaosd may kill, and each kill has its result."""
    is_pending = any(kill["killResult"] == "pending" for kill in asked(stage, "kills")["kills"])
    return not is_pending and bool(status_of(stage)["canKill"])


def _take(browser: Browser, address: str, picture: Picture, folder: Path) -> None:
    page = browser.new_page(
        viewport={"width": picture.width, "height": _SCREEN_HEIGHT},
        device_scale_factor=2,
        color_scheme="dark" if picture.dark else "light",
    )
    page.goto(f"{address}{picture.path}")
    raw = folder / f"{picture.name}.png"
    height = _bottom(page, picture.end) + MARGIN
    clip = FloatRect(x=0, y=0, width=picture.width, height=height)
    page.screenshot(path=raw, clip=clip, full_page=True)
    page.close()
    _save(raw)


def _save(raw: Path) -> None:
    target = FOLDER / raw.name
    # A page has few colours: with a palette a picture is a third as large, and looks the same.
    with Image.open(raw) as image:
        image.convert("RGB").quantize(COLOURS, dither=Image.Dither.NONE).save(target, optimize=True)
    sys.stdout.write(f"{target.relative_to(ROOT)}: {target.stat().st_size / 1024:.0f} KiB\n")


def _bottom(page: Page, selector: str) -> float:
    box = page.locator(selector).first.bounding_box()
    if box is None:
        raise LookupError(f"no {selector} on {page.url}")
    return box["y"] + box["height"]


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
