"""The Service check's verdict: did callers lose more than this kind of failure has to cost?

``service_samples`` tries the Service and reads its endpoints. Nothing here waits.

A path should answer 2xx before the kill, because a proxy can send a redirect or a 403 while the
application is down. Otherwise:

- A redirect without a proxy counts as a connection. In a freeze, it counts if the frozen container
  has that port.
- After a 4xx from the probe's path, chaosd stops sending it, and judges by connections.
- Another status from the probe's path counts as a connection.
- A freeze is not measured in the last two cases, because connections show nothing there.
- Another status from the owner's path leaves any kill not measured.
"""

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from itertools import pairwise

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.limits import CRASH_LIMIT_SECONDS, EVICTION_LIMIT_SECONDS
from chaosd.evidence.noise_rule import NoiseVerdict, judge_noise
from chaosd.evidence.service_figures import in_seconds
from chaosd.ledger.noise import Noise
from chaosd.ledger.proxied import Reach
from chaosd.ledger.shown import CheckCause, Method, Served, ServiceCheck
from chaosd.measure.service.containers import HTTP2_ONLY
from chaosd.measure.service.readiness_path import Senders, may_say_unready
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Route
from chaosd.measure.shutdown.stop_and_start import ENDPOINT_SPREAD_SECONDS, EndpointSnapshot, Sample
from chaosd.measure.why import Why, blame_path, blame_service
from chaosd.text import several

MAX_CHECK_SECONDS = 60.0
"""For how many seconds after a kill the Service is tried, at most."""
_MIN_BASELINE_TRIES = 3  # tries
IN_FLIGHT_SECONDS = 0.25  # seconds: a try that began so shortly before the kill may have met it
MIN_FAILURES = 3
"""Fewer are single lost requests, however far apart."""
_MAX_GAP_IN_RUN = 3.0
"""Failures up to so many seconds apart belong together: few tries may reach the pod that fails."""
MAX_TRY_GAP_SECONDS = 1.0  # seconds between two tries: a longer one could hide an outage
MAX_SNAPSHOT_GAP_SECONDS = 3.0  # the same between two reads of the endpoints: no pod starts faster
ENDPOINTS_UNREAD = "its endpoints could not always be read"
BRIEFLY_EMPTY = "it had no serving endpoint for a moment"
_MAX_CONTROL_READ = 1.0  # seconds for a read that shows that chaosd's own network worked
_CONTROL_WINDOW = 2.5  # seconds around a failure in which the control counts
FAILOVER_SECONDS = 30.0  # a policy's default tolerance
_REDIRECTS = range(300, 400)
CLIENT_ERRORS = range(400, 500)


class Limit(Struct, frozen=True):
    """A kill is not survived if failures last for ``seconds`` or longer.

    Tries are only samples, and see less than callers do. So from ``near`` on, it is too close to
    tell.
    """

    seconds: float
    near: float


_EVICTION = Limit(EVICTION_LIMIT_SECONDS, 0.7)
_CRASH = Limit(CRASH_LIMIT_SECONDS, 2.3)
"""A crash always loses requests in flight, and the kubelet removes the pod within a second."""


class KillTimes(Struct, frozen=True):
    """When the request to kill a pod was sent, and when it was confirmed to have worked."""

    sent_at: float
    confirmed_at: float


