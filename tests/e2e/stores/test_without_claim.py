"""An eviction would erase a store that has no claim, so it needs the owner's consent."""

import pytest

from tests.e2e.cluster import Cluster
from tests.e2e.manifests import Workload
from tests.e2e.release import Release

pytestmark = pytest.mark.full
_COMMAND = ("redis-server", "--port", "8080", "--protected-mode", "no", "--save", "")
REDIS = Workload("cache", _COMMAND, replicas=3, probe="tcp", kind="StatefulSet")


def test_redis_without_a_claim_keeps_its_data(cluster: Cluster, chaosd: Release) -> None:
    def on_each_pod(*command: str) -> list[str]:
        pods = (f"cache-{number}" for number in range(REDIS.replicas))
        client = ("--", "redis-cli", "-p", "8080", *command)
        return [cluster.kubectl("exec", "-n", chaosd.shop, pod, *client).strip() for pod in pods]

    chaosd.install(chaosd.live(chaosd.policy("evict")))
    cluster.apply(
        chaosd.shop, REDIS.manifests(cluster.extra_image("stores"), cluster.steady_affinity)
    )
    cluster.pod_uids(chaosd.shop, REDIS)
    on_each_pod("set", "basket", "full")

    assert "dataLossNotAllowed" in str(chaosd.ask("attempt", "evict", check=False))
    assert on_each_pod("get", "basket") == ["full"] * 3

    # The control: the harm is real.
    consent = "chaosd.io/allow-data-loss=true"
    cluster.kubectl("annotate", "-n", chaosd.shop, "statefulset/cache", consent)
    chaosd.wait_for_verdict(chaosd.ask("attempt", "evict")["intent"])
    assert sorted(on_each_pod("get", "basket")) == ["", "full", "full"]
