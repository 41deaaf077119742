"""Takes the pictures in docs/pictures: the status page, and the Grafana dashboard.

Seeds and start times are fixed, so every run shows the same events; times differ by seconds. Run
it again when the page or the dashboard changes. An argument takes only some pictures: ``demo``,
``kill``, ``fleet``, ``page`` (those three) or ``dashboard``.
"""

from __future__ import annotations

import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from datetime import datetime, timedelta
from itertools import chain
from pathlib import Path
from typing import NamedTuple

from PIL import Image
from playwright.sync_api import Browser, FloatRect, Page

from chaosd.cli.sandbox import START, Stage
from tests.browser.stages import asked, recovered, staged
from tests.support.waiting import until
from tools.fleet.simulation import Fleet
from tools.pictures import dashboard, fleet
from tools.pictures.chromium import MISSING, chromium, running
from tools.pictures.files import FOLDER, ROOT
from tools.pictures.history import add_history

KILLS = 14
"""Recovered kills to wait for before taking pictures. They take about three minutes."""
SPEED = 4
"""Of the demo's clock. At its usual speed, a busy machine makes too few kills."""
MIN_TIME_TO_NEXT_SLOT = timedelta(seconds=10)
"""In the demo's time."""
COLOURS = 256
_SCREEN_HEIGHT = 844


class Picture(NamedTuple):
    """A screenshot of a page, from its top to ``end``: a selector, or a height in CSS pixels.

    In ``path``, ``{kill}`` stands for the id of the newest measured eviction of shop/web.
    """

    name: str
    path: str
    end: str | int
    width: int = 1120
    dark: bool = False


_KILL = Picture("kill", "/kills/{kill}", "#fix .more")
OF_THE_DEMO = (
    Picture("page-light", "/", "#recent"),
    Picture("page-dark", "/", "#recent", dark=True),
    Picture("workloads-light", "/workloads?show=tested", ".card"),
    _KILL,
    Picture("phone", "/", 844, width=390),
    Picture("why", "/why?target=shop/Deployment/search", ".card >> nth=1"),
)
OF_THE_FLEET = (
    Picture("fleet-light", f"/{fleet.PAGE}", ".overview"),
    Picture("fleet-dark", f"/{fleet.PAGE}", ".overview", dark=True),
)
MARGIN = 10


def main(arguments: Sequence[str]) -> int:
    """Take all pictures, or those that the argument names."""
    if list(arguments) not in ([], ["page"], ["demo"], ["kill"], ["fleet"], ["dashboard"]):
        sys.stderr.write("usage: python -m tools.pictures [page|demo|kill|fleet|dashboard]\n")
        return 2
    executable = chromium()
    if executable is None:
        sys.stderr.write(f"{MISSING}\n")
        return 1
    FOLDER.mkdir(parents=True, exist_ok=True)
    with ExitStack() as stack, tempfile.TemporaryDirectory() as folder:
        browser = stack.enter_context(running(executable))
        scenes = {"demo": _scenes(), "kill": _kill_scene(), "fleet": _fleet_scene(Path(folder))}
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


def _scenes() -> Iterator[tuple[str, Sequence[Picture]]]:
    with staged(speed=SPEED) as stage:
        for count in range(1, KILLS + 1):
            recovered(stage, count)
        add_history(stage)
        for picture in OF_THE_DEMO:
            if picture is not _KILL:
                until(lambda: _is_calm(stage), "a moment between two kills")
                yield stage.address, [picture]


def _kill_scene() -> Iterator[tuple[str, Sequence[Picture]]]:
    """Run in real time, because a fast clock turns each delay of the machine into seconds."""
    with staged(speed=1, start=START - timedelta(hours=1)) as stage:
        recovered(stage, 1)
        kill = until(lambda: _measured_eviction(stage), "a failed request", 900)
        yield stage.address, [_KILL._replace(path=_KILL.path.format(kill=kill))]


def _fleet_scene(folder: Path) -> Iterator[tuple[str, Sequence[Picture]]]:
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
    """Whether no kill is in progress, and none is due before a picture can be taken."""
    status = asked(stage, "status")
    next_slot = min(policy["nextSlot"] or status["now"] for policy in status["policies"])
    remaining = datetime.fromisoformat(next_slot) - datetime.fromisoformat(status["now"])
    return bool(status["canKill"]) and remaining > MIN_TIME_TO_NEXT_SLOT


def _take(browser: Browser, address: str, picture: Picture, folder: Path) -> None:
    page = browser.new_page(
        viewport={"width": picture.width, "height": _SCREEN_HEIGHT},
        device_scale_factor=2,
        color_scheme="dark" if picture.dark else "light",
    )
    page.goto(f"{address}{picture.path}")
    raw = folder / f"{picture.name}.png"
    height = picture.end if isinstance(picture.end, int) else _bottom(page, picture.end) + MARGIN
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
