"""chaosd as it is deployed in namespaced mode: a Role in each namespace suffices."""

from pathlib import Path

from tests.contract.manifests import OPT_IN, deployment
from tests.contract.site import Site
from tests.real.apply import apply
from tests.real.control_plane import ControlPlane
from tests.real.deployed import Deployed, live, policy
from tests.support.waiting import until

LABEL = "chaosd.io/enabled"


def test_the_labels_of_a_namespace_count(
    real: Site, control_plane: ControlPlane, tmp_path: Path
) -> None:
    """chaosd reads the labels of its namespaces with no permission outside of them: what is in the
    vetoed one is spared until the veto goes, and all of one that opted in may be killed."""
    shop, team = real.namespace(**{LABEL: "false"}), real.namespace(**OPT_IN)
    for place in (shop, team):
        place.workload("deployments", deployment("web", 2, labels=OPT_IN))
        place.workload("deployments", deployment("plain", 2))
    config = live(policy(), namespaces=[shop.name, team.name], seed="real")
    chaosd = Deployed(real, control_plane, tmp_path, config)
    assert not [item for item in chaosd.objects if item["kind"].startswith("Cluster")]
    with chaosd.daemon() as daemon:
        until(lambda: chaosd.recovered("Deployment/plain"), daemon)
        explained = chaosd.explain()
        [reason] = explained[f"{shop.name}/Deployment/web"]["reasons"]
        assert (reason["code"], reason["detail"]) == ("vetoed", f"the namespace says {LABEL}=false")
        assert {intent.workload.partition("/")[0] for intent in chaosd.intents()} == {team.name}
        chaosd.kubectl("label", "namespace", shop.name, f"{LABEL}-")
        own = f"{shop.name}/Deployment/web"
        until(lambda: [item for item in chaosd.killed() if item.workload == own], daemon)
    assert f"{shop.name}/Deployment/plain" not in {intent.workload for intent in chaosd.intents()}
    assert chaosd.denied() == []


def test_without_read_permission_nothing_is_a_victim(
    real: Site, control_plane: ControlPlane, tmp_path: Path
) -> None:
    """The daemon names the rule; a command says why nothing is a victim."""
    shop = real.namespace()
    shop.workload("deployments", deployment("web", 2, labels=OPT_IN))
    config = live(policy(), namespaces=[shop.name], seed="real")
    chaosd = Deployed(real, control_plane, tmp_path, config)
    [role] = [
        item
        for item in chaosd.objects
        if item["kind"] == "Role" and item["metadata"]["namespace"] == shop.name
    ]
    rules = [rule for rule in role["rules"] if rule["resources"] != ["namespaces"]]
    assert len(rules) == len(role["rules"]) - 1
    apply(control_plane, [{**role, "rules": rules}])
    with chaosd.daemon() as daemon:
        [missing] = until(lambda: daemon.said("a permission is missing"), daemon)
    assert f"may not get namespaces in namespace {shop.name}" in missing["why"]
    explained = chaosd.explain()[f"{shop.name}/Deployment/web"]
    assert [reason["code"] for reason in explained["reasons"]] == ["unreadable"]
    assert chaosd.intents() == []
