"""What metrics and the log show of etcd clusters."""

from datetime import timedelta
from typing import Any

import pytest
from msgspec.structs import replace
from prometheus_client.parser import text_string_to_metric_families as parse

from chaosd.ledger.ledger import EtcdCost, Verdict
from chaosd.reasons import Code, Reason
from chaosd.review.events import build_events
from chaosd.victims.etcd.backups import BackupReading, SnapshotCheck
from chaosd.victims.etcd.health import ClusterHealth
from tests.outputs.etcd_scene import backed_up, saw, standing, with_sizes
from tests.outputs.scene import START, Scene
from tests.support.etcd import reply

HOUR = timedelta(hours=1)


def shown(scene: Scene) -> dict[str, float]:
    """The etcd series, by name and the labels beside ``etcd``; but no buckets."""
    body, _ = scene.metrics.render()
    result = {}
    for family in parse(body.decode()):
        for sample in family.samples:
            if sample.name.startswith("chaosd_etcd_") and not sample.name.endswith("_bucket"):
                labels = " ".join((sample.labels["etcd"], *_besides(sample.labels)))
                result[f"{sample.name.removeprefix('chaosd_etcd_')} {labels}"] = sample.value
    return result


def _besides(labels: dict[str, str]) -> list[str]:
    return [value for label, value in labels.items() if label != "etcd"]


def test_a_healthy_cluster() -> None:
    """All of it is shown."""
    scene = Scene()
    saw(scene, standing())
    result = shown(scene)
    assert result["members main healthy"] == 3
    assert (result["members main unhealthy"], result["members main learner"]) == (0, 0)
    assert result["quorum_margin main"] == 1
    assert result["seen_timestamp_seconds main"] == START.timestamp()


def test_the_problems_of_an_unhealthy_cluster() -> None:
    """A member down, and alarms."""
    scene = Scene()
    alarms = {"a": "NOSPACE", "b": "ODD"}
    saw(scene, standing(reply("a"), reply("b", alarms=alarms), "no answer in 5.01 s"))
    result = shown(scene)
    assert [result[f"members main {item}"] for item in ("healthy", "unhealthy")] == [2, 1]
    assert result["quorum_margin main"] == 0


def test_nothing_is_claimed_about_a_silent_cluster() -> None:
    """No margin and no members are shown, and when it was last seen stays."""
    scene = Scene()
    saw(scene, standing())
    saw(scene, standing("refused", at=START + HOUR, answered_at=START))
    result = shown(scene)
    assert result["seen_timestamp_seconds main"] == START.timestamp()
    assert not [item for item in result if item.startswith(("members", "quorum"))]


def lines_about(scene: Scene, subject: str) -> list[dict[str, Any]]:
    """Its log lines, without their times."""
    lines = [line for line in scene.lines() if line["event"].startswith(subject)]
    return [{key: value for key, value in line.items() if key != "timestamp"} for line in lines]


def led_by(leader: str) -> ClusterHealth:
    return standing(*(reply(name, leader=leader) for name in "abc"))


def test_sizes_and_alarms() -> None:
    """A silent member has no size, and unknown alarms share one series."""
    scene = Scene()
    alarms = {"a": "NOSPACE", "b": "ODD"}
    saw(scene, with_sizes(standing(reply("a"), reply("b", alarms=alarms), "refused")))
    series = shown(scene)
    assert {name: value for name, value in series.items() if name.startswith(("data", "al"))} == {
        "database_bytes main etcd-a": 2_000_000,
        "database_bytes main etcd-b": 2_000_000,
        "alarms main NOSPACE": 1,
        "alarms main CORRUPT": 0,
        "alarms main other": 1,
    }


def test_the_leading_process_counts_changes_of_etcds_leader() -> None:
    """Also across a time without one. A cluster that is removed takes its series along."""
    scene = Scene()
    for cluster in (led_by("a"), led_by("a"), led_by(""), led_by("b")):
        saw(scene, cluster)
    saw(scene, led_by("c"), leading=False)
    assert shown(scene)["leader_changes_total main"] == 1
    saw(scene)
    assert shown(scene) == {}