class Observed(Struct, frozen=True):
    """All samples of a Service, in order of time, on one clock.

    ``controls`` are tries of untouched pods. ``recovered_at`` is when the workload had its pods
    again; None if that was not seen.
    """

    kills: Sequence[KillTimes]
    tries: Sequence[Sample] = ()
    controls: Sequence[Sample] = ()
    snapshots: Sequence[EndpointSnapshot] = ()
    recovered_at: float | None = None
    is_crash: bool = False
    victim_tries: Sequence[Sample] = ()
    """Requests to the victim's proxy, if its application was hit. Each has the time of its end."""
    has_given_up: bool = False
    """Whether the tries ended before the kill, because one failed. The kill may follow at once."""
    is_readiness_path: bool = False
    """Whether the tries were of a path that may fail while an evicted pod stops."""
    noise: Noise = Noise()
    noisy_tries: Sequence[Sample] = ()
    """The failures that were taken out of ``tries``, because the service has such ones anyway."""

    @property
    def sent(self) -> float:
        """When the first kill was sent."""
        return self.kills[0].sent_at

    @property
    def limit(self) -> Limit:
        return _CRASH if self.is_crash else _EVICTION

    @property
    def baseline(self) -> list[Sample]:
        if self.has_given_up:
            return list(self.tries)
        return [tried for tried in self.tries if tried.at < self.sent - IN_FLIGHT_SECONDS]

    @property
    def during(self) -> list[Sample]:
        return [tried for tried in self.tries if tried.at >= self.sent - IN_FLIGHT_SECONDS]

    @property
    def went_wrong(self) -> list[Sample]:
        """The tries since the kill that failed, or got an odd status that earlier ones didn't."""
        usual = {None, *(tried.status for tried in self.baseline)}
        return [
            tried
            for tried in self.during
            if tried.error or not (tried.is_served or tried.is_excused or tried.status in usual)
        ]

    @property
    def is_overloaded(self) -> bool:
        """Whether a remaining pod could not carry the load."""
        return any(tried.is_overloaded for tried in self.controls)

    def has_quick_reads_at(self, at: float) -> bool:
        """Whether chaosd read from the API server without delay, shortly before and after."""
        near = [each for each in self.snapshots if abs(each.at - at) <= _CONTROL_WINDOW / 2]
        is_between = any(each.at < at for each in near) and any(each.at >= at for each in near)
        return is_between and all(each.read_seconds <= _MAX_CONTROL_READ for each in near)

    def with_senders(self, senders: Senders, ends: Iterable[tuple[KillTimes, float]]) -> Observed:
        """Tell a stopping application's 503s from all others.

        ``ends`` has each eviction, and when its pod had ended. It is empty unless the tries were of
        a readiness path.
        """
        stops = [(kill.sent_at - IN_FLIGHT_SECONDS, ended) for kill, ended in ends]
        tries = senders.attribute(self.tries, stops)
        excused = [tried.at for tried in tries if tried.is_excused]
        if excused and any(
            excused[0] - _CONTROL_WINDOW <= tried.at <= excused[-1] + _CONTROL_WINDOW
            for tried in self.controls
            if tried.error or may_say_unready(tried)
        ):  # an untouched pod may have sent them
            tries = [replace(tried, is_excused=False) for tried in tries]
        return replace(self, tries=tries, is_readiness_path=bool(stops))


def check_service(
    serving: Serving, route: Route, observed: Observed, replicas: int
) -> ServiceCheck:
    """Decide whether the callers of a workload were served during a kill."""
    if serving.why_bad_choice:
        return ServiceCheck(why=serving.why_bad_choice)
    if not serving.service:
        return ServiceCheck(Served.NO_SERVICE)
    check = ServiceCheck(
        service=serving.service,
        method=route.method,
        why=route.why,
        cause=route.cause,
        proxied=route.proxied,
    )
    if serving.shape.front and route.proxied:  # a check of the proxy alone has no pass to withhold
        unprobed = serving.unprobed_application if route.reaches_application else None
        serving = replace(serving, why_unprobed=unprobed)
    if serving.is_dedicated(replicas):
        return check.with_why(*blame_service(serving.service, "is for this pod alone"))
    if route.method is Method.ENDPOINTS:
        return _check_by_endpoints(check, serving, observed)
    check = count_other_answers(_check_by_tries(check, serving, observed), observed)
    check = _allow_for_noise(check, observed)
    outage = find_longest_outage(observed)
    if check.served is Served.NO or outage is None:
        return check
    began, seconds = outage
    meanwhile = [tried for tried in observed.tries if began <= tried.at <= began + seconds]
    # Tries of another Service reach other nodes, which the callers of a node-local one can't.
    if meanwhile and not (serving.local_service or any(tried.error for tried in meanwhile)):
        return _not_measured(check, "tries succeeded while the Service had no serving endpoint")
    # The tries missed it, or can't be trusted. Without an endpoint, no caller is served.
    by_endpoints = ServiceCheck(
        service=serving.service, method=Method.ENDPOINTS, why=check.why, cause=check.cause
    )
    return replace(by_endpoints, served=Served.NO, seconds=round(seconds, 1))


