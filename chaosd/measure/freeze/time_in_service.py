"""Judges a freeze: for how long did a Service send requests to a pod whose container hung?

In a freeze, chaosd stops one container's processes for the policy's *hold*. Requests may fail for
the policy's *tolerance*, by when a readiness probe should have taken the pod out of its Service.
:func:`evaluate_freeze` gets the samples, ``Observed``: *tries* (test requests to the Service; those
before the freeze are the *baseline*), *controls* (tries of the untouched pods) and *snapshots*
(reads of the EndpointSlices). It returns what is stored with the kill:

- a ``ServiceCheck``: served, not served, or not measured, with the reason
- a ``Shown``: the freeze's figures, and whether ``frozenPodStaysInService`` was seen or ruled out

The Service is tried until the hold ends, even if the container restarts. A freeze's start is
accurate to about 2 seconds, and its last 2 seconds show no failures. Without a request to send, it
fails only if the Service has no pod left. Freezing a sidecar that the requests don't need passes.
Times are seconds on the samples' clock. Nothing here waits or does I/O.
"""

from collections.abc import Sequence
from itertools import pairwise

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.service_figures import in_seconds
from chaosd.evidence.weakness_table import STAYS_IN_SERVICE
from chaosd.evidence.wording.findings.frozen_pod import describe_published_unready, describe_stay
from chaosd.ledger.shown import (
    FREEZE_ROUNDING,
    FrozenPod,
    Method,
    Served,
    ServiceCheck,
    Shown,
    Weakness,
)
from chaosd.ledger.worker import Hang
from chaosd.measure.freeze.readiness import promised_seconds, suggest_probe
from chaosd.measure.service.containers import Container
from chaosd.measure.service.kept_serving import (
    MAX_SNAPSHOT_GAP_SECONDS,
    MAX_TRY_GAP_SECONDS,
    MIN_FAILURES,
    Observed,
    baseline_problem,
    explain_failed_controls,
    is_too_short,
    list_controlled_failures,
    why_odd_answers,
    with_overload,
    without_redirects,
)
from chaosd.measure.service.proxy_reach import with_reach_in_freeze
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request, Route
from chaosd.measure.shutdown.stop_and_start import Sample
from chaosd.measure.why import Why, blame_service

SLACK_SECONDS = 5.0
"""Seconds on top of the tolerance. The kubelet, the EndpointSlice and kube-proxy each take a moment
after a probe has failed, and the start of a freeze is known only to a few seconds."""
_MAX_START_LAG = 5.0
"""Seconds by which the ledger may date a freeze too late."""
_REQUESTS_PER_POD = 7
"""With so many requests for each pod, the chance that all miss the frozen one is below 0.1%."""


class Hold(Struct, frozen=True):
    """The time for which a container was frozen, on the clock of the samples."""

    began_at: float
    thawed_at: float
    """When the container ran again, or ended."""
    judged_until: float
    """The end of the time that is judged. It is later than ``thawed_at`` only after a restart."""
    tolerance: float
    """For how many seconds the policy lets requests fail."""
    restarted: bool = False
    """Whether the freeze ended because the kubelet restarted the container. That is the workload's
    own defence, so what callers met for the rest of the hold counts as part of the freeze."""

    @property
    def limit(self) -> float:
        """The time from which callers must no longer fail."""
        return self.began_at + self.tolerance + SLACK_SECONDS

    @property
    def is_too_short(self) -> bool:
        """Whether the freeze ended before the tolerance was used up, so that it couldn't fail."""
        return self.judged_until - self.began_at < self.tolerance - FREEZE_ROUNDING


class FrozenContainer(Struct, frozen=True):
    """The ``container`` that was frozen, in one of ``replicas`` pods."""

    container: Container
    serving: Serving
    """The Service and port at which its pod is tested."""
    route: Route
    """What chaosd sends there, or why it sends no request."""
    replicas: int
    is_serving: bool = True
    """False if the Service's requests go, or may go, to another container."""
    is_injected: bool = False
    """Whether a webhook added the container, so that no patch can change it."""
    has_peers: bool = False
    """Whether its pods may have to find each other in DNS before they are Ready."""


class _Listing(Struct, frozen=True):
    """For how long the Service's endpoints listed the frozen pod."""

    listed_until: float
    """The last time at which it was seen there while frozen."""
    left_at: float | None
    """When it was first seen outside."""
    is_unbroken: bool
    """Whether the endpoints were read without a gap, until it left or thawed."""


