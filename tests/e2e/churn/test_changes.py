"""A change during an eviction blames no healthy workload, and lets no weak one pass.

``-rP`` shows each result.
"""

import json
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import pytest

from tests.e2e.churn.changes import delete_sibling, recreate, release_a_bug, scale_down
from tests.e2e.cluster import PATIENCE, Cluster, is_ready
from tests.e2e.manifests import Json, Workload, python
from tests.e2e.release import Release, new_release
from tests.support.waiting import until

pytestmark = pytest.mark.full

type Change = Callable[[str, str], tuple[str, ...]]

HEALTHY = Workload("healthy", python(refuse=12), pre_stop=8, check_path="/", cpu="50m")
"""It starts slowly, so that the loss of its other pod is an outage."""
WEAK = replace(HEALTHY, name="weak", command=python(unavailable=18), probe="tcp")
"""A new pod is Ready while it still answers 503."""
FAILED_FIRST = replace(WEAK, name="failed-first")
FAILING_SECONDS = 12
"""For how long the replacement of FAILED_FIRST fails before the change."""


@pytest.fixture(scope="module")
def installed(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Release]:
    with new_release(cluster, tmp_path_factory.mktemp("churn")) as chaosd:
        chaosd.install(chaosd.live(chaosd.policy("evict", spareFailed=True)))
        yield chaosd


def ask(chaosd: Release, *arguments: str) -> Json:
    """Run a command on this machine. In chaosd's pod, it would use the daemon's CPU."""
    program = str(Path(sys.executable).with_name("chaosd"))
    flags = ("--output=json", "--namespace", chaosd.namespace)
    done = chaosd.cluster.run(program, *arguments, *flags, check=False)
    assert done.stdout, done.stderr
    return json.loads(done.stdout)


def evict(chaosd: Release, workload: Workload) -> Json:
    """Ask for an eviction until it is this workload's turn, and return its verdict."""

    def attempt() -> Json | None:
        answer = ask(chaosd, "attempt", "evict", "--target", workload.key(chaosd.shop), "--verdict")
        codes = [reason["code"] for reason in answer["reasons"]]
        return None if "unsettledIntent" in codes else answer["verdict"]

    return until(attempt, f"the turn of {workload.name}", PATIENCE)


def play(chaosd: Release, workload: Workload, change: Change, delay: float) -> Json:
    """Make the change right after the eviction, or ``delay`` after the replacement is Ready."""
    cluster = chaosd.cluster

    def list_ready() -> set[str]:
        pods = cluster.pods(chaosd.shop, f"app={workload.name}")
        return {pod["metadata"]["name"] for pod in pods if is_ready(pod)}

    cluster.deploy(chaosd.shop, workload)
    cluster.wait_until_serving(chaosd.shop, workload)
    before = list_ready()
    with ThreadPoolExecutor(1) as pool:
        verdict = pool.submit(evict, chaosd, workload)
        victims = until(lambda: verdict.done() or before - list_ready(), "the eviction", PATIENCE)
        assert not verdict.done(), verdict.result()
        if delay:
            until(lambda: list_ready() - before, "the replacement", PATIENCE)
            time.sleep(delay)  # the length of the outage, not a wait for anything
        (sibling,) = before - victims
        cluster.kubectl("--namespace", chaosd.shop, *change(workload.name, sibling))
    print(verdict.result()["summary"], *verdict.result()["account"]["warnings"])
    return verdict.result()


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (release_a_bug, "rollout began"),
        (recreate, "rollout began"),
        (delete_sibling, "deleted its pod"),
        (scale_down, "no replacement pod was tested"),
    ],
    ids=["bad release", "Recreate", "deleted sibling", "scale-down"],
)
def test_only_a_failure_before_the_change_counts(
    installed: Release, change: Change, reason: str
) -> None:
    suffix = change.__name__.replace("_", "-")
    delays = {
        replace(workload, name=f"{workload.name}-{suffix}"): delay
        for workload, delay in ((HEALTHY, 0), (WEAK, 0), (FAILED_FIRST, FAILING_SECONDS))
    }
    try:
        with ThreadPoolExecutor() as pool:
            verdicts = pool.map(lambda each: play(installed, each, change, delays[each]), delays)
        healthy, weak, failed_first = verdicts
        report = ask(installed, "report", installed.shop)["workloads"]
    finally:
        installed.cluster.kubectl("-n", installed.shop, "delete", "deployment,service", "--all")

    assert healthy["result"] == "inconclusive"
    assert reason in healthy["summary"]
    assert not healthy["weaknesses"]
    (entry,) = (entry for entry in report if f"/{HEALTHY.name}-{suffix}" in entry["workload"])
    assert not entry["toFix"]
    assert weak["result"] in ("inconclusive", "failed")
    assert failed_first["result"] == "failed"
    assert "noReadyEndpoint" not in failed_first["weaknesses"]
