"""A shared browser, and a daemon in the sandbox for it to visit."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Browser

from chaosd.cli.sandbox import Stage
from tests.browser.launch import lean_browser
from tests.browser.stages import recovered, staged
from tests.browser.visit import Visitor, visiting
from tests.support.missing import INSTALL, lacks
from tools.pictures.chromium import chromium


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Run the tests of the shared demo last: once started, it costs CPU until the end."""
    here = Path(__file__).parent
    items.sort(
        key=lambda item: item.path.parent == here and "shop" in getattr(item, "fixturenames", ())
    )


@pytest.fixture(scope="session")
def browser() -> Iterator[Browser]:
    """The system's Chromium. Without one the tests are skipped; in CI that is a failure."""
    result = chromium()
    if result is None:
        lacks("Chromium (or set CHROMIUM)", INSTALL + "chromium")
    with lean_browser(result) as browser:
        yield browser


@pytest.fixture(scope="session")
def shop() -> Iterator[Stage]:
    """The demo, ten times as fast as real time, in which something has happened already."""
    with staged() as stage:
        recovered(stage, 1)
        yield stage


@pytest.fixture
def visitor(browser: Browser, shop: Stage) -> Iterator[Visitor]:
    """Somebody who looks at the demo."""
    with visiting(browser, shop.address) as visitor:
        yield visitor


@pytest.fixture
def stage() -> Iterator[Stage]:
    """A demo of the test's own, to be halted, spoilt and ended."""
    stage = staged()
    # Lost data, or a workload that stays down, would take the headline at an unknown time.
    for key in (("statefulsets.apps", "orders", "db"), ("deployments.apps", "billing", "invoices")):
        with stage.cluster.edit(*key) as workload:
            workload["metadata"]["labels"]["chaosd.io/enabled"] = "false"
    with stage:
        recovered(stage, 1)
        yield stage


@pytest.fixture
def own(browser: Browser, stage: Stage) -> Iterator[Visitor]:
    """Somebody who looks at it."""
    with visiting(browser, stage.address) as visitor:
        yield visitor


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Tell what was measured and is no reason to fail."""
    for report in terminalreporter.stats.get("passed", ()):
        for name, value in report.user_properties:
            terminalreporter.write_line(f"{name}: {value}")