def evaluate_freeze(
    frozen: FrozenContainer, hold: Hold, observed: Observed
) -> tuple[ServiceCheck, Shown]:
    """Return whether the Service's callers were served during a freeze, and what else it showed."""
    serving = frozen.serving
    if serving.service:
        check, shown = _evaluate_service(frozen, hold, observed)
        if serving.worker is None or check.served is Served.NO or frozen.route.request:
            return check, shown
    # The pod has no Service, or is a worker that gets no test requests. No request and no readiness
    # probe would show more of a worker, so it only matters that the freeze was long enough.
    pod = FrozenPod(
        round(hold.thawed_at - hold.began_at, 1), hold.tolerance, restarted=hold.restarted
    )
    if why := _why_unproven(hold, hold.began_at, has_spared_callers=True):
        return ServiceCheck(why=why), Shown(worker_freeze=pod)
    return ServiceCheck(Served.NO_SERVICE, serving.service), Shown(worker_freeze=pod)


def judge_hang(container: Container, hold: Hold) -> Hang:
    """Say what the kubelet did about the frozen container of a worker, a pod without callers."""
    if hold.restarted:
        return Hang.RESTARTED
    return Hang.UNNOTICED if container.liveness_probe else Hang.NO_PROBE


def _evaluate_service(
    frozen: FrozenContainer, hold: Hold, observed: Observed
) -> tuple[ServiceCheck, Shown]:
    """Judge the test requests, and whether the frozen pod left its Service in time."""
    hold = start_at_first_failure(hold, observed)
    listing = _find_listing(hold, observed)
    check, last_failure = _check_callers(frozen, hold, observed, listing)
    shape = frozen.serving.shape
    # If the pod answered while its application was frozen, a proxy in front of it gave the answers.
    if frozen.container.name == shape.application:
        check = with_reach_in_freeze(check, observed, hold.thawed_at - _MAX_START_LAG)
    if check.stops_at_proxy and not check.failed:
        last_failure = None  # callers may well have failed
    pod = FrozenPod(
        held=round(hold.thawed_at - hold.began_at, 1),
        tolerance=hold.tolerance,
        callers_failed=None if last_failure is None else round(last_failure - hold.began_at, 1),
        left_service=None if listing.left_at is None else round(listing.left_at - hold.began_at, 1),
        stayed=listing.left_at is None and listing.is_unbroken,
        promised=promised_seconds(frozen.container.readiness_probe),
        restarted=hold.restarted,
    )

    # Callers may not need the frozen container. Unless they failed, the pod may rightly stay.
    is_guess = shape.is_guess and check.stops_at_proxy and frozen.container.name != shape.front
    if (is_guess or not frozen.is_serving) and check.served is not Served.NO:
        return check, Shown(freeze=pod)
    has_stayed_too_long = listing.listed_until >= hold.limit
    if has_stayed_too_long and _is_published_unready(hold, observed):
        # Its probe worked. Such a Service is often meant for the pods to find each other, so it is
        # a weakness only if requests failed.
        if check.failed and check.served is Served.NO:
            return check, Shown((describe_published_unready(frozen.serving.service),), freeze=pod)
        return check, Shown(freeze=pod)
    # Staying does no harm if callers were served all the same, but a proxy's answers don't count.
    if has_stayed_too_long and (check.served is not Served.YES or check.stops_at_proxy):
        request = None if check.stops_at_proxy else _proven_request(frozen.route, observed)
        return check, Shown((_stays_in_service(frozen, pod, request),), freeze=pod)
    if listing.left_at is not None and listing.left_at <= hold.limit:
        seen = f"a frozen pod left its Service after {in_seconds(listing.left_at - hold.began_at)}"
        return check, Shown(passed={STAYS_IN_SERVICE: seen}, freeze=pod)
    return check, Shown(freeze=pod)


def start_at_first_failure(hold: Hold, observed: Observed) -> Hold:
    """Move a freeze's start back to a request that failed shortly before the recorded start.

    Such a request shows that the container was frozen already.
    """
    earliest = hold.began_at - _MAX_START_LAG
    failures = [tried.at for tried in observed.during if tried.error and tried.at >= earliest]
    return replace(hold, began_at=min([hold.began_at, *failures]))


