"""Which workloads may be killed, and every reason why others may not."""

from datetime import timedelta

import pytest

from chaosd.config.model import Select
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.selector import Selector
from chaosd.reasons import Code
from chaosd.victims.opt_in import UNMARKED
from tests.support.tables import named_rows
from tests.victims.subjects import APP, OPTED_IN, ago, codes, custom, sift, texts, workload


def test_a_workload_that_is_fine_has_no_reasons() -> None:
    """What opted in, is selected, old enough and healthy may be killed."""
    assert sift().reasons(workload(), UNMARKED) == ()


@named_rows(
    ("namespaces", "name", "expected"),
    {
        "no list": ((), "shop", []),
        "exact name": (("shop",), "shop", []),
        "shorter pattern": (("sho",), "shop", [Code.NAMESPACE_NOT_SELECTED]),
        "longer name": (("shop",), "shop-2", [Code.NAMESPACE_NOT_SELECTED]),
        "another case": (("shop",), "Shop", [Code.NAMESPACE_NOT_SELECTED]),
        "glob": (("blog", "team-*"), "team-red", []),
        "glob is anchored": (("blog", "team-*"), "my-team-red", [Code.NAMESPACE_NOT_SELECTED]),
        "question mark": (("team-?",), "team-1", []),
        "star": (("*",), "shop", []),
        "star with an exclusion": (("*", "!production"), "shop", []),
        "only an exclusion": (("!shop",), "blog", []),
        "exclusion wins": (("shop", "!sh*"), "shop", [Code.NAMESPACE_NOT_SELECTED]),
        "system, only an exclusion": (("!blog",), "kube-system", [Code.SYSTEM_NAMESPACE]),
        "system, no list": ((), "kube-system", [Code.SYSTEM_NAMESPACE]),
        "system by star": (("*",), "kube-system", [Code.SYSTEM_NAMESPACE]),
        "system by glob": (("kube-*",), "kube-system", [Code.SYSTEM_NAMESPACE]),
        "system not listed": (
            ("shop",),
            "kube-system",
            [Code.NAMESPACE_NOT_SELECTED, Code.SYSTEM_NAMESPACE],
        ),
        "system by name": (("kube-system",), "kube-system", []),
        "system by star and name": (("*", "kube-system"), "kube-system", []),
    },
)
def test_namespaces(namespaces: tuple[str, ...], name: str, expected: list[Code]) -> None:
    """Globs select namespaces, but kube-system only when it is named in full."""
    facts = workload(key=WorkloadKey(name, "Deployment", "web"))
    item = sift(Select(namespaces=namespaces))
    assert codes(item.reasons(facts, UNMARKED)) == expected
    assert codes(item.reasons(facts, UNMARKED)) == expected, "asked again"


@pytest.mark.parametrize(
    ("selector", "expected"),
    [
        ("tier=front", ""),
        ("app=web", ""),
        ("tier in (front,mid),app", ""),
        ("tier=back", "tier=back does not hold: tier=front"),
        ("team=red", "team=red does not hold: no team"),
        (
            "tier!=front,app,!app",
            "tier!=front does not hold: tier=front; !app does not hold: app=web",
        ),
        ("only-workload=yes", "only-workload=yes does not hold: only-workload=no"),
    ],
)
def test_labels(selector: str, expected: str) -> None:
    """Labels of workload and template together, the template's on top; what fails is named."""
    facts = workload(
        labels={**OPTED_IN, "tier": "front", "only-workload": "yes"},
        template_labels={**APP, "only-workload": "no"},
    )
    reasons = sift(Select(labels=Selector.parse(selector))).reasons(facts, UNMARKED)
    assert [(reason.code, reason.detail) for reason in reasons] == (
        [(Code.LABELS_NOT_SELECTED, expected)] if expected else []
    )


def test_annotations() -> None:
    """Annotations are looked for on the workload and on its template, like labels."""
    select = Select(annotations=Selector.parse("owner=red,stage=prod"))
    facts = workload(annotations={"owner": "red"}, template_annotations={"stage": "prod"})
    assert sift(select).reasons(facts, UNMARKED) == ()
    assert texts(sift(select).reasons(workload(annotations={"owner": "red"}), UNMARKED)) == [
        "annotationsNotSelected: stage=prod does not hold: no stage"
    ]


@pytest.mark.parametrize(
    ("names", "expected"),
    [
        ("", []),
        ("^web$", []),
        ("e", []),
        ("^(api|web)", []),
        ("^api-", [Code.NAME_NOT_SELECTED]),
        ("WEB", [Code.NAME_NOT_SELECTED]),
    ],
)
def test_names(names: str, expected: list[Code]) -> None:
    """A regular expression that is searched for, so that anchors are the user's choice."""
    assert codes(sift(Select(names=names)).reasons(workload(), UNMARKED)) == expected


@pytest.mark.parametrize(
    ("age", "expected"),
    [
        (timedelta(minutes=10), []),
        (timedelta(minutes=9, seconds=59), ["tooYoung: 9m59s old, minAge is 10m"]),
        (timedelta(seconds=-30), ["tooYoung: -30s old, minAge is 10m"]),
    ],
)
def test_age(age: timedelta, expected: list[str]) -> None:
    """Old enough from exactly minAge on; what was created in the future is not."""
    assert texts(sift().reasons(workload(created=ago() - age), UNMARKED)) == expected


@pytest.mark.parametrize(
    ("least", "ready", "expected"),
    [
        (2, 2, []),
        (2, 1, ["tooFewReplicas: 1 Ready, minReplicas is 2"]),
        (1, 1, []),
        (0, 1, []),
        (5, 4, ["tooFewReplicas: 4 Ready, minReplicas is 5"]),
    ],
)
def test_replicas(least: int, ready: int, expected: list[str]) -> None:
    """As many Ready replicas as the policy asks for."""
    facts = workload(desired=ready, replicas=ready, ready=ready, updated=ready)
    assert texts(sift(Select(min_replicas=least)).reasons(facts, UNMARKED)) == expected


@pytest.mark.parametrize(
    ("seconds", "expected"),
    [(599, []), (600, ["deadlineTooShort: minReadySeconds is 600, deadline is 10m"])],
)
def test_workloads_that_cannot_recover_in_time(seconds: int, expected: list[str]) -> None:
    """A new pod counts only after minReadySeconds."""
    assert texts(sift().reasons(workload(min_ready_seconds=seconds), UNMARKED)) == expected


def test_without_a_replica_count_the_pods_decide() -> None:
    """Own kinds don't say how many are Ready: that is known once their pods are read."""
    assert sift(Select(kinds=("Database",), min_replicas=5)).reasons(custom(), UNMARKED) == ()


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("system-cluster-critical", [Code.CRITICAL_PRIORITY]),
        ("system-node-critical", [Code.CRITICAL_PRIORITY]),
        ("critical", []),
        ("my-system-critical", []),
        ("system-batch", []),
        ("", []),
    ],
)
def test_priority(name: str, expected: list[Code]) -> None:
    """What the cluster itself needs is never a victim."""
    assert codes(sift().reasons(workload(priority_class=name), UNMARKED)) == expected
