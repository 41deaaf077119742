"""The matrix of workloads, filtered without JavaScript."""

from chaosd.cli.sandbox import Stage
from tests.browser.stages import annotated
from tests.browser.visit import PHONE, Visitor
from tests.support.waiting import until


def test_a_team_finds_its_rows_and_their_kills(visitor: Visitor) -> None:
    """The form leads to an address that can be bookmarked, and a cell to its kill."""
    page = visitor.opened("/workloads?show=tested", java_script_enabled=False, viewport=PHONE)
    page.get_by_label("Owner").select_option("shop")
    page.get_by_role("button", name="Filter").press("Enter")
    page.wait_for_url("**/workloads?owner=shop&show=tested&target=")
    matrix = page.get_by_role("table", name="Workloads, worst first")
    names = matrix.get_by_role("rowheader").all_inner_texts()
    assert {name.partition("/")[0] for name in names} == {"shop"}
    matrix.get_by_role("cell").get_by_role("link").first.click()
    page.wait_for_url("**/kills/*")
    assert "shop/" in page.get_by_role("main").inner_text()


def test_each_count_leads_to_its_rows_and_their_json(own: Visitor, stage: Stage) -> None:
    """A halt keeps the counts as they are, once the open kills have ended."""
    until(stage.scan_for_risks, "a scan")
    annotated(stage, {"chaosd.io/halt": "counting"})
    page = own.opened("/workloads", java_script_enabled=False)

    def list_differences() -> list[str]:
        page.goto("/workloads")
        links = page.locator("main a[href^='workloads']:not([href*='#'])").all()
        counts = {link.get_attribute("href"): link.inner_text().split()[0] for link in links}
        counts = {address: int(count) for address, count in counts.items() if count.isdigit()}
        assert {"workloads", "workloads?show=untested", "workloads?group=risks"} <= counts.keys()
        differences = []
        for address, count in counts.items():
            page.goto(f"/{address}")
            rows = page.locator(".matrix tbody tr").count()
            link = page.get_by_role("link", name="As JSON", exact=True).get_attribute("href")
            in_json = page.request.get(f"/{link}").json()
            listed = len(in_json["workloads"]) if "?" in address else in_json["services"]
            if not count == rows == listed:
                differences.append(f"{address}: {count}, {rows} rows, {listed} in JSON")
        return differences

    until(lambda: not list_differences(), list_differences, 120)


def test_choosing_an_owner_keeps_the_group(visitor: Visitor) -> None:
    page = visitor.opened("/workloads?group=evict.untested", java_script_enabled=False)
    page.get_by_label("Owner").select_option("shop")
    page.get_by_role("button", name="Filter").click()
    page.wait_for_url("**/workloads?owner=shop&show=&target=&group=evict.untested")
