"""Judges a cut: what did a pod do without its dependency, and did it work again afterwards?

In a cut, chaosd drops a pod's packets to one dependency, such as its database. The input is the
cut's times, a :class:`Span`, and the samples, a :class:`Watched`: reads of the pod, and *tries*,
which are test requests for the path that its owner named. Two answers are stored with the kill:

- :func:`check_cut_pod`: was the pod *well* (Ready, and answering with 2xx) within the policy's
  tolerance after the cut? Failing while the dependency is gone is no fault.
- :func:`find_weaknesses`: did its liveness probe restart it, or did requests hang while it was
  Ready?

A pod can't pass if its cut ended early, its path was already failing, chaosd restarted, its
requests had a gap of over 5 seconds, or measuring is off (``shutdownProbe``). A program that exits
or steps down by itself is only reported. Times are seconds on the boot clock. No I/O here.
"""

from collections.abc import Sequence
from itertools import pairwise

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.service_figures import in_seconds
from chaosd.evidence.weakness_table import HANGS_WHILE_READY, LIVENESS_NEEDS_DEPENDENCY
from chaosd.evidence.wording.findings.cut_off_pod import describe_hang, describe_liveness_restart
from chaosd.ledger.cut_shown import CutPod
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, weakness_key
from chaosd.measure.results import merge
from chaosd.measure.why import Why, blame_path

HANG_SECONDS = 5.0
"""A request that takes this long has hung."""
_CONFIRM_SECONDS = 3 * HANG_SECONDS + 2
"""For how long a pod that has just failed is still tried after its time is up."""
_MIN_FAILURES = 2
_MIN_UNREADY_READS = 3
_MAX_READ_GAP_SECONDS = 10.0


class PodState(Struct, frozen=True):
    """One read of the pod. The counts are since the first read."""

    at: float
    is_ready: bool = True
    restarts: int = 0
    liveness_kills: int = 0
    """How many restarts the kubelet has begun because a liveness probe failed."""
    is_running: bool = True
    has_flapped: bool = False
    """Whether it lost and regained readiness since the read before, so that both show it Ready."""

    @property
    def is_restarting(self) -> bool:
        """Whether a container is down, or the kubelet is still stopping one to restart it."""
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
    """The times of a cut."""

    reserved: float
    """When chaosd recorded the kill, before the cut began. Stored times are counted from here."""
    began: float
    ended: float
    tolerance_seconds: float
    """How long the pod may take to be well after the cut."""


class Watched(Struct, frozen=True):
    """All samples of one pod, in order of time."""

    states: Sequence[PodState]
    tries: Sequence[Try] = ()
    has_path: bool = False
    """Whether the pod gets test requests. If not, it is judged by its readiness alone."""
    why: Why | None = None
    """Why the samples are incomplete, or the owner's path couldn't be tested."""
    may_be_liveness: bool = False
    """Whether a container with a liveness probe has ended as if the kubelet had stopped it."""
    was_limited: bool = False
    """Whether tries are missing because they got a 429."""
    why_unread: str | None = None
    """Why a read of the pod has failed, if one has."""


def find_recovery_deadline(span: Span, states: Sequence[PodState]) -> float:
    """Return the time by which the pod must be well."""
    deadline = span.ended + span.tolerance_seconds
    for before, state in pairwise(states):
        # The pod's time begins again with each restart that comes before the deadline.
        if before.at < deadline and (state.is_restarting or state.restarts > before.restarts):
            deadline = max(deadline, state.at + span.tolerance_seconds)
    return deadline


def is_over(span: Span, watched: Watched) -> bool:
    """Whether sampling can stop, because more samples would change nothing."""
    now = watched.states[-1].at
    if now >= span.ended + span.tolerance_seconds and _is_calm(watched):
        return True
    return now >= find_recovery_deadline(span, watched.states) + _CONFIRM_SECONDS


def _is_calm(watched: Watched) -> bool:
    """Whether the pod is well at the last read, and all its recent tries have succeeded."""
    last = watched.states[-1]
    if not last.is_ready or last.is_restarting:
        return False
    if not watched.has_path:
        return True
    # One success isn't enough: one of several worker processes may still fail.
    recent = [tried for tried in watched.tries if tried.ended > last.at - _CONFIRM_SECONDS]
    # Without a fresh answer, a request may be hanging right now.
    is_fresh = len(recent) >= _MIN_FAILURES and recent[-1].ended > last.at - HANG_SECONDS
    return is_fresh and not any(tried.error for tried in recent)


