"""Could a request through a proxy have failed? A frozen or dead application shows that. Pure.

An eviction can't show who answers, so it trusts the request. A crash or freeze also sends it
straight to the victim, until it fails: ten times a second in a crash, and twice in a freeze. If the
victim keeps answering, its proxy answers by itself, and the kill is at best RECOVERED.

If crashes and freezes hit the proxy, nothing tests the request. If chaosd is in a mesh, it doesn't
ask the victim. Behind nginx, a crash that fails few requests is then RECOVERED.
"""

from collections.abc import Sequence
from itertools import pairwise, takewhile

from msgspec.structs import replace

from chaosd.ledger.cut_shown import CutPod
from chaosd.ledger.proxied import Proxied, Reach
from chaosd.ledger.shown import ServiceCheck
from chaosd.measure.service.kept_serving import MIN_FAILURES, Observed
from chaosd.measure.shutdown.stop_and_start import Sample

ASK_VICTIM_SECONDS = 10.0
"""For how long after a crash or freeze the victim is asked."""
_SHORTEST_RESTART = 0.5  # seconds: no kubelet restarts a container between two such answers


def with_reach_in_crash(check: ServiceCheck, observed: Observed) -> ServiceCheck:
    """The application died at some time before its crash was known, and may be back by then."""
    end = observed.kills[0].confirmed_at + 2 * _SHORTEST_RESTART
    answers = _answers_until_failure(observed)
    times = [observed.sent, *(at for at in answers if observed.sent < at < end), end]
    has_no_gap = all(later - earlier <= _SHORTEST_RESTART for earlier, later in pairwise(times))
    has_answered = has_no_gap and len(answers) == len(observed.victim_tries)
    return _with_reach(check, observed, has_answered=has_answered)


def with_reach_in_freeze(check: ServiceCheck, observed: Observed, until: float) -> ServiceCheck:
    """The application was certainly frozen from when that was known ``until`` then."""
    answers = sum(
        observed.kills[0].confirmed_at < at < until for at in _answers_until_failure(observed)
    )
    return _with_reach(check, observed, has_answered=answers >= MIN_FAILURES)


def with_reach_in_cut(check: ServiceCheck, pod: CutPod, front: str | None) -> ServiceCheck:
    """A path that never noticed the cut may be a page of the container in ``front``."""
    if front is None:
        return check
    reach = Reach.SHOWN if pod.hung or pod.failed_fast else Reach.UNCLEAR
    return replace(check, proxied=Proxied(reach, front))


def _answers_until_failure(observed: Observed) -> list[float]:
    return [tried.at for tried in takewhile(_is_2xx, observed.victim_tries)]


def _is_2xx(tried: Sample) -> bool:
    return not tried.error and 200 <= (tried.status or 0) < 300


def _has_begun_to_fail(tries: Sequence[Sample], since: float) -> bool:
    """Under strict mTLS, a pod fails all requests that don't come through its Service."""
    first = next((tried for tried in tries if not _is_2xx(tried)), None)
    if first is None or first is tries[0] or first.at < since:
        return False
    return bool(first.error) or (first.status or 0) >= 500  # a 429 is only a rate limit


def _with_reach(check: ServiceCheck, observed: Observed, *, has_answered: bool) -> ServiceCheck:
    proxied = check.proxied
    if proxied is None or proxied.reach not in (Reach.TRUSTED, Reach.DISCREDITED):
        return check
    if has_answered:
        reach = Reach.REFUTED
    elif _has_begun_to_fail(observed.victim_tries, observed.sent) or check.failed >= MIN_FAILURES:
        reach = Reach.SHOWN
    elif proxied.container and proxied.is_proof:
        reach = Reach.UNCLEAR
    else:  # a mesh has no pages of its own, and may have retried elsewhere
        return check
    return replace(check, proxied=replace(proxied, reach=reach))
