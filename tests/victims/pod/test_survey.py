"""Surveying: each way to opt in, and what it costs."""

from collections.abc import Callable

import pytest

from chaosd.api_client.api import SMALL_PAGE_SIZE
from chaosd.config.model import OptIn, Select
from chaosd.k8s.selector import Selector
from chaosd.sandbox.cluster import Cluster
from chaosd.victims.eligibility import CHAOSD_LABEL
from chaosd.victims.pod.target import PodTarget
from tests.support import scenarios
from tests.support.lab import Lab
from tests.support.sandbox import Rule
from tests.victims.scopes import candidate, found, pods_of, scope

YES = {"chaosd.io/enabled": "true"}
SLOW = {"chaosd.io/min-gap": "3d", "team": "a"}


def survey(lab: Lab, **options: object) -> dict[str, set[str]]:
    asked = scope(lab, **options)  # type: ignore[arg-type]
    lab.requests()
    return found(PodTarget(lab.reads).candidates(asked, None))


def lab_with(fill: Callable[[Cluster], object]) -> Lab:
    lab = Lab()
    with lab.filled() as cluster:
        fill(cluster)
    return lab


def shop(cluster: Cluster) -> None:
    """Some that opted in, each by its own label, and some that did not."""
    scenarios.deployment(cluster, "shop", "web", 2, opt_in=True)
    scenarios.deployment(cluster, "shop", "plain", 2)
    scenarios.stateful_set(cluster, "shop", "db", 2, opt_in=True)
    scenarios.stateful_set(cluster, "shop", "kept", 2, opt_in=False)
    scenarios.deployment(cluster, "other", "api", 3, opt_in=True)


def test_a_label_on_the_workload() -> None:
    """One list for each kind, one for namespaces, one for pods: the constant of every survey."""
    lab = lab_with(shop)
    assert survey(lab) == {
        "other/Deployment/api": set(),
        "shop/Deployment/web": set(),
        "shop/StatefulSet/db": set(),
    }
    assert lab.asked() == [
        "list /api/v1/namespaces",
        "list /apis/apps/v1/deployments",
        "list /apis/apps/v1/statefulsets",
        "list /api/v1/pods",
    ]


@pytest.mark.parametrize(
    ("kind", "place", "name"), [("deployments.apps", "shop", "web"), ("namespaces", "", "shop")]
)
def test_a_paused_workload_is_no_candidate(kind: str, place: str, name: str) -> None:
    """By an annotation of the workload or its namespace; others go on."""
    lab = lab_with(shop)
    with lab.cluster.edit(kind, place, name) as item:
        item["metadata"]["annotations"] = {"chaosd.io/paused-until": "2999-12-24"}
    found = survey(lab)
    assert found["shop/Deployment/web"] == {"vetoed"}
    assert found["other/Deployment/api"] == set()


