"""With README.md's configuration, an eviction causes no outage that chaosd could have foreseen."""

import pytest

from tests.e2e.cluster import PATIENCE, Cluster, is_ready
from tests.e2e.manifests import Json, Workload, python
from tests.e2e.release import NEVER, Release
from tests.support.waiting import until

pytestmark = pytest.mark.full

_BUSY = {"unsettledIntent", "limitConcurrent"}
ATTEMPTS = 6
"""The default limit of an hour. A fair draw between two pods misses one in 1 of 64 runs."""


def install(chaosd: Release) -> None:
    """Without its cooldown of an hour, which would refuse each second attempt by itself."""
    chaosd.install(chaosd.as_in_readme(schedule=NEVER, cooldown="0s"))


def attempt(chaosd: Release, workload: Workload) -> Json:
    """Ask for an eviction, once chaosd has finished with the last one."""

    def ask() -> Json | None:
        answer = chaosd.ask("attempt", "evict", "--target", workload.key(chaosd.shop), check=False)
        print(answer)
        return None if _BUSY & list_codes(answer) else answer

    return until(ask, "the end of the last kill", PATIENCE)


def list_codes(answer: Json) -> set[str]:
    return {reason["code"] for reason in answer["reasons"]}


def wait_for_result(chaosd: Release, answer: Json) -> Json:
    assert answer["result"] == "killed", answer

    def read() -> Json | None:
        kill = chaosd.wait_for_verdict(answer["intent"])
        return None if kill["killResult"] == "pending" else kill

    return until(read, "the kill's result", PATIENCE)


def test_a_service_that_is_pinned_to_one_pod_never_loses_it(
    cluster: Cluster, chaosd: Release
) -> None:
    shop = chaosd.shop
    web = Workload("web", kind="StatefulSet", pre_stop=5)
    _, writes = web.manifests(cluster.workload_image, cluster.steady_affinity)
    writes["metadata"]["name"] = "web-writes"
    writes["spec"]["selector"] = {"statefulset.kubernetes.io/pod-name": "web-0"}
    cluster.apply(shop, [writes])
    cluster.deploy(shop, web)
    pinned = cluster.get(f"/api/v1/namespaces/{shop}/pods/web-0")["metadata"]["uid"]
    install(chaosd)

    for _ in range(ATTEMPTS):
        before = cluster.pod_uids(shop, web)
        kill = wait_for_result(chaosd, attempt(chaosd, web))
        assert kill["victim"] == f"{shop}/web-1"
        assert before & cluster.pod_uids(shop, web) == {pinned}


def test_a_pair_whose_survivor_falls_over_is_evicted_once(
    cluster: Cluster, chaosd: Release
) -> None:
    shop = chaosd.shop
    # A new pod needs so long that the survivor's probe fails first, also on a busy machine.
    pair = Workload("pair", python(refuse=40), is_probe_quick=True)
    before = cluster.deploy(shop, pair)
    install(chaosd)

    def list_ready() -> list[Json]:
        return [pod["metadata"] for pod in cluster.pods(shop, "app=pair") if is_ready(pod)]

    first = attempt(chaosd, pair)
    assert first["result"] == "killed", first
    (survivor,) = list_ready()
    in_survivor = ("-n", shop, "exec", survivor["name"], "--")
    cluster.kubectl(*in_survivor, "touch", "/dev/shm/failing")
    until(lambda: not list_ready(), "a Service without a Ready pod", PATIENCE)
    until(list_ready, "the new pod", PATIENCE)
    cluster.kubectl(*in_survivor, "rm", "/dev/shm/failing")
    kill = wait_for_result(chaosd, first)
    assert (kill["verdict"], kill["killResult"]) == ("recovered", "notSurvived")
    after = cluster.pod_uids(shop, pair)
    assert before & after == {survivor["uid"]}

    second = attempt(chaosd, pair)

    assert second["result"] == "skipped", second
    assert "notSurvived" in list_codes(second)
    assert cluster.pod_uids(shop, pair) == after
    assert len(chaosd.kills()) == 1
