"""The calendar and the page of one policy, as a visitor gets to them."""

import re

from playwright.sync_api import expect

from tests.browser.page_checks import violations, wider_than_the_screen
from tests.browser.visit import PHONE, Visitor


def test_the_calendar_has_todays_kills_and_claims_nothing_of_earlier_days(visitor: Visitor) -> None:
    page = visitor.opened("/", java_script_enabled=False)
    page.get_by_role("navigation", name="Pages").get_by_role("link", name="Calendar").click()
    page.wait_for_url("**/calendar")
    assert page.locator(".month").count() == 12
    assert page.get_by_role("cell", name=re.compile(r"at least \d+ kill")).count() == 1
    last_month = page.locator(".month").first
    assert last_month.get_by_role("cell", name="kills not known").count() >= 28
    assert "the history begins" in page.get_by_role("list", name="Incomplete records").inner_text()


def test_another_year_keeps_the_policy(visitor: Visitor) -> None:
    page = visitor.opened("/calendar?from=2030-01", java_script_enabled=False)
    page.get_by_label("Policy", exact=True).select_option("team")
    page.get_by_role("button", name="Show").click()
    page.wait_for_url("**/calendar?policy=team&from=2030-01")
    page.get_by_role("link", name="A year later").click()
    page.wait_for_url("**/calendar?from=2031-01&policy=team")
    assert page.get_by_role("table", name="December 2031").is_visible()


def test_a_policy_has_a_page_of_its_own(visitor: Visitor) -> None:
    page = visitor.opened("/policies", viewport=PHONE, color_scheme="dark")
    page.get_by_role("link", name="web", exact=True).click()
    page.wait_for_url("**/policies/web")
    assert page.get_by_role("heading", name="Policy web").is_visible()
    assert set(page.locator("td[data-label=Policy] a").all_inner_texts()) == {"web"}
    assert violations(page) == []
    assert wider_than_the_screen(page) <= 0


def test_the_keyboard_shows_a_days_details(visitor: Visitor) -> None:
    """Tab moves between months, and the arrows between days."""
    page = visitor.opened("/calendar?from=2030-01", viewport=PHONE, reduced_motion="reduce")
    page.get_by_role("link", name="A year later").focus()
    for key in ("Tab", "Tab", "ArrowDown", "ArrowRight"):
        page.keyboard.press(key)
    day = page.get_by_role("table", name="February 2030").locator("td:focus")
    assert day.locator(".date").inner_text() == "9"
    details = day.locator(".vh")
    assert "open" in details.inner_text()
    expect(details).to_be_in_viewport(ratio=1)
    assert details.evaluate("one => one.offsetWidth") > 200
    assert wider_than_the_screen(page) <= 0


def test_a_tap_shows_a_days_details_without_javascript(visitor: Visitor) -> None:
    page = visitor.opened("/calendar", viewport=PHONE, java_script_enabled=False, has_touch=True)
    page.locator(".today").tap()
    box = page.locator(".today .vh").bounding_box()
    assert box
    assert box["width"] > 200
