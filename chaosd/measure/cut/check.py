"""Evaluate a cut's samples: what did the pod do without its dependency, and did it come back?

Failing while a dependency is gone is no fault. :mod:`chaosd.measure.cut.sampler` takes the samples,
on the boot clock. Nothing here waits or does I/O.

A pod can't pass if its cut ended early, its path was already failing, chaosd restarted, its
requests had a gap of over 5 seconds, or the shutdown probe is off. A program that exits or steps
down by itself is only reported.
"""

from collections.abc import Sequence
from itertools import pairwise

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.codes import HANGS_WHILE_READY, LIVENESS_NEEDS_DEPENDENCY
from chaosd.evidence.figures import in_seconds
from chaosd.ledger.cut_shown import CutPod
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, Weakness, weakness_key
from chaosd.measure.results import merge
from chaosd.measure.why import Why, blame_path

HANG_SECONDS = 5.0
"""A request that takes this long has hung."""
_CONFIRM_SECONDS = 3 * HANG_SECONDS + 2
"""For how long a pod that has just failed is still tried after its time is up."""
_MIN_FAILURES = 2
_MIN_UNREADY_READS = 3
_MAX_READ_GAP = 10.0
_TIMEOUTS = (
    "Give every call to {0} a timeout of a second or two, for connecting and for each answer, and"
    " fail the request when it expires."
)
_DNS_TIMEOUTS = (
    "Many clients' timeouts don't cover a lookup. Shorten the option timeout in the pod's"
    " dnsConfig, or cache the answers."
)
_FIX_LIVENESS = (
    "Let the liveness probe check nothing that needs {0}, and keep a worker or thread free to"
    " answer it."
)


class PodState(Struct, frozen=True):
    """One read of the pod. The counts are since the first read.

    ``liveness_kills`` are the restarts that the kubelet has begun for a liveness probe.
    ``has_flapped``: its readiness has changed since the read before, although both show it Ready.
    """

    at: float
    is_ready: bool = True
    restarts: int = 0
    liveness_kills: int = 0
    is_running: bool = True
    has_flapped: bool = False

    @property
    def is_restarting(self) -> bool:
        return not self.is_running or self.liveness_kills > self.restarts


class Try(Struct, frozen=True):
    """One request for the owner's path. ``error`` is None if it got a 2xx."""

    sent: float
    ended: float
    error: str | None = None

    @property
    def has_hung(self) -> bool:
        return self.ended - self.sent >= HANG_SECONDS


class Span(Struct, frozen=True):
    """When a cut was ``reserved``, ``began`` and ``ended``, and the pod's seconds to come back."""

    reserved: float
    began: float
    ended: float
    allowed: float


class Watched(Struct, frozen=True):
    """All samples of one pod, in order of time.

    ``why`` says why they are incomplete, or its path couldn't be checked. ``may_be_liveness``: a
    container with a liveness probe has ended as if the kubelet had stopped it. ``was_limited``:
    tries are missing because they got a 429. ``unread`` says why a read has failed.
    """

    states: Sequence[PodState]
    tries: Sequence[Try] = ()
    has_path: bool = False
    why: Why | None = None
    may_be_liveness: bool = False
    was_limited: bool = False
    unread: str | None = None


def well_by(span: Span, states: Sequence[PodState]) -> float:
    """When the pod must be well. Its time begins again with each restart that comes before that."""
    due = span.ended + span.allowed
    for before, state in pairwise(states):
        if before.at < due and (state.is_restarting or state.restarts > before.restarts):
            due = max(due, state.at + span.allowed)
    return due


def is_over(span: Span, watched: Watched) -> bool:
    """Whether more samples would change nothing."""
    now = watched.states[-1].at
    if now >= span.ended + span.allowed and _is_calm(watched):
        return True
    return now >= well_by(span, watched.states) + _CONFIRM_SECONDS


def _is_calm(watched: Watched) -> bool:
    """Whether it is well, and has been for a while: one of several workers may still fail."""
    last = watched.states[-1]
    recent = [tried for tried in watched.tries if tried.ended > last.at - _CONFIRM_SECONDS]
    is_fresh = len(recent) >= _MIN_FAILURES and recent[-1].ended > last.at - HANG_SECONDS
    answers = is_fresh and not any(tried.error for tried in recent)
    return last.is_ready and not last.is_restarting and (answers or not watched.has_path)