def _not_measured(check: ServiceCheck, why: str, cause: CheckCause | None = None) -> ServiceCheck:
    return replace(check.with_why(why, cause), served=Served.NOT_MEASURED)


def _too_slow(check: ServiceCheck, why: str) -> ServiceCheck:
    return replace(_not_measured(check, why), was_slow=True)


def is_too_short(baseline: Sequence[Sample]) -> bool:
    """Whether there were too few tries before the kill, although none failed."""
    return len(baseline) < _MIN_BASELINE_TRIES and not any(tried.error for tried in baseline)


def _check_by_tries(check: ServiceCheck, serving: Serving, observed: Observed) -> ServiceCheck:
    if why := baseline_problem(observed.baseline, check.method):
        return replace(_not_measured(check, *why), was_slow=is_too_short(observed.baseline))
    failures = [tried.at for tried in observed.during if tried.error]
    counted = list_controlled_failures(observed)
    seconds, certain = _measure_failures(counted, observed)
    check = replace(
        check, tries=len(observed.during), failed=len(counted), seconds=round(seconds, 1)
    )
    total_seconds = _measure_failures(failures, observed)[0]
    if certain:  # a failure that the control missed was no success
        if serving.lists_unready:
            check = check.with_why(*blame_service(serving.service, "has publishNotReadyAddresses"))
        check = with_overload(check, observed)
        return replace(
            check, served=Served.NO, failed=len(failures), seconds=round(total_seconds, 1)
        )
    if doubt := _doubt_answers(observed):
        return _not_measured(check, *doubt)
    if total_seconds >= observed.limit.near:
        if len(counted) < len(failures):
            unsure = _not_measured(check, *explain_failed_controls(observed))
            return replace(unsure, was_slow=not _unanswered_controls(observed))  # its reads were
        return _not_measured(
            check, f"failures were too close to {observed.limit.seconds:g} s to tell"
        )
    if not _is_covered(observed):
        return _too_slow(check, "chaosd's checks of it had gaps")
    return _pass_if_answered(check, serving, observed)


def _allow_for_noise(check: ServiceCheck, observed: Observed) -> ServiceCheck:
    """Count the failures that were taken out, and withhold a result that noise puts in doubt."""
    noise = observed.noise
    verdict = judge_noise(noise, observed.limit.near)
    if noise.is_seen and check.tries:
        more = sum(tried.at >= observed.sent - IN_FLIGHT_SECONDS for tried in observed.noisy_tries)
        check = replace(
            check, noise=noise, tries=check.tries + more, unexplained=check.unexplained + more
        )
    share = f"{noise.failed:,} of {noise.tries:,} test requests failed"
    if verdict is NoiseVerdict.SUSPECTED and check.served is Served.NO:
        if noise.failed < check.failed:  # others were of another kind, or too dense for chance
            return check
        why = f"{share}, so far apart that the kill may not be the cause"
    elif verdict is NoiseVerdict.HIDES_LIMIT and check.served is Served.YES:
        why = f"{share}, also without the kill, which is enough to hide an outage"
    elif verdict is NoiseVerdict.UNCLEAR and check.served is Served.YES:
        dense = f"{noise.stretch_failed:,} of them within {in_seconds(noise.stretch_seconds)}"
        why = f"{share}, also without the kill, but {dense}"
    else:
        return check
    return _not_measured(check, why, CheckCause.NOISE)


def is_near_limit(observed: Observed) -> bool:
    """Whether tries failed for too long to pass."""
    failures = [tried.at for tried in observed.during if tried.error]
    return _measure_failures(failures, observed)[0] >= observed.limit.near


def with_overload(check: ServiceCheck, observed: Observed) -> ServiceCheck:
    """Name overload as the cause of a failed check, if a remaining pod has shown it."""
    if not observed.is_overloaded:
        return check
    why = "a remaining pod stopped answering in time, but still accepted connections"
    return check.with_why(why, CheckCause.OVERLOAD)


