"""Sums up what a client that stayed connected to a killed pod got for its requests. Does no I/O.

During an eviction or a crash, chaosd sends request after request on one open connection to the
victim, as a client with a pool does. That is the *kept connection*. :func:`record_calls` reduces
its requests to a few figures, which are stored with the kill. A request without a 2xx counts as
failed, unless it is *excused*: a stopping application is known to have answered it with 503 on its
readiness path. :mod:`chaosd.evidence.checks.kept_connection` later decides whether the failures
fail the kill. For a crash, :func:`evaluate_crash` also looks for the weakness
``proxyKeepsConnections``.
"""

import math
from collections.abc import Sequence
from http import HTTPStatus

from msgspec.structs import replace

from chaosd.evidence.limits import CRASH_LIMIT_SECONDS
from chaosd.evidence.weakness_table import PROXY_KEEPS_CONNECTIONS
from chaosd.evidence.wording.findings.open_connections import describe_kept_client
from chaosd.ledger.shown import Burst, KeptConnection, Shown
from chaosd.measure.service.kept_serving import split_into_runs
from chaosd.measure.service.readiness_path import may_say_unready
from chaosd.measure.shutdown.behind_proxy import Calls
from chaosd.measure.shutdown.stop_and_start import Sample


def record_calls(
    calls: Calls, sent: float, *, is_readiness_path: bool = False, is_direct: bool = False
) -> KeptConnection | None:
    """Sum up the calls since the kill was ``sent``; None unless those before it were served.

    With ``is_readiness_path``, they were for the path of a readiness probe, which a stopping pod
    may rightly answer with 503. With ``is_direct``, they were for the path that the owner named,
    and no proxy was in their way.
    """
    if calls.baseline_problem(sent):
        return None
    # `since` shifts all times so that the kill is at 0.
    during = [call for call in calls.since(sent).samples if call.at >= 0]
    # An excused call got such a 503, and the application itself is known to have sent it.
    failed = [call for call in during if not (call.is_served or call.is_excused)]
    kept = KeptConnection(len(during), len(failed), sum(call.is_excused for call in during))
    if not failed:
        return kept
    longest_run = _find_longest_run(failed)
    answers = [call for call in longest_run if call.status]
    proxy_errors = [call for call in failed if call.is_from_proxy]
    own_errors = _find_last_server_errors(during) if is_direct else None
    return replace(
        kept,
        failures=_as_burst(longest_run),
        error=longest_run[0].describe(),
        proxy_errors=_as_burst(_find_longest_run(proxy_errors)) if proxy_errors else None,
        own_errors=_as_burst(own_errors) if own_errors else None,
        # `ended` is inf if chaosd gave up on a request. Then nobody knows when the failures ended.
        has_hung=calls.ended == math.inf and failed[-1] is during[-1],
        # Such 503s weren't excused, because it is unknown whether the application sent them.
        may_be_unready=is_readiness_path and bool(answers) and all(map(may_say_unready, answers)),
    )


def _find_last_server_errors(calls: Sequence[Sample]) -> list[Sample]:
    """List the 5xx after which the pod never served again. Others needn't come from its stop."""
    errors = []
    for call in reversed(calls):
        if call.is_served:
            break
        is_server_error = (call.status or 0) >= HTTPStatus.INTERNAL_SERVER_ERROR
        # `error` says why a call counts as failed. It is empty for a 5xx that doesn't count.
        if call.error and is_server_error and not call.is_from_proxy:
            errors.append(call)
    return errors[::-1]


def _find_longest_run(failed: Sequence[Sample]) -> list[Sample]:
    """Return the failures of the longest-lasting stretch in which they came close together."""
    times = max(split_into_runs([call.at for call in failed]), key=lambda run: run[-1] - run[0])
    return [call for call in failed if times[0] <= call.at <= times[-1]]


def _as_burst(run: Sequence[Sample]) -> Burst:
    """Reduce failures to the times of the first and the last, and their number."""
    return Burst(round(run[0].at, 1), round(run[-1].at, 1), len(run))


def evaluate_crash(calls: Calls, sent: float, proxy: str | None) -> Shown:
    """Find out whether the container ``proxy`` kept a client while the application was dead.

    ``proxy`` is None if the weakness doesn't apply, as when another container than the application
    was crashed. The errors are then only recorded.

    The result has the figures of :func:`record_calls`. It lists the weakness under ``weaknesses``
    if it was found, under ``passed`` if it was ruled out, and otherwise not at all.
    """
    kept = record_calls(calls, sent)
    if kept is None or kept.failures is None or proxy is None:
        return Shown(kept=kept)
    if kept.proxy_errors and kept.proxy_errors.seconds >= CRASH_LIMIT_SECONDS:
        weakness = describe_kept_client(proxy, kept.error, kept.proxy_errors.seconds)
        return Shown((weakness,), kept=kept)
    # Only a proxy that closed the connection passes. A quick restart rules out nothing: after the
    # next crash, the kubelet waits for 10 s.
    # `ended` is when the client had no connection left: None if it still has one, inf if unknown.
    has_let_go = calls.ended not in (None, math.inf) and not calls.samples[-1].is_served
    if has_let_go and kept.failures.seconds < CRASH_LIMIT_SECONDS:
        seen = f"container {proxy} closed the connection when the application was down"
        return Shown(passed={PROXY_KEEPS_CONNECTIONS: seen}, kept=kept)
    return Shown(kept=kept)
