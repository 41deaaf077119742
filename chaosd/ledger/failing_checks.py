"""The workloads that were not killed because their check failed beforehand. Pure."""

from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Annotated

from msgspec import Meta, Struct
from msgspec.structs import replace

from chaosd.ledger.fair_bound import bound_fairly
from chaosd.text import clipped

MAX_FAILING_CHECKS = 200
_MAX_WHY_LENGTH = 120
_MAX_POLICIES = 5
_RETRY_AFTER = timedelta(days=1)
_KEEP_FOR = timedelta(days=7)


class FailingCheck(Struct, frozen=True, rename="camel"):
    """Why a workload's check failed without a kill, and for which ``policies``."""

    at: Annotated[datetime, Meta(tz=True)]
    why: str
    policies: tuple[str, ...] = ()

    def holds_back(self, policy: str, now: datetime) -> bool:
        """Whether it is too early for the policy to try again."""
        return policy in self.policies and abs(now - self.at) < _RETRY_AFTER

    def is_recent(self, now: datetime) -> bool:
        """Whether it is still worth reporting."""
        return abs(now - self.at) < _KEEP_FOR


FailingChecks = Mapping[str, FailingCheck]
"""By workload key."""


def with_failure(
    checks: FailingChecks, workload: str, policy: str, why: str, now: datetime
) -> dict[str, FailingCheck]:
    """Record that a check has just failed."""
    why = clipped(why, _MAX_WHY_LENGTH)
    check = FailingCheck(now, why, (policy,))
    earlier = checks.get(workload)
    # The day runs from the first failure, or two policies could hold each other back for ever.
    if earlier and any(earlier.holds_back(other, now) for other in earlier.policies):
        policies = tuple(dict.fromkeys((policy, *earlier.policies)))[:_MAX_POLICIES]
        check = FailingCheck(earlier.at, why, policies)
    recent = {name: other for name, other in checks.items() if other.is_recent(now)}
    return bound_fairly(recent | {workload: check}, MAX_FAILING_CHECKS)


def without_failure(checks: FailingChecks, workload: str, policy: str) -> dict[str, FailingCheck]:
    """Forget that a policy's check failed."""
    left = dict(checks)
    check = left.pop(workload, None)
    if check and (others := tuple(other for other in check.policies if other != policy)):
        left[workload] = replace(check, policies=others)
    return left


def recent_errors(checks: FailingChecks, now: datetime) -> dict[str, str]:
    """Why each check failed that is still worth reporting, by workload key."""
    return {workload: check.why for workload, check in checks.items() if check.is_recent(now)}