def check_cut_pod(span: Span, watched: Watched) -> tuple[ServiceCheck, CutPod]:
    """Return whether the pod was well again in time, and the figures of what it did."""
    deadline = find_recovery_deadline(span, watched.states)
    served, why = _judge_recovery(span, watched, deadline)
    tries = [tried for tried in watched.tries if tried.ended > span.began]
    check = ServiceCheck(
        served,
        method=Method.PATH if watched.has_path else None,
        tries=len(tries),
        failed=sum(bool(tried.error) for tried in tries),
    )
    if why:
        check = check.with_why(*why)
    # A pod that recovered still can't pass if a hang during the cut may have gone unseen.
    if served is Served.YES and _may_have_missed_hangs(span, watched):
        check = check.with_why(*_explain_gap(watched))
        was_slow = not (watched.was_limited or watched.why_unread)
        check = replace(check, served=Served.NOT_MEASURED, was_slow=was_slow)
    pod = _sum_up(span, watched, deadline)
    # The time of its recovery is known only if it was read without a gap after the cut.
    read_times = pairwise(state.at for state in watched.states)
    gaps = [at - before for before, at in read_times if at > span.ended]
    if check.served is Served.YES and max(gaps, default=0) <= _MAX_READ_GAP_SECONDS:
        pod = replace(pod, well_after=round(_find_well_since(span, watched) - span.ended, 1))
    return check, pod


def _judge_recovery(span: Span, watched: Watched, deadline: float) -> tuple[Served, Why | None]:
    """Decide whether the pod was well at its ``deadline``, and give the reason unless it was."""
    later = f"{in_seconds(deadline - span.ended)} after the cut ended"
    at_deadline = next((state for state in watched.states if state.at >= deadline), None)
    if at_deadline and at_deadline.at > deadline + _MAX_READ_GAP_SECONDS:
        return Served.NOT_MEASURED, Why("chaosd could not read the pod when its time was up")
    late_tries = [tried for tried in watched.tries if tried.sent >= deadline]
    errors = [tried.error for tried in late_tries if tried.error]
    if len(errors) >= _MIN_FAILURES:
        return Served.NO, Why(f"its check path still failed {later} ({errors[-1]})")
    if at_deadline and not at_deadline.is_ready:
        # A moment without readiness doesn't show that the pod stayed broken.
        near = (each for each in watched.states if abs(each.at - deadline) <= _MAX_READ_GAP_SECONDS)
        if sum(not state.is_ready for state in near) < _MIN_UNREADY_READS:
            return Served.NOT_MEASURED, Why(f"the pod briefly lost readiness {later}")
        return Served.NO, Why(f"the pod was not Ready {later}")
    # Incomplete samples can show a failure, as above, but no pass.
    if watched.why:
        return Served.NOT_MEASURED, watched.why
    if not is_over(span, watched):  # the policy's own deadline ended the sampling
        return Served.NOT_MEASURED, Why("the deadline came before the pod's time was up")
    has_answered = len(late_tries) >= _MIN_FAILURES and not errors
    if _is_calm(watched) or (has_answered and watched.states[-1].is_ready):
        return Served.YES, None
    return Served.NOT_MEASURED, Why("too few samples after the cut agree")


def _may_have_missed_hangs(span: Span, watched: Watched) -> bool:
    """Whether a part of the cut had no request, or one hung while the pod wasn't read."""
    during = _tries_during_cut(span, watched)
    hung = [tried for tried in during if tried.has_hung]
    # Without requests none was looked for, and once a hang was seen, a missed one changes nothing.
    if not watched.has_path or any(_was_ready_until_hung(watched, tried) for tried in hung):
        return False
    ends = [span.began, *(tried.ended for tried in during)]
    starts = [*(tried.sent for tried in during), span.ended]
    has_gap = any(start - end > HANG_SECONDS for end, start in zip(ends, starts, strict=True))
    return has_gap or not all(_states_until_hung(watched, tried) for tried in hung)


def _explain_gap(watched: Watched) -> Why:
    """Say why a hang may have been missed."""
    if watched.was_limited:
        return blame_path("was rate limited (status 429)")
    return Why(watched.why_unread or "chaosd's checks had a gap during the cut")