def explain_failed_controls(observed: Observed) -> Why:
    """Say why failures decide nothing while the remaining pods or the API server failed too."""
    if not _unanswered_controls(observed):
        return Why("chaosd's own requests to the API server were slow or failed at the same time")
    during = [tried for tried in observed.controls if tried.at >= observed.sent]
    has_worked = not any(tried.error for tried in observed.controls if tried.at < observed.sent)
    # A slow chaosd has single timeouts too, and a broken network slows the reads as well.
    times = [tried.at for tried in during if tried.is_timeout]
    if has_worked and sum(map(observed.has_quick_reads_at, times)) >= MIN_FAILURES:
        why = "the remaining pods timed out too, as from overload or a slow dependency"
        return Why(why, CheckCause.SLOW_PODS)
    return Why("chaosd could not reach the remaining pods either")


def with_node_local_cause(
    check: ServiceCheck, serving: Serving, observed: Observed
) -> ServiceCheck:
    """Name the node-local Service, if only the victim's node was left without a serving pod."""
    has_outage = check.served is Served.NO and check.method is Method.ENDPOINTS
    empty = [snapshot for snapshot in observed.snapshots if not snapshot.serving_pods]
    if not (
        serving.local_service and has_outage and any(snapshot.ready_pods for snapshot in empty)
    ):
        return check
    why = f"Service {serving.local_service} has internalTrafficPolicy: Local"
    return replace(check.with_why(why, CheckCause.NODE_LOCAL), service=serving.local_service)


def _pass_if_answered(check: ServiceCheck, serving: Serving, observed: Observed) -> ServiceCheck:
    """Pass a check without failures. Answers that aren't 2xx show no more than connections do."""
    why = why_odd_baseline(observed.baseline, check.method)
    only_redirects = not _odd_statuses(without_redirects(observed.baseline, serving))
    if why and (check.method is not Method.PATH or only_redirects):
        if check.proxied:
            check = replace(check, proxied=replace(check.proxied, reach=Reach.NO_REQUEST))
        check = _pass_if_observed(check.with_why(*why), serving, observed)
        return replace(check, method=Method.CONNECTIONS, has_odd_answers=True)
    if why:
        return _not_measured(check, *why)
    check = _pass_if_observed(check, serving, observed)
    was_unready = any(may_say_unready(tried) and not tried.error for tried in observed.during)
    if check.served is Served.YES and check.method is Method.PATH and was_unready:
        # Its other paths may have answered 503 too, so error responses are unchecked.
        unready = "its readiness path answered 503 while a pod stopped"
        return replace(check.with_why(unready, CheckCause.READINESS_PATH), method=Method.PROBE_PATH)
    return check


def _doubt_answers(observed: Observed) -> Why | None:
    """Say why answers that accuse nobody still prevent a pass; None within the limit."""
    went_wrong = observed.went_wrong
    odd = [tried for tried in went_wrong if not tried.error]
    seconds = _measure_failures([tried.at for tried in went_wrong], observed)[0]
    # A rate limit hides what the pod would have answered.
    unexpected = sum(
        tried.status in CLIENT_ERRORS or not _is_while_leaving(tried.at, observed) for tried in odd
    )
    if not odd or (seconds < observed.limit.near and unexpected < MIN_FAILURES):
        return None
    if observed.is_readiness_path and all(map(may_say_unready, odd)):
        got = f"{several(len(odd), 'test request')} for its readiness path got 503"
        return Why(f"{got}, and chaosd can't tell who answered", CheckCause.READINESS_PATH)
    return _describe_answers(odd)


def count_other_answers(check: ServiceCheck, observed: Observed) -> ServiceCheck:
    """Keep the number of tries that went wrong without counting as failed."""
    if not check.tries:
        return check
    excused = sum(tried.is_excused for tried in observed.during)
    unexplained = min(len(observed.went_wrong), check.tries) - check.failed
    return replace(check, excused=excused, unexplained=unexplained)


