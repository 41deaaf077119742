"""Finds defects in a page that renders without visible errors."""

from typing import Any

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Page


def violations(page: Page) -> list[str]:
    """What axe finds, of any impact, each with its first elements."""
    # Axe.run would also send every check that passed through Playwright.
    page.evaluate(Axe().axe_script)
    result = page.evaluate("axe.run({resultTypes: ['violations']}).then(all => all.violations)")
    return [f"{item['impact']} {item['id']}: {item['help']}: {_elements(item)}" for item in result]


def wider_than_the_screen(page: Page) -> int:
    """By how many pixels the page can be scrolled sideways."""
    result: int = page.evaluate(
        "document.documentElement.scrollWidth - document.documentElement.clientWidth"
    )
    return result


def _elements(violation: dict[str, Any]) -> str:
    shown = violation["nodes"][:3]
    return " | ".join(f"{item['html']} ({item['failureSummary']})" for item in shown)
