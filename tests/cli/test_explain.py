"""``chaosd explain``, over HTTP."""

import pytest

from chaosd.ledger.ledger import Halt, Ledger
from tests.cli.shop import WEB, Shop, leading
from tests.cli.support import Answer
from tests.support import scenarios
from tests.support.sandbox import Denial


def explained(shop: Shop, *args: object) -> Answer:
    return shop.say("explain", *args, "-f", shop.file)


def test_all_workloads_are_listed_by_policy(shop: Shop) -> None:
    """A funnel, the eligible ones, and why the others are not."""
    shop.write(Ledger())
    answer = explained(shop)
    assert answer.code == 0
    assert "policy web: can't kill now" in answer.out
    assert "notLeading" in answer.out
    assert "2 workloads checked: 1 is eligible, 1 isn't selected by the policy" in answer.out
    assert "policy mean, dry run" in answer.out
    assert "disruptionBudget" in answer.out


def test_the_reasons_of_a_named_pod_are_not_those_of_its_workload(shop: Shop) -> None:
    """Its budget lets none go: that is said of the pod, and the workload is not called eligible."""
    shop.write(Ledger())
    pod = next(name for _, name in shop.cluster.keys("pods") if name.startswith("api-"))
    output = explained(shop, f"shop/{pod}").out
    assert "shop/Deployment/api: the workload itself is eligible" in output
    assert f"shop/{pod}: the disruption budget api needs 3" in output
    assert "[disruptionBudget]" in output


def test_nothing_is_read_twice_for_a_policy_or_a_pod(shop: Shop) -> None:
    """However many there are: each object and each list comes from the API server once."""
    shop.write(Ledger())
    journal = shop.server.api.journal
    before = len(journal.requests)
    explained(shop, WEB)
    paths = [f"{request.path}?{request.query}" for request in journal.requests[before:]]
    about_shop = [path for path in paths if "/namespaces/shop" in path]
    assert len(about_shop) == len(set(about_shop)) >= 5


def test_everything_in_json(shop: Shop) -> None:
    """The same, for programs."""
    shop.write(Ledger(halt=Halt("ann", "release", shop.now)))
    web, mean = explained(shop, "-o", "json").json["policies"]
    assert "halted" in {reason["code"] for reason in web["against"]}
    assert web["counts"] == {"eligible": 1, "nameNotSelected": 1}
    eligible = [workload["workload"] for workload in mean["workloads"] if not workload["reasons"]]
    assert eligible == [WEB]
    api = next(
        workload for workload in mean["workloads"] if workload["workload"] == "shop/Deployment/api"
    )
    assert {reason["code"] for reason in api["reasons"]} == {"disruptionBudget"}


@pytest.mark.parametrize("named", [WEB, "pod"])
def test_both_ways_to_name_a_workload_work(shop: Shop, named: str) -> None:
    """A workload in full, or one of its pods."""
    pods = shop.pods("web")
    target = f"shop/{pods[0]}" if named == "pod" else named
    answer = explained(shop, target, "-o", "json").json
    assert answer["target"] == WEB
    (workload,) = answer["policies"][0]["workloads"]
    assert workload["reasons"] == []
    shown = [pod["pod"] for pod in workload["pods"]]
    assert shown == ([f"shop/{pods[0]}"] if named == "pod" else [f"shop/{pod}" for pod in pods])


def test_a_workload_that_never_opted_in(shop: Shop) -> None:
    """All reasons of all policies, readably."""
    answer = explained(shop, "shop/Deployment/shy")
    assert "shop/Deployment/shy: can't be killed now" in answer.out
    assert (
        "has not opted in (no chaosd.io/enabled=true on workload, pods or namespace)"
        in " ".join(answer.out.split())
    )
    assert answer.out.count("shop/Deployment/shy") == 2


def test_a_pod_of_a_cron_job(shop: Shop) -> None:
    """Its workload is the CronJob, two owners up."""
    owner = scenarios.cron_job(shop.cluster, "shop", "nightly")
    scenarios.job(shop.cluster, "shop", "nightly-1", cron_job=owner)
    scenarios.settle(shop.cluster)
    (pod,) = shop.pods("nightly")
    assert explained(shop, f"shop/{pod}", "-o", "json").json["target"] == "shop/CronJob/nightly"