@pytest.mark.parametrize("count", [499, 500, 501, 1200])
def test_a_survey_costs_its_pages_and_a_constant(count: int) -> None:
    """However many workloads there are, no request is made for one of them."""
    lab = Lab()
    with lab.filled() as cluster:
        for number in range(count):
            name = f"web-{number:05}"
            scenarios.deployment(cluster, "shop", name, 0, opt_in=True)
    assert len(survey(lab)) == count
    pages = -(-count // SMALL_PAGE_SIZE)
    assert len(lab.requests()) == pages + 3


def test_a_label_on_the_namespace() -> None:
    """All of it is in, what says no itself is told, and nothing outside is listed."""
    lab = lab_with(shop)
    with lab.cluster.edit("namespaces", "", "shop") as item:
        item["metadata"]["labels"].update(YES)
    assert survey(lab) == {
        "other/Deployment/api": set(),
        "shop/Deployment/web": set(),
        "shop/Deployment/plain": set(),
        "shop/StatefulSet/db": set(),
        "shop/StatefulSet/kept": {"vetoed"},
    }
    assert [line for line in lab.asked() if "/namespaces/" in line] == [
        "list /apis/apps/v1/namespaces/shop/deployments",
        "list /apis/apps/v1/namespaces/shop/statefulsets",
    ]


def test_chaosds_own_label_vetoes_what_another_label_opted_in() -> None:
    """On the namespace and on the workload, though only the other label is asked of the server;
    the no of one pod spares that pod alone."""
    lab = Lab()
    with lab.filled() as cluster:
        for space, text in (("shop", ""), ("off", "disabled")):
            scenarios.namespace(cluster, space)
            with cluster.edit("namespaces", "", space) as item:
                item["metadata"]["labels"] = {"env": "test"}
                if text:
                    item["metadata"]["labels"]["chaosd.io/enabled"] = text
        scenarios.deployment(cluster, "off", "web", 2, labels={"env": "test"})
        scenarios.deployment(cluster, "shop", "web", 2)
        scenarios.deployment(cluster, "shop", "no", 2, labels={"chaosd.io/enabled": "no"})
        scenarios.deployment(cluster, "shop", "prod", 2, labels={"env": "prod"})
        scenarios.deployment(cluster, "by-pods", "web", 2)
    for number, name in enumerate(pods_of(lab, "by-pods", "web")):
        with lab.cluster.edit("pods", "by-pods", name) as pod:
            no = {} if number else {"chaosd.io/enabled": "off"}
            pod["metadata"]["labels"].update({"env": "test"} | no)
    expected = {
        "off/Deployment/web": {"vetoed"},
        "shop/Deployment/web": set(),
        "shop/Deployment/no": {"vetoed"},
        "shop/Deployment/prod": {"vetoed"},
        "by-pods/Deployment/web": set(),
    }
    assert survey(lab, opt_in=OptIn("env", "test")) == expected
    classifies = OptIn("env", "test", "ignore")
    assert survey(lab, opt_in=classifies) == {**expected, "shop/Deployment/prod": set()}


def test_many_small_namespaces_are_listed_at_once() -> None:
    """Over a hundred opted-in namespaces of one Deployment each are one list."""
    lab = Lab()
    with lab.filled() as cluster:
        for number in range(101):
            scenarios.namespace(cluster, f"in-{number:02}", opt_in=True)
            scenarios.deployment(cluster, f"in-{number:02}", "web", 2)
        scenarios.deployment(cluster, "out", "web", 2)
    names = survey(lab, select=Select(kinds=("Deployment",)))
    assert names == {f"in-{number:02}/Deployment/web": set() for number in range(101)}
    assert [line for line in lab.asked() if "deployments" in line] == [
        "list /apis/apps/v1/deployments",  # by label
        "list /apis/apps/v1/deployments",  # all
    ]


def test_a_label_on_the_pods() -> None:
    """Workloads are found by their pods' metadata, and read in one list of each kind."""
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.deployment(cluster, "shop", "web", 5, pod_opt_in=True, labels={"app": "web"})
        scenarios.stateful_set(cluster, "shop", "db", 2, pod_opt_in=True, labels={"app": "db"})
        scenarios.daemon_set(cluster, "shop", "agent", pod_opt_in=True)
        scenarios.pod(cluster, "shop", "alone", pod_opt_in=True)
    assert survey(lab) == {
        "shop/Deployment/web": set(),
        "shop/StatefulSet/db": set(),
        "shop/DaemonSet/agent": {"kindNotSelected"},
        "shop/Pod/alone": {"kindNotSelected"},
    }
    assert len(lab.requests()) == 6


def test_a_workload_comes_once_however_often_it_opted_in() -> None:
    """Label, namespace and pods together make one candidate."""
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.namespace(cluster, "shop", opt_in=True)
        scenarios.deployment(cluster, "shop", "web", 2, opt_in=True, pod_opt_in=True)
    assert survey(lab) == {"shop/Deployment/web": set()}


def test_a_list_that_starts_again_gives_no_workload_twice() -> None:
    """An expired continue token costs requests, and changes nothing else."""
    lab = Lab()
    with lab.filled() as cluster:
        for number in range(700):
            scenarios.deployment(cluster, "shop", f"web-{number:05}", 0, opt_in=True)
    lab.fault(Rule(do="expired", count=1))
    assert len(survey(lab)) == 700


def test_custom_kinds_and_bare_pods_are_found_by_their_pods() -> None:
    """Their namespace's or their pods' label opts them in; they themselves are never read."""
    lab = Lab()
    with lab.filled() as cluster:
        kind = scenarios.custom_kind(cluster, "Foo")
        scenarios.namespace(cluster, "in", opt_in=True)
        for ns, opt_in in (("in", None), ("out", None), ("some", True)):
            owner = scenarios.custom(cluster, kind, ns, "f")
            for number in range(2):
                name = f"f-{number}"
                scenarios.pod(cluster, ns, name, owner=(kind, owner), pod_opt_in=opt_in)
            scenarios.pod(cluster, ns, "alone", pod_opt_in=opt_in)
    assert survey(lab, select=Select(kinds=("Foo", "Pod"))) == {
        "in/Foo/f": set(),
        "in/Pod/alone": set(),
        "some/Foo/f": set(),
        "some/Pod/alone": set(),
    }
    assert [line for line in lab.asked() if "foos" in line] == ["list /apis/example.com/v1/foos"]


def test_namespaces_named_in_full_are_listed_one_by_one() -> None:
    """A policy for two namespaces does not read the cluster."""
    lab = lab_with(shop)
    select = Select(namespaces=("other", "nobody"), kinds=("Deployment",))
    assert survey(lab, select=select) == {"other/Deployment/api": set()}
    assert lab.asked() == [
        "list /api/v1/namespaces",
        "list /apis/apps/v1/namespaces/other/deployments",
        "list /apis/apps/v1/namespaces/nobody/deployments",
        "list /api/v1/namespaces/other/pods",
        "list /api/v1/namespaces/nobody/pods",
    ]


def test_namespace_patterns_filter_with_a_reason() -> None:
    """A pattern can't be asked of the server; what opted in outside of it is explained."""
    lab = lab_with(shop)
    assert survey(lab, select=Select(namespaces=("sh*",), kinds=("Deployment",))) == {
        "shop/Deployment/web": set(),
        "other/Deployment/api": {"namespaceNotSelected"},
    }


@pytest.mark.parametrize("selector", ["env=test", "env!=production"])
def test_namespaces_by_their_labels(selector: str) -> None:
    """Each counts with all of its labels, in the survey and when the workload is drawn."""
    lab = lab_with(shop)
    for name, env in (("shop", "test"), ("other", "production")):
        with lab.cluster.edit("namespaces", "", name) as item:
            item["metadata"]["labels"]["env"] = env
    select = Select(namespace_labels=Selector.parse(selector), kinds=("Deployment",))
    outside = {"namespaceNotSelected"}
    assert survey(lab, select=select) == {
        "shop/Deployment/web": set(),
        "other/Deployment/api": outside,
    }
    target, asked = PodTarget(lab.reads), scope(lab, select=select)
    assert found(target.victims(asked, candidate("other/Deployment/api"))).popitem()[1] == outside


def test_an_opted_in_namespace_outside_the_policy_is_not_listed() -> None:
    """Neither is kube-system, whatever it says, unless the policy names it."""
    lab = Lab()
    with lab.filled() as cluster:
        for name in ("shop", "team-a"):
            scenarios.namespace(cluster, name, opt_in=True)
            scenarios.deployment(cluster, name, "web", 2)
        scenarios.deployment(cluster, "kube-system", "dns", 2)
    with lab.cluster.edit("namespaces", "", "kube-system") as item:
        item["metadata"]["labels"].update(YES)
    kinds = ("Deployment",)
    assert set(survey(lab, select=Select(namespaces=("team-*",), kinds=kinds))) == {
        "team-a/Deployment/web"
    }
    assert set(survey(lab, select=Select(kinds=kinds))) == {
        "shop/Deployment/web",
        "team-a/Deployment/web",
    }
    named = Select(namespaces=("kube-system",), kinds=kinds)
    assert survey(lab, select=named) == {"kube-system/Deployment/dns": set()}


def test_chaosds_annotations_are_kept() -> None:
    """A candidate carries what may lower its rate, and none of the workload's other notes."""
    lab = lab_with(shop)
    with lab.cluster.edit("deployments.apps", "shop", "web") as item:
        item["metadata"]["annotations"] = SLOW
    [web] = [
        candidate
        for candidate in PodTarget(lab.reads).candidates(scope(lab), None)
        if candidate.key == "shop/Deployment/web"
    ]
    assert dict(web.annotations) == {"chaosd.io/min-gap": "3d"}


def test_chaosd_itself_is_no_victim() -> None:
    """Its whole workload is spared, whatever has opted in."""
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.deployment(
            cluster, "chaosd", "chaosd", 2, opt_in=True, pod_labels=dict([CHAOSD_LABEL])
        )
        scenarios.deployment(cluster, "shop", "web", 2, opt_in=True)
    assert survey(lab) == {"chaosd/Deployment/chaosd": {"ownPod"}, "shop/Deployment/web": set()}


def test_neighbors_with_equal_labels_are_not_taken_for_replicas() -> None:
    lab = Lab()
    with lab.filled() as cluster:
        for name in ("a", "b"):
            scenarios.pod(cluster, "shop", name, pod_opt_in=True, pod_labels={"app": "same"})
    select = Select(kinds=("Pod",), min_replicas=1)
    candidates = PodTarget(lab.reads).candidates(scope(lab, select=select), None)
    assert set(found(candidates)) == {"shop/Pod/a", "shop/Pod/b"}