def test_members_are_logged_when_they_change() -> None:
    """But not when only the words of an error do, or the backup."""
    scene = Scene()
    saw(scene, standing())
    saw(scene, standing(against=(Reason(Code.ETCD_BACKUP, "old"),)))
    saw(scene, standing(reply("a"), reply("b"), "refused"))
    saw(scene, standing(reply("a"), reply("b"), "no answer"))
    healthy, ailing = lines_about(scene, "etcd members")
    assert healthy == {
        "level": "info",
        "event": "etcd members: all is well",
        "etcd": "main",
        "voters": 3,
        "healthy": 3,
        "margin": 1,
        "leader": "etcd-a (a)",
    }
    assert (ailing["event"], ailing["level"]) == ("etcd members: none may be struck", "warning")
    assert ailing["reasons"][0]["code"] == "etcdUnhealthy"


def test_backups_and_snapshots() -> None:
    """An unknown age has no series. A failed check keeps the figures of the last good one."""
    scene = Scene()
    good = backed_up()
    assert good.check is not None
    scene.context.etcd.backups = {"main": good}
    saw(scene, standing())
    saw(scene, standing())
    assert shown(scene)["backup_age_seconds main"] == 3 * 3600
    assert shown(scene)["snapshot_failing main"] == 0
    failed = SnapshotCheck(START + HOUR, "refused", good.check.last_good)
    scene.context.etcd.backups = {
        "main": backed_up(reading=BackupReading(START, None, "?"), check=failed)
    }
    saw(scene, standing())
    series = shown(scene)
    assert {name: value for name, value in series.items() if name.startswith(("back", "snap"))} == {
        "backup_max_age_seconds main": 86_400,
        "snapshot_failing main": 1,
        "snapshot_success_timestamp_seconds main": START.timestamp(),
        "snapshot_bytes main": 2_000_000,
        "snapshot_seconds main": 0.25,
    }
    assert [(line["event"], line["level"]) for line in lines_about(scene, "etcd backup")] == [
        ("etcd backup: good", "info"),
        ("etcd backup: not good enough", "warning"),
    ]
    passed, failure = lines_about(scene, "etcd snapshot")
    assert (passed["bytes"], passed["seconds"], failure["why"]) == (2_000_000, 0.25, "refused")


@pytest.mark.parametrize("verdict", [Verdict.RECOVERED, Verdict.FORGIVEN])
def test_a_verdict_says_what_was_measured(verdict: Verdict) -> None:
    """In the log, the Event and the histograms. Forgiving doesn't count it a second time."""
    scene = Scene()
    scene.observe()
    scene.attempt()
    scene.watch(3)
    assert "etcd" not in lines_about(scene, "verdict reported")[0]
    (intent,) = scene.context.store.newest().ledger.all_intents()
    costs = {"main": EtcdCost(1.234, 1.5, reads=80, failed=3, leader_changes=1), "b": EtcdCost()}
    intent = replace(intent, verdict=verdict, etcd=costs)
    scene.reporter.judged(intent)
    figures = {"leaderChanges": 1, "reads": 80, "failed": 3}
    assert lines_about(scene, "verdict reported")[1]["etcd"] == {
        "main": {"leaderlessSeconds": 1.23, "readGapSeconds": 1.5, **figures}
    }
    (event,) = build_events(intent, verdict=True)
    assert (
        "web; etcd main: without a leader for 1.2 s, longest gap of reads 1.5 s [" in event.message
    )
    counted = {name: value for name, value in shown(scene).items() if "_sum" in name}
    expected = {"leaderless_seconds_sum main": 1.234, "read_gap_seconds_sum main": 1.5}
    assert counted == (expected if verdict is Verdict.RECOVERED else {})
