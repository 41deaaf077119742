"""PodDisruptionBudgets."""

from collections.abc import Mapping
from functools import cached_property
from typing import Any

from chaosd.k8s.meta import Condition, Object, Record, find_condition
from chaosd.k8s.selector import Selector, from_label_selector


class BudgetSpec(Record, frozen=True):
    selector: dict[str, Any] | None = None
    unhealthy_pod_eviction_policy: str = ""


class BudgetStatus(Record, frozen=True):
    """``disrupted_pods`` names the pods whose eviction was granted and whose end the disruption
    controller has not seen yet."""

    disruptions_allowed: int = 0
    current_healthy: int = 0
    desired_healthy: int = 0
    expected_pods: int = 0
    observed_generation: int = 0
    disrupted_pods: Mapping[str, Any] | None = None
    conditions: tuple[Condition, ...] | None = None


class Budget(Object, frozen=True, gc=True, dict=True):
    """policy/v1 PodDisruptionBudget."""

    spec: BudgetSpec = BudgetSpec()
    status: BudgetStatus = BudgetStatus()

    @cached_property
    def selector(self) -> Selector | None:
        """Its selector. None selects no pod; an empty or invalid one selects all."""
        try:
            return from_label_selector(self.spec.selector)
        except ValueError:
            return Selector()

    @property
    def stale(self) -> bool:
        """Whether its status is of an older generation."""
        return self.status.observed_generation != self.generation

    @property
    def never_allows(self) -> bool:
        """Whether it would allow no eviction even if all its pods were healthy."""
        status = self.status
        needs_all = status.desired_healthy >= status.expected_pods > 0
        return bool(self.sync_failed) or (needs_all and not self.stale)

    @property
    def sync_failed(self) -> str | None:
        """Why the disruption controller can't compute it; None when it can."""
        condition = find_condition(self.status.conditions, "DisruptionAllowed")
        return (
            (condition.message or "no reason given") if condition.reason == "SyncFailed" else None
        )
