"""Leaders of Postgres operators and of cert-manager, with those projects' labels and shapes."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

from chaosd.config.model import Action, BudgetMode, LeaderKeys, Select
from chaosd.k8s.selector import Selector
from chaosd.ledger.shown import Failover
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.elections import LEASES
from chaosd.sandbox.objects import owner_reference
from chaosd.sandbox.pods import Timings
from chaosd.sandbox.scenarios import add
from tests.measure.aftermath import SELDOM, measuring
from tests.support import scenarios
from tests.support.consent import TO_LOST_DATA
from tests.support.scenes.etcd_scene import CLAIM
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured, only, policy

ROLE = "postgres-operator.crunchydata.com/role"
FIRST, SECOND = "hippo-instance1-8x7m-0", "hippo-instance1-q2wd-0"
ANY = Select(min_age=timedelta(0), min_replicas=1, kinds=("Deployment", "StatefulSet", "Cluster"))
LOCK = "cert-manager-controller"


def scene_of(fill: Callable[[Cluster], Any], **keys: Any) -> Scene:
    usual = {"member": "leader", "schedule": SELDOM, "select": ANY}
    scene = Scene(configured(policy(**usual | keys), helper=HELPER), fill, Timings())
    scenarios.namespace(scene.cluster, HELPERS)
    scene.settle()
    return scene


def by_label(text: str) -> LeaderKeys:
    return LeaderKeys(labels=Selector.parse(text))


def label(scene: Scene, pod: str, key: str, value: str) -> None:
    with scene.cluster.edit("pods", "shop", pod) as item:
        item["metadata"]["labels"][key] = value
    scene.settle()


def refusal(process: Process) -> str:
    ended = process.attempt()
    assert ended.result == "skipped"
    return "\n".join(reason.detail for reason in ended.reasons)


def failover(scene: Scene) -> Failover:
    result = only(scene).shown.failover
    assert result is not None
    return result


def cloudnative_pg(cluster: Cluster) -> None:
    kind = scenarios.custom_kind(cluster, "Cluster", "postgresql.cnpg.io")
    owner = kind, scenarios.custom(cluster, kind, "shop", "pg", opt_in=True)
    with cluster.edit(kind.id, "shop", "pg") as item:
        item["metadata"]["annotations"] = dict(TO_LOST_DATA)
    labels = {"cnpg.io/cluster": "pg"}
    for name in ("pg-1", "pg-2"):
        scenarios.pod(
            cluster, "shop", name, owner=owner, pod_labels=labels, pod_opt_in=True, pod_spec=CLAIM
        )
    primary = labels | {"cnpg.io/instanceRole": "primary"}
    scenarios.pdb(cluster, "shop", "pg-primary", match=primary, min_available=1)


def zalando(cluster: Cluster) -> None:
    labels = {"application": "spilo", "cluster-name": "pg"}
    scenarios.stateful_set(
        cluster, "shop", "pg", 2, opt_in=True, pod_labels=labels, annotations=TO_LOST_DATA
    )
    primary = labels | {"spilo-role": "master"}
    scenarios.pdb(cluster, "shop", "postgres-pg-pdb", match=primary, min_available=1)


@pytest.mark.parametrize("action", [Action.EVICT, Action.CRASH])
@pytest.mark.parametrize(
    ("fill", "role"),
    [(cloudnative_pg, "cnpg.io/instanceRole=primary"), (zalando, "spilo-role=master")],
)
def test_the_primarys_own_budget_is_explained_and_the_advice_works(
    fill: Callable[[Cluster], None], role: str, action: Action
) -> None:
    def database(**keys: Any) -> Scene:
        scene = scene_of(fill, leader=by_label(role), action=action, **keys)
        label(scene, "pg-1", *role.split("="))
        return scene

    why = refusal(measuring(database()))
    assert "covers only the leader" in why
    assert "pdb: bypass" in why
    for scene, hits_primary in (
        (database(pdb=BudgetMode.BYPASS), True),
        (database(member="follower"), False),
    ):
        measuring(scene).attempt()
        assert (only(scene).victim.name == "pg-1") is hits_primary


def crunchy(*, is_standby_down: bool = False, more: int = 0, **keys: Any) -> Scene:
    """Beside hippo's instances run its broken backup server, and another database's primary."""

    def fill(cluster: Cluster) -> None:
        kind = scenarios.custom_kind(cluster, "PostgresCluster", ROLE.partition("/")[0])
        owners = {
            name: scenarios.custom(cluster, kind, "shop", name) for name in ("hippo", "rhino")
        }

        def instance(name: str, container: str = "database", **options: Any) -> None:
            scenarios.stateful_set(
                cluster,
                "shop",
                name,
                container={"name": container},
                stop_seconds=0,
                annotations=TO_LOST_DATA,
                **options,
            )
            owner = owner_reference(kind.api_version, kind.kind, owners[name.partition("-")[0]])
            with cluster.edit("statefulsets.apps", "shop", name) as item:
                item["metadata"]["ownerReferences"] = [owner]

        instance("hippo-instance1-8x7m", opt_in=True)
        instance("hippo-instance1-q2wd", opt_in=True, never_ready=is_standby_down)
        instance("hippo-repo-host", "pgbackrest", never_ready=True)
        instance("rhino-instance1-zzzz", pod_labels={ROLE: "master"})
        for number in range(more):
            instance(f"hippo-more-{number}")

    scene = scene_of(fill, leader=by_label(f"{ROLE}=master"), **keys)
    label(scene, FIRST, ROLE, "master")
    return scene


@pytest.mark.parametrize("action", [Action.EVICT, Action.CRASH])
def test_a_failover_to_a_sibling_is_timed(action: Action) -> None:
    scene = crunchy(action=action)
    measuring(scene).attempt()
    scene.run(12)
    assert (only(scene).victim.name, only(scene).shown.failover) == (FIRST, None)
    label(scene, SECOND, ROLE, "master")
    scene.run(3)
    assert failover(scene).successor == SECOND
    assert failover(scene).seconds == pytest.approx(12, abs=4)


def test_a_sibling_of_the_leader_is_a_follower() -> None:
    scene = crunchy(member="follower")
    measuring(scene).attempt()
    assert only(scene).victim.name == SECOND


def test_the_leader_is_spared_while_its_sibling_is_down() -> None:
    assert "the instance hippo-instance1-q2wd" in refusal(measuring(crunchy(is_standby_down=True)))


def test_two_siblings_that_both_lead_are_spared() -> None:
    scene = crunchy()
    label(scene, SECOND, ROLE, "master")
    assert "several of its pods" in refusal(measuring(scene))


def test_the_number_of_siblings_is_bounded() -> None:
    assert "over 16 StatefulSets" in refusal(measuring(crunchy(more=15)))


def test_siblings_share_the_cooldown() -> None:
    scene = crunchy(cooldown=timedelta(hours=1))
    process = measuring(scene)
    process.attempt()
    label(scene, SECOND, ROLE, "master")
    scene.run(120)
    assert "left in the cooldown" in refusal(process)


def cert_manager(**keys: Any) -> tuple[Scene, list[str]]:
    def fill(cluster: Cluster) -> None:
        scenarios.deployment(cluster, "shop", "cert-manager", 2, opt_in=True)
        add(cluster, LEASES, "kube-system", LOCK, {"spec": {"leaseDurationSeconds": 60}})

    scene = scene_of(fill, **{"leader": LeaderKeys(lease=f"kube-system/{LOCK}")} | keys)
    pods = [pod["metadata"]["name"] for pod in scene.cluster.all("pods", "shop")]
    acquire(scene, pods[0])
    return scene, pods


def acquire(scene: Scene, pod: str) -> None:
    now = f"{scene.now():%Y-%m-%dT%H:%M:%S.%fZ}"
    with scene.cluster.edit(LEASES, "kube-system", LOCK) as item:
        item["spec"].update(holderIdentity=f"{pod}-external-{LOCK}", acquireTime=now, renewTime=now)


def test_a_lease_in_kube_system_is_followed() -> None:
    scene, (leader, follower) = cert_manager()
    measuring(scene).attempt()
    scene.run(10)
    acquire(scene, follower)
    scene.run(3)
    assert (only(scene).victim.name, failover(scene).successor) == (leader, follower)


def test_a_lease_in_kube_system_counts_only_if_the_policy_names_it() -> None:
    scene, _ = cert_manager(leader=None)
    assert "leader.lease: kube-system/NAME" in refusal(measuring(scene))


def test_a_foreign_holder_in_kube_system_is_not_named() -> None:
    scene, _ = cert_manager()
    acquire(scene, "private")
    assert "held by another holder" in refusal(measuring(scene))
    scene, _ = cert_manager()
    measuring(scene).attempt()
    acquire(scene, "private")
    scene.run(5)
    assert "went to another holder" in str(failover(scene).why)
