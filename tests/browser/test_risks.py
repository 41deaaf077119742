"""With 51 findings, the page "Risks" is short, has a filter, and its patches can be copied."""

from collections.abc import Iterator

import pytest
import yaml
from playwright.sync_api import Browser, expect

from chaosd.findings import Finding
from chaosd.risks.advice import header
from chaosd.risks.rules import RULES
from tests.browser.page_checks import violations, wider_than_the_screen
from tests.browser.stages import staged
from tests.browser.visit import DESKTOP, PHONE, Visitor, visiting
from tests.outputs.pages.boxes import as_scanned

PATCH = {"spec": {"template": {"spec": {"terminationGracePeriodSeconds": 40}}}}
FINDINGS = [
    Finding(
        rule=[*RULES][number % 6],
        about=f"shop/Deployment/app-{number}",
        owner=f"team-{number % 17}",
        owner_from="",
        what="stops too soon",
        why="A rollout can then cut off requests, and so can a drain.",
        change=({**header("apps/v1", "Deployment", "shop", f"app-{number}"), **PATCH},),
    )
    for number in range(51)
]


@pytest.fixture(scope="module")
def reader(browser: Browser) -> Iterator[Visitor]:
    """Somebody who looks at a demo that is too slow to reach its own nightly scan."""
    with staged(speed=1) as stage, visiting(browser, stage.address) as visitor:
        stage.context.night.risks = as_scanned(FINDINGS)
        yield visitor


@pytest.mark.parametrize("screen", [PHONE, DESKTOP], ids=["phone", "desktop"])
def test_the_page_is_short_and_begins_with_the_worst(
    reader: Visitor, screen: dict[str, int]
) -> None:
    page = reader.opened("/risks", viewport=screen)
    assert page.evaluate("document.documentElement.scrollHeight") < 2500
    expect(page.locator(".finding").first).to_be_in_viewport(ratio=1)
    page.locator(".finding summary").first.press("Enter")
    expect(page.locator(".finding pre").first).to_be_visible()
    assert (violations(page), wider_than_the_screen(page)) == ([], 0)


def test_a_team_finds_its_findings_and_copies_a_whole_box(reader: Visitor) -> None:
    page = reader.opened("/risks", viewport=PHONE)
    page.get_by_label("Name or owner").fill("team-16")
    page.get_by_role("button", name="Filter").click()
    page.wait_for_url("**/risks?rule=&target=team-16")
    assert page.locator(".finding[open]").count() == page.locator(".finding").count() == 3
    page.locator("pre").first.select_text()
    assert yaml.safe_load(page.evaluate("getSelection().toString()")) == PATCH


@pytest.mark.parametrize("has_clipboard", [True, False], ids=["localhost", "plain HTTP"])
def test_a_button_copies_its_own_patch(reader: Visitor, has_clipboard: bool) -> None:
    page = reader.opened("/risks?target=team-16", permissions=["clipboard-read", "clipboard-write"])
    page.evaluate("navigator.clipboard.writeText('')")
    page.evaluate("window.clipboard = navigator.clipboard")
    if not has_clipboard:
        page.evaluate("Object.defineProperty(navigator, 'clipboard', {value: undefined})")
    page.get_by_role("button", name="Copy").nth(1).click()
    page.get_by_role("button", name="Copied").wait_for()
    assert yaml.safe_load(page.evaluate("clipboard.readText()")) == PATCH


def test_no_copy_button_shows_without_javascript(reader: Visitor) -> None:
    page = reader.opened("/risks?target=team-16", java_script_enabled=False)
    expect(page.locator("pre").first).to_be_visible()
    assert page.get_by_role("button", name="Copy").count() == 0