def _is_while_leaving(at: float, observed: Observed) -> bool:
    return any(
        kill.sent_at - IN_FLIGHT_SECONDS <= at <= kill.confirmed_at + ENDPOINT_SPREAD_SECONDS
        for kill in observed.kills
    )


def without_redirects(tries: Sequence[Sample], serving: Serving) -> list[Sample]:
    """Drop the redirects that came from the pod's own server, and so can't be a proxy's."""
    has_proxy = (
        serving.shape.front or serving.mesh_proxy or serving.why_blind
    )  # the pod's, or chaosd's
    return [tried for tried in tries if has_proxy or tried.status not in _REDIRECTS]


def list_refusals(tries: Sequence[Sample]) -> list[Sample]:
    """List the requests that the server refused with a 4xx, which includes its rate limit."""
    return [tried for tried in tries if tried.status in CLIENT_ERRORS]


def baseline_problem(baseline: Sequence[Sample], method: Method | None) -> Why | None:
    """Say why the baseline makes later tries meaningless; None if it is good."""
    if method is Method.PATH and (refused := list_refusals(baseline)):
        return why_odd_baseline(refused, method)
    if failed := next((tried for tried in baseline if tried.error), None):
        return Why(f"it failed before the kill, too ({failed.error})")
    if is_too_short(baseline):
        return Why("there was no time to try it before the kill")
    return None


def why_odd_baseline(baseline: Sequence[Sample], method: Method | None) -> Why | None:
    """Say so if an answer before the kill was not 2xx. A proxy gives those without the program."""
    if not (statuses := _odd_statuses(baseline)):
        return None
    problem = f"answers {statuses[0]}, not 2xx"
    if method is Method.PATH:
        return blame_path(problem)
    is_temporary = all(tried.is_temporary_error for tried in baseline if tried.status in statuses)
    return Why(f"the probe's path {problem}", CheckCause.TEMPORARY_ERROR if is_temporary else None)


def why_odd_answers(
    baseline: Sequence[Sample], later: Sequence[Sample], method: Method | None
) -> Why | None:
    """Say why answers that were no failures still don't show that the program served.

    They accuse nobody: a rate limit answers 429 to chaosd's own requests.
    """
    if why := why_odd_baseline(baseline, method):
        return why
    odd = [tried for tried in later if tried.status and not (tried.error or tried.is_served)]
    return _describe_answers(odd) if len(odd) >= MIN_FAILURES else None


def _describe_answers(odd: Sequence[Sample]) -> Why:
    if len(odd) == 1 or odd[0].grpc_status is not None:
        return Why(f"{several(len(odd), 'test request')} got an error ({odd[0].describe()})")
    return Why(f"{len(odd)} answers after the kill were not 2xx, the first {odd[0].status}")


def _odd_statuses(tries: Sequence[Sample]) -> list[int]:
    return [tried.status for tried in tries if tried.status and not 200 <= tried.status < 300]


def with_ports(check: ServiceCheck, serving: Serving) -> ServiceCheck:
    """Name the port that was tried, and the ways in that were not."""
    check = replace(
        check,
        has_balancer=serving.has_balancer,
        bypasses_balancer=serving.bypasses_balancer,
        lacks_http=serving.lacks_http,
        worker=serving.worker,
        routing=serving.routing,
        is_health_check=check.method is Method.PATH and serving.has_probed_path,
        path_hash=serving.path_hash,
    )
    if check.is_health_check or check.method is not Method.PATH:
        check = replace(check, route_path=serving.routed_path)
    if check.method in (None, Method.ENDPOINTS):
        return check
    grpc = serving.protocol in HTTP2_ONLY
    check = replace(check, in_mesh=bool(serving.why_blind))  # for other reasons, nothing is sent
    check = replace(check, is_port_chosen=serving.is_port_chosen)
    check = replace(check, is_unproxied=serving.has_sidecars and check.proxied is None)
    return replace(check, port=serving.shown_port, unchecked=serving.other_ports, grpc=grpc)