@pytest.mark.parametrize(
    ("target", "words"),
    [
        ("web", "names nothing: write"),
        ("a/b/c/d", "names nothing: write"),
        ("shop/", "names nothing: write"),
        ("shop/deplyment/web", "like Deployment"),
        ("shop/nope-1", "there is no pod nope-1 in namespace shop"),
        ("pod/web-1", "Pod/web-1 lacks its namespace: write it like shop/Pod/web-1"),
        ("Deployment/shy", "write its namespace too, like shop/Deployment/shy"),
        ("Rollout/pay", "write its namespace too, like shop/Rollout/pay"),
        ("shop/Pod/nope-1", "there is no pod nope-1 in namespace shop"),
        ("shop/Deployment/nope", "there is no Deployment nope in namespace shop"),
        ("nowhere/Deployment/web", "there is no Deployment web in namespace nowhere"),
        ("shop/Foo/nope", "there is no Foo nope in namespace shop that has pods"),
        ("node/nope", "there is no node nope"),
        ("Etcd/nope", "no etcd cluster nope is declared; none is"),
    ],
)
def test_invalid_target_names(shop: Shop, target: str, words: str) -> None:
    """Exit 2, and what to write."""
    answer = explained(shop, target)
    assert (answer.code, answer.out) == (2, "")
    assert words in answer.err


def test_an_owned_object_points_to_its_owner(shop: Shop) -> None:
    """A Deployment's ReplicaSet is there, and stands for nothing by itself."""
    name = next(name for _, name in shop.cluster.keys("replicasets.apps") if "web-" in name)
    answer = explained(shop, f"shop/ReplicaSet/{name}")
    assert answer.code == 2
    assert "belongs to Deployment web: write shop/Deployment/web" in answer.err


@pytest.mark.parametrize(
    ("target", "denied", "code"),
    [
        ("shop/Deployment/nope", Denial("get", "apps"), 1),
        ("node/nope", Denial("get", "", "nodes"), 0),
    ],
)
def test_an_unreadable_object_is_not_reported_as_deleted(
    shop: Shop, target: str, denied: Denial, code: int
) -> None:
    """Only the server's 404 says that it is not there."""
    shop.write(Ledger())
    shop.server.api.access.deny(denied)
    answer = explained(shop, target)
    assert (answer.code, "there is no " + target.split("/")[-2] in answer.err) == (code, False)


def test_a_live_policy_without_victims(shop: Shop) -> None:
    """A policy that is free to kill does not say so above a workload that it can't take."""
    with leading(shop):
        answer = explained(shop, "shop/Deployment/shy")
        everything = explained(shop)
    words = "policy web: its hours and limits allow a kill now, but no pod is eligible"
    assert words in answer.out
    assert "policy web: can kill now" in everything.out


def test_counts_use_singular_and_plural_correctly(shop: Shop) -> None:
    """Counts agree with their nouns."""
    with shop.cluster.edit("deployments.apps", "shop", "api") as item:
        del item["metadata"]["labels"]["chaosd.io/enabled"]
    assert "1 workload checked: 1 is eligible" in explained(shop).out


def test_a_denied_read_is_reported(shop: Shop) -> None:
    """Nothing can be explained: exit 1 with the reason."""
    shop.server.api.access.deny(Denial("list", "apps"))
    answer = explained(shop)
    assert answer.code == 1
    assert "the rest could not be read: forbidden" in answer.out


def test_a_kind_that_shares_its_name_is_found_by_its_group(shop: Shop) -> None:
    """Its plain kind names Kubernetes' own; with its group its true reason is told."""
    kind = scenarios.custom_kind(shop.cluster, "StatefulSet", "apps.kruise.io")
    owner = scenarios.custom(shop.cluster, kind, "shop", "db")
    scenarios.pod(shop.cluster, "shop", "db-0", owner=(kind, owner), pod_opt_in=True)
    theirs = "shop/StatefulSet.apps.kruise.io/db"
    asked = explained(shop, "shop/StatefulSet/db")
    assert (asked.code, "there is no StatefulSet db" in asked.err) == (2, True)
    for name in (theirs, "shop/db-0"):
        assert "StatefulSet.apps.kruise.io is not among" in explained(shop, name).out


def test_a_namespace_stands_for_its_workloads(shop: Shop) -> None:
    with shop.cluster.lock:
        scenarios.namespace(shop.cluster, "other")
        scenarios.deployment(shop.cluster, "other", "mail", 2, opt_in=True)
        scenarios.settle(shop.cluster)
    answer = shop.say("explain", "other", "--file", shop.file, "-o", "json").json
    names = {it["workload"] for policy in answer["policies"] for it in policy["workloads"]}
    assert (answer["namespace"], names) == ("other", {"other/Deployment/mail"})