def check_cut_pod(span: Span, watched: Watched) -> tuple[ServiceCheck, CutPod]:
    """Decide whether the pod came back in time, and sum up what it did."""
    due = well_by(span, watched.states)
    served, why = _judge(span, watched, due)
    tries = [tried for tried in watched.tries if tried.ended > span.began]
    check = ServiceCheck(
        served,
        method=Method.PATH if watched.has_path else None,
        tries=len(tries),
        failed=sum(bool(tried.error) for tried in tries),
    )
    if why:
        check = check.with_why(*why)
    if served is Served.YES and _may_have_missed_hangs(span, watched):
        check = check.with_why(*_explain_gap(watched))
        was_slow = not (watched.was_limited or watched.unread)
        check = replace(check, served=Served.NOT_MEASURED, was_slow=was_slow)
    pod = _sum_up(span, watched, due)
    if check.served is Served.YES and _was_followed(span, watched):
        pod = replace(pod, well_after=round(_well_since(span, watched) - span.ended, 1))
    return check, pod


def _judge(span: Span, watched: Watched, due: float) -> tuple[Served, Why | None]:
    later = f"{in_seconds(due - span.ended)} after the cut ended"
    at_limit = next((state for state in watched.states if state.at >= due), None)
    if at_limit and at_limit.at > due + _MAX_READ_GAP:
        return Served.NOT_MEASURED, Why("chaosd could not read the pod when its time was up")
    late = [tried.error for tried in watched.tries if tried.sent >= due]
    errors = [*filter(None, late)]
    if len(errors) >= _MIN_FAILURES:
        return Served.NO, Why(f"its check path still failed {later} ({errors[-1]})")
    if at_limit and not at_limit.is_ready:
        return _judge_unready(watched, due, later)
    if watched.why or not is_over(span, watched):
        return Served.NOT_MEASURED, watched.why or Why(
            "the deadline came before the pod's time was up"
        )
    answers = len(late) >= _MIN_FAILURES and not errors
    if _is_calm(watched) or (answers and watched.states[-1].is_ready):
        return Served.YES, None
    return Served.NOT_MEASURED, Why("too few samples after the cut agree")


def _judge_unready(watched: Watched, due: float, later: str) -> tuple[Served, Why]:
    around = (state for state in watched.states if abs(state.at - due) <= _MAX_READ_GAP)
    if sum(not state.is_ready for state in around) < _MIN_UNREADY_READS:
        return Served.NOT_MEASURED, Why(f"the pod briefly lost readiness {later}")
    return Served.NO, Why(f"the pod was not Ready {later}")


def _was_followed(span: Span, watched: Watched) -> bool:
    reads = pairwise(state.at for state in watched.states)
    return all(at - before <= _MAX_READ_GAP for before, at in reads if at > span.ended)


def _may_have_missed_hangs(span: Span, watched: Watched) -> bool:
    """Whether a part of the cut had no request, or one hung while the pod wasn't read."""
    during = _during(span, watched)
    hung = [tried for tried in during if tried.has_hung]
    if not watched.has_path or any(_was_ready(watched, tried) for tried in hung):
        return False
    ends = [span.began, *(tried.ended for tried in during)]
    starts = [*(tried.sent for tried in during), span.ended]
    has_gap = any(start - end > HANG_SECONDS for end, start in zip(ends, starts, strict=True))
    return has_gap or not all(_states_until_hung(watched, tried) for tried in hung)


def _explain_gap(watched: Watched) -> Why:
    if watched.was_limited:
        return blame_path("was rate limited (status 429)")
    return Why(watched.unread or "chaosd's checks had a gap during the cut")


def _well_since(span: Span, watched: Watched) -> float:
    times = [span.ended]
    for before, state in pairwise(watched.states):
        if not before.is_ready or before.is_restarting or state.restarts > before.restarts:
            times.append(state.at)
    times += [later.ended for tried, later in pairwise(watched.tries) if tried.error]
    times += [tried.ended for tried in watched.tries if tried.has_hung]
    return max(times)


