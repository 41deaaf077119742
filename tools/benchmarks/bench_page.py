"""The status page of 15,000 workloads in the system's Chromium, against that of a few.

Each view is opened in a new tab with an empty cache. This measures the size of all that it loads,
and the time to First Contentful Paint (https://w3c.github.io/paint-timing/). The fastest
round counts, so `/workloads` is measured with the workloads that it keeps from the first one.
"""

import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import TypedDict

from playwright.sync_api import Browser

from chaosd.cli.sandbox import Stage
from tools.benchmarks.crowd import crowded, surveyed
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab, Scale
from tools.pictures.chromium import MISSING, chromium, running

VIEWS = (
    "/",
    "/policies",
    "/workloads",
    "/why?target=ns-001/Deployment/app-00001",
)
PAINTED = "performance.getEntriesByName('first-contentful-paint')[0]"
MEASURED = f"""
  () => ({{
    paint: {PAINTED}.startTime,
    bytes: performance.getEntries()
      .filter(one => one.encodedBodySize)
      .reduce((sum, one) => sum + one.encodedBodySize, 0),
    elements: document.querySelectorAll("*").length,
  }})
"""
_KIB = 1024


class PageLoad(TypedDict):
    """Milliseconds to the first paint, bytes loaded, and the number of elements."""

    paint: float
    bytes: int
    elements: int


def measure(lab: Lab) -> Iterator[Figure]:
    """Run :func:`figures` in Chromium. Raises SystemExit if there is no browser."""
    executable = chromium()
    if executable is None:
        raise SystemExit(MISSING)
    with running(executable) as browser:
        yield from figures(browser, lab.scale)


def figures(browser: Browser, scale: Scale) -> Iterator[Figure]:
    """Kilobytes and the fastest first paint of each view; the baseline has few workloads."""
    few, many = scale.shown
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        small = crowded(folder / "small.yaml", workloads=few, namespaces=scale.policies)
        large = crowded(folder / "large.yaml", workloads=many, namespaces=scale.policies)
        with small, large:
            surveyed(small, few)
            surveyed(large, many)
            for view in VIEWS:
                yield from _compare(browser, small, large, view, scale.repeat)


def _compare(
    browser: Browser, small: Stage, large: Stage, view: str, rounds: int
) -> Iterator[Figure]:
    """Load both pages in each round, so that noise on the machine affects both."""
    pairs = [(_load(browser, small, view), _load(browser, large, view)) for _ in range(rounds)]
    small_loads, large_loads = zip(*pairs, strict=True)
    against = "few workloads"
    weights = [min(load["bytes"] for load in side) / _KIB for side in (large_loads, small_loads)]
    paints = [min(load["paint"] for load in side) for side in (large_loads, small_loads)]
    yield Figure(f"{view}: weight", weights[0], "KiB", weights[1], against, at_most=100)
    yield Figure(f"{view}: first paint", paints[0], "ms", paints[1], against, ratio_at_most=2)


def _load(browser: Browser, stage: Stage, view: str) -> PageLoad:
    context = browser.new_context(base_url=stage.address)
    try:
        page = context.new_page()
        page.goto(view)
        page.wait_for_function(f"() => {PAINTED}")
        load: PageLoad = page.evaluate(MEASURED)
        return load
    finally:
        context.close()
