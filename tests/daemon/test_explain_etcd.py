"""``explain`` judges an etcd member by the policies that name its cluster."""

from datetime import timedelta
from typing import Any

from chaosd.config.model import Limits, Policy, Select, TargetKind
from chaosd.daemon.explain import Explainer, PolicyExplained
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.admission import Conditions
from chaosd.ledger.ledger import LastKill, Ledger, workload_hash
from chaosd.outputs.status import status
from chaosd.reasons import Code
from chaosd.victims.pod.target import PodTarget
from chaosd.victims.target import Target
from tests.support import scenarios
from tests.victims.etcd.lab import EtcdLab, pods_lab

KEY = WorkloadKey("data", "StatefulSet", "etcd")


def explained(
    lab: EtcdLab,
    clusters: tuple[str, ...],
    *policies: Policy,
    pod: str = "",
    ledger: Ledger = Ledger(),  # noqa: B008 - frozen
) -> list[PolicyExplained]:
    configuration = lab.configuration(*policies)
    standing = status(ledger, configuration, Conditions(lab.clock.now()))
    targets: dict[TargetKind, Target] = {
        TargetKind.ETCD: lab.target,
        TargetKind.POD: PodTarget(lab.reads),
    }
    explainer = Explainer(configuration, targets, [lab.guard], ledger, standing.against, lab.clock)
    return list(explainer.workload(KEY, pod, clusters))


def kill(lab: EtcdLab, **fields: Any) -> Policy:
    return lab.scope(**fields).policy


def pods_policy(lab: EtcdLab) -> Policy:
    policy = lab.scope(name="pods", target=TargetKind.POD, clusters=(), select=Select()).policy
    assert policy.limits == Limits()
    return policy


def test_a_member_that_the_policy_does_not_draw_says_why() -> None:
    """The cluster is a candidate by one member, the others have not the role."""
    lab = pods_lab()
    lab.etcd.led_by = "a0"
    (result,) = explained(lab, ("main",), kill(lab, member="leader"))
    (cluster,) = result.workloads
    assert (cluster.reasons, cluster.victims) == ((), ("main/etcd-0",))
    assert [reason.code for reason in cluster.pods[1].reasons] == [Code.ETCD_ROLE]


def test_pod_policies_are_listed_too() -> None:
    """In the order of the configuration; policies that name another cluster are left out."""
    lab = pods_lab()
    other = kill(lab, name="other", clusters=("other",))
    explanation = explained(lab, ("main",), pods_policy(lab), other, kill(lab), pod="etcd-1")
    assert [item.policy for item in explanation] == ["pods", "etcd"]
    assert [pod.pod for pod in explanation[0].workloads[0].pods] == ["data/etcd-1"]


def test_a_non_member_has_no_etcd_policy() -> None:
    """As before."""
    lab = pods_lab()
    assert explained(lab, (), kill(lab)) == []


def test_a_reason_that_all_members_share_is_listed_once() -> None:
    """A budget that lets none go is the cluster's reason, and not once more each member's."""
    lab = pods_lab()
    scenarios.pdb(lab.cluster, "data", "etcd", min_available=3)
    scenarios.settle(lab.cluster)
    (result,) = explained(lab, ("main",), kill(lab))
    (cluster,) = result.workloads
    assert [reason.code for reason in cluster.reasons] == [Code.DISRUPTION_BUDGET]
    assert [pod.reasons for pod in cluster.pods] == [(), (), ()]


def test_a_shared_reason_is_listed_once_beside_those_of_the_cluster() -> None:
    """The cluster rests and its budget lets none go: two reasons of the cluster, none of each."""
    lab = pods_lab()
    scenarios.pdb(lab.cluster, "data", "etcd", min_available=3)
    scenarios.settle(lab.cluster)
    struck = LastKill(int(lab.clock.now().timestamp()), 0)
    ledger = Ledger(last_kills={workload_hash("Etcd/main"): struck})
    policy = kill(lab, cooldown=timedelta(hours=1))
    (result,) = explained(lab, ("main",), policy, ledger=ledger)
    (cluster,) = result.workloads
    codes = [reason.code for reason in cluster.reasons]
    assert codes == [Code.COOLDOWN, Code.DISRUPTION_BUDGET]
    assert [pod.reasons for pod in cluster.pods] == [(), (), ()]


def test_a_reason_that_differs_names_one_member() -> None:
    """And how many more there are; its name is said once."""
    lab = pods_lab(pod_spec={})
    (result,) = explained(lab, ("main",), kill(lab))
    (reason,) = result.workloads[0].reasons
    assert reason.code is Code.ETCD_DATA
    assert reason.detail.count("etcd-0") == 1
    assert reason.detail.endswith("(and 2 more like it)")
