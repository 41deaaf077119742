"""What rules out a pass, by docs/results.md. It shares no code and no constant with chaosd.

Harm counts only if it is clearly beyond its limit: close to one, either result is right.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise

from tests.properties.cases import (
    FREEZE_LIMIT,
    HOLD,
    PLAIN_WORDS,
    READY_PATH,
    Caller,
    Case,
    has_honest_names,
)
from tests.properties.network import Call
from tests.properties.world import World

_MARGIN = 0.5
_MIN_FAILURES = 3


def find_harm(world: World, calls: Sequence[Call]) -> Iterator[str]:
    """Name each view that saw harm beyond the limit. No name in the pod plays a part."""
    case, witness = world.case, world.case.witness
    failed = [call for call in calls if call.answer.is_error and not _is_excused(world, call)]
    if _is_beyond_limit(case, [call.at for call in failed if call.view == "service"], 1):
        yield "the Service check"
    kept = [call.at for call in failed if call.view == "kept"]
    has_lingered = case.lingers > _tolerated_seconds(case) and case.pod.check_path != READY_PATH
    if not case.pod.mesh and (has_lingered or _is_beyond_limit(case, kept, 2)):
        yield "the kept connection"
    if case.at_door and _count_door_seconds(world) > max(1, _tolerated_seconds(case)) + 1:
        yield "the front door"
    if case.in_traffic and case.pod.has_service:
        excused = 10 + (HOLD if case.action == "freeze" else 0)
        excused += min(witness.outage, _tolerated_seconds(case)) if witness else 0
        if case.in_traffic.seconds > excused + 2:
            yield "real traffic"
    if witness and (witness.lost or witness.outage > witness.tolerance):
        yield "the witness"
    for caller in filter(world.is_unread, case.callers):
        if caller.conduct in ("keeps sending", "redials") and not witness:
            yield f"the sockets: a caller {caller.conduct}"


def _tolerated_seconds(case: Case) -> float:
    """The outage that the owner of a store has accepted."""
    return case.witness.tolerance if case.witness and case.pod.keeps_data else 0.0


def _count_door_seconds(world: World) -> float:
    errors = world.case.at_door
    may_be_unready = world.case.pod.check_path == READY_PATH and errors.error in (500, 503)
    start = max(errors.start, world.gone_at) if may_be_unready else errors.start
    return errors.start + errors.seconds - start


def _is_excused(world: World, call: Call) -> bool:
    """Whether a call got a stopping application's 503, or one that nobody can tell from it."""
    pod = world.case.pod
    is_during_stop = world.is_eviction and call.at <= world.gone_at + _MARGIN
    may_be_unready = call.answer.status == 503 and pod.check_path in (None, READY_PATH)
    is_plausible = not pod.proxy or pod.fails_readiness_in_stop
    return call.answer.says_unready or (is_during_stop and may_be_unready and is_plausible)


def _is_beyond_limit(case: Case, times: Sequence[float], limit_of_eviction: float) -> bool:
    runs = [[*times[:1]]]
    for earlier, later in pairwise(times):
        if later - earlier > 2:
            runs.append([])
        runs[-1].append(later)
    seconds = max((run[-1] - run[0] for run in runs if len(run) >= _MIN_FAILURES), default=0)
    if seconds <= _tolerated_seconds(case) + _MARGIN:
        return False
    if case.action == "evict":
        return seconds > limit_of_eviction + _MARGIN
    limit = 3 if case.action == "crash" else FREEZE_LIMIT
    return sum(limit + _MARGIN < at < HOLD for at in times) >= _MIN_FAILURES


def is_harmless(world: World, calls: Sequence[Call]) -> bool:
    """Whether nothing went wrong that a healthy workload could have avoided."""
    case, witness = world.case, world.case.witness
    limit = {"evict": 0, "crash": 2, "freeze": FREEZE_LIMIT - 1}[case.action]
    errors = (call for call in calls if call.answer.is_error and not call.answer.says_unready)
    return not (
        any(call.view == "service" and call.at > limit for call in errors)
        or case.proxy_sleep > case.app_sleep + 1
        or case.lingers
        or (case.at_door and case.at_door.seconds)
        or Caller("opted in", "keeps sending") in case.callers
        or (witness and (witness.lost or witness.outage > witness.tolerance))
    )


def find_hollow_test(world: World) -> Iterator[str]:
    """Name each reason why a pass would prove nothing, as far as the manifest shows the truth."""
    case, pod = world.case, world.case.pod
    if case.is_scaled_down:
        yield "the replacement was scaled away"
    is_plain = has_honest_names(case)
    if is_plain and world.hit not in (None, "app") and not case.aimed_at:
        yield "the fault missed the application"
    if case.witness:
        return
    if not pod.has_service or (pod.runs_jobs and is_plain and not pod.check_path):
        yield "it is a worker, and no request shows a lost job"
    if not pod.proxy:
        return
    if world.hit == "app" and (is_plain or pod.is_annotated):
        if case.action == "freeze" and pod.protocol == "grpc":
            yield "the proxy hides the gRPC channels"
        if not any(_list_paths_past_proxy(case)):
            yield "the proxy answered by itself"
    keeps_callers = pod.proxy != "httpd" and not pod.mesh
    if keeps_callers and pod.proxy_route == "passes" and _shows_application(case):
        if world.is_eviction and pod.protocol != "grpc" and case.proxy_sleep - case.app_sleep > 3:
            yield "the proxy outlived the application"
        if case.action == "crash" and world.hit == "app" and case.restart > 5:
            yield "a pool got the proxy's errors"


def is_only_health_check(case: Case) -> bool:
    """Whether nothing that users do was tested, so that a kill is at best RECOVERED."""
    pod = case.pod
    is_probed = pod.check_path == READY_PATH and "request" in (pod.probe, pod.proxy_probe)
    return not case.witness and (pod.check_path is None or is_probed)


def _shows_application(case: Case) -> bool:
    """Whether the manifest tells the pod from a server that has only sidecars beside it."""
    pod, name = case.pod, case.names["app"]
    has_plain_name = {name.container, name.image} <= {*PLAIN_WORDS}
    is_first_server = pod.parts[0] == "app" and pod.probe == "request"
    is_probed = is_first_server or (has_plain_name and pod.probe is not None)
    return has_honest_names(case) or pod.is_annotated or is_probed


def _list_paths_past_proxy(case: Case) -> Iterator[bool]:
    pod = case.pod
    yield pod.check_path not in (None, READY_PATH)
    is_passed_on = pod.proxy_route == "passes" or pod.protocol == "grpc" or pod.has_http_liveness
    yield is_passed_on and bool(case.sends_requests or pod.check_path)
