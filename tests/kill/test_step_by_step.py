"""A team follows config/step-by-step.yaml: each step adds its failure, and no other."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from chaosd.config.model import Configuration
from chaosd.k8s.owner_keys import ALLOW_OUTAGE
from chaosd.ledger.ledger import Result, Verdict
from chaosd.loading.load import load_text
from chaosd.sandbox import elections
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.scenes.scene import Scene, only

TEXT = (Path(__file__).parents[2] / "config" / "step-by-step.yaml").read_text()
STEPS = ["evict", "freeze", "leader", "half", "cold-start", "cut"]
MONDAY = datetime(2026, 3, 2, tzinfo=UTC)


def at_step(step: int) -> Configuration:
    """The file after the edits that its comments ask for."""
    text = TEXT.replace("\ndryRun: true", "\ndryRun: false") if step else TEXT
    loaded = load_text(text.replace("    dryRun: true ", "    ", max(0, step - 1)), {})
    assert loaded.configuration is not None, loaded.problems
    return loaded.configuration


def fill(cluster: Cluster) -> None:
    scenarios.namespace(cluster, "chaosd-helper")
    lease = {elections.LEASE: "web"}
    scenarios.deployment(cluster, "shop", "web", 4, opt_in=True, pod_annotations=lease)
    scenarios.service(cluster, "shop", "web")
    with cluster.edit("deployments.apps", "shop", "web") as web:
        web["metadata"]["annotations"] = {ALLOW_OUTAGE: "true", "chaosd.io/cut": "dns"}


@pytest.mark.parametrize("step", range(len(STEPS) + 1))
def test_each_edit_makes_one_more_policy_live(step: int) -> None:
    assert [policy.name for policy in at_step(step).policies if not policy.dry_run] == STEPS[:step]


@pytest.mark.parametrize(
    ("name", "hours", "removed", "frozen"),
    [
        ("evict", 10, 1, 0),
        ("freeze", 14, 0, 1),
        ("leader", 24 + 14, 1, 0),
        ("half", 48 + 14, 2, 0),
        ("cold-start", 72 + 14, 4, 0),
        ("cut", 72 + 11, 0, 0),
    ],
)
def test_each_step_causes_its_failure(name: str, hours: int, removed: int, frozen: int) -> None:
    start = MONDAY + timedelta(hours=hours, minutes=-1)
    scene = Scene(at_step(STEPS.index(name) + 1), fill, start=start)
    scene.leader()
    scene.run(200)
    intent = only(scene)
    assert (intent.policy, intent.result, intent.verdict) == (
        name,
        Result.KILLED,
        Verdict.RECOVERED,
    )
    assert sum(victim.startswith("shop/") for victim in scene.victims()) == removed
    assert len(scene.cluster.freezer.log) == frozen
    assert len(scene.cluster.cuts) == (name == "cut")
    assert scene.cluster.freezer.frozen(scene.now()) == []
