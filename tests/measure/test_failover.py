"""Killing a leader, and the time until its workload has one again, against the sandbox's truth."""

from datetime import datetime, timedelta
from typing import Any

import pytest

from chaosd.config.model import Action, LeaderKeys, Select
from chaosd.daemon.explain import explain
from chaosd.evidence.checks.failover import check_failover
from chaosd.k8s.selector import Selector
from chaosd.ledger.shown import Failover, Served
from chaosd.sandbox import elections
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import Json
from chaosd.sandbox.pods import Timings
from chaosd.sandbox.scenarios import add
from tests.measure.aftermath import SELDOM, measuring
from tests.support import scenarios
from tests.support.consent import TO_LOST_DATA
from tests.support.scenes.helper_side import HELPER, HELPERS, helpers, lost
from tests.support.scenes.process import Hook
from tests.support.scenes.scene import Scene, configured, only, policy

LOCK = {elections.LEASE: "lock"}
LABEL = {elections.LEADER_LABEL: "role=primary"}
PRIMARY = LeaderKeys(labels=Selector.parse("role=primary"))
FREEZE = {"action": Action.FREEZE, "hold": timedelta(seconds=40)}
RESERVES = "PATCH /api/v1/namespaces/chaosd/configmaps/chaosd-ledger"


def electing(annotations: dict[str, str], replicas: int = 3, **keys: Any) -> Scene:
    def fill(cluster: Cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        scenarios.stateful_set(
            cluster,
            "shop",
            "db",
            replicas,
            annotations=TO_LOST_DATA,
            opt_in=True,
            pod_annotations=annotations,
            stop_seconds=0,
        )

    usual = {
        "member": "leader",
        "schedule": SELDOM,
        "deadline": timedelta(seconds=120),
        "select": Select(min_age=timedelta(0), min_replicas=1),
    }
    scene = Scene(configured(policy(**usual | keys), helper=HELPER), fill, Timings())
    scene.settle()
    return scene


def leader(scene: Scene, *, leads: bool = True) -> Json:
    pods = scene.cluster.all("pods", "shop")
    return next(pod for pod in pods if elections.is_leader(scene.cluster, pod) is leads)


def failover(scene: Scene) -> Failover:
    result = only(scene).shown.failover
    assert result is not None
    return result


def write_lease(scene: Scene, *, acquires: bool = False, **spec: Any) -> None:
    """Renew the Lease as a client that the sandbox doesn't play."""
    now = f"{scene.now():%Y-%m-%dT%H:%M:%S.%fZ}"
    spec |= {"renewTime": now} | ({"acquireTime": now} if acquires else {})
    with scene.cluster.edit(elections.LEASES, "shop", "lock") as item:
        item["spec"].update(spec)


def by_hand(**keys: Any) -> Scene:
    """db-0 has held a Lease under its plain name for an hour."""
    scene = electing({}, **keys)
    since = f"{scene.now() - timedelta(hours=1):%Y-%m-%dT%H:%M:%S.%fZ}"
    spec = {"leaseDurationSeconds": 15, "leaseTransitions": 4, "acquireTime": since}
    add(scene.cluster, elections.LEASES, "shop", "lock", {"spec": spec})
    write_lease(scene, holderIdentity="db-0")
    return scene


@pytest.mark.parametrize(
    ("action", "election", "keys"),
    [
        ({}, LOCK, None),
        ({"action": Action.CRASH}, LOCK, None),
        (FREEZE, LOCK, None),
        ({}, LABEL, PRIMARY),
        (FREEZE, LABEL, PRIMARY),
    ],
)
def test_the_leader_is_killed_and_its_failover_timed(
    action: dict[str, Any], election: dict[str, str], keys: LeaderKeys | None
) -> None:
    scene = electing(election | {elections.FAILOVER: "17"}, leader=keys, **action)
    victim = leader(scene)["metadata"]["name"]
    measuring(scene).attempt()
    scene.run(30)
    assert only(scene).victim.name == victim
    result = failover(scene)
    assert result.successor == leader(scene)["metadata"]["name"]
    assert result.seconds == pytest.approx(17, abs=1.5)
    assert check_failover(result).served is Served.YES


def test_a_follower_is_killed_and_nothing_is_timed() -> None:
    scene = electing(LOCK, member="follower")
    before = leader(scene)["metadata"]["uid"]
    assert measuring(scene).attempt().result == "killed"
    scene.run(10)
    assert leader(scene)["metadata"]["uid"] == before
    assert only(scene).shown.failover is None


def test_a_dry_run_names_the_leader() -> None:
    scene = electing(LOCK, dry_run=True)
    assert measuring(scene).attempt().result == "dryRun"
    intent = only(scene)
    assert intent.role is not None
    assert intent.victim.name == intent.role.leader == leader(scene)["metadata"]["name"]
    assert lost(scene) == []


@pytest.mark.parametrize("action", [{}, {"action": Action.CRASH}, FREEZE], ids=str)
@pytest.mark.parametrize(
    ("election", "keys"),
    [
        (LOCK, {}),
        (LOCK, {"member": "follower"}),
        (LABEL, {"leader": PRIMARY}),
        (LABEL, {"member": "any", "select": Select(labels=Selector.parse("role=primary"))}),
    ],
    ids=["lease", "follower", "label", "select"],
)
def test_nothing_is_killed_if_the_leader_changes_after_the_choice(
    action: dict[str, Any], election: dict[str, str], keys: dict[str, Any]
) -> None:
    scene = electing(election, **keys, **action)
    hook = Hook(
        RESERVES,
        lambda: elections.make_leader(scene.cluster, leader(scene, leads=False)),
        on_request=None,
    )
    process = measuring(scene, through=hook)
    hook.arm(on_request=1)
    assert process.attempt().result == "refused"
    assert (lost(scene), helpers(scene)) == ([], [])


@pytest.mark.parametrize(("seconds", "measured"), [(50, 50), (5000, None)])
def test_a_slow_failover_is_not_survived(seconds: int, measured: int | None) -> None:
    scene = electing(LOCK | {elections.FAILOVER: str(seconds)})
    measuring(scene).attempt()
    scene.run(125)
    assert failover(scene).seconds == pytest.approx(measured, abs=1)
    assert check_failover(failover(scene)).served is Served.NO


@pytest.mark.parametrize(("election", "keys", "seconds"), [(LOCK, None, 9), (LABEL, PRIMARY, None)])
def test_the_next_daemon_takes_the_time_from_the_lease(
    election: dict[str, str], keys: LeaderKeys | None, seconds: int | None
) -> None:
    """A label has no time."""
    scene = electing(election | {elections.FAILOVER: "9"}, leader=keys)
    process = measuring(scene)
    process.attempt()
    process.stop()
    scene.run(60)
    measuring(scene, "b")
    scene.run(5)
    result = failover(scene)
    assert result.seconds == pytest.approx(seconds, abs=1)
    assert result.successor == leader(scene)["metadata"]["name"]
    assert (result.why is None) is (seconds is not None)


@pytest.mark.parametrize("action", [Action.EVICT, Action.CRASH])
def test_the_same_pod_may_lead_again(action: Action) -> None:
    scene = electing(LOCK, replicas=1, action=action)
    measuring(scene).attempt()
    scene.run(30)
    assert (failover(scene).successor, failover(scene).is_victim) == ("db-0", True)


def test_the_label_that_a_crashed_primary_kept_is_no_failover() -> None:
    """It is Ready again long before its operator promotes another pod."""
    scene = electing(LABEL, leader=PRIMARY, action=Action.CRASH)
    successor = leader(scene, leads=False)
    scene.at(20, lambda: elections.make_leader(scene.cluster, successor))
    measuring(scene).attempt()
    scene.run(25)
    assert failover(scene).successor == successor["metadata"]["name"]
    assert failover(scene).seconds == pytest.approx(19, abs=2)


def test_a_label_that_never_left_a_crashed_primary_does_not_time_its_failover() -> None:
    scene = electing(LABEL | {elections.FAILOVER: "5000"}, leader=PRIMARY, action=Action.CRASH)
    measuring(scene).attempt()
    scene.run(45)
    assert failover(scene).is_victim
    assert failover(scene).is_label_stale
    assert failover(scene).seconds == pytest.approx(only(scene).recovery_seconds, abs=3)


def test_a_crashed_primary_leads_again_when_it_gets_its_label_back() -> None:
    scene = electing(LABEL | {elections.FAILOVER: "5000"}, leader=PRIMARY, action=Action.CRASH)
    name = leader(scene)["metadata"]["name"]

    def label(role: str) -> None:
        with scene.cluster.edit("pods", "shop", name) as pod:
            pod["metadata"]["labels"]["role"] = role

    scene.at(10, lambda: label("replica"))
    scene.at(18, lambda: label("primary"))
    measuring(scene).attempt()
    scene.run(25)
    assert not failover(scene).is_label_stale
    assert failover(scene).seconds == pytest.approx(17, abs=2)


def test_a_new_pod_of_the_same_name_leads_once_it_renews() -> None:
    scene = by_hand()
    scene.at(12, lambda: write_lease(scene))
    measuring(scene).attempt()
    scene.run(15)
    assert (failover(scene).seconds, failover(scene).is_victim) == (pytest.approx(12, abs=1), True)


def test_time_in_which_an_evicted_leader_still_leads_is_not_failover_time() -> None:
    scene = by_hand()
    with scene.cluster.edit("pods", "shop", "db-0") as item:
        item["metadata"]["annotations"]["sandbox.chaosd.io/stop-seconds"] = "60"
        item["spec"]["terminationGracePeriodSeconds"] = 60
    for second in range(2, 50, 2):
        scene.at(second, lambda: write_lease(scene))
    scene.at(50, lambda: write_lease(scene, acquires=True, holderIdentity="db-1"))
    measuring(scene).attempt()
    scene.run(55)
    assert (failover(scene).kept, failover(scene).seconds) == pytest.approx((48, 50), abs=1)
    assert check_failover(failover(scene)).served is Served.YES


@pytest.mark.parametrize(
    ("spec", "why"),
    [
        ({"holderIdentity": "db-1", "leaseTransitions": 7}, "changed 3 times"),
        ({"holderIdentity": "db-1", "leaseTransitions": 5}, "until when the victim led"),
        ({"holderIdentity": "", "leaseTransitions": 5}, "another pod led for a while"),
        ({"holderIdentity": "stranger"}, "went to stranger"),
    ],
)
def test_a_failover_without_a_daemon_is_inconclusive(spec: dict[str, Any], why: str) -> None:
    scene = by_hand()
    scene.at(50, lambda: write_lease(scene, acquires=True, **spec))
    process = measuring(scene)
    process.attempt()
    process.stop()
    scene.run(130)
    measuring(scene, "b")
    scene.run(5)
    assert why in (failover(scene).why or "")
    assert check_failover(failover(scene)).served is Served.NOT_MEASURED


@pytest.mark.parametrize(("hold", "served"), [(5, Served.NOT_MEASURED), (40, Served.NO)])
def test_a_frozen_leader_that_nobody_replaces(hold: int, served: Served) -> None:
    """That proves something only if there was time to replace it."""
    scene = electing(
        LOCK | {elections.FAILOVER: "5000"}, action=Action.FREEZE, hold=timedelta(seconds=hold)
    )
    measuring(scene).attempt()
    scene.run(hold + 15)
    assert check_failover(failover(scene)).served is served


def test_a_wrong_clock_of_the_successor_is_not_believed() -> None:
    scene = by_hand()
    wrong = f"{datetime(2001, 1, 1):%Y-%m-%dT%H:%M:%S.%fZ}"  # noqa: DTZ001
    scene.at(8, lambda: write_lease(scene, holderIdentity="db-1", acquireTime=wrong))
    measuring(scene).attempt()
    scene.run(10)
    assert failover(scene).seconds == pytest.approx(8, abs=1)


def test_a_lease_that_cannot_be_read() -> None:
    """After the kill that is not measured, and before one it prevents the kill."""
    scene = electing(LOCK)
    process = measuring(scene)
    process.attempt()
    scene.fault(do="status", status=403, path="/namespaces/shop/leases")
    scene.run(125)
    assert check_failover(failover(scene)).served is Served.NOT_MEASURED
    assert [reason.code for reason in process.attempt().reasons] == ["forbidden"]


def test_explain_says_which_pod_leads() -> None:
    scene = electing(LOCK)
    connection = measuring(scene).connection
    explained = explain(
        "shop/StatefulSet/db", connection, scene.configuration, scene.ledger(), {"web": ()}, {}
    )
    (workload,) = explained.policies[0].workloads
    name = leader(scene)["metadata"]["name"]
    assert workload.victims == (f"shop/{name}",)
    details = [reason.detail for pod in workload.pods for reason in pod.reasons]
    assert details == [f"it is a follower, since {name} holds Lease lock"] * 2