def allow_for_failover(check: ServiceCheck, serving: Serving, observed: Observed) -> ServiceCheck:
    """Don't hold a failover to the limit of an eviction, if the policy hit a primary by chance."""
    is_over = bool(observed.snapshots and observed.snapshots[-1].serving_pods)
    gap = [snapshot.at for snapshot in observed.snapshots if not snapshot.serving_pods]
    # A short gap is too close to the limit of an eviction to tell, or only tries have seen it.
    has_failed_over = bool(check.failed or (gap and gap[0] >= observed.sent))
    if check.was_slow or not (serving.by_role and is_over and has_failed_over):
        return check
    if check.served is Served.YES or check.seconds >= FAILOVER_SECONDS:
        return check
    lasting = in_seconds(check.seconds) if check.seconds else "a moment"
    why = f"Service {serving.service}, which selects one pod by its role, was down for {lasting}"
    return replace(_not_measured(check, why), is_failover=True)


def list_controlled_failures(observed: Observed) -> list[float]:
    """List the times of failures during which the API server and untouched pods were reachable."""
    quick = [
        snapshot.at for snapshot in observed.snapshots if snapshot.read_seconds <= _MAX_CONTROL_READ
    ]
    control_failures = _unanswered_controls(observed)

    def is_controlled(at: float) -> bool:
        after = bisect_left(quick, at)
        if not 0 < after < len(quick) or quick[after] - quick[after - 1] > _CONTROL_WINDOW:
            return False
        return bisect_left(control_failures, at - _CONTROL_WINDOW) == bisect_left(
            control_failures, at + _CONTROL_WINDOW
        )

    return [tried.at for tried in observed.during if tried.error and is_controlled(tried.at)]


def _unanswered_controls(observed: Observed) -> list[float]:
    """List the times at which an untouched pod couldn't be reached, in order.

    An error from the pod itself proves the network. Controls that never worked before the kill
    prove nothing: under strict mTLS, a pod takes requests only through its Service.
    """
    before = [tried for tried in observed.controls if tried.at < observed.sent - IN_FLIGHT_SECONDS]
    if len(before) >= _MIN_BASELINE_TRIES and all(tried.error for tried in before):
        return []
    return sorted(
        tried.at for tried in observed.controls if tried.error and not tried.is_turned_away
    )


def split_into_runs(failures: Sequence[float]) -> list[list[float]]:
    """Group the times of failures that belong together. There must be at least one."""
    runs = [[failures[0]]]
    for earlier, later in pairwise(failures):
        if later - earlier > _MAX_GAP_IN_RUN:
            runs.append([])
        runs[-1].append(later)
    return runs


def _measure_failures(failures: Sequence[float], observed: Observed) -> tuple[float, bool]:
    """Return for how long tries failed, and whether that is certainly over the limit."""
    if not failures:
        return 0.0, False
    runs = split_into_runs(failures)
    if not observed.is_crash:
        long = [run for run in runs if run[-1] - run[0] >= observed.limit.seconds]
        certain = any(len(run) >= MIN_FAILURES for run in long)
        return max(run[-1] - run[0] for run in runs), certain
    # A helper pod takes its time, so the first failure may tell best when the crash came.
    crashed = min(failures[0], observed.kills[0].confirmed_at)
    late = [at for at in failures if at - crashed >= observed.limit.seconds]
    return failures[-1] - crashed, len(late) >= MIN_FAILURES


def find_over_limit(observed: Observed) -> float | None:
    """Return when the samples first showed a failure beyond the limit; None if they never did."""
    failures = list_controlled_failures(observed)
    snapshots = observed.snapshots

    def have_tries_failed(last: int) -> bool:
        return _measure_failures(failures[: last + 1], observed)[1]

    def has_outage(last: int) -> bool:
        return find_longest_outage(replace(observed, snapshots=snapshots[: last + 1])) is not None

    by_tries = failures[bisect_left(range(len(failures)), 1, key=have_tries_failed) :]
    by_endpoints = snapshots[bisect_left(range(len(snapshots)), 1, key=has_outage) :]
    return min((*by_tries, *(snapshot.at for snapshot in by_endpoints)), default=None)


