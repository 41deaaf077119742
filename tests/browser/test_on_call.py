"""Somebody on call asks whether it was chaosd, and what it does next."""

import re
from collections.abc import Iterator
from datetime import timedelta

import pytest
from playwright.sync_api import Page, expect

from chaosd.cli.sandbox import Stage
from tests.browser.stages import annotated, asked, staged
from tests.browser.visit import DESKTOP, PATIENCE, PHONE, Visitor, still, visiting
from tests.daemon.served import served
from tests.support.waiting import until

_TWO_POLICIES = """
dryRun: false
pauseAfterOutage: 0s
windows:
  allow: always
  deny: [{name: lunch, weekly: {days: Mon-Sun, from: "14:00", to: "14:02"}}]
limits: {perHour: 100, perDay: 1000, concurrent: 2}
policies:
  - name: web
    target: pod
    action: evict
    schedule: {every: 30s}
    select: {namespaces: [shop], names: "^web$", minAge: 10s}
  - name: reports
    target: pod
    action: evict
    schedule: {every: 30s}
    select: {namespaces: [billing], names: "^reports$", minReplicas: 1, minAge: 10s}
"""


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Stage]:
    """Slower than the shared demo, in which a busy machine can make one policy miss every turn."""
    file = tmp_path_factory.mktemp("on-call") / "chaosd.yaml"
    file.write_text(_TWO_POLICIES)
    with staged(file, speed=3) as stage:
        first_kill(stage, "shop/Deployment/web")
        yield stage


def ask(page: Page, target: str, at: str = "") -> str:
    """Fill in the form, and return the answer."""
    page.goto("/why")
    page.get_by_role("searchbox").fill(target)
    page.locator("#at").fill(at)
    page.get_by_role("button", name="Ask").click()
    page.wait_for_url("**/why?target=*")
    return page.locator("main").inner_text()


def first_kill(stage: Stage, workload: str) -> dict:
    """Wait for a kill of a workload, and return the oldest."""

    def list_kills() -> list[dict]:
        return asked(stage, f"history?target={workload}")["kills"] if stage.context.current else []

    return until(list_kills, "a kill", 170)[-1]


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("deployment/cart", "shop/StatefulSet/cart"),
        ("default/web", "shop/Deployment/web"),
        ("billing/report", "billing/Deployment/reports"),
    ],
)
def test_an_unknown_name_leads_to_the_one_that_was_meant(
    visitor: Visitor, typed: str, meant: str
) -> None:
    page = visitor.tab()
    answer = ask(page, typed)
    assert "is unknown" in answer
    assert "did not touch" not in answer
    assert visitor.expected("404")
    page.get_by_role("link", name=meant, exact=True).click()
    expect(page.get_by_role("heading", name=meant)).to_be_visible(timeout=PATIENCE)


def test_the_name_of_a_killed_pod_leads_to_its_kill(visitor: Visitor, shop: Stage) -> None:
    kill = first_kill(shop, "shop/Deployment/web")
    pod = kill["victim"].partition("/")[2]
    until(lambda: ("shop", pod) not in shop.cluster.keys("pods"), "the end of the pod")
    page = visitor.tab()
    for typed in (kill["victim"], pod, f"pod/{pod}"):
        assert "chaosd hit" in ask(page, typed)
        assert page.locator(f"a[href$='kills/{kill['id']}']").count() == 1
        assert page.get_by_role("heading", name="shop/Deployment/web").is_visible()
    assert kill["victim"] in ask(page, kill["victim"][:-2])
    visitor.expected("404")


def test_a_workload_that_fell_with_a_victim_leads_to_that_kill(
    visitor: Visitor, shop: Stage
) -> None:
    kill = first_kill(shop, "billing/Deployment/statements")
    page = visitor.tab()
    assert "had trouble during" in ask(page, "billing/statements")
    assert page.locator(f"a[href$='kills/{kill['id']}']").count() == 1


def test_a_time_may_be_short_or_a_date(visitor: Visitor, shop: Stage) -> None:
    page = visitor.tab()
    assert "between" in ask(page, "shop", "9:05")
    assert "chaosd hit shop" in ask(page, "shop", f"{shop.clock.now():%F}")


def test_an_open_kill_gives_no_clear_no_about_another_workload(browser, tmp_path) -> None:
    with served(tmp_path) as shop, visiting(browser, shop.address) as guest:
        shop.ready()
        (kill,) = shop.until(lambda: shop.json("history")["kills"], "a kill")
        page = guest.tab()
        answer = ask(page, "shop/other", "now")
        assert ("is not over" in answer, "did not touch" in answer) == (True, False)
        page.get_by_role("link", name="The nearest kill").click()
        page.wait_for_url(f"**/kills/{kill['id']}")


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("search", "shop/Deployment/search"),
        ("node-1", "Node/node-1"),
        *((name, "shop/StatefulSet/cart") for name in ("cart", "Shop/Cart", "cart -n shop")),
    ],
)
def test_a_name_is_taken_as_people_type_it(visitor: Visitor, typed: str, meant: str) -> None:
    page = visitor.tab()
    assert "is unknown" not in ask(page, typed)
    assert page.get_by_role("heading", name=meant, exact=True).is_visible()


@pytest.mark.parametrize("viewport", [DESKTOP, PHONE], ids=["desktop", "phone"])
def test_the_overview_leads_to_all_kills_and_their_times_can_be_pasted(
    visitor: Visitor, viewport: dict[str, int]
) -> None:
    page = visitor.opened("/", viewport=viewport, java_script_enabled=False)
    page.get_by_role("link", name="All kills", exact=True).click()
    row = page.get_by_role("table", name="What chaosd did").locator("tbody tr").last
    link = row.get_by_role("link").get_attribute("href")
    assert "chaosd hit something" in ask(page, "", row.locator("[data-label=When]").inner_text())
    assert page.locator("html").evaluate("it => it.scrollWidth <= it.clientWidth")
    page.goto(link)
    page.get_by_role("link", name="its status and fixes").click()
    page.wait_for_url(re.compile(r"/workloads\?target="))


