"""The nightly risk scan, in a daemon that may kill."""

import json
import random
from datetime import UTC, datetime, timedelta
from pathlib import Path

import msgspec
import pytest

from chaosd.calls import ServerFault
from chaosd.findings import Finding, Risks
from chaosd.history.records import pack
from chaosd.risks.evidence import weaknesses
from chaosd.risks.night import Night, last_scan_due
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.scenarios import add
from chaosd.victims.rights import permissions_for_risks
from tests.daemon.reading import Page
from tests.daemon.served import FILE, served, shop
from tests.risks.scans import DUE, watching
from tests.support import scenarios
from tests.support.sandbox import Denial, Rule

SHY = "shop/Deployment/shy"


def strict(cluster: Cluster) -> None:
    """The shop, and a workload without opt-in whose budget lets nobody go."""
    shop(cluster)
    scenarios.deployment(cluster, "shop", "shy", 2)
    scenarios.pdb(cluster, "shop", "shy", min_available=2)
    with cluster.edit("deployments.apps", "shop", "shy") as item:
        item["metadata"]["annotations"] = {"squad": "payments"}


@pytest.mark.parametrize("zone", ["UTC", "Asia/Tokyo", "America/New_York"])
def test_the_scan_runs_at_night(zone: str) -> None:
    """Once between 1 and 5 of each day there, the last time less than a day ago."""
    now = datetime(2026, 12, 3, tzinfo=UTC)
    hours = [now + timedelta(hours=hour) for hour in range(48)]
    looks = {last_scan_due("x", zone, hour) for hour in hours}
    assert len(looks) == 3
    assert {1 <= look.hour < 5 for look in looks} == {True}
    assert all(
        timedelta(0) <= hour - last_scan_due("x", zone, hour) < timedelta(1) for hour in hours
    )
    assert last_scan_due("y", zone, now) not in looks


@pytest.mark.parametrize("keys", ["", "namespaces: [shop]\n"])
def test_the_findings_of_the_nightly_scan(tmp_path: Path, keys: str) -> None:
    """On the page, with the lines to add, and as a gauge; also after a restart."""
    text = f"seed: x\nownerLabel: squad\n{keys}{FILE}"
    with served(tmp_path, text, fill=strict, at=DUE + timedelta(minutes=1)) as found:
        found.ready()
        context = found.daemon.context
        found.until(lambda: context.leading, "it leads")
        assert "Nothing is known yet" in Page(found.html("/risks")).words
        watch = watching(found)
        watch.step()
        page = Page(found.html("/risks"))
        assert page.wrong == []
        assert f"{SHY} " in page.words
        assert "maxUnavailable: 1" in page.words
        rule = "budget-never-allows"
        found.until(lambda: found.daemon.total("chaosd_risks", rule=rule) == 1, "the gauge")
        (worst,) = found.json("risks")["worst"]
        assert (worst["about"], worst["owner"]) == (SHY, "payments")
        known, context.night.risks = context.night.risks, Risks()
        again = watching(found)
        again.step()
        assert context.night.risks == known
        assert [one.workload for one in again.blockers] == [SHY]


def test_without_its_permissions_there_is_no_scan(tmp_path: Path) -> None:
    """Listing Services is not enough, because the Service check may do that."""
    with served(tmp_path, f"seed: x\n{FILE}", at=DUE + timedelta(minutes=1)) as found:
        found.ready()
        context = found.daemon.context
        found.until(lambda: context.leading, "it leads")
        assert context.loaded.configuration is not None
        for permission in permissions_for_risks(context.loaded.configuration):
            plural, _, group = permission.resource.partition(".")
            if plural != "services":
                found.site.server.api.access.deny(Denial("list", group, plural))
        watching(found).step()
        assert context.night.risks.at is None
        assert "chaosd may not list horizontalpodautoscalers" in Page(found.html("/risks")).words


