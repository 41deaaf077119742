"""Puts the reading of real traffic into findings, such as a weakness. None of them is stored.

For example: "users got 37 errors in 1,100 requests in the 110 s after the kill, as Traefik
counts them; there were none before".
"""

import math

from msgspec.structs import replace

from chaosd.evidence.checks.base import not_measured
from chaosd.evidence.codes import FAILS, KEEPS_FAILING
from chaosd.evidence.traffic_rule import Doubt, Level, Reading, judge_traffic
from chaosd.ledger.shown import CheckCause, Moments, Served, ServiceCheck, Shown, Weakness
from chaosd.ledger.traffic import Counted, RealErrors, SourceCounts

_FIX_STOP = (
    "Let the old pod finish its requests: add a preStop sleep of 10 s, and exit gracefully on"
    " SIGTERM. The errors came as it stopped."
)
_FIX_START = (
    "Make the readiness probe fail until the pod can serve real requests. The errors came as the"
    " new pod started, after the old one had gone."
)
_FIX_CAPACITY = (
    "Run enough pods that the others can take the load of one. The errors came after the old pod"
    " had gone, and before the new one was Ready."
)
_FIX_EITHER = (
    "Check in your gateway's log which pod failed. If the old one did, add a preStop sleep and exit"
    " gracefully on SIGTERM. If the new one did, make its readiness probe fail until it can serve."
)
_FIX_AFTER_OUTAGE = (
    "Check whether a restarted pod is Ready before it can serve, and whether callers reconnect."
)
_NO_COUNTS = "it hasn't received Prometheus' counts for a kill"
_DOUBTS = {
    Doubt.UNREAD: "{why}",
    Doubt.UNCLEAR: "no clear result: {figures}",
    Doubt.COSTS_TOO_LONG: "this kill must cost errors for too long to tell them from others",
    Doubt.FAILED_BEFORE: "its requests had begun to fail before the kill",
    Doubt.EMPTIED: "the Service had no ready pod for a while, and {source} doesn't count the"
    " requests that failed for that reason",
    Doubt.GAP: "its errors are unknown, because {source} restarted or wasn't scraped after the"
    " kill",
    Doubt.NO_BASELINE: "{figures}, but there are under 3 minutes of traffic without a kill to"
    " compare that with",
    Doubt.UNANSWERED: "{source} counted no response to {extra:,} requests, so callers may have"
    " timed out",
    Doubt.OTHER_KILL: "{figures}, but {other_kill}",
    Doubt.SHARED: "{figures}, but they may be those of another Service with a similar name",
}


def find_real_errors(shown: Shown, workload: str) -> RealErrors | None:
    """Return the errors of a workload that the kill doesn't explain; None if there are none."""
    if (counted := shown.traffic.get(workload)) is None:
        return shown.real_errors.get(workload)
    reading = judge_traffic(counted)
    if reading and reading.level in (Level.SUSPECT, Level.HARM):
        return RealErrors(_describe_errors(reading, counted))
    return None


def describe_briefly(counts: SourceCounts) -> str:
    """Give the errors in a clause for a result. The weakness has the comparison."""
    errors = f"{counts.after.errors:,.0f} errors in {counts.after.total:,.0f} requests"
    return f"{counts.source} counted {errors} from real {counts.who}{_note_retries(counts)}"


def describe_other_kill(counted: Counted | None) -> str | None:
    """Say which other kill may explain clear harm; None if there is no such kill, or no harm."""
    reading = judge_traffic(counted) if counted else None
    if counted and counted.suspects:
        other = "also testing a workload in another namespace"
    elif counted and reading and reading.doubt is Doubt.OTHER_KILL:
        name = counted.other_kill
        other = f"also testing {name}" if name else "running a second test"
    else:
        return None
    return f"chaosd was {other} at that time, which may have caused the errors"


def with_doubt(weakness: Weakness, counted: Counted | None) -> Weakness:
    """Add why a weakness in real traffic is not certain, if it has failed no kill."""
    doubt = describe_other_kill(counted) or "That is from only one test, so it may be chance"
    return replace(weakness, said=f"{weakness.said}. {doubt}")


