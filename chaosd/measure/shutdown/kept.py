"""Reduce the requests on a kept connection to their record. Pure.

Every answer other than a 2xx is kept, whoever sent it. ``evidence/checks/kept.py`` judges them.
"""

import math
from collections.abc import Sequence
from http import HTTPStatus
from itertools import takewhile

from msgspec.structs import replace

from chaosd.evidence.codes import PROXY_KEEPS_CONNECTIONS
from chaosd.evidence.figures import in_seconds
from chaosd.evidence.limits import CRASH_LIMIT
from chaosd.ledger.shown import Burst, KeptConnection, Shown, Weakness
from chaosd.measure.service.check import split_into_runs
from chaosd.measure.service.readiness_path import may_say_unready
from chaosd.measure.shutdown.check import Sample
from chaosd.measure.shutdown.proxied import Calls

_CLOSE_CONNECTIONS = (
    "Have container {proxy} close a client's connection when it can't reach the application, so"
    " that the client connects to another pod. See docs/fixes.md#after-a-crash for the settings"
    " of nginx and Envoy. Clients that follow the Service's endpoints, as ingress controllers do,"
    " are not affected."
)


def record_calls(
    calls: Calls, sent: float, *, is_readiness_path: bool = False, is_direct: bool = False
) -> KeptConnection | None:
    """Sum up the calls since the kill was ``sent``; None if earlier ones had failed too.

    With ``is_direct``, they were for the owner's path, and no proxy was in their way.
    """
    if calls.baseline_problem(sent):
        return None
    during = [call for call in calls.since(sent).samples if call.at >= 0]
    failed = [call for call in during if not (call.is_served or call.is_excused)]
    kept = KeptConnection(len(during), len(failed), sum(call.is_excused for call in during))
    if not failed:
        return kept
    run = _find_longest_run(failed)
    answers = [call for call in run if call.status]
    of_proxy = [call for call in failed if call.is_from_proxy]
    own = _find_last_server_errors(during) if is_direct else None
    return replace(
        kept,
        failures=_as_burst(run),
        error=run[0].describe(),
        proxy_errors=_as_burst(_find_longest_run(of_proxy)) if of_proxy else None,
        own_errors=_as_burst(own) if own else None,
        has_hung=calls.ended == math.inf and failed[-1] is during[-1],
        may_be_unready=is_readiness_path and bool(answers) and all(map(may_say_unready, answers)),
    )


def _find_last_server_errors(calls: Sequence[Sample]) -> list[Sample]:
    """List the 5xx after which the pod never served again. Others needn't come from its stop."""
    last = [*takewhile(lambda call: not call.is_served, reversed(calls))][::-1]
    failed = (call for call in last if call.error and not call.is_from_proxy)
    return [call for call in failed if (call.status or 0) >= HTTPStatus.INTERNAL_SERVER_ERROR]


def _find_longest_run(failed: Sequence[Sample]) -> list[Sample]:
    times = max(split_into_runs([call.at for call in failed]), key=lambda run: run[-1] - run[0])
    return [call for call in failed if times[0] <= call.at <= times[-1]]


def _as_burst(run: Sequence[Sample]) -> Burst:
    return Burst(round(run[0].at, 1), round(run[-1].at, 1), len(run))


def evaluate_crash(calls: Calls, sent: float, proxy: str | None) -> Shown:
    """Find out whether the container ``proxy`` kept a client while the application was dead.

    ``proxy`` is None if another container was crashed. Its errors are then only recorded.
    """
    kept = record_calls(calls, sent)
    if kept is None or kept.failures is None or proxy is None:
        return Shown(kept=kept)
    if kept.proxy_errors and kept.proxy_errors.seconds >= CRASH_LIMIT:
        seen = (
            f"after the crash, container {proxy} kept a connection open, and answered it with"
            f" errors ({kept.error}) for {in_seconds(kept.proxy_errors.seconds)}"
        )
        remedy = _CLOSE_CONNECTIONS.format(proxy=proxy)
        return Shown((Weakness(PROXY_KEEPS_CONNECTIONS, seen, remedy),), kept=kept)
    # A quick restart rules out nothing: after the next crash, the kubelet waits for 10 s.
    has_let_go = calls.ended not in (None, math.inf) and not calls.samples[-1].is_served
    if has_let_go and kept.failures.seconds < CRASH_LIMIT:
        seen = f"container {proxy} closed the connection when the application was down"
        return Shown(passed={PROXY_KEEPS_CONNECTIONS: seen}, kept=kept)
    return Shown(kept=kept)
