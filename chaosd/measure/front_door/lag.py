"""Decides whether a load balancer went on sending requests to an evicted pod that had stopped.

The input is an :class:`Observed`: the *tries* (test requests through the balancer) since the
eviction, and when the *victim* (the evicted pod) stopped. :func:`judge_tries` gives one of three
results, which is stored with the kill:

- Served: no try failed, and there were enough tries to have seen a failure.
- Not served: tries failed in a way that the victim's stop explains. At the URL of ``chaosd try``,
  so does the start of its replacement, which the daemon would call directly.
- Not measured: anything else. A rate limit or background errors must not get a workload blamed.

The last functions help to choose a fix. Times are seconds since the eviction, and a try has the
time at which it was sent. Of N pods, the victim gets one request in N, so limits grow with N.
``ENDPOINT_SPREAD_SECONDS`` is the 2 seconds that nodes may need to learn that a pod is going. No
I/O here.
"""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import groupby, pairwise, takewhile

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.checks.front_door import MIN_TOGETHER, max_gap_seconds
from chaosd.ledger.shown import DoorCause, DoorResult, Served
from chaosd.measure.moments import group_failures
from chaosd.measure.service.readiness_path import excuse_unready, may_say_unready
from chaosd.measure.shutdown.stop_and_start import ENDPOINT_SPREAD_SECONDS, Sample
from chaosd.text import several

MAX_TAIL_SECONDS = 180.0
"""For how long tries go on after the victim has ended, at most."""
_MAX_SECONDS = 600.0
"""For how long they go on in all."""
_MAX_PODS_TO_PASS = 50
_MIN_QUIET_SECONDS = 30.0
_BAD_GATEWAY = (None, 502, 503, 504)
"""The statuses of a request to a pod that is gone. None is a reset or a timeout."""
REFUSALS = (403, 429)
"""A firewall or a rate limit, which chaosd's own requests may have set off."""
_NEAR_STOP_SECONDS = 3.0
"""Failures that begin within so many seconds of the pod's stop are its own."""
_SLOW_BALANCER_SECONDS = 5.0
"""How much later than a node a balancer may send its first request to a new pod."""
_MAX_ODD_FAILURES = 2
"""How many failures that don't fit the victim's stop may be ignored, at most."""
_MAX_PAUSE_SECONDS = 3.0
_MIN_TRIES_PER_SECOND = 5.0
_MIN_STOP_SHIFT_SECONDS = 8.0
"""Two kills whose pods stopped closer together than this don't show what a sleep changes."""


class Observed(Struct, frozen=True):
    """What chaosd saw at a load balancer since it evicted a pod."""

    pods: int
    """How many pods shared the requests, including the victim."""
    tries: Sequence[Sample]
    controls: Sequence[Sample] = ()
    """Tries that went straight to the other pods. If those fail too, the victim isn't the cause."""
    sleep_seconds: float = 0.0
    """The victim's preStop sleep, during which it should still serve."""
    ended_at: float | None = None
    """When the victim was first seen to have ended."""
    successor_ready_at: float | None = None
    """When its replacement was first seen Ready."""
    successor_seen_within: float = 1.0
    """How many seconds earlier than that it may have been Ready, because pods are only polled."""
    is_readiness_path: bool = False
    """Whether the readiness probe requests the same path, which a stopping pod may rightly fail."""

    def without_unready_answers(self) -> Observed:
        """Excuse the failures that may only be the victim saying that it isn't Ready."""
        if not self.is_readiness_path:
            return self
        stopping = (0.0, math.inf if self.ended_at is None else self.ended_at)
        return replace(self, tries=excuse_unready(self.tries, [stopping], _may_be_own_answer))

    def is_at_stop(self, at: float) -> bool:
        """Whether the victim got SIGTERM, or ended, at about the time ``at``."""
        ended_at = self.ended_at
        if ended_at is None or not self.serves_until <= at <= ended_at + _NEAR_STOP_SECONDS:
            return False
        is_near_sigterm = at <= self.sleep_seconds + _NEAR_STOP_SECONDS
        # The end is seen late, so this window begins earlier.
        return is_near_sigterm or at >= ended_at - ENDPOINT_SPREAD_SECONDS - _NEAR_STOP_SECONDS

    @property
    def failures(self) -> list[Sample]:
        return [tried for tried in self.tries if tried.error]

    @property
    def serves_until(self) -> float:
        """The time before which the victim still served, and so caused no failure."""
        wakes_at = self.sleep_seconds - ENDPOINT_SPREAD_SECONDS
        # A pod that ended sooner didn't sleep: a hook whose command is missing ends at once.
        has_slept = self.ended_at is None or self.ended_at >= wakes_at
        return wakes_at if has_slept else 0.0

    @property
    def is_quiet(self) -> bool:
        """Whether the victim has ended, and nothing has failed for long enough to stop trying."""
        if self.ended_at is None or not self.tries:
            return False
        quiet_since = max((self.ended_at, *(tried.at for tried in self.failures)))
        needed_seconds = min(max(_MIN_QUIET_SECONDS, self.pods), MAX_TAIL_SECONDS / 2)
        return self.tries[-1].at >= quiet_since + needed_seconds

    def is_over(self, now: float) -> bool:
        """Whether to stop trying, because all is quiet or the time is up."""
        limit = _MAX_SECONDS
        if self.ended_at is not None:
            limit = min(self.ended_at + MAX_TAIL_SECONDS, limit)
        return self.is_quiet or now >= limit


