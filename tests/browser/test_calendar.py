"""The calendar and the page of one policy, as a visitor gets to them."""

import re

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
