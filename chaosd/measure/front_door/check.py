"""Did a load balancer go on using a pod that had stopped? Pure.

Times are seconds since the eviction, and a request has the time at which it was sent. Of N pods,
the victim gets one request in N, so each limit grows with N.
"""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import groupby, pairwise, takewhile

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.checks.front_door import MIN_TOGETHER, max_gap
from chaosd.ledger.shown import DoorCause, DoorResult, Served
from chaosd.measure.moments import group_failures
from chaosd.measure.service.readiness_path import excuse_unready, may_say_unready
from chaosd.measure.shutdown.check import SPREAD, Sample
from chaosd.text import several

MAX_AFTER_END = 180.0
MAX_SECONDS = 600.0
MAX_PODS_TO_PASS = 50
_MIN_QUIET = 30.0
_BAD_GATEWAY = (None, 502, 503, 504)
"""The statuses of a request to a pod that is gone. None is a reset or a timeout."""
REFUSALS = (403, 429)
"""A firewall or a rate limit, which chaosd's own requests may have set off."""
_AT_STOP = 3.0
"""Failures that begin within so many seconds of the pod's stop are its own."""
_MAX_ODD_FAILURES = 2
_MAX_PAUSE = 3.0
_MIN_PER_SECOND = 5.0
_MIN_STOP_SHIFT = 8.0
"""Two kills whose pods stopped closer together than this don't show what a sleep changes."""


class Observed(Struct, frozen=True):
    """The ``tries`` since the eviction of one of so many ``pods``, and ``controls`` of the others.

    The victim's preStop sleep kept it serving until ``slept``. It was seen to have ``ended``.
    Its successor was seen Ready when it ``joined``.
    """

    pods: int
    tries: Sequence[Sample]
    controls: Sequence[Sample] = ()
    slept: float = 0.0
    ended: float | None = None
    joined: float | None = None
    is_readiness_path: bool = False

    @property
    def excused(self) -> Observed:
        """Without the failures that may only say that the victim isn't Ready."""
        if not self.is_readiness_path:
            return self
        stop = 0.0, math.inf if self.ended is None else self.ended
        return replace(self, tries=excuse_unready(self.tries, [stop], _may_be_own_answer))

    def is_at_stop(self, at: float) -> bool:
        """Whether the victim got SIGTERM or ended at about that time. Its end is seen late."""
        if self.ended is None or not self.serves_until <= at <= self.ended + _AT_STOP:
            return False
        return at <= self.slept + _AT_STOP or at >= self.ended - SPREAD - _AT_STOP

    @property
    def failures(self) -> list[Sample]:
        return [tried for tried in self.tries if tried.error]

    @property
    def serves_until(self) -> float:
        """The victim caused no failure before this. A hook without its command ends at once."""
        has_slept = self.ended is None or self.ended >= self.slept - SPREAD
        return self.slept - SPREAD if has_slept else 0.0

    @property
    def is_quiet(self) -> bool:
        """Whether the pod has ended, and nothing has failed for long enough to stop."""
        if self.ended is None or not self.tries:
            return False
        since = max((self.ended, *(tried.at for tried in self.failures)))
        return self.tries[-1].at >= since + min(max(_MIN_QUIET, self.pods), MAX_AFTER_END / 2)

    def is_over(self, now: float) -> bool:
        limit = MAX_SECONDS if self.ended is None else min(self.ended + MAX_AFTER_END, MAX_SECONDS)
        return self.is_quiet or now >= limit


def _may_be_own_answer(tried: Sample) -> bool:
    """Some readiness paths fail with 500 or 404. Excusing them here earns no pass."""
    return may_say_unready(tried) or tried.status not in _BAD_GATEWAY


def count_tries(result: DoorResult, observed: Observed) -> DoorResult:
    """Add the figures, which decide nothing yet."""
    failed = [round(tried.at, 1) for tried in observed.failures]
    return replace(
        result,
        pods=observed.pods,
        tries=len(observed.tries),
        failed=len(failed),
        together=sum(map(len, _groups(observed, observed.failures))) if failed else None,
        failures=group_failures(failed),
        tried=round(observed.tries[-1].at, 1) if observed.tries else None,
        ended=None if observed.ended is None else round(observed.ended, 1),
    )


