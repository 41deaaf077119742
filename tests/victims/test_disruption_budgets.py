"""Whether disruption budgets let a pod go, known before the API server is asked."""

import pytest

from chaosd.k8s.budgets import Budget
from chaosd.k8s.pods import Phase
from chaosd.k8s.selector import Selector, from_label_selector
from chaosd.victims.budgets import budget_reasons, budgets_of
from tests.support.tables import named_rows
from tests.victims.node_subjects import FINISHED
from tests.victims.subjects import budget, pod, texts

NEEDS = "disruptionBudget: the disruption budget web needs 2 healthy pods and has"
SEVERAL = "severalBudgets: budgets all, web all cover it, and the Eviction API takes one at most"


@named_rows(
    ("budgets", "expected"),
    {
        "none": ([], []),
        "allows one": ([budget()], []),
        "allows none": (
            [budget(disruptions_allowed=0, current_healthy=2)],
            [f"{NEEDS} 2 currently"],
        ),
        "negative allowance": (
            [budget(disruptions_allowed=-1, current_healthy=1)],
            [f"{NEEDS} 1 currently"],
        ),
        "waits for a sibling": (
            [budget(disruptions_allowed=0, disrupted_pods=frozenset({"web-2"}))],
            [f"{NEEDS} 3 currently, waiting for web-2 to terminate"],
        ),
        "granted already": (
            [budget(disrupted_pods=frozenset({"web-1"}))],
            ["disruptionBudget: budget web has already granted this pod's eviction"],
        ),
        "granted to a sibling": ([budget(disrupted_pods=frozenset({"web-2"}))], []),
        "stale": (
            [budget(generation=2)],
            ["budgetStale: the status of budget web is at generation 1, its spec at 2"],
        ),
        "never observed": (
            [budget(observed_generation=0)],
            ["budgetStale: the status of budget web is at generation 0, its spec at 1"],
        ),
        "sync failed": (
            [budget(disruptions_allowed=0, observed_generation=0, sync_failed="no scale")],
            ["disruptionBudget: the disruption budget web can't be computed: no scale"],
        ),
        "two budgets": (
            [budget("web"), budget("all", selector=Selector())],
            [SEVERAL],
        ),
        "all reasons at once": (
            [budget("web", disruptions_allowed=0), budget("all", generation=2)],
            [
                SEVERAL,
                f"{NEEDS} 3 currently",
                "budgetStale: the status of budget all is at generation 1, its spec at 2",
            ],
        ),
    },
)
def test_budgets(budgets: list[Budget], expected: list[str]) -> None:
    """Every way in which the Eviction API would refuse, with its figures."""
    assert texts(budget_reasons(pod(), budgets)) == expected


@pytest.mark.parametrize(
    ("changes", "covers"),
    [
        ({}, True),
        ({"namespace": "other"}, False),
        ({"selector": Selector.parse("app=api")}, False),
        ({"selector": Selector.parse("app!=api")}, True),
        ({"selector": from_label_selector({})}, True),
        ({"selector": from_label_selector(None)}, False),
        ({"selector": from_label_selector({"matchLabels": {"app": "web"}})}, True),
    ],
)
def test_which_budgets_cover_a_pod(changes: dict[str, object], covers: bool) -> None:
    """Of its namespace and matching; an empty selector covers all there, a null one none."""
    item = budget(**changes)
    assert budgets_of(pod(), [item]) == ((item,) if covers else ())


@pytest.mark.parametrize(
    ("changes", "free"),
    [
        ({}, False),
        ({"current_healthy": 2}, True),
        ({"current_healthy": 0, "desired_healthy": 0}, False),
        ({"unhealthy_pod_eviction_policy": "IfHealthyBudget"}, False),
        ({"unhealthy_pod_eviction_policy": "AlwaysAllow"}, True),
        ({"unhealthy_pod_eviction_policy": "AlwaysAllow", "generation": 2}, True),
    ],
)
def test_a_pod_that_is_not_ready_may_need_no_budget(changes: dict[str, object], free: bool) -> None:
    """While the others are healthy enough, or always, as its budget says; a Ready one never."""
    shut = budget(**{"disruptions_allowed": 0, "current_healthy": 1, **changes})
    assert (not budget_reasons(pod(ready=False), [shut])) is free
    assert budget_reasons(pod(), [shut]) != ()


@pytest.mark.parametrize("changes", [{"deleting": True}, {"phase": Phase.PENDING}, FINISHED])
def test_a_pod_that_runs_nothing_needs_no_budget(changes: dict[str, object]) -> None:
    """Not even two at once."""
    shut = budget(disruptions_allowed=0)
    assert budget_reasons(pod(**{"ready": False, **changes}), [shut, budget("all")]) == ()
