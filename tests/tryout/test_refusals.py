"""What stops ``chaosd try`` before it writes anything."""

from datetime import timedelta

import pytest

from chaosd.daemon.wiring import connect
from chaosd.interfaces import KubeEvent
from chaosd.sandbox import scenarios
from tests.cli.installation import install
from tests.support.rollouts import add_rollout, mark_deployment
from tests.support.sandbox import Denial, Rule
from tests.tryout.laptop import CONTEXT, WEB, Laptop


def refusal(laptop: Laptop, workload: str = "deployment/web") -> str:
    """The code of the reason, which the account has too."""
    answer = laptop.say("try", workload, "-n", "shop", "--confirm", CONTEXT, "-o", "json")
    assert (answer.code, laptop.writes) == (1, []), answer
    verdict = answer.json["verdict"]
    assert verdict["outcome"] == "notKilled"
    assert "chaosd explain" not in answer.out
    return verdict["account"]["cost"].rpartition("[")[2].removesuffix("].")


@pytest.mark.parametrize(
    ("field", "key", "value", "code"),
    [
        ("labels", "enabled", "false", "vetoed"),
        ("annotations", "paused-until", "2999-01-01", "vetoed"),
        ("annotations", "actions", "crash", "actionNotAccepted"),
        ("annotations", "witness", "web-witness:http", "hasWitness"),
        ("annotations", "shutdown-probe", "false", "vetoed"),
    ],
)
def test_what_the_owner_wrote_holds(
    laptop: Laptop, field: str, key: str, value: str, code: str
) -> None:
    laptop.mark(field, f"chaosd.io/{key}", value)
    assert refusal(laptop) == code


def test_no_name_leads_to_the_pods_of_a_vetoed_rollout(laptop: Laptop) -> None:
    add_rollout(laptop.cluster)
    scenarios.settle(laptop.cluster)
    mark_deployment(laptop.cluster, labels={"chaosd.io/enabled": "false"})
    assert refusal(laptop, "deployment/pay") == "vetoed"
    assert refusal(laptop, "rollout/pay") == "kindNotSelected"


def test_a_bare_name_means_the_deployment(laptop: Laptop) -> None:
    laptop.mark("labels", "chaosd.io/enabled", "false")
    assert refusal(laptop, "web") == "vetoed"


def test_a_nodes_veto_holds_if_it_may_be_read(laptop: Laptop) -> None:
    laptop.api.access.allow_all()
    with laptop.cluster.edit("nodes", "", "node-a") as node:
        node["metadata"]["labels"]["chaosd.io/enabled"] = "false"
    assert refusal(laptop) == "vetoed"


def test_it_lists_as_not_checked_only_what_it_may_not_read(laptop: Laptop) -> None:
    laptop.api.access.allow_all()
    said = laptop.say(*WEB).err
    assert (said.count("Not checked:"), "whether a new pod fits" in said) == (1, True)


def test_a_budget_holds(laptop: Laptop) -> None:
    scenarios.pdb(laptop.cluster, "shop", "web", min_available=2)
    scenarios.settle(laptop.cluster)
    assert refusal(laptop) == "disruptionBudget"


@pytest.mark.parametrize("name", ["deployment single -n shop", "shop/single", "shop/DEPLOY/single"])
def test_it_takes_names_as_kubectl_does(laptop: Laptop, name: str) -> None:
    laptop.deploy("single", replicas=1)
    answer = laptop.say("try", *name.split(), "--confirm", CONTEXT, "-o", "json")
    assert (answer.code, "tooFewReplicas" in answer.out) == (1, True)


@pytest.mark.parametrize(
    ("default", "name"),
    [("shop", "deploy/single"), ("other", "deploy/single -n shop"), ("other", "shop/single")],
)
def test_the_contexts_namespace_is_the_default(laptop: Laptop, default: str, name: str) -> None:
    laptop.deploy("single", replicas=1)
    laptop.server.kubeconfig(laptop.folder / "kubeconfig", namespace=default)
    answer = laptop.say("try", *name.split(), "--confirm", CONTEXT, "-o", "yaml")
    assert (answer.code, "code: tooFewReplicas" in answer.out) == (1, True)


def test_it_asks_for_a_namespace_if_the_context_has_none(laptop: Laptop) -> None:
    laptop.server.kubeconfig(laptop.folder / "kubeconfig", namespace="")
    answer = laptop.say("try", "deployment/web")
    assert (answer.code, "name the namespace" in answer.err) == (2, True)


