"""The page and the log call a kill survived only if the workload kept serving."""

import io
import json
import logging

import pytest

from chaosd.evidence.fleet.report import Running, judge_workloads
from chaosd.history.records import Kill
from chaosd.ledger.ledger import UNKNOWN, Intent
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, Weakness
from chaosd.ledger.traffic import Counted
from chaosd.outputs.logs.log import configure
from chaosd.outputs.logs.reporter import Reporter
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.outputs.pages.matrix import Selection, lay_out
from chaosd.outputs.status import KillView
from tests.daemon.reading import Page
from tests.history.kills import START, over
from tests.ledger.ledgers import WEB, changed
from tests.outputs.rendering import home, shown

KEPT = ServiceCheck(Served.YES, "web", Method.PATH, 140)
DOWN = ServiceCheck(Served.NO, "web", Method.PATH, 240, 198, 19.8)
CASES = [
    (Shown(checks={WEB: KEPT}), "good", "requests for ", "None of 140 test requests failed"),
    (
        Shown(checks={WEB: ServiceCheck(Served.NO_SERVICE)}),
        "none",
        "no Service to check",
        "It has no Service",
    ),
    (
        Shown(checks={WEB: DOWN}),
        "bad",
        "198 of 240 test requests to Service web failed, over 20 s",
        "198 of 240 test requests failed, over 20 s",
    ),
    (
        Shown((Weakness("noReadyEndpoint", "for 20 s"),)),
        "bad",
        "its Service had no serving pod",
        "Its Service had no serving pod",
    ),
    (Shown(), "none", "serving not measured", "chaosd can't tell whether it kept serving"),
    (
        Shown(checks={WEB: ServiceCheck(why="<b>off</b>")}),
        "none",
        "not measured: <b>off</b>",
        "whether it kept serving: <b>off</b>",
    ),
]


def recovered(what_it_showed: Shown) -> Intent:
    return changed(over(START), shown=what_it_showed)


def dots(page: Page) -> list[str]:
    classes = (span.get("class") or "" for span in page.all("span"))
    return [name.removeprefix("mark mark-") for name in classes if name.startswith("mark ")]


@pytest.mark.parametrize(("what_it_showed", "dot", "in_matrix", "cost"), CASES)
def test_only_a_survival_is_green(
    what_it_showed: Shown, dot: str, in_matrix: str, cost: str
) -> None:
    intent = recovered(what_it_showed)
    kill = Kill.of(intent)
    assert kill is not None
    evidence = judge_workloads(Running({WEB: UNKNOWN}), [kill], START)
    matrix = lay_out(evidence, Selection())
    workloads = shown("workloads.html", START, matrix=matrix)
    for page, words in ((home(KillView.of(intent)), cost), (workloads, in_matrix)):
        assert dots(page) == [dot]
        assert words in page.words
        assert "users" not in page.words.replace("a page that users request", "")


@pytest.mark.parametrize(
    ("check", "served", "level"), [(KEPT, "yes", "info"), (DOWN, "no", "warning")]
)
def test_the_log_has_the_service_check(check: ServiceCheck, served: str, level: str) -> None:
    stream = io.StringIO()
    logger = configure(lambda: START, stream=stream, root=logging.Logger("root"))  # noqa: LOG001
    reporter = Reporter(Metrics("test"), logger, lambda: START)
    reporter.stepped(recovered(Shown(checks={WEB: check})), "showed")
    line = json.loads(stream.getvalue())
    assert (line["event"], line["served"], line["level"]) == ("showed", served, level)
    assert f"{check.failed or 'none'} of {check.tries} " in line["serving"]


def test_the_log_says_whether_it_served_once_real_traffic_is_counted() -> None:
    stream = io.StringIO()
    logger = configure(lambda: START, stream=stream, root=logging.Logger("root"))  # noqa: LOG001
    reporter = Reporter(Metrics("test"), logger, lambda: START)
    for counted in (Counted(due=330), Counted()):
        reporter.stepped(recovered(Shown(checks={WEB: KEPT}, traffic={WEB: counted})), "showed")
    waiting, final = map(json.loads, stream.getvalue().splitlines())
    assert (waiting.get("served"), final["served"]) == (None, "yes")
    assert waiting["serving"] == final["serving"]