def doubt_drained_checks(shown: Shown) -> dict[str, ServiceCheck]:
    """Return the checks of a drain, as not measured where a workload failed its real callers.

    Such a check has missed the harm, so it covers nothing.
    """
    checks = dict(shown.checks)
    for workload, counted in shown.traffic.items():
        check, reading = checks.get(workload), judge_traffic(counted)
        if check and check.served is Served.YES and reading and reading.level is Level.HARM:
            why = _describe_errors(reading, counted)
            checks[workload] = not_measured(check, why, CheckCause.REAL_ERRORS)
    return checks


def with_traffic_findings(shown: Shown, workload: str) -> Shown:
    """Add the weakness that real traffic found, ruled out or left open.

    ``workload`` is the one that the kill was aimed at. A drained one gets no weakness: the drain
    may also have taken its gateway, or its database.
    """
    counted = shown.traffic.get(workload)
    if counted and counted.due:  # they never come after a change of leader
        return replace(shown, unknown=shown.unknown | {FAILS: _NO_COUNTS})
    reading = judge_traffic(counted) if counted else None
    if counted is None or reading is None or reading.level is Level.NOTHING:
        return shown
    # A kill that must cost errors says nothing about a graceful stop.
    code = KEEPS_FAILING if counted.unavoidable else FAILS
    if reading.doubt:
        return replace(shown, unknown=shown.unknown | {code: _describe_doubt(reading, counted)})
    if reading.level is Level.CALM:
        limit = "this kill may cost" if counted.unavoidable else "before"
        seen = f"{reading.counts.who} got no more errors than {limit}: {_describe(reading.counts)}"
        return replace(shown, passed=shown.passed | {code: seen})
    others = (weakness for weakness in shown.weaknesses if weakness.code != code)
    moments = shown.moments.get(workload, Moments())
    fix = _FIX_AFTER_OUTAGE if counted.unavoidable else _choose_fix(reading.counts, moments)
    weakness = Weakness(code, _describe_errors(reading, counted), fix)
    return replace(shown, weaknesses=(*others, weakness))


def _choose_fix(counts: SourceCounts, moments: Moments) -> str:
    """Go by when an eviction's errors came. Scrapes are often too far apart to tell."""
    if counts.failing is None:
        return _FIX_EITHER
    began, ended = counts.failing
    is_after_old_pod = moments.ended is not None and began >= moments.ended
    is_before_new_pod = moments.successor is not None and ended <= moments.successor
    if is_after_old_pod:
        return _FIX_CAPACITY if is_before_new_pod else _FIX_START
    return _FIX_STOP if is_before_new_pod else _FIX_EITHER


def _describe_errors(reading: Reading, counted: Counted) -> str:
    """Give the figures of a reading that speaks against the workload."""
    if reading.doubt:
        return _describe_doubt(reading, counted)
    counts, share = reading.counts, reading.counts.before.share
    usual = f"{share:.2%} of requests failed before" if share else "there were none before"
    if counted.unavoidable:
        allowance = f"the {counted.unavoidable:.0f} s of errors that this kill may cost"
        usual = f"that is more than {allowance}, and {usual}"
    return f"{counts.who} got {_describe(counts)}{_note_retries(counts)}; {usual}"


def _note_retries(counts: SourceCounts) -> str:
    return " (including attempts that it retried)" if counts.has_retries else ""


def _describe_doubt(reading: Reading, counted: Counted) -> str:
    return _DOUBTS[reading.doubt or Doubt.UNCLEAR].format(
        source=reading.counts.source,
        why=reading.counts.why,
        figures=_describe(reading.counts),
        extra=math.ceil(reading.extra),
        other_kill=describe_other_kill(counted),
    )


def _describe(counts: SourceCounts) -> str:
    return (
        f"{counts.after.errors:,.0f} errors in {counts.after.total:,.0f} requests"
        f" in the {counts.seconds:.0f} s after the kill, as {counts.source} counts them"
    )
