"""A process that doesn't lead says "unknown" where it can't see what the leader does."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from chaosd.sandbox.faults import Rule
from tests.daemon.links import crawl
from tests.daemon.reading import Page
from tests.daemon.served import FILE, Served, served

PAGES = ("/", "/policies", "/policies/web", "/calendar", "/why?target=shop/web", "/workloads")
DENIALS = (
    *("Nothing can be killed", "can't kill", "None until", "None while", "Nothing is under way"),
    *("No leader", "nothing is killed", "did not touch", "No kill is on record for the last"),
    "Can't kill now",
)


@pytest.fixture
def standby(tmp_path: Path) -> Iterator[Served]:
    """Beside a leader that has killed, and may kill again."""
    with served(tmp_path, FILE.replace("perDay: 2", "perDay: 9")) as leader:
        leader.until(lambda: leader.site.intents(verdict="recovered"), "a kill")
        for _ in range(10):  # until the Lease has its next attempt
            leader.pass_second()
        with leader.another("standby") as other:
            yield other


def list_denials(daemon: Served) -> list[tuple[str, str]]:
    texts = {path: Page(daemon.html(path)).words for path in PAGES}
    texts["curl"] = daemon.get("/").text
    return [(path, denial) for path, text in texts.items() for denial in DENIALS if denial in text]


def test_a_standby_does_not_say_that_no_kill_is_planned(standby: Served) -> None:
    standby.ready()
    pages, broken = crawl(standby)
    assert broken == []
    assert "Pods can be killed now" in pages["/"].words
    for path in ("/", "/policies/web"):
        assert "None until" not in pages[path].words
        assert "Not known for policy web" in pages[path].words
        assert "Its next attempt is at" in pages[path].words


@pytest.mark.parametrize("has_started", [False, True])
def test_without_the_api_server_it_denies_nothing(standby: Served, has_started: bool) -> None:
    if has_started:
        standby.ready()
    standby.site.api.faults.add(Rule("status", status=503))
    standby.pass_second()
    standby.until(lambda: standby.json("status")["ledgerProblem"])
    assert standby.json("status")["canKill"] is None
    assert "Unknown whether anything can be killed now" in standby.html("/")
    assert list_denials(standby) == []


def test_an_error_in_its_own_file_says_nothing_of_the_leader(standby: Served) -> None:
    standby.ready()
    standby.site.write(FILE.replace("every: 40s", "every: soon"))
    standby.daemon.context.reload()
    standby.daemon.process.steps["lead"]()
    assert standby.json("status")["canKill"] is None
    assert {denial for _, denial in list_denials(standby)} <= {"Nothing is under way"}
