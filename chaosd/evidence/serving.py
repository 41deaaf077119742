"""Decides whether a kill cost a workload's callers no more than it must, and describes that."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from msgspec import structs

from chaosd.actions import facts_of
from chaosd.evidence.codes import FAILS, NO_READY_ENDPOINT
from chaosd.evidence.failover import check_failover, describe_failover
from chaosd.evidence.figures import figures, freeze_figures
from chaosd.history.kinds import kind_of_failure
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.ledger import Intent, Verdict
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown
from chaosd.text import several

NOT_SERVED = "notServed"
"""The code of the weakness of a workload that failed its callers."""
METHODS: Mapping[Method, str] = {
    Method.ENDPOINTS: "reading the Service's endpoints",
    Method.CONNECTIONS: "connections to the Service",
    Method.PROBE_PATH: "requests for the probe's path",
    Method.PATH: "requests for the owner's path",
}
"""How each method checks, to follow "checked by"."""
_OUTAGE = ServiceCheck(Served.NO, method=Method.ENDPOINTS)
_REAL_ERRORS = "real traffic had errors that the check can't see, for an unknown time"


def check_of(shown: Shown, kind: FailureKind, workload: str, *, is_own: bool) -> ServiceCheck:
    """The Service check of one workload, corrected by the weaknesses that the kill showed.

    ``is_own``: the kill was aimed at this workload, so the weaknesses in ``shown`` are its own.
    The loss of the leader is judged by the failover instead, and that of all pods not at all.
    """
    if kind.extent is Extent.LEADER:
        return check_failover(shown.failover)
    if kind.extent is Extent.ALL:
        return ServiceCheck(Served.YES)
    check = shown.checks.get(workload, ServiceCheck())
    codes = {weakness.code for weakness in shown.weaknesses} if is_own else set()
    # Only for kills without a check: terminating pods can serve while none is ready.
    if workload not in shown.checks and NO_READY_ENDPOINT in codes:
        return _OUTAGE
    # Only the owner's path sees a 5xx. The metrics count errors but don't time them, so they
    # prevent a "yes" without proving a "no": single lost requests are survivable.
    could_miss_errors = check.served is Served.YES and check.method is not Method.PATH
    is_graceful = kind.extent is Extent.ONE and facts_of(kind.action).is_graceful
    if could_miss_errors and is_graceful and FAILS in codes:
        return structs.replace(check, served=Served.NOT_MEASURED, why=_REAL_ERRORS)
    return check


def has_probed_pods(shown: Shown) -> bool:
    """Whether a kill showed more than its Service checks: how a pod stops, starts or hangs."""
    return bool(shown.weaknesses or shown.passed or shown.blind)


def has_figures(shown: Shown) -> bool:
    """Whether a kill measured something that is worth reading even if the workload survived."""
    return bool(shown.freeze or shown.failover or shown.outage)


def serving_of(intent: Intent) -> tuple[Served, str]:
    """The worst result among the workloads of an intent, and a phrase that describes it."""
    kind = kind_of_failure(intent)
    # Of an intent that is over, only `taken` still names every workload.
    workloads = dict.fromkeys((*intent.struck, *intent.taken))
    served, text = overall_serving(intent.shown, kind, workloads)
    stayed_down = kind.extent is Extent.ALL and intent.verdict is Verdict.NOT_RECOVERED
    return Served.NO if stayed_down else served, text


def overall_serving(shown: Shown, kind: str, workloads: Iterable[str]) -> tuple[Served, str]:
    """The worst result among the workloads of one kill, and a phrase that describes it.

    The workload that the kill was aimed at must come first.
    """
    kind = FailureKind(kind)
    checks = {
        workload: check_of(shown, kind, workload, is_own=index == 0)
        for index, workload in enumerate(workloads)
        # A node has no callers. A leader of the control plane is judged by its failover.
        if WorkloadKey.parse(workload).namespace or kind.extent is Extent.LEADER
    }
    for served in (Served.NO, Served.NOT_MEASURED, Served.YES, Served.NO_SERVICE):
        names = [workload for workload, check in checks.items() if check.served is served]
        if not names:
            continue
        if len(checks) == 1:
            return served, describe_result(shown, kind, checks[names[0]])
        if served in (Served.YES, Served.NO_SERVICE):
            return served, f"none of {len(checks)} workloads failed its callers"
        more = f" (and {several(len(names) - 1, 'more workload')})" if len(names) > 1 else ""
        return served, f"{names[0]}{more}: {describe(checks[names[0]])}"
    return Served.NOT_MEASURED, describe(ServiceCheck())


def describe_result(shown: Shown, kind: FailureKind, check: ServiceCheck) -> str:
    """All that was measured of a workload, given its :func:`check_of`, to follow its name."""
    parts = [describe(check)]
    if kind.extent is Extent.LEADER:
        parts = [describe_failover(shown.failover)]
    elif kind.extent is Extent.ALL:
        parts = ["lost all its pods, so only its recovery counts"]
    elif shown.freeze and shown.freeze.callers_failed and check.served is not Served.NOT_MEASURED:
        parts = [describe(structs.replace(check, seconds=0.0))]  # the freeze's figures have them
    if shown.freeze:
        parts.append(freeze_figures(shown.freeze))
    elif shown.outage and shown.outage.served in (Served.YES, Served.NO):
        parts.append(figures(shown.outage))
    return "; ".join(parts)


def describe(check: ServiceCheck) -> str:
    """The result with its figures, such as "kept serving: 0 of 140 connections failed"."""
    if check.served is Served.NO_SERVICE:
        return "has no Service to check"
    if check.served is Served.NOT_MEASURED:
        return f"serving not measured: {check.why}" if check.why else "serving not measured"
    result = "kept serving" if check.served is Served.YES else "did not keep serving"
    return f"{result}: {figures(check)}"