def _may_be_own_answer(tried: Sample) -> bool:
    """Whether a failure of the readiness path may be the pod's answer, not the balancer's."""
    # Some readiness paths fail with 500 or 404. Excusing those earns no pass.
    return may_say_unready(tried) or tried.status not in _BAD_GATEWAY


def count_tries(result: DoorResult, observed: Observed) -> DoorResult:
    """Add the numbers and times of tries and failures to ``result``, without judging them."""
    failures = observed.failures
    together = sum(map(len, _group_close_failures(observed, failures)))
    return replace(
        result,
        pods=observed.pods,
        tries=len(observed.tries),
        failed=len(failures),
        together=together if failures else None,
        failures=group_failures([round(failure.at, 1) for failure in failures]),
        tried=round(observed.tries[-1].at, 1) if observed.tries else None,
        ended=None if observed.ended_at is None else round(observed.ended_at, 1),
    )


def judge_tries(result: DoorResult, observed: Observed) -> DoorResult:
    """Add to ``result`` whether the balancer's clients were served, or why that is unknown."""
    if why := _why_incomplete(observed):
        return replace(result, why=why, cause=DoorCause.INCONCLUSIVE)
    counted = observed.without_unready_answers()
    of_successor = _failures_of_successor(counted) if result.is_url else []
    why = None if of_successor else _why_not_the_victim(counted)
    if counted.failures and not why:
        failures = of_successor or _failures_of_victim(counted)
        # If most failures aren't a balancer's errors, keep their status, so that no lag is blamed.
        statuses = Counter(tried.status for tried in failures if tried.status not in _BAD_GATEWAY)
        return replace(
            count_tries(result, counted),
            served=Served.NO,
            failures=group_failures([round(tried.at, 1) for tried in failures]),
            status=statuses.most_common(1)[0][0] if statuses.total() > len(failures) / 2 else None,
        )
    # An excused failure blames nobody, but it may have been a real one, so it is no pass either.
    has_excused = len(counted.failures) < len(observed.failures)
    if has_excused and not _group_close_failures(counted, counted.failures):
        why = "its readiness path failed while the pod stopped, as a healthy pod's may"
        return replace(result, why=why, cause=DoorCause.READINESS_PATH)
    if why:
        return replace(result, why=why, cause=DoorCause.INCONCLUSIVE)
    if observed.pods > _MAX_PODS_TO_PASS:
        why = f"among {observed.pods:,} pods, too few requests reach the evicted one"
        return replace(result, why=why, cause=DoorCause.TOO_MANY_PODS)
    return replace(result, served=Served.YES)


def _why_incomplete(observed: Observed) -> str | None:
    """Say why the tries ended too soon, or were too sparse, to show anything."""
    has_failures = bool(observed.failures)
    if not observed.is_quiet:
        if has_failures:
            return "failures had not ended for long enough by the time limit, as with a rate limit"
        return "the policy's deadline or the time limit left too little time after the pod's end"
    too_sparse = "chaosd's own requests were too few or too far apart"
    times = [0.0, *(tried.at for tried in observed.tries)]
    for start, end in pairwise(times):
        max_pause = _MAX_PAUSE_SECONDS
        # A pass admits to missing a lag of N/2 seconds, so a pause while the victim stops must not
        # hide a longer one.
        if not has_failures and end > observed.serves_until and start < (observed.ended_at or 0.0):
            max_pause = min(max_pause, max(1, observed.pods / 2))
        if end - start > max_pause:
            return too_sparse
    return too_sparse if len(times) < _MIN_TRIES_PER_SECOND * times[-1] else None