def _during(span: Span, watched: Watched) -> list[Try]:
    return [
        tried for tried in watched.tries if tried.ended > span.began and tried.sent < span.ended
    ]


def _sum_up(span: Span, watched: Watched, due: float) -> CutPod:
    def since(at: float) -> float:
        return round(at - span.reserved, 1)

    states = [state for state in watched.states if state.at >= span.began]
    unready = [since(state.at) for state in states if state.has_flapped or not state.is_ready]
    during = _during(span, watched)
    return CutPod(
        well_by=since(due),
        restarts=watched.states[-1].restarts,
        restarted_at=next((since(state.at) for state in states if state.restarts), None),
        unready=(unready[0], unready[-1]) if unready else None,
        requests=len(during),
        hung=sum(tried.has_hung for tried in during),
        failed_fast=sum(bool(tried.error) and not tried.has_hung for tried in during),
    )


def find_weaknesses(span: Span, watched: Watched, dependency: str, *, is_complete: bool) -> Shown:
    """The weaknesses of a cut that had an effect. Only one that ``is_complete`` rules any out."""
    shown = merge(_check_liveness(watched, dependency), _check_hangs(span, watched, dependency))
    return shown if is_complete and is_over(span, watched) else replace(shown, passed={})


def without_unproven_pass(shown: Shown, check: ServiceCheck, dependency: str) -> Shown:
    """A path that a proxy may answer by itself can't hang, so it rules no hang out."""
    key = weakness_key(HANGS_WHILE_READY, dependency)
    if not check.stops_at_proxy or key not in shown.passed:
        return shown
    passed = {other: seen for other, seen in shown.passed.items() if other != key}
    unknown = {**shown.unknown, key: "its proxy may answer the check path by itself"}
    return replace(shown, passed=passed, unknown=unknown)


def _fix_hangs(dependency: str) -> str:
    return _DNS_TIMEOUTS if dependency == "dns" else _TIMEOUTS.format(dependency)


def _check_liveness(watched: Watched, dependency: str) -> Shown:
    code = LIVENESS_NEEDS_DEPENDENCY
    if watched.states[-1].liveness_kills:
        seen = (
            f"its liveness probe restarted a pod that was cut off from {dependency}, so a real"
            " outage could restart all its pods (this depends on the load)"
        )
        fix = f"{_fix_hangs(dependency)} {_FIX_LIVENESS.format(dependency)}"
        return Shown((Weakness(code, seen, fix, dependency),))
    key = weakness_key(code, dependency)
    if watched.may_be_liveness:
        return Shown(unknown={key: "a container restarted, and no Event says why"})
    return Shown(passed={key: f"no liveness probe restarted it without {dependency}, at that load"})


def _check_hangs(span: Span, watched: Watched, dependency: str) -> Shown:
    during = _during(span, watched)
    hung = [tried for tried in during if tried.has_hung]
    if while_ready := [tried for tried in hung if _was_ready(watched, tried)]:
        longest = in_seconds(max(tried.ended - tried.sent for tried in while_ready))
        seen = (
            f"a pod that was cut off from {dependency} was still Ready when a request hung (for"
            f" {longest} in all), so callers wait and workers can run out (this depends on the"
            " load)"
        )
        return Shown((Weakness(HANGS_WHILE_READY, seen, _fix_hangs(dependency), dependency),))
    key = weakness_key(HANGS_WHILE_READY, dependency)
    if _may_have_missed_hangs(span, watched):
        return Shown(unknown={key: _explain_gap(watched).text})
    if hung or not during:
        return Shown()
    return Shown(passed={key: f"no request hung without {dependency}, at that load"})


def _was_ready(watched: Watched, tried: Try) -> bool:
    """Whether the pod was Ready until this request counted as hung."""
    meanwhile = _states_until_hung(watched, tried)
    return bool(meanwhile) and all(state.is_ready for state in meanwhile)


def _states_until_hung(watched: Watched, tried: Try) -> list[PodState]:
    until = tried.sent + HANG_SECONDS
    return [state for state in watched.states if tried.sent <= state.at <= until]
