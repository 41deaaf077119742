"""A scan keeps a cluster compressed, and judges one namespace at a time."""

import random
from typing import Any

import pytest

from chaosd.findings import Finding
from chaosd.k8s.meta import LONG_AGO, Object, ObjectMeta
from chaosd.k8s.pods import HELPER_LABEL
from chaosd.risks.blockers.survey import lasting_blockers
from chaosd.risks.scan import MAX_FINDINGS_PER_RULE, count_findings
from chaosd.risks.shelf import Shelf, without_repeats
from chaosd.risks.zone_scan import EACH, scan_zones
from tests.risks.sandboxed import lab_with
from tests.risks.scans import TOO_TIGHT, scan
from tests.risks.shop import Json, shop
from tests.support import scenarios


def named(namespace: str, name: str) -> Object:
    return Object(ObjectMeta(name, LONG_AGO, namespace, labels={"app": name}))


def shop_in(namespace: str, changes: dict[str, Any]) -> list[Json]:
    return [
        {**manifest, "metadata": {**manifest["metadata"], "namespace": namespace}}
        for manifest in shop(changes).values()
    ]


def test_each_namespace_comes_back_complete_and_in_order_however_the_list_was_sorted() -> None:
    sizes = {"a": 600, "a-b": 1, "b": 260}
    items = [named(name, f"pod-{number}") for name, size in sizes.items() for number in range(size)]
    for listed in (items, random.Random(1).sample(items, len(items))):
        shelf = Shelf(Object, listed)
        assert set(shelf.namespaces) == set(sizes)
        for namespace in ("b", "a", "missing", "a-b", "a"):
            expected = [item for item in listed if item.namespace == namespace]
            assert list(shelf.items([namespace])) == expected


def test_a_list_that_restarts_in_an_earlier_namespace_repeats_nothing() -> None:
    before = [named("a", "web"), named("b", "web")]
    new = named("a", "new")
    last = named("b", "worker")
    assert list(without_repeats([*before, new, *before, last])) == [*before, new, last]


def test_a_budget_covers_nothing_in_another_namespace() -> None:
    lab = lab_with(
        [
            *shop_in("c", {"PodDisruptionBudget": None}),
            *shop_in("b", {}),
            *shop_in("a", TOO_TIGHT),
        ]
    )
    findings, coverage = scan(lab)
    assert [finding.about for finding in findings] == ["a/Deployment/web", "c/Deployment/web"]
    assert findings == [*scan(lab, ["a"])[0], *scan(lab, ["c"])[0]]
    assert findings[1].rule == "no-budget"
    assert coverage.workloads == 3


def test_the_first_blockers_of_all_namespaces_are_kept_with_their_own_fixes() -> None:
    namespaces = [f"team-{number:02}" for number in range(MAX_FINDINGS_PER_RULE + 1)]
    lab = lab_with(manifest for name in namespaces for manifest in shop_in(name, TOO_TIGHT))
    blockers = lasting_blockers(lab.api, None, None)
    assert [blocker.owner for blocker in blockers] == namespaces[:-1]
    assert [blocker.change[0]["metadata"]["namespace"] for blocker in blockers] == namespaces[:-1]


def test_one_owner_does_not_use_up_the_findings_that_are_kept() -> None:
    def found(owner: str, name: str) -> Finding:
        about = f"{owner}/Deployment/{name}"
        return Finding(rule="no-budget", about=about, owner=owner, owner_from="", what="", why="")

    findings = [found("a", "1"), found("a", "2"), found("a", "3"), found("z", "1")]
    counts, kept, more = count_findings(findings, 3)
    assert kept == [*findings[:2], findings[3]]
    assert (counts["no-budget"], more) == (4, {"no-budget": ["a/Deployment/3"]})


@pytest.mark.parametrize("labels", [{HELPER_LABEL: "freeze"}, {}], ids=["helper", "other"])
def test_a_helper_pod_is_no_risk(labels: dict[str, str]) -> None:
    lab = lab_with([])
    scenarios.namespace(lab.cluster, "helpers")
    scenarios.pod(lab.cluster, "helpers", "bare")
    scenarios.settle(lab.cluster)
    with lab.cluster.edit("pods", "helpers", "bare") as pod:
        pod["metadata"]["labels"] = labels
    zones = scan_zones(lab.api, EACH).zones
    assert any(zone.findings for zone in zones) is (not labels)
    assert bool(scan(lab)[1].skipped_kinds) is (not labels)
