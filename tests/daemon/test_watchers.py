"""Read-only actors run beside the others, and nothing waits for them."""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import datetime, timedelta
from pathlib import Path

from chaosd.daemon.loop import STUCK_AFTER
from chaosd.daemon.process import SURVEY, Process
from chaosd.sandbox.server import AcceleratedClock
from tests.daemon.bell import PATIENCE, Bell
from tests.daemon.inside import START, Inside
from tests.daemon.site import FILE, Site, only_web
from tests.support.scenes.scene import Scene

RARELY = FILE.replace("every: 1s", "every: 365d")
SPEED = 20.0


@contextmanager
def watched_by(folder: Path, step: Callable[[], datetime]) -> Iterator[tuple[Site, Inside]]:
    """A daemon with one watcher."""
    clock = AcceleratedClock(START, SPEED)
    with (
        Site(folder, RARELY, fill=only_web, now=clock.now, speed=SPEED, patient=True) as site,
        Inside(site, clock, "tested", PATIENCE, {"looker": step}) as daemon,
    ):
        yield site, daemon


def test_a_watcher_runs_until_the_process_stops(tmp_path: Path) -> None:
    """Its step is called again and again; one that raises is reported and goes on."""
    steps = 0

    def step() -> datetime:
        nonlocal steps
        steps += 1
        if steps == 2:
            raise ValueError("odd")
        return START + timedelta(seconds=0)

    with watched_by(tmp_path, step) as (site, daemon):
        site.until(lambda: steps > 3, daemon.lines)
        [line] = daemon.said("failed")
        assert line["doing"] == "loop looker"
        assert daemon.process.unhealthy() == ()
        assert daemon.stop()
    Bell().until(
        lambda: not [item for item in threading.enumerate() if item.name == "chaosd-looker"]
    )


def test_a_loop_that_has_yet_to_start_is_not_stuck(tmp_path: Path) -> None:
    """/healthz answers before the threads start. Here, each one asks as soon as it runs."""
    answers = []

    def ask() -> datetime:
        answers.append(daemon.process.unhealthy())
        return START + timedelta(days=1)

    watchers = {f"asker-{number}": ask for number in range(10)}
    clock = AcceleratedClock(START)
    with Site(tmp_path, RARELY, fill=only_web, now=clock.now, patient=True) as site:
        daemon = Inside(site, clock, "tested", PATIENCE, watchers)
        with daemon:
            site.until(lambda: len(answers) >= len(watchers))
    assert set(answers) == {()}


def test_a_survey_that_takes_very_long_does_not_fail_the_liveness_probe() -> None:
    """A restart would only begin it again. Any other step counts as stuck by then."""
    scene = Scene()
    daemon = scene.process()
    begun, go_on = threading.Semaphore(0), threading.Event()

    def step() -> datetime:
        begun.release()
        assert go_on.wait(PATIENCE)
        return scene.now() + timedelta(days=1)

    process = Process(daemon.context, daemon.connection, PATIENCE, {SURVEY: step, "other": step})
    process.start()
    try:
        assert all(begun.acquire(timeout=PATIENCE) for _ in range(2))
        scene.clock.advance(timedelta(seconds=2 * STUCK_AFTER))
        problems = process.unhealthy()
    finally:
        go_on.set()
        process.stop()
    assert "loop other is stuck" in problems
    assert f"loop {SURVEY} is stuck" not in problems


def test_stopping_does_not_wait_for_a_watcher(tmp_path: Path) -> None:
    """Members that don't answer hold up nothing: the lease is given back, and all that
    can be lost has ended."""
    begun, go_on = threading.Event(), threading.Event()

    def step() -> datetime:
        begun.set()
        assert go_on.wait(PATIENCE)
        return START

    with watched_by(tmp_path, step) as (site, daemon):
        assert begun.wait(PATIENCE)
        site.until(lambda: daemon.context.leading, daemon.lines)
        try:
            assert daemon.stop()
            assert not go_on.is_set()
            assert site.lease().holder_identity == ""
            assert daemon.said("stopped")
        finally:
            go_on.set()