def _find_listing(hold: Hold, observed: Observed) -> _Listing:
    """Find out from the snapshots when the frozen pod left its Service."""
    listed_times = [hold.began_at]
    left_at = None
    for snapshot in observed.snapshots:
        if not hold.began_at <= snapshot.at < hold.judged_until:
            continue
        if not snapshot.is_victim_listed:
            left_at = snapshot.at
            break
        if snapshot.at <= hold.thawed_at:
            listed_times.append(
                snapshot.at - snapshot.read_seconds
            )  # the answer may be as old as the read
    end = hold.thawed_at if left_at is None else min(left_at, hold.thawed_at)
    is_unbroken = _has_no_gap([*listed_times, end], MAX_SNAPSHOT_GAP_SECONDS)
    return _Listing(listed_times[-1], left_at, is_unbroken)


def _is_published_unready(hold: Hold, observed: Observed) -> bool:
    """Whether the pod lost its readiness in time, and its Service still listed it."""
    in_time = [each for each in observed.snapshots if hold.began_at <= each.at <= hold.limit]
    return any(snapshot.is_victim_listed and not snapshot.is_victim_ready for snapshot in in_time)


def _has_no_gap(times: Sequence[float], longest: float) -> bool:
    return all(later - earlier <= longest for earlier, later in pairwise(times))


def _check_callers(
    frozen: FrozenContainer, hold: Hold, observed: Observed, listing: _Listing
) -> tuple[ServiceCheck, float | None]:
    """Decide whether callers were served. Also return until when they failed, if that is known."""
    route = frozen.route
    check = ServiceCheck(service=frozen.serving.service, method=route.method, proxied=route.proxied)
    # A Service for a single member of a database has no other pod to turn to.
    if frozen.serving.is_dedicated(frozen.replicas):
        return check.with_why(*blame_service(check.service, "is for this pod alone")), None
    # A frozen server still accepts connections, so only requests can show the freeze.
    if route.request is None:
        return _check_by_endpoints(check.with_why(route.why, route.cause), hold, observed), None
    if frozen.serving.local_service and (on_node := _check_on_node(check, hold, observed)):
        return on_node, None
    # If tries failed before the freeze, or were too few, later ones prove nothing.
    if why := baseline_problem(observed.baseline, route.method):
        check = replace(check.with_why(*why), was_slow=is_too_short(observed.baseline))
        return _check_by_endpoints(check, hold, observed), None

    tries = [tried for tried in observed.tries if hold.began_at <= tried.at <= hold.judged_until]
    failures = [tried.at for tried in tries if tried.error]
    late_failures = [at for at in failures if at > hold.limit]
    # A failure counts only if chaosd could reach the API server and the other pods at that time.
    counted = [
        at for at in list_controlled_failures(observed) if hold.began_at <= at <= hold.judged_until
    ]
    # Once the pod is out of its Service, single lost requests are not the freeze's.
    has_left_in_time = listing.left_at is not None and listing.left_at <= hold.limit
    has_only_strays = has_left_in_time and len(late_failures) < MIN_FAILURES
    of_freeze = failures[: len(failures) - len(late_failures)] if has_only_strays else failures
    last_failure = max(of_freeze, default=hold.began_at)
    seconds = round(last_failure - hold.began_at, 1)
    check = replace(check, tries=len(tries), failed=len(failures))
    if sum(at > hold.limit for at in counted) >= MIN_FAILURES:
        check = with_overload(check, observed)
        return replace(check, served=Served.NO, seconds=seconds), last_failure
    # Some late failures didn't count, so they neither fail the workload nor let it pass.
    if late_failures and not has_only_strays and counted[-len(late_failures) :] != late_failures:
        return check.with_why(*explain_failed_controls(observed)), None
    if not _has_no_gap(
        [hold.began_at, *(tried.at for tried in tries), hold.judged_until], MAX_TRY_GAP_SECONDS
    ):
        return replace(check, why="chaosd's checks of it had gaps", was_slow=True), None

    check = replace(check, seconds=seconds)
    if why := _why_not_its_answers(frozen, observed.baseline, tries):
        return check.with_why(*why), last_failure
    # If the pod didn't leave, enough successes must show that requests no longer reached it. Those
    # of the last seconds don't count: the frozen pod answers them after the thaw.
    successes = sum(last_failure < tried.at < hold.judged_until - SLACK_SECONDS for tried in tries)
    has_clean_end = not late_failures and successes >= _REQUESTS_PER_POD * frozen.replicas
    has_spared_callers = has_only_strays or has_clean_end
    if unproven := _why_unproven(hold, last_failure, has_spared_callers=has_spared_callers):
        return check.with_why(unproven), last_failure
    return replace(check.with_why(route.why, route.cause), served=Served.YES), last_failure