def _is_covered(observed: Observed) -> bool:
    """Whether tries went on without a gap until the workload recovered, or for a minute."""
    last = observed.kills[-1].confirmed_at + MAX_CHECK_SECONDS
    end = last if observed.recovered_at is None else min(observed.recovered_at, last)
    times = [observed.sent, *(tried.at for tried in observed.during if tried.at < end), end]
    return all(later - earlier <= MAX_TRY_GAP_SECONDS for earlier, later in pairwise(times))


def count_lost_at_stop(observed: Observed) -> int:
    """How many tries failed while evicted pods were leaving their Service."""
    hung = {tried.at for tried in observed.during if tried.has_hung and observed.is_overloaded}
    failures = (at for at in list_controlled_failures(observed) if at not in hung)
    return sum(_is_while_leaving(at, observed) for at in failures)


def _check_by_endpoints(check: ServiceCheck, serving: Serving, observed: Observed) -> ServiceCheck:
    if outage := find_longest_outage(observed):
        return replace(check, served=Served.NO, seconds=round(outage[1], 1))
    if was_ever_empty(observed):
        return _not_measured(check, BRIEFLY_EMPTY)
    return _pass_if_observed(check, serving, observed)


def was_ever_empty(observed: Observed) -> bool:
    """Whether any read since the kill showed no serving endpoint."""
    return any(not each.serving_pods for each in observed.snapshots if each.at >= observed.sent)


def find_longest_outage(observed: Observed) -> tuple[float, float] | None:
    """Find the longest time without a serving endpoint, as (start, minimum seconds).

    Returns None if it is under the limit, or if there was an outage before the kill.
    """
    if not all(
        snapshot.serving_pods for snapshot in observed.snapshots if snapshot.at < observed.sent
    ):
        return None
    longest_start = 0.0
    longest = 0.0
    outage_start = None
    for snapshot in observed.snapshots:
        if snapshot.serving_pods:
            outage_start = None
            continue
        if outage_start is None:
            outage_start = snapshot.at
        seconds = snapshot.at - snapshot.read_seconds - outage_start
        if seconds > longest:
            longest_start = outage_start
            longest = seconds
    return (longest_start, longest) if longest >= observed.limit.seconds else None


def has_gap_in_reads(times: Sequence[float], killed: float) -> bool:
    """Whether a pod could have come and gone unseen. After a kill, reads slow down on purpose."""
    return any(
        later - earlier > MAX_SNAPSHOT_GAP_SECONDS + max(0.0, later - killed) / 10
        for earlier, later in pairwise(times)
    )


def _pass_if_observed(check: ServiceCheck, serving: Serving, observed: Observed) -> ServiceCheck:
    """Pass a check that saw no failure, but only if chaosd would have seen one."""
    if observed.recovered_at is None:
        return _not_measured(check, "its pods were not back by the deadline")
    tried_until = observed.tries[-1].at if observed.tries else observed.sent
    times = [
        tried_until,
        *(snapshot.at for snapshot in observed.snapshots if snapshot.at > tried_until),
        observed.recovered_at,
    ]
    if has_gap_in_reads(times, observed.kills[0].confirmed_at):
        return _too_slow(check, ENDPOINTS_UNREAD)
    # Behind a proxy every try is a request, and a new pod that isn't up yet fails it.
    is_gated = serving.has_http_readiness and check.proxied is not None and check.proxied.is_proof
    answers_seen = (
        check.method is Method.PATH or is_gated
    ) and observed.recovered_at <= tried_until
    if serving.why_unprobed and not answers_seen:
        # A working path can make up for the probe, and so can a request that passes the proxy.
        may_pass_proxy = check.proxied and check.cause is CheckCause.TEMPORARY_ERROR
        if check.cause is CheckCause.OWNERS_PATH or may_pass_proxy:
            return _not_measured(check, f"{check.why}, and {serving.why_unprobed}", check.cause)
        starting = "a restarted container" if observed.is_crash else "a new pod"
        why = f"{starting} may answer with errors, because {serving.why_unprobed}"
        return _not_measured(check, why, CheckCause.UNPROBED)
    return replace(check, served=Served.YES)
