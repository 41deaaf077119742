"""The matrix of workloads, filtered without JavaScript."""

from tests.browser.visit import PHONE, Visitor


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