def _why_not_its_answers(
    frozen: FrozenContainer, baseline: Sequence[Sample], tries: Sequence[Sample]
) -> Why | None:
    """Say why something other than the application may have answered the tries."""
    # The container's own redirects hang while it is frozen, so they test it as well as a 2xx does.
    if frozen.is_serving:
        baseline = without_redirects(baseline, frozen.serving)
        tries = without_redirects(tries, frozen.serving)
    return why_odd_answers(baseline, tries, frozen.route.method)


def _why_unproven(hold: Hold, last_failure: float, *, has_spared_callers: bool) -> str | None:
    """Say why a freeze is no pass, although callers weren't seen to fail for too long.

    ``has_spared_callers``: it was shown that requests no longer went to the frozen pod.
    """
    lasted = f"the freeze lasted {in_seconds(hold.judged_until - hold.began_at)}"
    if hold.is_too_short:
        return f"{lasted}, less than the tolerance of {hold.tolerance:g} s"
    if has_spared_callers:
        return None
    # Requests failed until the end, so they might have gone on failing beyond the limit.
    if (
        hold.judged_until - last_failure < SLACK_SECONDS
        and hold.judged_until < hold.limit + SLACK_SECONDS
    ):
        return f"{lasted}, too little beyond the tolerance of {hold.tolerance:g} s to tell"
    return "too few requests reached the frozen pod to tell"


def _check_by_endpoints(check: ServiceCheck, hold: Hold, observed: Observed) -> ServiceCheck:
    """Fail ``check`` if the Service had pods before the freeze, and none after the limit.

    Without test requests, that is all that can be seen. The endpoints never show a pass.
    """
    before = [snapshot for snapshot in observed.snapshots if snapshot.at < observed.sent]
    during = [each for each in observed.snapshots if hold.began_at <= each.at <= hold.judged_until]
    empty_times = [snapshot.at for snapshot in during if not snapshot.serving_pods]
    had_pods = all(snapshot.serving_pods for snapshot in before)
    if not had_pods or sum(at > hold.limit for at in empty_times) < MIN_FAILURES:
        return check
    seconds = round(empty_times[-1] - empty_times[0], 1)
    return replace(check, served=Served.NO, method=Method.ENDPOINTS, seconds=seconds)


def _check_on_node(check: ServiceCheck, hold: Hold, observed: Observed) -> ServiceCheck | None:
    """Judge a node-local Service by its endpoints; None if its node had a serving pod in the end.

    chaosd's requests go to another Service, and reach other nodes, which this one's callers can't.
    """
    by_endpoints = _check_by_endpoints(check, hold, observed)
    if by_endpoints.served is Served.NO:
        return by_endpoints
    during = [each for each in observed.snapshots if hold.began_at <= each.at <= hold.judged_until]
    if not during or during[-1].serving_pods:
        return None
    # The node still had no pod when the freeze ended, but not for long enough to fail.
    why = _why_unproven(hold, hold.judged_until, has_spared_callers=False)
    return check.with_why(why or "")


def _proven_request(route: Route, observed: Observed) -> Request | None:
    """Return the request for the owner's path, if its baseline shows that a probe could use it."""
    statuses = [tried.status or 0 for tried in observed.baseline]
    is_accepted = bool(statuses) and all(200 <= status < 300 for status in statuses)
    return route.request if route.method is Method.PATH and is_accepted else None


def _stays_in_service(frozen: FrozenContainer, pod: FrozenPod, request: Request | None) -> Weakness:
    """Build the weakness of a pod that stayed too long. A suggested probe may send ``request``."""
    container = frozen.container
    # What the probe's settings promise doesn't excuse the stay. It shows whether the probe is only
    # too slow, or blind to a freeze.
    seconds = pod.held if pod.left_service is None else pod.left_service
    is_blind = pod.promised is None or seconds > pod.promised + SLACK_SECONDS
    service, has_probe = frozen.serving.service, container.readiness_probe is not None
    seen = describe_stay(pod, service, container.name, has_probe=has_probe, is_blind=is_blind)
    fix = suggest_probe(
        container,
        frozen.serving.port,
        request,
        pod.tolerance,
        is_blind=is_blind,
        is_injected=frozen.is_injected,
        has_peers=frozen.has_peers,
    )
    return Weakness(STAYS_IN_SERVICE, seen, fix)
