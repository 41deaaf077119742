"""Any failed read stops an attempt, and it reads no more than it needs."""

import re
from functools import cache
from typing import Any

import pytest

from chaosd.kill.attempt import SKIPPED
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.schedule.times import EVERY_WORKLOAD
from tests.support import scenarios
from tests.support.sandbox import RequestRecord
from tests.support.scenes import troubles as on
from tests.support.scenes.scene import WRITES, Scene, codes, configured

HISTORY = "/chaosd-history-"
ERRORS: dict[str, dict[str, Any]] = {
    "500": {"do": "status", "status": 500},
    "503": {"do": "status", "status": 503, "retry_after": 1},
    "429": {"do": "status", "status": 429, "retry_after": 1},
    "403": {"do": "status", "status": 403},
    "lost": {"do": "lost"},
    "late": {"do": "delay", "seconds": 31.0},
}


def shop(cluster: Cluster) -> None:
    """A Deployment that opted in, and a budget that lets one of its pods go."""
    scenarios.deployment(cluster, "shop", "web", 3, opt_in=True)
    scenarios.pdb(cluster, "shop", "web", min_available=2)


@cache
def reads(workload: str) -> tuple[RequestRecord, ...]:
    """What an attempt reads before it writes anything, when all goes well."""
    scene = Scene(fill=shop)
    process = scene.leader()
    scene.asked()
    assert process.attempt(workload=workload).result == "killed"
    asked = scene.asked()
    first_write = next(n for n, item in enumerate(asked) if item.verb in WRITES)
    return tuple(asked[:first_write])


@pytest.mark.parametrize("workload", [EVERY_WORKLOAD, on.WEB], ids=["drawn", "named"])
@pytest.mark.parametrize("error", ERRORS)
def test_any_read_that_fails_stops_the_attempt(error: str, workload: str) -> None:
    """Doubt is a no: whichever read goes wrong, nothing is written, and the reason says why."""
    for number, failing in enumerate(reads(workload)):
        scene = Scene(fill=shop)
        process = scene.leader()
        same = [read for read in reads(workload)[:number] if read.path == failing.path]
        path = f"^{re.escape(failing.path)}$"
        scene.fault(verbs=(failing.verb,), path=path, skip=len(same), count=1, **ERRORS[error])
        scene.asked()
        ended = process.attempt(workload=workload)
        where = f"{error} at read {number}, {failing.verb} {failing.path}"
        assert ended.result == SKIPPED, where
        assert codes(ended) & {Code.UNREADABLE, Code.FORBIDDEN}, where
        assert all(reason.detail for reason in ended.reasons), where
        assert (scene.writes(), scene.victims()) == ([], []), where


def test_a_large_workload_that_can_spare_no_pod_costs_few_reads() -> None:
    """Five of its pods speak for all 150: else every attempt would read it 50 times."""

    def fill(cluster: Cluster) -> None:
        scenarios.deployment(cluster, "shop", "web", 150, opt_in=True)
        scenarios.pdb(cluster, "shop", "web", max_unavailable=0)

    scene = Scene(fill=fill)
    process = scene.leader()
    scene.asked()
    assert Code.DISRUPTION_BUDGET in codes(process.attempt())
    assert len(scene.asked()) < 35


def test_the_history_is_not_read_again_for_the_next_attempt() -> None:
    scene = Scene(fill=shop)
    process = scene.leader()
    process.attempt()
    scene.run(120)
    scene.asked()
    assert process.attempt().result == "killed"
    assert [request.path for request in scene.asked() if HISTORY in request.path] == []


def many(cluster: Cluster) -> None:
    """The same shop in a crowd, of which much has opted in."""
    shop(cluster)
    for number in range(30):
        scenarios.deployment(cluster, "shop", f"more-{number}", 2, opt_in=True)
        scenarios.stateful_set(cluster, f"team-{number % 5}", f"db-{number}", 1, opt_in=True)


def test_a_slot_that_names_its_workload_reads_only_that_workload() -> None:
    """However many others there are, the requests are the same and none is about another."""
    asked = {}
    for name, fill in (("alone", shop), ("in a crowd", many)):
        scene = Scene(fill=fill)
        process = scene.leader()
        scene.asked()
        assert process.attempt(workload=on.WEB).result == "killed"
        result = [f"{request.method} {request.path}?{request.query}" for request in scene.asked()]
        asked[name] = [
            re.sub("(web-[^/]+)", "POD", re.sub("/nodes/.*", "/nodes/NODE", item))
            for item in result
        ]
    assert asked["alone"] == asked["in a crowd"]
    assert sum(HISTORY not in item for item in asked["alone"]) <= 20
    lists = [item for item in asked["alone"] if "limit=" in item]
    # Only the pods without a node are listed in all namespaces: they may wait for its room.
    lists = [item for item in lists if "spec.nodeName%3D%2C" not in item]
    assert all("/namespaces/shop/" in item for item in lists)
    pods_and_sets = [item for item in lists if "budgets" not in item]
    assert all("labelSelector=app%3Dweb" in item for item in pods_and_sets)


def test_a_survey_costs_no_request_per_workload() -> None:
    """Sixty more workloads add nothing to what a drawn attempt asks."""
    counts = []
    for fill in (shop, many):
        scene = Scene(fill=fill)
        process = scene.leader()
        scene.asked()
        process.attempt()
        counts.append(sum(request.verb == "list" for request in scene.asked()))
    assert counts[1] <= counts[0] + 1


def test_in_namespaced_mode_nothing_of_the_whole_cluster_is_read() -> None:
    """Only what lies in the namespaces that are named, and chaosd's own."""
    only = configured(namespaces=("shop",))
    scene = Scene(only, many)
    process = scene.leader()
    scene.asked()
    assert process.attempt().result == "killed"
    assert scene.victims()[0].startswith("shop/")
    places = {
        request.path.partition("/namespaces/")[2].partition("/")[0] for request in scene.asked()
    }
    assert places == {"shop", "chaosd"}
