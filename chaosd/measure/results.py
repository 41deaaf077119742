"""Combines the results of the checks of one kill, so that they don't contradict each other. Pure.

Two checks watch an eviction. The *Service check* tries the Service's address, and says whether the
workload kept serving (a ``ServiceCheck``). The *shutdown probe* calls the evicted pod and its
replacement directly, and finds or rules out weaknesses, such as ``dropsConnections``. Each can see
what the other missed. When a kill is over, its sampler uses these functions to put both into the
one ``Shown`` that is stored with the kill.
"""

from msgspec.structs import replace

from chaosd.evidence.weakness_table import (
    DROPS_CONNECTIONS,
    NO_READY_ENDPOINT,
    READY_TOO_EARLY,
    Explains,
    facts_of_weakness,
)
from chaosd.ledger.shown import Served, ServiceCheck, Shown
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.shutdown.stop_and_start import describe_dropped_connections
from chaosd.text import several


def merge(first: Shown, second: Shown) -> Shown:
    """Combine two partial results of a kill. Where both have a value, the second's counts.

    Weaknesses are added up, and the first reason why connections prove nothing (``blind``) stays.
    """
    return replace(
        first.updated(second),
        weaknesses=first.weaknesses + second.weaknesses,
        passed=first.passed | second.passed,
        blind=first.blind or second.blind,
        unknown=first.unknown | second.unknown,
        checks=first.checks | second.checks,
    )


def with_grace(check: ServiceCheck, serving: Serving, grace: float | None) -> ServiceCheck:
    """Turn a failed Service check into "not measured" if the policy cut the grace period short.

    ``grace`` is the seconds that the kill gave the pod, or None for the pod's own. A pod that got
    less time than in a deploy isn't to blame for failures.
    """
    if check.served is not Served.NO or not serving.is_cut_short(grace):
        return check
    given = f"{grace:g} s of its {serving.grace_seconds:g} s grace period"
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
    """Add a workload's Service check to what its pods have ``shown``, and resolve contradictions.

    ``gap`` says where samples of the pods are missing. With ``was_interrupted``, a failed read or a
    change of the Service explains the gap. Without it, chaosd itself was too slow.
    """
    codes = {weakness.code for weakness in shown.weaknesses}
    if check.served is Served.YES and READY_TOO_EARLY in codes:
        # Among many pods, the tries can miss the one that fails.
        why = "a new pod was Ready too early, but few tries reached it"
        check = replace(check.with_why(why), served=Served.NOT_MEASURED)
    weaknesses = shown.weaknesses
    if check.served is Served.YES:
        # If no pod was Ready, kube-proxy fell back to the one that was terminating.
        weaknesses = tuple(
            weakness for weakness in weaknesses if weakness.code != NO_READY_ENDPOINT
        )
    # Tries of a Service can miss a pod, so they can't make up for missing samples of that pod.
    if check.served is Served.YES and gap:
        check = replace(
            check.with_why(gap), served=Served.NOT_MEASURED, was_slow=not was_interrupted
        )
    return replace(shown, weaknesses=weaknesses, checks=shown.checks | {workload: check})


def _is_about_stop(code: str) -> bool:
    """Whether the weakness with this code makes tries fail while a pod stops."""
    return facts_of_weakness(code).explains is Explains.FAILURES_AT_STOP


def with_lost_tries(shown: Shown, serving: Serving, lost: int) -> Shown:
    """Correct the shutdown probe, given that ``lost`` tries of the Service failed as a pod left it.

    A pod can accept connections and still fail their requests, which the probe alone may miss.
    """
    if not lost:
        return shown
    # After these failures, no weakness of the pod's stop counts as ruled out.
    passed = {code: seen for code, seen in shown.passed.items() if not _is_about_stop(code)}
    is_explained = any(_is_about_stop(weakness.code) for weakness in shown.weaknesses)
    # Add ``dropsConnections`` only if nothing else explains the failures, and the pod lacks the
    # preStop hook that would be its fix.
    if is_explained or serving.has_pre_stop:
        return replace(shown, passed=passed)
    seen = f"{several(lost, 'try', 'tries')} of Service {serving.service} failed as a pod stopped"
    weaknesses = (*shown.weaknesses, describe_dropped_connections(serving, seen))
    unknown = {code: why for code, why in shown.unknown.items() if code != DROPS_CONNECTIONS}
    return replace(shown, weaknesses=weaknesses, passed=passed, unknown=unknown)
