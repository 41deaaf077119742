"""The report lists a suspect after one kill, as text and as a page."""

import pytest

from chaosd.outputs.pages.matrix import Selection, lay_out
from chaosd.outputs.pages.page import text
from tests.evidence.suspects import CART, HEALTH, PAGE, evict, report_on
from tests.ledger.ledgers import WEB
from tests.outputs.rendering import shown


@pytest.mark.parametrize("check", [HEALTH, PAGE], ids=["health check", "page"])
@pytest.mark.parametrize("is_strike", [False, True], ids=["flapping", "long calm"])
def test_text_and_page_say_whose_errors_came_in_how_many_kills(check, is_strike):
    evidence = report_on(evict(0, 48, check, is_strike=is_strike))
    printed = text("report.txt", evidence.now, "UTC", {"evidence": evidence})
    matrix = lay_out(evidence, Selection(group="suspects"))
    page = shown("workloads.html", evidence.now, matrix=matrix)
    assert [entry.workload for entry in matrix.matching] == [WEB]
    for words in (printed, " ".join(words for *_, words in page.contents)):
        assert "1 in whose evictions other Services had errors" in words
        assert "In 1 of 1 eviction, users of other Services got 48 errors." in words
        assert f"{CART} had 48 of them" in words
        assert "only known to become Ready" not in words
