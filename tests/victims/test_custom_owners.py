"""Pods whose ReplicaSets, or which themselves, belong to an object of a custom kind."""

import pytest

from chaosd.config.model import Select
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Victim
from chaosd.sandbox.objects import owner_reference
from chaosd.victims.pod.target import PodTarget
from tests.support import scenarios
from tests.support.intents import reserved
from tests.support.lab import Lab
from tests.support.sandbox import Rule
from tests.victims.scopes import candidate, codes, found, inside, pods_of, scope

PAY = "shop/Rollout/pay"
ROLLOUTS = Select(kinds=("Rollout",), min_replicas=1)
OBJECT = "/apis/argoproj.io/v1/namespaces/shop/rollouts/pay"


def lab_of(*, labels: dict[str, str] | None = None, **replicas: int) -> Lab:
    """A Rollout called pay, whose ReplicaSets have this many replicas."""
    lab = Lab()
    with lab.filled() as cluster:
        kind = scenarios.custom_kind(cluster, "Rollout", "argoproj.io")
        owner = scenarios.custom(cluster, kind, "shop", "pay", labels=labels)
        for name, count in replicas.items():
            scenarios.replica_set(cluster, "shop", name, count, pod_opt_in=True)
            with cluster.edit("replicasets.apps", "shop", name) as item:
                reference = owner_reference(kind.api_version, kind.kind, owner)
                item["metadata"]["ownerReferences"] = [reference]
    return lab


def against(lab: Lab) -> list[str]:
    """What speaks against the first pod of the newer ReplicaSet."""
    key = inside(PAY, pods_of(lab, "shop", "new")[0])
    examined = PodTarget(lab.reads).examine(scope(lab, select=ROLLOUTS), key)
    return [str(reason) for reason in examined.reasons]


def test_its_pods_are_those_of_its_replica_set() -> None:
    """Its own key is the one that cooldowns and gaps go by, whichever release is running."""
    lab = lab_of(old=0, new=2)
    target, asked = PodTarget(lab.reads), scope(lab, select=ROLLOUTS)
    assert found(target.candidates(asked, None)) == {PAY: set()}
    [first, second] = target.victims(asked, candidate(PAY))
    assert (first.reasons, second.reasons) == ((), ())
    examined = target.examine(asked, first)
    assert (examined.reasons, examined.desired) == ((), 2)
    assert examined.impact.workloads == (PAY,)


def test_by_default_its_kind_is_reported_as_not_selected() -> None:
    """Also where ReplicaSets are selected: this one is no workload of its own."""
    lab = lab_of(new=2)
    for kinds in (("Deployment",), ("Deployment", "ReplicaSet")):
        asked = scope(lab, select=Select(kinds=kinds))
        assert found(PodTarget(lab.reads).candidates(asked, None)) == {PAY: {"kindNotSelected"}}


def test_two_replica_sets_that_want_pods_are_a_rollout() -> None:
    """The reason names both."""
    assert against(lab_of(old=2, new=1)) == [
        "rollout: several ReplicaSets want pods: new (1 of 1 Ready), old (2 of 2 Ready)"
    ]


def test_the_reason_names_at_most_five_replica_sets() -> None:
    [reason] = against(lab_of(new=1, **{f"old{number}": 1 for number in range(1, 7)}))
    assert reason.endswith("old4 (1 of 1 Ready) and 2 more")


def test_a_veto_on_the_object_counts() -> None:
    """As one on a Deployment does."""
    lab = lab_of(new=2, labels={"chaosd.io/enabled": "disabled"})
    assert "vetoed: the workload says chaosd.io/enabled=disabled" in against(lab)


def test_an_object_that_may_not_be_read_names_the_rule() -> None:
    """It may hold a veto, so nothing is killed."""
    lab = lab_of(new=2)
    lab.fault(Rule(do="status", status=403, path=OBJECT))
    [reason] = against(lab)
    assert reason.startswith("forbidden: can't read the owner to check for an opt-out: ")
    assert "{apiGroups: [argoproj.io], resources: [rollouts], verbs: [get]}" in reason
    assert "add rollouts.argoproj.io to the chart's rbac.customResources" in reason


