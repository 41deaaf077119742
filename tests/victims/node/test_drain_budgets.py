"""Whether disruption budgets would block a drain, checked before it begins."""

from collections.abc import Iterable

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaosd.config.model import Action
from chaosd.k8s.budgets import Budget
from chaosd.k8s.pods import Phase, Pod
from chaosd.k8s.selector import Selector
from chaosd.victims.budgets import budget_reasons
from chaosd.victims.node.blockers import budget_reasons_of, is_left_by_drain
from tests.support.tables import named_rows
from tests.victims.node_subjects import ACTIONS, DAEMON, FINISHED, HARDER, MIRROR, PODS
from tests.victims.subjects import budget, codes, pod, texts

NEEDS = "disruptionBudget: the disruption budget web needs 2 healthy pods and has 2 currently"


def blocked(pods: Iterable[Pod], *budgets: Budget, action: Action = Action.DRAIN) -> list[str]:
    return texts(budget_reasons_of(pods, budgets, action))


@named_rows(
    ("budgets", "expected"),
    {
        "none": ([], []),
        "allows one": ([budget()], []),
        "another namespace": ([budget(namespace="other", disruptions_allowed=0)], []),
        "no selector": ([budget(selector=None, disruptions_allowed=0)], []),
        "allows none": (
            [budget(disruptions_allowed=0, current_healthy=2)],
            [f"{NEEDS}: shop/web-1, shop/web-2, shop/web-3"],
        ),
        "two budgets": (
            [budget(), budget("all", selector=Selector())],
            [
                (
                    "severalBudgets: budgets all, web all cover it, and the Eviction API takes one"
                    " at most: shop/web-1, shop/web-2, shop/web-3"
                )
            ],
        ),
        "stale": (
            [budget(generation=2)],
            [
                (
                    "budgetStale: the status of budget web is at generation 1, its spec at 2:"
                    " shop/web-1, shop/web-2, shop/web-3"
                )
            ],
        ),
        "granted already": (
            [budget(disrupted_pods=frozenset({"web-2"}))],
            ["disruptionBudget: budget web has already granted this pod's eviction: shop/web-2"],
        ),
        "allows all": ([budget(desired_healthy=0, disruptions_allowed=3)], []),
    },
)
def test_budgets_before_a_drain(budgets: list[Budget], expected: list[str]) -> None:
    """One that allows one now is enough for all of its pods here."""
    assert blocked([pod(1), pod(2), pod(3)], *budgets) == expected


@named_rows(
    ("changes", "free"),
    {
        "ordinary": ({}, False),
        "pending": ({"phase": Phase.PENDING, "ready": False}, True),
        "unready": ({"ready": False}, True),
        "terminating": ({"deleting": True}, True),
        "not selected": ({"labels": {"app": "other"}}, True),
        "finished": (FINISHED, True),
        "DaemonSet": (DAEMON, True),
        "mirror": (MIRROR, True),
    },
)
def test_which_pods_need_a_budget(changes: dict[str, object], free: bool) -> None:
    """Only what would be evicted, and what its budget does not let go for not being Ready."""
    shut = budget(disruptions_allowed=0, unhealthy_pod_eviction_policy="AlwaysAllow")
    assert (not blocked([pod(**changes)], shut)) is free


@pytest.mark.parametrize("action", HARDER)
@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        (DAEMON, True),
        (MIRROR, True),
        ({"deleting": True}, False),
        (FINISHED, False),
        ({**DAEMON, **FINISHED}, False),
        ({**DAEMON, "labels": {}}, False),
        ({}, False),
    ],
)
def test_a_budget_on_what_no_drain_evicts(
    action: Action, changes: dict[str, object], expected: bool
) -> None:
    """It would be broken by a reboot, however much it allows now."""
    reported = "disruptionBudget: the disruption budget web covers what no drain evicts: shop/web-1"
    assert blocked([pod(**changes)], budget(), action=action) == [reported] * expected


BUDGETS = st.builds(
    lambda name, app, namespace, allowed, desired, seen: budget(
        name,
        namespace=namespace,
        selector=Selector.parse(f"app={app}") if app else Selector(),
        disruptions_allowed=allowed,
        desired_healthy=desired,
        observed_generation=seen,
    ),
    st.sampled_from(["a", "b"]),
    st.sampled_from(["web", "api", ""]),
    st.sampled_from(["shop", "other"]),
    st.integers(-1, 2),
    st.integers(2, 3),
    st.integers(0, 1),
)


@given(st.lists(PODS, max_size=5), st.lists(BUDGETS, max_size=3), st.sampled_from(ACTIONS))
def test_a_drain_that_may_begin_can_evict_each_of_its_pods_first(
    pods: list[Pod], budgets: list[Budget], action: Action
) -> None:
    """No pod that would be evicted is refused at the moment at which the drain is let begin."""
    result = budget_reasons_of(pods, budgets, action)
    assert len(result) == len(codes(result))
    moving = [pod for pod in pods if not is_left_by_drain(pod) and not pod.deleting]
    for item in moving:
        assert set(codes(budget_reasons(item, budgets))) <= set(codes(result))
    if action is Action.DRAIN and not moving:
        assert result == ()
