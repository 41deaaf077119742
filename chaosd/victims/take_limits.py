"""Whether limits can ever allow a ``take`` of so many pods. Pure, so that a plan can ask too."""

from chaosd.config.take import MAX_PODS
from chaosd.reasons import Code, Reason
from chaosd.victims.target import Scope


def never_fits(scope: Scope, count: int) -> Reason | None:
    """The limit that ``count`` pods exceed even when nothing else was killed."""
    bounds: list[tuple[Code, str, int | None]] = [
        (Code.LIMIT_CONCURRENT, "chaosd's own limit", MAX_PODS)
    ]
    for limits in (scope.configuration.limits, scope.policy.limits):
        bounds += [
            (Code.LIMIT_CONCURRENT, "limits.concurrent", limits.concurrent),
            (Code.LIMIT_PER_HOUR, "limits.perHour", limits.per_hour),
            (Code.LIMIT_PER_DAY, "limits.perDay", limits.per_day),
        ]
    for code, name, bound in bounds:
        if bound is not None and count > bound:
            return Reason(code, f"the policy takes {count} pods, and {name} is {bound}")
    return None