def test_an_ambiguous_date_is_explained_and_stays_in_its_field(visitor: Visitor) -> None:
    page = visitor.tab()
    assert "may be March 2 or February 3" in ask(page, "", "03/02/2026")
    assert page.get_by_label("When").input_value() == "03/02/2026"
    assert visitor.expected("422")


def test_workloads_are_filtered_by_a_name_alone(visitor: Visitor) -> None:
    page = visitor.opened("/workloads")
    page.get_by_label("Namespace or workload").fill("web")
    page.get_by_role("button", name="Filter").click()
    page.wait_for_url("**target=web")
    text = page.locator("main").inner_text()
    assert ("shop/Deployment/web" in text, "shop/Deployment/api" in text) == (True, False)


def test_questions_at_the_same_time_wait_for_each_other(visitor: Visitor) -> None:
    """As after a double click, whose first request is still being answered."""
    page = visitor.opened("/why")
    twice = "url => Promise.all([url, url, url].map(it => fetch(it).then(one => one.status)))"
    assert page.evaluate(twice, "/why?target=shop/Deployment/web") == [200, 200, 200]


def test_selected_text_stays_selected_while_the_page_goes_on(visitor: Visitor) -> None:
    page = still(visitor.tab())
    page.goto("/")
    page.locator("#last-h").select_text()
    selected = page.evaluate("getSelection().toString()")
    before = page.locator("#last").inner_text()

    def has_changed() -> bool:
        page.clock.run_for(timedelta(seconds=5) // timedelta(milliseconds=1))
        return page.locator("#last").inner_text() != before

    until(has_changed, "newer kills", 60)
    assert page.evaluate("getSelection().toString()") == selected != ""


@pytest.mark.parametrize(
    ("path", "json"),
    [
        ("/", "status"),
        ("/policies", "policies"),
        ("/risks", "risks"),
        ("/calendar?policy=web", r"windows\?from=.*&policy=web"),
        ("/workloads?target=shop", r"workloads\?target=shop"),
        ("/why?target=shop&at=9:05", r"history\?target=shop&at=9%3A05"),
    ],
)
def test_as_json_leads_to_what_the_page_shows(visitor: Visitor, path: str, json: str) -> None:
    page = visitor.opened(path, java_script_enabled=False)
    link = page.get_by_role("link", name="As JSON", exact=True).get_attribute("href")
    assert re.fullmatch(rf"\./api/v1/{json}", link)
    assert page.request.get(link.removeprefix(".")).ok


def test_the_calendar_has_the_name_and_hours_of_a_blackout(visitor: Visitor) -> None:
    page = visitor.opened("/calendar", java_script_enabled=False)
    row = page.get_by_role("table", name="Blackouts").get_by_role("row", name="lunch")
    assert "14:00-14:02" in row.inner_text()
    assert "open 23.9 h, blackout lunch 14:00-14:02" in page.locator(".today").get_attribute(
        "title"
    )


def test_a_halt_and_the_last_kill_come_first(own: Visitor, stage: Stage) -> None:
    annotated(stage, {"chaosd.io/halt": "smoke in the cellar"})
    until(lambda: asked(stage, "status")["halts"], "the halt")
    page = own.opened("/", java_script_enabled=False)
    halt, last, *_ = page.locator("#because > *").all_inner_texts()
    assert halt.startswith("chaosd is halted")
    assert "smoke in the cellar" in halt
    assert last.startswith("Last kill: ")
    assert page.locator("#next tbody tr").count() == 0
    assert "None while chaosd is halted" in page.locator("#next").inner_text()


_REBOOTS = """
dryRun: false
pauseAfterOutage: 0s
windows: {allow: always}
helper: {namespace: chaosd-helper, image: "sandbox/chaosd@sha256:%s"}
policies:
  - name: reboot
    target: node
    action: reboot
    schedule: {every: 1m}
    select: {minAge: 10s, nodes: pool=spot}
    node: {pool: pool, minNodes: 2}
    deadline: 5m
""" % ("1" * 64)


def test_a_reboot_has_its_steps_in_order_and_each_workloads_fate(browser, tmp_path) -> None:
    file = tmp_path / "reboots.yaml"
    file.write_text(_REBOOTS)
    with (
        staged(file, scenario="nodes", speed=5) as stage,
        visiting(browser, stage.address) as guest,
    ):
        page = guest.tab()
        kill = first_kill(stage, "")
        assert kill["account"]["title"].endswith(", reboot")
        page.goto(f"/kills/{kill['id']}")
        expect(page.get_by_text("Taint removed")).to_be_visible(timeout=3 * PATIENCE)
        expect(page.locator("#timeline").get_by_text("Recovered", exact=True)).to_be_visible(
            timeout=PATIENCE
        )
        steps = ["Told to reboot", "Node went down", "Node Ready again", "Recovered"]
        labels = page.locator("#timeline .what").all_inner_texts()
        assert [label for label in labels if label in steps] == steps
        fates = page.get_by_role("table", name="Workloads on this node")
        assert "1 pod evicted" in fates.get_by_role("row", name="Deployment").first.inner_text()
        daemons = fates.get_by_role("row", name="logging/DaemonSet/agent")
        assert "went down with the node" in daemons.inner_text()
