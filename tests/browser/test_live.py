"""An open page updates itself, and keeps the focus, input and scroll position."""

from typing import Any

import pytest
from playwright.sync_api import Page

from chaosd.cli.sandbox import Stage
from chaosd.daemon.web import serve
from tests.browser.page_checks import violations
from tests.browser.stages import annotated
from tests.browser.visit import Visitor, still
from tests.support.waiting import until

HEADLINE = "() => document.querySelector('h1').textContent"
_REFRESH_MS = 5_000
_FOOTER = "document.getElementById('live').firstChild"
"""A text node that every refresh replaces."""
_WATCH_THE_HEADLINE = """
  () => {
    window.heard = [];
    new MutationObserver(() => window.heard.push(document.querySelector("h1").textContent))
      .observe(document.getElementById("headline"),
               {subtree: true, childList: true, characterData: true});
  }
"""


def newest(page: Page) -> str:
    """When the newest kill was, as the page says."""
    result = page.locator("#last tbody time").first.get_attribute("datetime")
    assert result
    return result


def open_paused(visitor: Visitor, **options: Any) -> Page:
    """Open the home page with its clock stopped, so that only :func:`refresh` updates it."""
    page = still(visitor.tab(**options))
    page.goto("/")
    return page


def refresh(page: Page) -> None:
    """Let the page's timer go off, and wait until it has handled the answer or the failure."""
    page.evaluate(f"window.footer = {_FOOTER}")
    page.clock.run_for(_REFRESH_MS)
    page.wait_for_function(f"() => window.footer !== {_FOOTER}")


def refresh_until(page: Page, condition: str, arg: object = None) -> None:
    """Refresh the page until a JavaScript function of ``arg`` returns true."""

    def is_met() -> bool:
        refresh(page)
        return bool(page.evaluate(condition, arg))

    until(is_met, condition, 150)


def updated(page: Page, times: int = 1) -> None:
    """Refresh until the page has shown a newer state so many times."""
    for _ in range(times):
        before = page.locator("#live").inner_text()
        refresh_until(
            page, "before => document.getElementById('live').innerText !== before", before
        )


def test_a_kill_appears_by_itself(visitor: Visitor) -> None:
    """A new row, without the page being loaded again."""
    page = visitor.opened("/")
    page.evaluate("window.stayed = true")
    before = newest(page)
    page.wait_for_function(
        "before => document.querySelector('#last tbody time').dateTime > before", arg=before
    )
    assert page.evaluate("window.stayed")
    assert newest(page) > before


def test_a_refresh_keeps_typed_text(visitor: Visitor) -> None:
    """Text, cursor and focus."""
    page = open_paused(visitor)
    field = page.get_by_role("searchbox")
    field.focus()
    page.keyboard.type("shop/Deployment/web")
    page.keyboard.press("Home")
    updated(page, 2)
    page.keyboard.type("my")
    assert field.input_value() == "myshop/Deployment/web"


@pytest.mark.parametrize("column", [0, 1], ids=["its own link", "a link that all rows have"])
def test_the_focus_stays_with_a_kill_that_a_new_one_pushes_down(
    visitor: Visitor, column: int
) -> None:
    page = open_paused(visitor)
    page.locator("#last tbody tr").first.locator("a").nth(column).focus()
    focused = "(it => [it.href, it.closest('tr').cells[0].innerText])(document.activeElement)"
    before = page.evaluate(focused)
    refresh_until(
        page, "before => document.querySelector('#last tbody time').dateTime > before", newest(page)
    )
    assert page.evaluate(focused) == before


def test_a_refresh_keeps_the_scroll_position(visitor: Visitor) -> None:
    """Parts above grow and shrink by rows; what is on the screen does not move."""
    page = open_paused(visitor, viewport={"width": 1280, "height": 500}, reduced_motion="reduce")
    page.locator("#policies").evaluate("one => one.scrollIntoView()")
    page.evaluate("window.scrollBy(0, -20)")
    place = "document.getElementById('policies').getBoundingClientRect().top"
    where = page.evaluate(place)
    height = "document.getElementById('policies').offsetTop"
    before = page.evaluate(height)
    # Only while a kill recovers there is a row more, and the page looks now and then.
    refresh_until(page, f"before => {height} !== before", before)
    assert page.evaluate(place) == pytest.approx(where, abs=2)