def test_it_takes_only_deployments_with_a_second_pod_and_no_data(laptop: Laptop) -> None:
    laptop.deploy("single", replicas=1)
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
    laptop.deploy("store", pod={"volumes": [volume]})
    assert refusal(laptop, "deploy/single") == "tooFewReplicas"
    assert refusal(laptop, "shop/Deployment/store") == "keepsData"
    assert refusal(laptop, "statefulset/web") == "kindNotSelected"
    assert refusal(laptop, "deployments.apps/typo") == "gone"


def test_an_unreadable_namespace_may_hold_a_veto(laptop: Laptop) -> None:
    laptop.api.access.deny(Denial(resource="namespaces"))
    assert refusal(laptop) == "unreadable"


@pytest.mark.parametrize("namespace", ["chaosd", "shop", "platform"])
def test_a_ledger_shows_an_installed_chaosd(laptop: Laptop, namespace: str) -> None:
    laptop.api.access.allow_all()
    if namespace != "platform":
        laptop.api.access.deny(Denial("list", namespace=""))
    scenarios.add(laptop.cluster, "configmaps", namespace, "chaosd-ledger", {})
    assert refusal(laptop) == "alreadyInstalled"


def leave_behind(laptop: Laptop, holder: str, seconds_ago: int) -> None:
    """The ledger, the Lease and an Event of a chaosd that has run."""
    laptop.api.access.allow_all()
    now = laptop.cluster.now()
    renewed = (now - timedelta(seconds=seconds_ago)).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    lease = {"spec": {"holderIdentity": holder, "renewTime": renewed}}
    scenarios.add(laptop.cluster, "leases.coordination.k8s.io", "chaosd", "chaosd", lease)
    scenarios.add(laptop.cluster, "configmaps", "chaosd", "chaosd-ledger", {})
    event = KubeEvent("e", "Deployment", "shop", "web", "ChaosEvicted", "", now)
    connect(laptop.kubeconfig).events.make(event)
    laptop.api.journal.clear()


@pytest.mark.parametrize(("holder", "seconds_ago"), [("", 0), ("chaosd-1", 600)])
def test_what_an_uninstall_leaves_is_no_installation(
    laptop: Laptop, holder: str, seconds_ago: int
) -> None:
    leave_behind(laptop, holder, seconds_ago)
    assert refusal(laptop, "deployment/nothing") == "gone"


def test_a_chaosd_that_runs_without_a_deployment_is_installed(laptop: Laptop) -> None:
    leave_behind(laptop, "laptop", -600)
    assert refusal(laptop) == "alreadyInstalled"


def test_a_chaosd_that_is_scaled_to_zero_is_installed(laptop: Laptop) -> None:
    install(laptop)
    leave_behind(laptop, "", 600)
    assert refusal(laptop) == "alreadyInstalled"


def test_an_event_shows_an_installed_chaosd(laptop: Laptop) -> None:
    event = KubeEvent("e", "Deployment", "shop", "web", "ChaosEvicted", "", laptop.cluster.now())
    connect(laptop.kubeconfig).events.make(event)
    laptop.api.journal.clear()
    assert refusal(laptop) == "alreadyInstalled"


def test_a_failed_search_for_an_installed_chaosd_stops_it(laptop: Laptop) -> None:
    laptop.api.faults.add(Rule("status", path="/events", status=400))
    assert refusal(laptop) == "unreadable"


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        (WEB, f"without a terminal, add --confirm {CONTEXT}"),
        ((*WEB, "--confirm", "production"), "but the context is"),
        ((*WEB, "--url", "shop"), "write a full URL"),
        ((*WEB, "--url", "127.0.0.1:81/healthz"), " http://127.0.0.1:81/healthz"),
        ((*WEB, "--url", "localhost:81"), " https://localhost:81 "),
        ((*WEB, "--url", "ann:secret@localhost"), "such as https://shop.example.com"),
        ((*WEB, "--url", "/healthz"), "such as https://shop.example.com"),
        ((*WEB, "--url", ""), "it is empty"),
        (("try", "", "-n", "shop"), "write it like deployment/web"),
        (("try", "deployment/a,b", "-n", "shop"), "is not a workload"),
        (("try", "deployment/web", "-n", ""), "is not a namespace"),
        (("try", "deployment/web", "-n", "*"), "is not a namespace"),
        (("try", "shop/Deployment/web", "-n", "other"), "name only one namespace"),
    ],
)
def test_bad_input_exits_2(laptop: Laptop, arguments: tuple[str, ...], error: str) -> None:
    answer = laptop.say(*arguments)
    assert (answer.code, laptop.writes) == (2, []), answer
    assert error in answer.err
