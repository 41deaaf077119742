"""An owner that chaosd may not read could carry a veto, so its member is spared."""

import pytest

from tests.support.sandbox import Rule
from tests.victims.etcd.asked import MOVE, examined, reserved
from tests.victims.etcd.lab import HELPER, EtcdLab, pods_lab, stacked_lab
from tests.victims.scopes import codes


def give_to_unreadable_operator(lab: EtcdLab, pod: str) -> None:
    with lab.cluster.edit("pods", "data", pod) as item:
        owner = item["metadata"]["ownerReferences"][0]
        owner |= {"apiVersion": "etcd.example/v1", "kind": "EtcdCluster"}
    lab.fault(Rule(do="status", status=403, path="etcd.example"))


@pytest.mark.parametrize(("member", "policy"), [("etcd-1", {}), ("etcd-0", MOVE)])
def test_the_member_is_spared_and_the_reason_names_the_value(member: str, policy: dict) -> None:
    lab = pods_lab()
    give_to_unreadable_operator(lab, member)
    reasons = examined(lab, member, **policy).reasons
    assert codes(reasons) == {"forbidden"}
    assert "add etcdclusters.etcd.example to the chart's rbac.customResources" in reasons[0].detail


def test_a_static_pod_has_no_owner_to_read() -> None:
    """Its owner reference names its node, which is in no namespace."""
    lab = stacked_lab()
    lab.fault(Rule(do="status", status=403, path="/namespaces/kube-system/nodes/"))
    chosen = examined(lab, "cp-1", helper=HELPER)
    assert chosen.reasons == ()
    assert lab.target.recheck(lab.scope(HELPER), *reserved(lab, chosen)).reasons == ()
