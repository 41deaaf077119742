"""Counters start at zero before a namespace's first kill, up to a cap."""

from chaosd.config.model import Select
from chaosd.outputs.metrics.expected_kills import MAX_COUNTED, MAX_TIMED
from tests.outputs.scene import Scene, configuration, policy


def zeros(scene: Scene, name: str, **labels: str) -> set[str]:
    samples = (sample for family in scene.metrics.collect() for sample in family.samples)
    return {
        sample.labels["namespace"]
        for sample in samples
        if (sample.name, sample.value) == (name, 0) and labels.items() <= sample.labels.items()
    }


def test_only_selected_namespaces_get_series() -> None:
    scene = Scene(configuration(policy(select=Select(namespaces=("team-*", "!team-b")))))
    scene.metrics.expect_kills_in(["team-a", "team-b", "shop"])
    scene.observe()
    assert zeros(scene, "chaosd_kills_total", result="killed") == {"team-a"}
    assert zeros(scene, "chaosd_recovery_seconds_count") == {"team-a"}
    assert scene.value("chaosd_attempts_total", policy="web", target="pod", result="skipped") == 0


def test_a_tenant_with_ever_new_namespaces_adds_no_series_beyond_the_cap() -> None:
    scene = Scene()
    for batch in "ab":
        scene.metrics.expect_kills_in(f"{batch}-{number}" for number in range(MAX_COUNTED - 1))
        scene.observe()
    assert len(zeros(scene, "chaosd_kills_total", result="killed")) == MAX_COUNTED
    assert len(zeros(scene, "chaosd_recovery_seconds_count")) == MAX_TIMED


def test_a_dry_run_takes_no_series_from_a_live_policy() -> None:
    scene = Scene(configuration(policy(name="trial", dry_run=True), policy(name="live")))
    for opted_in in (1, MAX_COUNTED + 1):
        scene.metrics.expect_kills_in(f"team-{number}" for number in range(opted_in))
        scene.observe()
    assert len(zeros(scene, "chaosd_kills_total", policy="live")) == MAX_COUNTED
    assert len(zeros(scene, "chaosd_kills_total", policy="trial")) == MAX_COUNTED
    assert len(zeros(scene, "chaosd_recovery_seconds_count", policy="live")) == MAX_TIMED