def _find_well_since(span: Span, watched: Watched) -> float:
    """Return the time from which nothing was wrong any more, at the earliest the cut's end."""
    times = [span.ended]
    for before, state in pairwise(watched.states):
        if not before.is_ready or before.is_restarting or state.restarts > before.restarts:
            times.append(state.at)
    # A failure lasts until the next try has ended, and a hang until its own try has.
    times += [later.ended for tried, later in pairwise(watched.tries) if tried.error]
    times += [tried.ended for tried in watched.tries if tried.has_hung]
    return max(times)


def _tries_during_cut(span: Span, watched: Watched) -> list[Try]:
    return [each for each in watched.tries if each.ended > span.began and each.sent < span.ended]


def _sum_up(span: Span, watched: Watched, deadline: float) -> CutPod:
    """Return the figures that are stored: restarts, lost readiness, and failed requests."""

    def since(at: float) -> float:
        return round(at - span.reserved, 1)

    states = [state for state in watched.states if state.at >= span.began]
    unready = [since(state.at) for state in states if state.has_flapped or not state.is_ready]
    during = _tries_during_cut(span, watched)
    return CutPod(
        well_by=since(deadline),
        restarts=watched.states[-1].restarts,
        restarted_at=next((since(state.at) for state in states if state.restarts), None),
        unready=(unready[0], unready[-1]) if unready else None,
        requests=len(during),
        hung=sum(tried.has_hung for tried in during),
        failed_fast=sum(bool(tried.error) and not tried.has_hung for tried in during),
    )


def find_weaknesses(span: Span, watched: Watched, dependency: str, *, is_complete: bool) -> Shown:
    """Return the weaknesses that a cut showed, and those that it ruled out.

    Call it only if packets may have been dropped. ``is_complete``: the cut lasted as long as
    planned.
    """
    shown = merge(_check_liveness(watched, dependency), _check_hangs(span, watched, dependency))
    # A cut or a test that ended early can show a weakness, but rules none out.
    return shown if is_complete and is_over(span, watched) else replace(shown, passed={})


def without_unproven_pass(shown: Shown, check: ServiceCheck, dependency: str) -> Shown:
    """Take back "no request hung" if a proxy in the pod may have answered the path by itself.

    Such a path never needs the dependency, so it can't hang.
    """
    key = weakness_key(HANGS_WHILE_READY, dependency)
    if not check.stops_at_proxy or key not in shown.passed:
        return shown
    passed = {other: seen for other, seen in shown.passed.items() if other != key}
    unknown = {**shown.unknown, key: "its proxy may answer the check path by itself"}
    return replace(shown, passed=passed, unknown=unknown)


def _check_liveness(watched: Watched, dependency: str) -> Shown:
    """Decide whether the liveness probe restarted the pod: a weakness, ruled out, or unknown."""
    if watched.states[-1].liveness_kills:
        return Shown((describe_liveness_restart(dependency),))
    key = weakness_key(LIVENESS_NEEDS_DEPENDENCY, dependency)
    if watched.may_be_liveness:
        return Shown(unknown={key: "a container restarted, and no Event says why"})
    return Shown(passed={key: f"no liveness probe restarted it without {dependency}, at that load"})


def _check_hangs(span: Span, watched: Watched, dependency: str) -> Shown:
    """Decide whether requests hung while the pod was Ready: a weakness, ruled out, or unknown."""
    during = _tries_during_cut(span, watched)
    hung = [tried for tried in during if tried.has_hung]
    # A pod that isn't Ready gets no new requests from its Service, so it may hang.
    hung_while_ready = [tried for tried in hung if _was_ready_until_hung(watched, tried)]
    if hung_while_ready:
        longest_seconds = max(tried.ended - tried.sent for tried in hung_while_ready)
        return Shown((describe_hang(dependency, longest_seconds),))
    key = weakness_key(HANGS_WHILE_READY, dependency)
    if _may_have_missed_hangs(span, watched):
        return Shown(unknown={key: _explain_gap(watched).text})
    # Only requests that were sent, and didn't hang, rule the weakness out.
    if hung or not during:
        return Shown()
    return Shown(passed={key: f"no request hung without {dependency}, at that load"})


def _was_ready_until_hung(watched: Watched, tried: Try) -> bool:
    """Whether the pod was Ready until this request counted as hung."""
    meanwhile = _states_until_hung(watched, tried)
    return bool(meanwhile) and all(state.is_ready for state in meanwhile)


def _states_until_hung(watched: Watched, tried: Try) -> list[PodState]:
    until = tried.sent + HANG_SECONDS
    return [state for state in watched.states if tried.sent <= state.at <= until]
