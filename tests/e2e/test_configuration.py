"""A change of the configuration, while a real kubelet delivers it."""

from datetime import UTC, datetime, timedelta

import pytest

from tests.e2e.cluster import PATIENCE, Cluster
from tests.e2e.manifests import Json, Workload
from tests.e2e.release import Release
from tests.support.waiting import until

pytestmark = pytest.mark.full

WEB = Workload("web")


def blackout() -> Json:
    """Windows that are closed from yesterday until tomorrow."""
    today, day = datetime.now(UTC).date(), timedelta(days=1)
    dates = {"first": str(today - day), "last": str(today + day)}
    return {"allow": "always", "deny": [{"dates": dates}]}


def attempt_until_delivered(chaosd: Release) -> Json:
    """Ask for kills until one isn't refused for a file that lags, and return that answer."""

    def attempt() -> Json | None:
        answer = chaosd.ask("attempt", "evict", check=False)
        codes = [reason["code"] for reason in answer["reasons"]]
        return None if "configurationChanged" in codes else answer

    return until(attempt, "the new configuration", PATIENCE)


@pytest.mark.parametrize("is_namespaced", [False, True], ids=["cluster", "namespaced"])
def test_a_blackout_stops_kills_at_once_and_an_ordinary_change_only_for_a_while(
    cluster: Cluster, chaosd: Release, is_namespaced: bool
) -> None:
    policy = chaosd.policy("evict")
    mode = {"namespaces": [chaosd.shop], "seed": "e2e"} if is_namespaced else {}
    chaosd.install(chaosd.live(policy, **mode))
    pods = cluster.deploy(chaosd.shop, WEB)
    until(lambda: chaosd.ask("status", check=False)["canKill"], "a live chaosd", PATIENCE)

    chaosd.upgrade(chaosd.live(policy, windows=blackout(), **mode))
    answer = attempt_until_delivered(chaosd)
    assert "windowClosed" in [reason["code"] for reason in answer["reasons"]]
    assert cluster.pod_uids(chaosd.shop, WEB) == pods

    chaosd.upgrade(chaosd.live(policy, cluster="renamed", **mode))
    assert attempt_until_delivered(chaosd)["result"] == "killed"
    assert len(pods - cluster.pod_uids(chaosd.shop, WEB)) == 1