def _why_not_the_victim(observed: Observed) -> str | None:
    """Say why the failures may have another cause than the victim; None if there are none."""
    failures = observed.failures
    if not failures:
        return None
    explained = _failures_of_victim(observed)
    unexplained = sorted({*failures} - {*explained}, key=lambda failure: failure.at)
    # A stopped pod can't cause a failure before its stop, or one that isn't a balancer's error.
    # More than a few of those show that something else was wrong.
    stop_at = observed.serves_until
    odd = [each for each in unexplained if each.status not in _BAD_GATEWAY or each.at < stop_at]
    if len(odd) > min(_MAX_ODD_FAILURES, len(explained) // 10):
        if odd[0].at < stop_at:
            return "requests failed while the pod was still in its preStop sleep"
        if _group_close_failures(observed, failures):
            return f"a request got {odd[0].error}, which chaosd can't tie to the pod's stop"
    # The victim should fail only its share. But with least connections, a pod that refuses at once
    # can get every request, so an outage that begins at its stop is still its own.
    if _is_whole_outage(observed) and not _is_outage_at_stop(observed, explained):
        return "all requests failed for a while, but not as the pod stopped, as with a rate limit"
    if not explained:
        failed = f"{several(len(failures), 'request')} failed"
        if all(observed.is_at_stop(tried.at) for tried in failures):
            return f"{failed} as the pod stopped, too few to judge"
        return f"{failed}, which may be chance"
    first, last = (
        explained[0].at - ENDPOINT_SPREAD_SECONDS,
        explained[-1].at + ENDPOINT_SPREAD_SECONDS,
    )
    if any(control.error and first <= control.at <= last for control in observed.controls):
        return "its other pods failed at the same time"
    return None


def _group_close_failures(observed: Observed, failures: Iterable[Sample]) -> list[list[Sample]]:
    """Return the groups of three or more failures that came close together. Fewer are strays."""
    groups: list[list[Sample]] = []
    for failure in failures:
        # A refusal is about chaosd, and says nothing about the pod.
        if failure.status in REFUSALS:
            continue
        if not groups or failure.at - groups[-1][-1].at > max_gap_seconds(observed.pods):
            groups.append([])
        groups[-1].append(failure)
    return [group for group in groups if len(group) >= MIN_TOGETHER]


def _failures_of_victim(observed: Observed) -> list[Sample]:
    """Return the failures that the victim's stop explains.

    The suggested preStop sleep is fitted to the last of them, so stray failures are left out.
    """
    # Besides a balancer's errors, any status counts that began at the stop: a frontend answers 500
    # without its backend.
    statuses = set(_BAD_GATEWAY)
    for group in _group_close_failures(observed, observed.failures):
        if observed.is_at_stop(group[0].at):
            statuses.update(failure.status for failure in group)
    after_sleep = [failure for failure in observed.failures if failure.at >= observed.serves_until]
    candidates = [failure for failure in after_sleep if failure.status in statuses]
    explained = []
    for group in _group_close_failures(observed, candidates):
        # A group that is both late and under a second long is a blip. A late start alone means
        # nothing: a proxy's retries can hide the first 20 s of a lag.
        is_late = group[0].at > (observed.ended_at or 0.0) + max_gap_seconds(observed.pods)
        if not (is_late and group[-1].at - group[0].at < 1):
            explained += group
    return explained


def _failures_of_successor(observed: Observed) -> list[Sample]:
    """Return the failures that only a replacement which was Ready too early explains."""
    groups = _group_close_failures(observed, observed.failures)
    ready_at = observed.successor_ready_at
    if ready_at is None or not groups:
        return []
    # They must begin as the new pod gets its first requests, and not as the victim stops.
    failures, *later = groups
    first, last = failures[0].at, failures[-1].at
    earliest, latest = ready_at - observed.successor_seen_within, _reached_by(observed, ready_at)
    # A balancer may be slow to add a pod. While the victim sleeps, no lag can be mistaken for that.
    if first < observed.serves_until:
        latest += _SLOW_BALANCER_SECONDS
    if not earliest <= first <= latest or observed.is_at_stop(first):
        return []
    # A hook, or a proxy in the victim, may stop serving at once. Endpoints soon end that.
    if last <= _NEAR_STOP_SECONDS:
        return []
    # One pod fails only its share. If hardly a request got through in between, the balancer or a
    # dependency may have stalled.
    during = replace(observed, tries=[each for each in observed.tries if first <= each.at <= last])
    if len(_count_failures_in_a_row(during)) < MIN_TOGETHER or _is_whole_outage(during):
        return []
    # A URL that also fails at other times may have failed then by chance.
    at_stop = sum(len(group) for group in later if observed.is_at_stop(group[0].at))
    strays = len(observed.failures) - len(failures) - at_stop
    return failures if strays <= min(_MAX_ODD_FAILURES, len(failures) // 10) else []


def _reached_by(observed: Observed, ready_at: float) -> float:
    """Return by when a pod that was Ready at ``ready_at`` should have got a request."""
    return ready_at + ENDPOINT_SPREAD_SECONDS + max_gap_seconds(observed.pods)


def _is_outage_at_stop(observed: Observed, explained: Sequence[Sample]) -> bool:
    """Whether the victim's first group of failures began at its stop, and hit all requests."""
    if not explained or not observed.is_at_stop(explained[0].at):
        return False
    first, *_, last = _group_close_failures(observed, explained)[0]
    tries = [tried for tried in observed.tries if first.at <= tried.at <= last.at]
    return _is_whole_outage(replace(observed, tries=tries))


def _count_failures_in_a_row(observed: Observed) -> list[int]:
    """Return the length of each run of failures that no success interrupted."""
    groups = groupby(observed.tries, key=lambda tried: bool(tried.error))
    return [len([*run]) for has_failed, run in groups if has_failed]


def _is_whole_outage(observed: Observed) -> bool:
    """Whether more requests failed in a row than chance sends to one pod."""
    runs = _count_failures_in_a_row(observed)
    # The chance that, after the first, each request of the longest run went to the same pod.
    chance = (1 / max(observed.pods, 2)) ** (max(runs) - 1)
    # Among many runs, a long one is more likely.
    return chance < (0.01 if len(runs) == 1 else 1e-6)


class Clues(Struct, frozen=True):
    """Whether the times of the failures point at the victim or at its replacement."""

    failures_at_stop: int = 0
    """How many tries failed as the victim stopped; 0 if failures had begun earlier."""
    has_failed_with_successor: bool = False
    """Whether several tries failed together as the replacement became Ready."""
    is_successor_at_fault: bool = False
    """Whether those failures can't be the victim's, and don't look like chance."""


def find_clues(observed: Observed) -> Clues:
    """Compare the times of the failures with the victim's stop and its replacement's start."""
    # Failures that never ended point at neither pod.
    if not observed.is_quiet:
        return Clues()
    counted = observed.without_unready_answers()
    failures = counted.failures
    at_stop = list(takewhile(lambda failure: observed.is_at_stop(failure.at), failures))
    ready_at = math.inf if observed.successor_ready_at is None else observed.successor_ready_at
    has_failed_with_successor = any(
        group[0].at <= _reached_by(observed, ready_at) and group[-1].at >= ready_at
        for group in _group_close_failures(observed, failures)
    )
    return Clues(len(at_stop), has_failed_with_successor, bool(_failures_of_successor(counted)))


def fit_sleep_seconds(result: DoorResult) -> int:
    """Return a preStop sleep that outlasts the failures, rounded up to a multiple of 5 seconds."""
    # The margin is for the end of the lag, which no request may have met.
    seconds = 1.25 * result.failures[-1].last + max(5, result.pods / 2)
    return 5 * math.ceil(seconds / 5)


def outlasts_any_sleep(result: DoorResult, earlier: Iterable[DoorResult]) -> bool:
    """Whether kills with different preStop sleeps show that no sleep will end the failures.

    A balancer that follows the endpoints lets go at the same time, however long the pod sleeps. If
    the failures move along with the pod's stop, it notices only that the pod has stopped answering.
    ``earlier`` has the workload's results, newest first.
    """
    same_route = (past for past in earlier if past.route == result.route)
    # What came before the last pass no longer counts.
    for past in takewhile(lambda past: past.served is not Served.YES, same_route):
        if past.served is Served.NO and past.failures and past.status is None:
            stop_shift = _stopped_by(result) - _stopped_by(past)
            end_shift = result.failures[-1].last - past.failures[-1].last
            longer_sleep, shorter_sleep = (result, past) if stop_shift > 0 else (past, result)
            has_moved = abs(stop_shift) >= _MIN_STOP_SHIFT_SECONDS and end_shift / stop_shift >= 0.5
            # If the longer sleep has halved the time with failures, sleeping does help.
            if has_moved and longer_sleep.seconds >= shorter_sleep.seconds / 2:
                return True
    return False


def _stopped_by(result: DoorResult) -> float:
    """Return by when the victim had stopped serving: at its first failure, or else at its end."""
    first = result.failures[0].first
    return first if result.ended is None else min(first, result.ended)