def test_a_wide_table_stays_scrolled(visitor: Visitor) -> None:
    """With names too long for the screen, what was scrolled sideways stays so."""
    page = open_paused(visitor, bypass_csp=True)
    page.add_style_tag(content=".scroll table { width: 200vw }")
    page.evaluate("document.querySelector('#last .scroll').scrollLeft = 60")
    page.evaluate("window.old = document.querySelector('#last tbody tr')")
    refresh_until(page, "() => !window.old.isConnected")
    assert page.evaluate("document.querySelector('#last .scroll').scrollLeft") == 60


def test_the_headline_is_read_out_when_it_changes(own: Visitor, stage: Stage) -> None:
    """And by kubectl alone it changes: a halt by an annotation is in the banner, with its reason.
    What stays the same is not said again at every check."""
    annotated(stage, {"chaosd.io/halt": "a drill"})
    page = open_paused(own)
    refresh_until(page, f"{HEADLINE} === 'Nothing can be killed now'")
    page.evaluate(_WATCH_THE_HEADLINE)
    updated(page, 2)
    assert page.evaluate("window.heard") == []
    annotated(stage, {"chaosd.io/halt": None})
    refresh_until(page, f"{HEADLINE}.startsWith('Pods can')")
    annotated(stage, {"chaosd.io/halt": "smoke in the cellar"})
    refresh_until(page, f"{HEADLINE}.startsWith('Nothing')")
    # The demo's blackout window has the same headline, so the halt may come a refresh later.
    refresh_until(page, "() => document.body.innerText.includes('smoke in the cellar')")
    now = page.get_by_role("region", name="Now", exact=True)
    now.get_by_text("smoke in the cellar").first.wait_for()
    heard = page.evaluate("window.heard")
    assert heard == list(dict.fromkeys(heard))
    assert page.locator("#headline").get_attribute("aria-live") == "polite"


def test_a_hidden_tab_sends_no_requests(visitor: Visitor) -> None:
    """In the background no timer goes off; in front again, it looks at once."""
    page = still(visitor.tab())
    page.goto("/")
    asked: list[str] = []
    page.on("request", lambda request: asked.append(request.url))
    hidden = (
        "() => {Object.defineProperty(document, 'hidden', {get: () => %s, configurable: true});"
    )
    tell = "document.dispatchEvent(new Event('visibilitychange'));}"
    page.evaluate(hidden % "true" + tell)
    page.clock.run_for(600_000)
    assert [request for request in asked if "/static/" not in request] == []
    with page.expect_response("**/"):
        page.evaluate(hidden % "false" + tell)
    page.get_by_text("Updated as it happens").wait_for()


def test_a_daemon_that_is_gone_and_comes_back(own: Visitor, stage: Stage) -> None:
    """Nobody takes an old page for the truth: it says so in sight, and until when it was right."""
    page = open_paused(own)
    updated(page)
    port = int(stage.address.rpartition(":")[2])
    stage.process.stop_serving()
    refresh(page)
    alert = page.get_by_role("alert")
    alert.get_by_text("does not answer").wait_for()
    assert "As of" in alert.inner_text()
    due = page.locator("#because .due").all_inner_texts()
    assert all(text.startswith("The next attempt was due then") for text in due)
    page.clock.resume()  # axe needs timers
    assert violations(page) == []
    assert page.locator(".banner-calm, .banner-live").count() == 0
    page.keyboard.press("End")
    assert alert.evaluate("one => one.getBoundingClientRect().top >= 0")
    assert own.expected("ERR_CONNECTION|ERR_EMPTY|Failed to load")
    pages = stage.process.answers(stage.metrics)
    stage.process.http.append(serve(pages, "127.0.0.1", port))
    alert.wait_for(state="hidden")
    assert page.locator(".banner-old").count() == 0
    own.expected("ERR_CONNECTION|ERR_EMPTY|Failed to load")
