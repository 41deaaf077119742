"""Without JavaScript the page is complete, as of when it was loaded."""

import pytest

from tests.browser.visit import VIEWS, Visitor, still

_SENT = """
  text => new DOMParser().parseFromString(text, "text/html").getElementById("main").innerHTML
    // The calendar's script only takes days out of the order of the Tab key.
    === document.getElementById("main").innerHTML.replaceAll('tabindex="-1"', 'tabindex="0"')
"""


@pytest.mark.parametrize("view", VIEWS)
def test_the_content_is_the_same_without_javascript(visitor: Visitor, view: str) -> None:
    """What it shows at first is what was sent, and what was sent is seen without it."""
    page = still(visitor.tab())
    sent = page.goto(view)
    assert sent
    assert page.evaluate(_SENT, sent.text())
    plain = visitor.opened(view, java_script_enabled=False)
    assert plain.get_by_role("heading", level=1).is_visible()
    assert not plain.locator("main [hidden]").count()


def test_the_home_page_works_without_javascript(visitor: Visitor) -> None:
    """Whether anything can be killed, how to stop it, what comes, and what was done."""
    page = visitor.opened("/", java_script_enabled=False)
    now = page.get_by_role("region", name="Now", exact=True)
    assert "can be killed now" in now.inner_text()
    assert "chaosd halt" in now.inner_text()
    assert page.get_by_role("table", name="Next kills").get_by_role("row").count() > 1
    assert page.get_by_role("table", name="Last kills").get_by_role("row").count() > 1
    assert "As of 20" in page.get_by_role("contentinfo").inner_text()


def test_the_search_is_a_form(visitor: Visitor) -> None:
    """It asks by GET, so that its answer has an address to pass on."""
    page = visitor.opened("/", java_script_enabled=False)
    page.get_by_role("searchbox").fill("shop/Deployment/search")
    page.get_by_role("button", name="Ask").click()
    page.wait_for_url("**/why?*")
    assert page.url.endswith("/why?target=shop%2FDeployment%2Fsearch")
    assert "disruption budget" in page.get_by_role("main").inner_text()