def judge_tries(result: DoorResult, observed: Observed) -> DoorResult:
    """Decide whether the balancer's callers were served."""
    if why := _why_incomplete(observed):
        return replace(result, why=why, cause=DoorCause.INCONCLUSIVE)
    counted = observed.excused
    why = _why_not_the_victim(counted)
    if counted.failures and not why:
        return _accuse(result, counted)
    has_excused = len(counted.failures) < len(observed.failures)
    if has_excused and not _groups(counted, counted.failures):
        why = "its readiness path failed while the pod stopped, as a healthy pod's may"
        return replace(result, why=why, cause=DoorCause.READINESS_PATH)
    if why:
        return replace(result, why=why, cause=DoorCause.INCONCLUSIVE)
    if observed.pods > MAX_PODS_TO_PASS:
        why = f"among {observed.pods:,} pods, too few requests reach the evicted one"
        return replace(result, why=why, cause=DoorCause.TOO_MANY_PODS)
    return replace(result, served=Served.YES)


def _accuse(result: DoorResult, observed: Observed) -> DoorResult:
    failures = _of_victim(observed)
    others = Counter(tried.status for tried in failures if tried.status not in _BAD_GATEWAY)
    return replace(
        count_tries(result, observed),
        served=Served.NO,
        failures=group_failures([round(tried.at, 1) for tried in failures]),
        status=others.most_common(1)[0][0] if others.total() > len(failures) / 2 else None,
    )


def _why_incomplete(observed: Observed) -> str | None:
    if not observed.is_quiet:
        if observed.failures:
            return "failures had not ended for long enough by the time limit, as with a rate limit"
        return "the policy's deadline or the time limit left too little time after the pod's end"
    times = [0.0, *(tried.at for tried in observed.tries)]
    has_pause = any(_is_too_long(observed, *pause) for pause in pairwise(times))
    if has_pause or len(times) < _MIN_PER_SECOND * times[-1]:
        return "chaosd's own requests were too few or too far apart"
    return None


def _is_too_long(observed: Observed, start: float, end: float) -> bool:
    """Whether a pause could hide more than a pass admits to."""
    is_at_stop = end > observed.serves_until and start < (observed.ended or 0.0)
    is_strict = is_at_stop and not observed.failures
    return end - start > (min(_MAX_PAUSE, max(1, observed.pods / 2)) if is_strict else _MAX_PAUSE)


