"""What the pages say of kills in each state, and that each of their links leads somewhere."""

from datetime import timedelta
from pathlib import Path

import pytest
from msgspec.structs import replace

from chaosd.sandbox.cluster import Cluster
from tests.daemon.links import crawl
from tests.daemon.reading import Page
from tests.daemon.served import Served, served
from tests.evidence.every_kill import KILLS
from tests.support import scenarios
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.helper_side import HELPERS

NODES = f"""
dryRun: false
pauseAfterOutage: 0s
windows: {{allow: always}}
limits: {{perDay: 1}}
helper: {{namespace: {HELPERS}, image: "chaosd@sha256:{"0" * 64}"}}
policies:
  - name: nodes
    target: node
    action: ACTION
    node: {{allowOutage: true}}
    schedule: {{every: 20s}}
    select: {{minAge: 0s}}
    deadline: 4m
"""


def crowded_node(cluster: Cluster) -> None:
    """Node n1 also runs what the report leaves out: DaemonSets, and the cluster's own pods."""
    cordon(cluster)
    scenarios.namespace(cluster, HELPERS)
    scenarios.node(cluster, "n1", opt_in=True)
    for namespace, name in (("shop", "web"), ("kube-system", "dns")):
        scenarios.deployment(cluster, namespace, name, 2)
        scenarios.daemon_set(cluster, namespace, "agent")
    scenarios.settle(cluster)
    for name in ("n2", "n3"):
        scenarios.node(cluster, name)


def read_kill_and_home(daemon: Served) -> tuple[str, str]:
    pages, broken = crawl(daemon)
    assert broken == []
    (intent,) = daemon.site.intents()
    return pages[f"/kills/{intent.id}"].words, pages["/"].words


@pytest.mark.realtime
@pytest.mark.parametrize("action", ["drain\n    hold: 40s", "reboot"], ids=["drain", "reboot"])
def test_a_node_is_followed_to_its_result(tmp_path: Path, action: str) -> None:
    def are_workloads_back() -> bool:
        fates = (it.node_pods.fates for it in daemon.site.intents() if it.node_pods)
        return sum(fate.is_settled for each in fates for fate in each.values()) == 2

    with served(tmp_path, NODES.replace("ACTION", action), fill=crowded_node) as daemon:
        daemon.until(are_workloads_back)
        kill, home = read_kill_and_home(daemon)
        assert [words.count("yes, within") for words in (kill, home)] == [2, 2]
        assert "Its workloads were Ready again" in kill
        is_held = action != "reboot"
        assert ("Node kept out of service for" in kill) is is_held
        assert ("Not recovered yet" in kill) is not is_held

        daemon.until(lambda: daemon.site.intents()[0].closed_at)
        kill, home = read_kill_and_home(daemon)
        assert "PENDING" in kill
        assert "not measured" not in f"{kill} {home}".lower()
        assert daemon.json("workloads")["overview"]["counts"]["unjudged"] == 0

        daemon.until(lambda: daemon.json("kills")["kills"][0]["complete"])
        kill, _ = read_kill_and_home(daemon)
        assert ("Node kept out of service for 40 s" in kill) is is_held


@pytest.mark.realtime
def test_no_link_of_any_kind_of_kill_leads_nowhere(tmp_path: Path) -> None:
    """Some of their workloads and nodes are gone from the cluster, and so is their policy."""
    with served(tmp_path, "policies: []") as daemon:
        daemon.ready()
        over = [intent for intent in KILLS.values() if intent.closed_at]
        intents = [replace(it, id=f"{number:020x}") for number, it in enumerate(over)]
        now = daemon.clock.advance(timedelta(hours=1).total_seconds())
        daemon.daemon.connection.history.record(intents, now, pytest.fail)
        pages, broken = crawl(daemon)
    assert broken == []
    assert sum(address.startswith("/kills/") for address in pages) > 40
    assert "/docs/fixes.md" in pages


def test_a_backend_whose_caller_got_stuck_has_not_failed(tmp_path: Path) -> None:
    with served(tmp_path, "policies: []") as daemon:
        daemon.ready()
        now = daemon.clock.advance(timedelta(hours=1).total_seconds())
        daemon.daemon.connection.history.record([KILLS["caller keeps sending"]], now, pytest.fail)
        words = Page(daemon.html("/workloads", target="shop/Deployment/web")).words
    assert words.count("a caller got stuck in 1 of 1") == 2
    assert "failed 1 of 1" not in words
    assert "gRPC calls" not in words


def test_the_manual_is_served_and_no_other_file(tmp_path: Path) -> None:
    with served(tmp_path, started=False) as daemon:
        assert 'id="fix-the-caller"' in daemon.html("/docs/fixes.md")
        assert 'href="fixes.md' in daemon.html("/docs/")
        assert 'href="../../static/' in daemon.html("/docs/maintainers/testing.md")
        for name in ("nothing.md", "..%2fREADME.md", "%2e%2e/README.md", "/etc/passwd"):
            assert daemon.get(f"/docs/{name}").status_code == 404
