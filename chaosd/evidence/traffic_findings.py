"""Turns the errors that real clients got in a kill into findings, such as a weakness with its fix.

A kill's measurements (``Shown``) have only figures of real traffic: what gateways and meshes
counted for each workload (``Counted``). :mod:`chaosd.evidence.traffic_rule` says whether those show
harm. This module adds that answer to a copy of the measurements, where checks, logs and reports
look for it: as a *weakness* (a problem that the kill showed), or as one that was ruled out or left
open. That happens whenever a record is read. No finding is stored.
"""

from msgspec.structs import replace

from chaosd.evidence.checks.base import not_measured
from chaosd.evidence.fixes import real_traffic as words
from chaosd.evidence.other_services import is_callers_fault
from chaosd.evidence.traffic_rule import Level, has_harm, judge_traffic
from chaosd.evidence.weakness_table import FAILS, FAILS_CALLERS, KEEPS_FAILING
from chaosd.ledger.shown import CheckCause, Moments, Served, ServiceCheck, Shown, Weakness
from chaosd.ledger.traffic import Counted, RealErrors


def with_traffic_findings(shown: Shown, workload: str) -> Shown:
    """Add the weakness that real traffic found, ruled out or left open.

    ``workload`` is the one that the kill was aimed at. A drained one gets no weakness: the drain
    may also have taken its gateway, or its database.
    """
    counted = shown.traffic.get(workload)
    if counted is None:
        return shown
    # The counts are still awaited, or never came.
    if counted.due:
        return replace(shown, unknown=shown.unknown | {FAILS: words.NO_COUNTS})
    return _with_callers_finding(_with_own_finding(shown, workload, counted), workload, counted)


def _with_callers_finding(shown: Shown, workload: str, counted: Counted) -> Shown:
    """Add what the errors of other Services say about the victim. No text names them."""
    others, check = counted.others, shown.checks.get(workload, ServiceCheck())
    if others is None:
        return shown
    if others.has_idle_caller:
        return replace(shown, unknown=shown.unknown | {FAILS_CALLERS: words.IDLE_CALLER})
    if not others.failing:
        calm = "the users of other Services got no more errors than before"
        return replace(shown, passed=shown.passed | {FAILS_CALLERS: calm})
    # One cause gets one finding. It is the caller's, or the victim's own requests show it better.
    if is_callers_fault(shown, workload) or check.served is Served.NO or has_harm(counted):
        return shown
    if not (others.is_strike or others.repeats):
        return shown
    weakness = Weakness(FAILS_CALLERS, words.describe_other_services(others), words.FIX_EITHER_SIDE)
    kept = (old for old in shown.weaknesses if old.code != FAILS_CALLERS)
    return replace(shown, weaknesses=(*kept, weakness))


def _with_own_finding(shown: Shown, workload: str, counted: Counted) -> Shown:
    """Add what the errors of the victim's own Service say about it."""
    reading = judge_traffic(counted)
    if reading is None or reading.level is Level.NOTHING:
        return shown
    # A kill that must cost errors, such as a crash, says nothing about a graceful stop. It only
    # shows whether requests keep failing afterwards, which is another weakness.
    code = KEEPS_FAILING if counted.unavoidable else FAILS
    if reading.doubt:
        doubt = words.describe_errors(reading, counted)
        return replace(shown, unknown=shown.unknown | {code: doubt})
    if reading.level is Level.CALM:
        calm = words.describe_calm(reading.counts, counted)
        return replace(shown, passed=shown.passed | {code: calm})
    # What remains is clear harm.
    if counted.unavoidable:
        fix = words.FIX_AFTER_OUTAGE
    else:
        fix = _choose_eviction_fix(reading.counts.failing, shown.moments.get(workload, Moments()))
    others = [weakness for weakness in shown.weaknesses if weakness.code != code]
    weakness = Weakness(code, words.describe_errors(reading, counted), fix)
    return replace(shown, weaknesses=(*others, weakness))


def _choose_eviction_fix(failing: tuple[int, int] | None, moments: Moments) -> str:
    """Choose a fix by when the errors came: ``failing``, in seconds since the eviction."""
    if failing is None:
        return words.FIX_EITHER
    is_after_old_pod, is_before_new_pod = _place(failing, moments)
    # Neither pod was serving, so the errors came from the remaining ones.
    if is_after_old_pod and is_before_new_pod:
        return words.FIX_CAPACITY
    if is_after_old_pod:
        return words.FIX_START
    if is_before_new_pod:
        return words.FIX_STOP
    # Scrapes are often too far apart to tell which pod failed.
    return words.FIX_EITHER


def _place(failing: tuple[int, int], moments: Moments) -> tuple[bool, bool]:
    """Say whether errors came after the old pod had ended, and before the new one was Ready."""
    began, ended = failing
    is_after_old_pod = moments.ended is not None and began >= moments.ended
    return is_after_old_pod, moments.successor is not None and ended <= moments.successor


def has_errors_between_pods(shown: Shown, workload: str) -> bool:
    """Whether real requests failed only after the old pod had ended, and before the new one."""
    counted = shown.traffic.get(workload)
    reading = judge_traffic(counted) if counted and has_harm(counted) else None
    failing = reading.counts.failing if reading else None
    return failing is not None and all(_place(failing, shown.moments.get(workload, Moments())))


def find_real_errors(shown: Shown, workload: str) -> RealErrors | None:
    """Return a workload's errors beyond what the kill may cost, even if their cause is in doubt."""
    counted = shown.traffic.get(workload)
    # Releases up to 0.4.0 stored this conclusion in place of the counts.
    if counted is None:
        return shown.real_errors.get(workload)
    reading = judge_traffic(counted)
    if reading and reading.level in (Level.SUSPECT, Level.HARM):
        return RealErrors(words.describe_errors(reading, counted))
    return None


def has_unexplained_errors(shown: Shown) -> bool:
    """Whether any workload's real requests had errors that weren't shown to be the usual ones."""
    readings = filter(None, map(judge_traffic, shown.traffic.values()))
    return any(it.counts.after.errors and it.level is not Level.CALM for it in readings)


def doubt_drained_checks(shown: Shown) -> dict[str, ServiceCheck]:
    """Return the results of chaosd's own test requests in a node's drain, by workload.

    A pass becomes "not measured" if the workload failed its real clients. The test requests have
    then missed the harm, so they prove nothing.
    """
    checks = dict(shown.checks)
    for workload, counted in shown.traffic.items():
        check = checks.get(workload)
        reading = judge_traffic(counted)
        if check and check.served is Served.YES and reading and reading.level is Level.HARM:
            why = words.describe_errors(reading, counted)
            checks[workload] = not_measured(check, why, CheckCause.REAL_ERRORS)
    return checks


def describe_other_kill(counted: Counted | None) -> str | None:
    """Say which other kill may explain clear harm; None if there is no such kill, or no harm."""
    return words.name_other_kill(counted, judge_traffic(counted)) if counted else None


def with_doubt(weakness: Weakness, counted: Counted | None) -> Weakness:
    """Add why a weakness in real traffic is not certain. For one that has failed no kill yet."""
    if weakness.code == FAILS_CALLERS:
        return replace(weakness, said=f"{weakness.said}. That may be chance")
    doubt = describe_other_kill(counted) or "That is from only one test, so it may be chance"
    return replace(weakness, said=f"{weakness.said}. {doubt}")