def _why_not_the_victim(observed: Observed) -> str | None:
    """Why the failures, if there are any, may have another cause than the evicted pod."""
    failures = observed.failures
    if not failures:
        return None
    explained = _of_victim(observed)
    others = sorted({*failures} - {*explained}, key=lambda each: each.at)
    odd = [each for each in others if each.status not in _BAD_GATEWAY or _is_early(observed, each)]
    if len(odd) > min(_MAX_ODD_FAILURES, len(explained) // 10):
        if _is_early(observed, odd[0]):
            return "requests failed while the pod was still in its preStop sleep"
        if _groups(observed, failures):
            return f"a request got {odd[0].error}, which chaosd can't tie to the pod's stop"
    # With least connections, a pod that refuses at once can get every request.
    if _is_whole_outage(observed) and not _is_outage_at_stop(observed, explained):
        return "all requests failed for a while, but not as the pod stopped, as with a rate limit"
    if not explained:
        failed = f"{several(len(failures), 'request')} failed"
        if all(observed.is_at_stop(tried.at) for tried in failures):
            return f"{failed} as the pod stopped, too few to judge"
        return f"{failed}, which may be chance"
    first, last = explained[0].at, explained[-1].at
    if any(each.error and first - SPREAD <= each.at <= last + SPREAD for each in observed.controls):
        return "its other pods failed at the same time"
    return None


def _is_early(observed: Observed, failure: Sample) -> bool:
    return failure.at < observed.serves_until


def _groups(observed: Observed, failures: Iterable[Sample]) -> list[list[Sample]]:
    """The failures that came three or more close together."""
    groups: list[list[Sample]] = []
    for failure in failures:
        if failure.status in REFUSALS:
            continue
        if not groups or failure.at - groups[-1][-1].at > max_gap(observed.pods):
            groups.append([])
        groups[-1].append(failure)
    return [group for group in groups if len(group) >= MIN_TOGETHER]


def _victims_statuses(observed: Observed) -> set[int | None]:
    """A balancer's, and any that began at the stop: a frontend answers 500 without its backend."""
    groups = _groups(observed, observed.failures)
    at_stop = (group for group in groups if observed.is_at_stop(group[0].at))
    return {*_BAD_GATEWAY, *(failure.status for group in at_stop for failure in group)}


def _of_victim(observed: Observed) -> list[Sample]:
    """The failures that its stop explains. Stray ones must not lengthen a sleep."""
    statuses = _victims_statuses(observed)
    failures = (each for each in observed.failures if not _is_early(observed, each))
    groups = _groups(observed, (each for each in failures if each.status in statuses))

    def is_blip(group: list[Sample]) -> bool:
        # A proxy's retries can hide the first 20 s of a lag, so a late start alone means nothing.
        is_late = group[0].at > (observed.ended or 0.0) + max_gap(observed.pods)
        return is_late and group[-1].at - group[0].at < 1

    return [failure for group in groups if not is_blip(group) for failure in group]


def _is_outage_at_stop(observed: Observed, explained: Sequence[Sample]) -> bool:
    """Whether the failures that began at the stop hit all requests, and not only later ones."""
    if not explained or not observed.is_at_stop(explained[0].at):
        return False
    first, *_, last = _groups(observed, explained)[0]
    tries = [tried for tried in observed.tries if first.at <= tried.at <= last.at]
    return _is_whole_outage(replace(observed, tries=tries))


def _is_whole_outage(observed: Observed) -> bool:
    """Whether more requests failed in a row than chance sends to one pod."""
    groups = groupby(observed.tries, key=lambda tried: bool(tried.error))
    runs = [len([*run]) for has_failed, run in groups if has_failed]
    chance = (1 / max(observed.pods, 2)) ** (max(runs) - 1)
    # Among many runs, a long one is more likely.
    return chance < (0.01 if len(runs) == 1 else 1e-6)


class Clues(Struct, frozen=True):
    """When requests failed, for the choice of a fix.

    ``at_stop``: how many failed as the victim stopped, unless failures had begun earlier.
    ``after_join``: several failed together once its successor was Ready.
    """

    at_stop: int = 0
    after_join: bool = False


def find_clues(observed: Observed) -> Clues:
    """Failures that never ended point at neither pod."""
    failures = observed.excused.failures if observed.is_quiet else []
    at_stop = [observed.is_at_stop(tried.at) for tried in failures]
    joined = math.inf if observed.joined is None else observed.joined
    after_join = any(
        group[0].at <= joined + SPREAD + max_gap(observed.pods) and group[-1].at >= joined
        for group in _groups(observed, failures)
    )
    return Clues(sum(takewhile(bool, at_stop)), after_join)


def fitted_sleep(result: DoorResult) -> int:
    """Seconds of sleep that outlast the failures, with a margin for those that no request saw."""
    seconds = 1.25 * result.failures[-1].last + max(5, result.pods / 2)
    return 5 * math.ceil(seconds / 5)


def outlasts_any_sleep(result: DoorResult, earlier: Iterable[DoorResult]) -> bool:
    """Whether the failures' end has moved along with the pod's stop. ``earlier`` is newest first.

    A balancer that follows the endpoints lets go at the same time, however long the pod sleeps.
    """
    same_route = (then for then in earlier if then.route == result.route)
    for then in takewhile(lambda then: then.served is not Served.YES, same_route):
        if then.served is Served.NO and then.failures and then.status is None:
            shift = _stopped_by(result) - _stopped_by(then)
            moved = result.failures[-1].last - then.failures[-1].last
            longer, shorter = (result, then) if shift > 0 else (then, result)  # by their sleeps
            lasts_as_long = longer.seconds >= shorter.seconds / 2
            if abs(shift) >= _MIN_STOP_SHIFT and moved / shift >= 0.5 and lasts_as_long:
                return True
    return False


def _stopped_by(result: DoorResult) -> float:
    first = result.failures[0].first
    return first if result.ended is None else min(first, result.ended)
