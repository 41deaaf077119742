"""The pages about past kills: during a kill, after a restart, on a standby, and days later."""

import re
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path

import pytest
from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.ledger.shown import Shown
from chaosd.measure.aftermath.watch import Aftermath
from chaosd.sandbox.access import Denial
from tests.daemon.reading import Page
from tests.daemon.served import FILE, Served, served, shop
from tests.evidence.findings import drops
from tests.history.kills import over
from tests.support import scenarios

pytestmark = pytest.mark.realtime

ONE_KILL = FILE[: FILE.index("  - name: slow")].replace("perDay: 2", "perDay: 1")


def fill(cluster) -> None:
    """The shop, and a namespace that hasn't opted in, so chaosd doesn't watch it."""
    shop(cluster)
    scenarios.deployment(cluster, "legacy", "ftp", 1)


def watch_other_workloads(daemon: Served) -> None:
    """Add the loop that does so. It reads before a kill without a thread."""
    context, process = daemon.daemon.context, daemon.daemon.process
    aftermath = Aftermath(context, ClusterClient(daemon.daemon.connection.api), lambda do: do())
    context.instruments.bystanders = aftermath
    process.steps = {**process.steps, "aftermath": aftermath.step}


@pytest.fixture
def leader(tmp_path: Path) -> Iterator[Served]:
    """A daemon whose only kill has just begun. Until then, all pods were calm."""
    with served(tmp_path, ONE_KILL, fill=fill, started=False) as result:
        watch_other_workloads(result)
        result.clock.advance(120)
        result.ready()
        result.until(lambda: result.json("kills")["kills"], "a kill")
        yield result


def words(daemon: Served, path: str = "/why", **query: str) -> str:
    page = Page(daemon.html(path, **query))
    assert page.wrong == []
    return page.words


def finish(leader: Served) -> dict:
    """Let the kill end, and the other workloads be compared."""

    def is_over() -> bool:
        outcomes = leader.daemon.context.current.ledger.outcomes.values()
        return any(intent.shown.bystanders for intent in outcomes)

    leader.until(is_over, "the end of the kill")
    return leader.json("history")["kills"][0]


def test_only_what_was_watched_to_the_end_was_not_touched(leader: Served) -> None:
    answer = words(leader, target="other", since="1s")
    assert "is not over, and may be affecting shop/Deployment/other" in answer
    assert "did not touch" not in answer
    began = finish(leader)["at"]
    assert "did not touch shop/Deployment/other" in words(leader, target="other", since=began)
    answer = words(leader, target="ftp", since=began)
    assert "may not have watched legacy/Deployment/ftp" in answer
    assert "did not touch" not in answer


def test_a_standby_answers_as_the_leader_does(leader: Served) -> None:
    with leader.another("standby") as standby:
        standby.pass_second()
        assert standby.json("status")["leader"]["here"] is False
        assert "is not over" in words(standby, target="other", at="now")
        kill = finish(leader)
        standby.pass_second()
        for query in ({}, {"at": "today"}, {"target": kill["victim"]}, {"target": "other"}):
            assert standby.json("history", **query) == leader.json("history", **query)
            assert words(standby, **query).startswith(words(leader, **query)[:500])
        assert "Last kill" in words(standby, "/")


def test_after_a_restart_the_unwatched_kill_gives_no_clear_no(leader: Served) -> None:
    with leader.another("restarted") as restarted:
        watch_other_workloads(restarted)
        restarted.until(lambda: (restarted.json("status")["leader"] or {}).get("here"), "the lead")
        kill = finish(restarted)
        assert f"chaosd hit {kill['victim']}" in words(restarted, target=kill["victim"])
        answer = words(restarted, target="other", since=kill["at"])
        assert ("may not have watched" in answer, "did not touch" in answer) == (True, False)


def test_a_kill_is_still_shown_after_it_has_left_the_ledger(leader: Served) -> None:
    kill = finish(leader)
    leader.site.write(ONE_KILL.replace("dryRun: false", "dryRun: true"))
    leader.until(leader.daemon.connection.history.read_newest, "the copy")
    leader.clock.advance(timedelta(hours=26).total_seconds())
    leader.until(lambda: kill["id"] not in leader.get("/api/v1/kills").text, "the pruning")
    home = leader.html("/")
    assert re.search(f'Last kill: <a href="kills/{kill["id"]}">.* href="why">All kills', home)
    for query in ({}, {"at": "yesterday"}, {"at": "Mar 4, 10:05"}):
        assert f"kills/{kill['id']}" in leader.html("/why", **query)
    links = [link["href"] for link in Page(leader.html(f"/kills/{kill['id']}")).all("a")]
    assert f"../workloads?target={kill['workload']}" in links


def test_a_kills_page_notices_a_new_setup(leader: Served) -> None:
    finish(leader)
    (real,) = leader.daemon.context.current.ledger.outcomes.values()
    now = leader.clock.now()
    old = over(now - timedelta(days=3), real.workload)
    old = replace(old, revision=real.revision, shown=Shown((drops(),)))
    leader.daemon.connection.history.record([old], now, lambda _: None)
    assert "awaits a retest" not in words(leader, f"/kills/{old.id}")
    with leader.site.cluster.edit("deployments.apps", "shop", real.workload.split("/")[2]) as item:
        item["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = 77
    assert "The setup has changed since" in words(leader, f"/kills/{old.id}")


def test_the_overview_reads_an_old_kill_once_and_works_without_it(tmp_path: Path) -> None:
    with served(tmp_path, ONE_KILL.replace("dryRun: false", "dryRun: true")) as daemon:
        daemon.ready()
        now = daemon.clock.now()
        old = [over(now - timedelta(days=days)) for days in (40, 3, 2)]
        daemon.daemon.connection.history.record(old, now, lambda _: None)
        access, journal = daemon.site.api.access, daemon.site.api.journal
        access.deny(Denial(resource="configmaps"))
        assert "chaosd halt" in words(daemon, "/")
        access.allow_all()
        assert f"kills/{old[-1].id}" in daemon.html("/")
        journal.clear()
        assert f"kills/{old[-1].id}" in daemon.html("/")
        assert not journal.requests


def test_a_job_is_never_watched_under_any_of_its_names(leader: Served) -> None:
    began = finish(leader)["at"]
    scenarios.cron_job(leader.site.cluster, "shop", "mail")
    scenarios.job(leader.site.cluster, "shop", "import")
    scenarios.settle(leader.site.cluster)
    pods = ClusterClient(leader.daemon.connection.api).pods("shop", "")
    pod = next(it.name for page in pods for it in page if it.name.startswith("import-"))
    for target in ("mail", "shop/mail", "shop/import", f"shop/{pod}"):
        assert "may not have watched" in words(leader, target=target, since=began), target
