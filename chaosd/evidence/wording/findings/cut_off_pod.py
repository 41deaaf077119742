"""Sentences for the weaknesses of a pod while it is cut off from a dependency.

In a cut, chaosd drops the pod's packets to one ``dependency``, such as its database or ``dns``.
:mod:`chaosd.measure.cut.recovery` decides which weakness applies. A weakness has a code, what was
seen, and a suggested fix. Both come from calls that wait too long, so both fixes name timeouts.
"""

from chaosd.evidence.service_figures import in_seconds
from chaosd.evidence.weakness_table import HANGS_WHILE_READY, LIVENESS_NEEDS_DEPENDENCY
from chaosd.ledger.shown import Weakness


def describe_liveness_restart(dependency: str) -> Weakness:
    """Word the weakness of a liveness probe that fails without the dependency."""
    return Weakness(
        LIVENESS_NEEDS_DEPENDENCY,
        f"its liveness probe restarted a pod that was cut off from {dependency}, so a real"
        " outage could restart all its pods (this depends on the load)",
        f"{_suggest_timeouts(dependency)} Let the liveness probe check nothing that needs"
        f" {dependency}, and keep a worker or thread free to answer it.",
        dependency,
    )


def describe_hang(dependency: str, longest_seconds: float) -> Weakness:
    """Word the weakness of a pod that stays Ready while its requests hang."""
    seen = (
        f"a pod that was cut off from {dependency} was still Ready when a request hung (for"
        f" {in_seconds(longest_seconds)} in all), so callers wait and workers can run out (this"
        " depends on the load)"
    )
    return Weakness(HANGS_WHILE_READY, seen, _suggest_timeouts(dependency), dependency)


def _suggest_timeouts(dependency: str) -> str:
    if dependency == "dns":
        return (
            "Many clients' timeouts don't cover a lookup. Shorten the option timeout in the pod's"
            " dnsConfig, or cache the answers."
        )
    return (
        f"Give every call to {dependency} a timeout of a second or two, for connecting and for each"
        " answer, and fail the request when it expires."
    )