def test_it_says_which_rules_it_skipped(tmp_path: Path) -> None:
    """The other rules run. A skipped one has no count, also after a restart."""
    with served(tmp_path, f"seed: x\n{FILE}", fill=strict, at=DUE + timedelta(minutes=1)) as found:
        found.site.server.api.access.deny(Denial("list", "", "services"))
        found.ready()
        context = found.daemon.context
        found.until(lambda: context.leading, "it leads")
        watching(found).step()
        context.night.risks = Risks()
        watching(found).step()
        page = Page(found.html("/risks"))
        assert page.wrong == []
        assert "The scan is incomplete" in page.words
        assert "services could not be read" in page.words
        counts = found.json("risks")["counts"]
        assert (counts["budget-never-allows"], "one-replica" in counts) == (1, False)


@pytest.mark.realtime
def test_a_failed_scan_is_repeated_and_one_that_crashed_the_process_is_not(tmp_path: Path) -> None:
    """By the same process some minutes later; the next one takes it that the check has ended it."""
    with served(tmp_path, f"seed: x\n{FILE}", at=DUE + timedelta(minutes=1)) as found:
        found.ready()
        context = found.daemon.context
        found.until(lambda: context.leading, "it leads")
        found.site.server.api.faults.add(Rule("status", path="/services$", status=500))
        watch = watching(found)
        with pytest.raises(ServerFault):
            watch.step()
        found.site.server.api.faults.clear()
        for one in (watch, watching(found)):
            one.step()
            assert context.night.risks.at is None

        def looked() -> bool:
            watch.step()
            return context.night.risks.at is not None

        found.until(looked, "it looks again")


def test_findings_that_are_too_large_are_not_kept() -> None:
    """A ConfigMap takes a megabyte."""
    long = random.Random(1).randbytes(2_000_000).hex()
    found = Finding(rule="x", about="x", owner="x", owner_from="x", what=long, why="x")
    night = Night(DUE, Risks(worst=(found,)))
    assert Night.read(night.encode()) == Night(DUE)
    assert Night.read("damaged") == Night()


def test_the_scan_does_not_run_by_day(tmp_path: Path) -> None:
    """A daemon that starts then waits for the night."""
    with served(tmp_path, f"seed: x\n{FILE}", at=DUE + timedelta(hours=6)) as found:
        found.ready()
        found.until(lambda: found.daemon.context.leading, "it leads")
        watching(found).step()
        assert found.daemon.context.night.risks.at is None


def test_the_report_keeps_findings_of_a_rule_from_a_newer_release():
    risks = Risks(more={"future-rule": [SHY], "no-budget": [SHY]})
    unknown, known = weaknesses(risks, [SHY])[SHY]
    assert (unknown.code, known.code) == ("future-rule", "no-budget")
    assert "upgrade" in unknown.remedy


@pytest.mark.parametrize("rule", ["no-readiness", "same-probes"])
def test_only_an_earlier_release_loses_its_patches_of_probes(tmp_path: Path, rule: str) -> None:
    def fill(cluster: Cluster) -> None:
        strict(cluster)
        with cluster.edit("deployments.apps", "shop", "shy") as item:
            template = item["spec"]["template"]
            probe = {"tcpSocket": {"port": 8080}}
            readiness = probe if rule == "same-probes" else None
            template["spec"]["containers"][0].update(livenessProbe=probe, readinessProbe=readiness)
        spec = {"selector": template["metadata"]["labels"], "ports": [{"port": 8080}]}
        add(cluster, "services", "shop", "shy", {"spec": spec})

    with served(tmp_path, f"seed: x\n{FILE}", fill=fill, at=DUE + timedelta(minutes=1)) as found:
        found.ready()
        context = found.daemon.context
        found.until(lambda: context.leading, "it leads")
        watching(found).step()
        watching(found).step()  # a new process reads what was stored
        risks = context.night.risks
    earlier = Night.read(pack(json.dumps({"found": msgspec.to_builtins(risks)}))).found
    new, old = (
        {weakness.code: weakness.remedy for weakness in weaknesses(scan, [SHY])[SHY]}
        for scan in (risks, earlier)
    )
    assert "failureThreshold: 10" in new[rule]
    assert old[rule].startswith("An older chaosd")
    assert old["budget-never-allows"] == new["budget-never-allows"]
