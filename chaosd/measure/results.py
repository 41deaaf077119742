"""Combine the results of the Service check and the shutdown probe, so that they agree."""

from msgspec.structs import replace

from chaosd.evidence.codes import (
    DROPS_CONNECTIONS,
    NO_READY_ENDPOINT,
    READY_TOO_EARLY,
    Explains,
    facts_of_weakness,
)
from chaosd.ledger.shown import Served, ServiceCheck, Shown
from chaosd.measure.service.serving import Serving
from chaosd.measure.shutdown.check import drops_connections
from chaosd.text import several


def merge(first: Shown, second: Shown) -> Shown:
    """Combine two results."""
    return replace(
        first.updated(second),
        weaknesses=first.weaknesses + second.weaknesses,
        passed=first.passed | second.passed,
        blind=first.blind or second.blind,
        unknown=first.unknown | second.unknown,
        checks=first.checks | second.checks,
    )


def with_grace(check: ServiceCheck, serving: Serving, grace: float | None) -> ServiceCheck:
    """Don't blame a pod for failures if its grace period was shorter than it asks for."""
    if check.served is not Served.NO or not serving.is_cut_short(grace):
        return check
    given = f"{grace:g} s of its {serving.grace:g} s grace period"
    why = f"the test failed, but the policy gave the pod {given}"
    return replace(check.with_why(why), served=Served.NOT_MEASURED)


def with_check(
    shown: Shown,
    workload: str,
    check: ServiceCheck,
    gap: str | None = None,
    *,
    was_interrupted: bool = False,
) -> Shown:
    """Add a workload's Service check to its pods' results, and resolve contradictions.

    A ``gap`` in the samples of the pods withholds a pass, since tries of a Service can miss a pod.
    With ``was_interrupted``, a failed read or a change of the Service explains the gap.
    """
    codes = {weakness.code for weakness in shown.weaknesses}
    if check.served is Served.YES and READY_TOO_EARLY in codes:
        # Among many pods, the tries can miss the one that fails.
        why = "a new pod was Ready too early, but few tries reached it"
        check = replace(check.with_why(why), served=Served.NOT_MEASURED)
    weaknesses = shown.weaknesses
    if check.served is Served.YES:  # kube-proxy fell back to the pod that was terminating
        weaknesses = tuple(
            weakness for weakness in weaknesses if weakness.code != NO_READY_ENDPOINT
        )
    if check.served is Served.YES and gap:
        check = replace(
            check.with_why(gap), served=Served.NOT_MEASURED, was_slow=not was_interrupted
        )
    return replace(shown, weaknesses=weaknesses, checks=shown.checks | {workload: check})


def _stops_too_soon(code: str) -> bool:
    return facts_of_weakness(code).explains is Explains.FAILURES_AT_STOP


def with_lost_tries(shown: Shown, serving: Serving, lost: int) -> Shown:
    """Account for ``lost`` tries of the Service that failed while a pod was leaving it.

    A pod can accept connections and still fail their requests.
    """
    if not lost:
        return shown
    passed = {code: seen for code, seen in shown.passed.items() if not _stops_too_soon(code)}
    known = any(_stops_too_soon(weakness.code) for weakness in shown.weaknesses)
    if known or serving.has_pre_stop:
        return replace(shown, passed=passed)
    seen = f"{several(lost, 'try', 'tries')} of Service {serving.service} failed as a pod stopped"
    weaknesses = (*shown.weaknesses, drops_connections(serving, seen))
    unknown = {code: why for code, why in shown.unknown.items() if code != DROPS_CONNECTIONS}
    return replace(shown, weaknesses=weaknesses, passed=passed, unknown=unknown)