@pytest.mark.parametrize("said", ["true", "false"])
def test_the_recheck_before_a_kill_sees_its_veto(said: str) -> None:
    """One that came after the examination still counts."""
    lab = lab_of(new=2)
    pod = lab.reads.pod("shop", pods_of(lab, "shop", "new")[0])
    assert pod is not None
    victim = Victim(pod.namespace, pod.name, pod.uid, pod.resource_version, pod.node)
    intent, step = reserved(victim, lab.clock.now(), workload=PAY)
    with lab.cluster.edit("rollouts.argoproj.io", "shop", "pay") as item:
        item["metadata"]["labels"] = {"chaosd.io/enabled": said}
    looked = PodTarget(lab.reads).recheck(scope(lab, select=ROLLOUTS), intent, step)
    assert codes(looked.reasons) == (set() if said == "true" else {"vetoed"})


def test_the_recheck_before_a_kill_sees_a_rollout_that_has_just_begun() -> None:
    lab = lab_of(old=2, new=0)
    target, asked = PodTarget(lab.reads), scope(lab, select=ROLLOUTS)
    with lab.cluster.edit("rollouts.argoproj.io", "shop", "pay") as item:
        item["metadata"]["generation"] = 7  # unrelated to that of its ReplicaSet
    seen = target.examine(asked, inside(PAY, pods_of(lab, "shop", "old")[0]))
    intent, step = reserved(
        seen.victim, lab.clock.now(), workload=PAY, uids=seen.uids, generation=seen.generation
    )
    assert target.recheck(asked, intent, step).reasons == ()
    with lab.cluster.edit("replicasets.apps", "shop", "new") as item:
        item["spec"]["replicas"] = 1
    assert codes(target.recheck(asked, intent, step).reasons) == {"rollout"}


@pytest.mark.parametrize("limit", [0, 3])
def test_its_pods_may_be_those_of_its_jobs(limit: int) -> None:
    """They are found, and spared if their Job might fail for good."""
    lab = Lab()
    with lab.filled() as cluster:
        kind = scenarios.custom_kind(cluster, "ScaledJob", "keda.sh")
        reference = owner_reference(
            kind.api_version, kind.kind, scenarios.custom(cluster, kind, "shop", "mail")
        )
        scenarios.job(cluster, "shop", "mail-x", pod_opt_in=True)
        with cluster.edit("jobs.batch", "shop", "mail-x") as item:
            item["metadata"]["ownerReferences"] = [reference]
            item["spec"]["backoffLimit"] = limit
    target, key = PodTarget(lab.reads), "shop/ScaledJob/mail"
    chosen = scope(lab, select=Select(kinds=("ScaledJob",), min_replicas=1))
    [pod] = target.victims(chosen, candidate(key))
    assert codes(pod.reasons) == (set() if limit else {"jobWouldFail"})


def test_kinds_that_share_a_name_are_told_apart_by_group() -> None:
    """Both StatefulSets are there, each under its own name and with its own reasons."""
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.stateful_set(cluster, "shop", "db", 2, opt_in=True)
        kind = scenarios.custom_kind(cluster, "StatefulSet", "apps.kruise.io")
        owner = scenarios.custom(cluster, kind, "shop", "db")
        scenarios.pod(cluster, "shop", "cache-0", owner=(kind, owner), pod_opt_in=True)
    target, theirs = PodTarget(lab.reads), "shop/StatefulSet.apps.kruise.io/db"
    assert found(target.candidates(scope(lab), None)) == {
        "shop/StatefulSet/db": set(),
        theirs: {"kindNotSelected"},
    }
    chosen = scope(lab, select=Select(kinds=("StatefulSet.apps.kruise.io",), min_replicas=1))
    [named] = target.candidates(chosen, WorkloadKey.parse(theirs))
    assert named.reasons == ()
    assert target.examine(chosen, inside(theirs, "cache-0")).reasons == ()
