"""The Service check's verdict on a freeze: for how long were callers sent to the frozen pod?

``samples`` takes the samples. Nothing here waits or does I/O.

The Service is tried until ``hold`` ends, even if the container restarts. A freeze's start is
accurate to about 2 seconds, and its last 2 seconds show no failures. Without a request to send, it
fails only if the Service has no pod left. Freezing a sidecar that the requests don't need passes.
"""

from collections.abc import Sequence
from itertools import pairwise

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.codes import STAYS_IN_SERVICE
from chaosd.evidence.figures import in_seconds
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
from chaosd.measure.service.check import (
    MAX_SNAPSHOT_GAP,
    MAX_TRY_GAP,
    MIN_FAILURES,
    Observed,
    baseline_problem,
    controlled_failures,
    explain_failed_controls,
    is_too_short,
    odd_answers,
    with_overload,
    without_redirects,
)
from chaosd.measure.service.containers import Container
from chaosd.measure.service.reach import with_reach_in_freeze
from chaosd.measure.service.routes import Request, Route
from chaosd.measure.service.serving import Serving
from chaosd.measure.shutdown.check import Sample
from chaosd.measure.why import Why, blame_service

SLACK = 5.0
"""Seconds on top of the tolerance. The kubelet, the EndpointSlice and kube-proxy each take a moment
after a probe has failed, and the start of a freeze is known only to a few seconds."""
_MAX_START_LAG = 5.0
"""Seconds by which the ledger may date a freeze too late."""
_REQUESTS_PER_POD = 7
"""With so many requests for each pod, the chance that all miss the frozen one is below 0.1%."""


class Hold(Struct, frozen=True):
    """When a container was frozen, on the clock of the samples, and the policy's tolerance.

    With ``restarted``, the freeze ended because the kubelet restarted the container. That is the
    workload's own defence, so what callers met until ``ended`` counts as part of the freeze.
    """

    began: float
    thawed: float
    ended: float
    tolerance: float
    restarted: bool = False

    @property
    def limit(self) -> float:
        """The time from which callers must no longer fail."""
        return self.began + self.tolerance + SLACK

    @property
    def is_too_short(self) -> bool:
        """Whether it ended before the tolerance was used up."""
        return self.ended - self.began < self.tolerance - FREEZE_ROUNDING


class Frozen(Struct, frozen=True):
    """The ``container`` that was frozen, in one of ``replicas`` pods, and how it is reached.

    ``is_serving`` is false if the Service's requests go, or may go, to another container.
    """

    container: Container
    serving: Serving
    route: Route
    replicas: int
    is_serving: bool = True
    is_injected: bool = False
    has_peers: bool = False


class _Listing(Struct, frozen=True):
    """Until when the frozen pod was seen in its Service, and when it was first seen outside."""

    until: float
    left: float | None
    is_unbroken: bool
    """Whether the endpoints were read all that time."""


def evaluate_freeze(frozen: Frozen, hold: Hold, observed: Observed) -> tuple[ServiceCheck, Shown]:
    """Return the Service check of a freeze, and what else it showed."""
    serving = frozen.serving
    if serving.service:
        check, shown = _evaluate_service(frozen, hold, observed)
        if serving.worker is None or check.served is Served.NO or frozen.route.request:
            return check, shown
    # No request and no readiness probe would show more of a worker.
    pod = FrozenPod(round(hold.thawed - hold.began, 1), hold.tolerance, restarted=hold.restarted)
    if why := _why_unproven(hold, hold.began, has_spared_callers=True):
        return ServiceCheck(why=why), Shown(worker_freeze=pod)
    return ServiceCheck(Served.NO_SERVICE, serving.service), Shown(worker_freeze=pod)


def judge_hang(container: Container, hold: Hold) -> Hang:
    """Say what the kubelet did about the frozen container of a worker."""
    if hold.restarted:
        return Hang.RESTARTED
    return Hang.UNNOTICED if container.liveness_probe else Hang.NO_PROBE


def _evaluate_service(frozen: Frozen, hold: Hold, observed: Observed) -> tuple[ServiceCheck, Shown]:
    hold = start_at_first_failure(hold, observed)
    listing = _listing(hold, observed)
    check, last_failure = _check(frozen, hold, observed, listing)
    if frozen.container.name == frozen.serving.shape.application:
        check = with_reach_in_freeze(check, observed, hold.thawed - _MAX_START_LAG)
    if check.stops_at_proxy and not check.failed:
        last_failure = None  # callers may well have failed
    pod = FrozenPod(
        held=round(hold.thawed - hold.began, 1),
        tolerance=hold.tolerance,
        callers_failed=None if last_failure is None else round(last_failure - hold.began, 1),
        left_service=None if listing.left is None else round(listing.left - hold.began, 1),
        stayed=listing.left is None and listing.is_unbroken,
        promised=promised_seconds(frozen.container.readiness_probe),
        restarted=hold.restarted,
    )
    shape = frozen.serving.shape
    is_guess = shape.is_guess and check.stops_at_proxy and frozen.container.name != shape.front
    if (is_guess or not frozen.is_serving) and check.served is not Served.NO:
        return check, Shown(freeze=pod)  # callers may not need that container
    if listing.until >= hold.limit and _is_published_unready(hold, observed):
        # Its probe worked. Such a Service is often meant for the pods to find each other.
        weaknesses = (
            (_publishes_unready(frozen),) if check.failed and check.served is Served.NO else ()
        )
        return check, Shown(weaknesses, freeze=pod)
    if listing.until >= hold.limit and (check.served is not Served.YES or check.stops_at_proxy):
        request = None if check.stops_at_proxy else _proven_request(frozen.route, observed)
        return check, Shown((_stays_in_service(frozen, pod, request),), freeze=pod)
    if listing.left is not None and listing.left <= hold.limit:
        seen = f"a frozen pod left its Service after {in_seconds(listing.left - hold.began)}"
        return check, Shown(passed={STAYS_IN_SERVICE: seen}, freeze=pod)
    return check, Shown(freeze=pod)


def start_at_first_failure(hold: Hold, observed: Observed) -> Hold:
    """A request that hung shortly before the recorded start shows that the freeze began earlier."""
    earliest = hold.began - _MAX_START_LAG
    failures = [tried.at for tried in observed.during if tried.error and tried.at >= earliest]
    return replace(hold, began=min([hold.began, *failures]))


def _listing(hold: Hold, observed: Observed) -> _Listing:
    times = [hold.began]
    left = None
    for snapshot in observed.snapshots:
        if not hold.began <= snapshot.at < hold.ended:
            continue
        if not snapshot.is_victim_listed:
            left = snapshot.at
            break
        if snapshot.at <= hold.thawed:
            times.append(snapshot.at - snapshot.took)
    end = hold.thawed if left is None else min(left, hold.thawed)
    is_unbroken = _has_no_gap([*times, end], MAX_SNAPSHOT_GAP)
    return _Listing(until=times[-1], left=left, is_unbroken=is_unbroken)


def _is_published_unready(hold: Hold, observed: Observed) -> bool:
    """Whether the pod lost its readiness in time, and its Service still listed it."""
    return any(
        snapshot.is_victim_listed and not snapshot.is_victim_ready
        for snapshot in observed.snapshots
        if hold.began <= snapshot.at <= hold.limit
    )


def _has_no_gap(times: Sequence[float], longest: float) -> bool:
    return all(later - earlier <= longest for earlier, later in pairwise(times))


def _check(
    frozen: Frozen, hold: Hold, observed: Observed, listing: _Listing
) -> tuple[ServiceCheck, float | None]:
    """Return the check, and until when callers failed if that was measured."""
    route = frozen.route
    check = ServiceCheck(service=frozen.serving.service, method=route.method, proxied=route.proxied)
    if frozen.serving.is_dedicated(frozen.replicas):
        return check.with_why(*blame_service(check.service, "is for this pod alone")), None
    if route.request is None:
        return _check_by_endpoints(check.with_why(route.why, route.cause), hold, observed), None
    if frozen.serving.local_service and (on_node := _check_on_node(check, hold, observed)):
        return on_node, None
    if why := baseline_problem(observed.baseline, route.method):
        check = replace(check.with_why(*why), was_slow=is_too_short(observed.baseline))
        return _check_by_endpoints(check, hold, observed), None

    tries = [tried for tried in observed.tries if hold.began <= tried.at <= hold.ended]
    failures = [tried.at for tried in tries if tried.error]
    counted = [at for at in controlled_failures(observed) if hold.began <= at <= hold.ended]
    is_covered = _has_no_gap([hold.began, *(tried.at for tried in tries), hold.ended], MAX_TRY_GAP)
    is_out = listing.left is not None and listing.left <= hold.limit
    late = [at for at in failures if at > hold.limit]
    has_failed = sum(at > hold.limit for at in counted) >= MIN_FAILURES
    # Once the pod is out of its Service, single lost requests are not the freeze's.
    has_strays = is_out and len(late) < MIN_FAILURES
    last = max(
        failures[: len(failures) - len(late)] if has_strays else failures, default=hold.began
    )
    check = replace(check, tries=len(tries), failed=len(failures))
    if has_failed:
        check = with_overload(check, observed)
        return replace(check, served=Served.NO, seconds=round(last - hold.began, 1)), last
    if late and not has_strays and counted[-len(late) :] != late:
        return check.with_why(*explain_failed_controls(observed)), None
    if not is_covered:
        return replace(check, why="chaosd's checks of it had gaps", was_slow=True), None
    check = replace(check, seconds=round(last - hold.began, 1))
    # The last requests to the frozen pod don't fail: they are answered after the thaw.
    clean = sum(last < tried.at < hold.ended - SLACK for tried in tries)
    has_spared_callers = has_strays or (not late and clean >= _REQUESTS_PER_POD * frozen.replicas)
    if why := _why_not_its_answers(frozen, observed.baseline, tries):
        return check.with_why(*why), last
    if unproven := _why_unproven(hold, last, has_spared_callers=has_spared_callers):
        return check.with_why(unproven), last
    return replace(check.with_why(route.why, route.cause), served=Served.YES), last


def _why_not_its_answers(
    frozen: Frozen, baseline: Sequence[Sample], tries: Sequence[Sample]
) -> Why | None:
    """Say why something else may have answered. Its own redirects hang while it is frozen."""
    if frozen.is_serving:
        baseline = without_redirects(baseline, frozen.serving)
        tries = without_redirects(tries, frozen.serving)
    return odd_answers(baseline, tries, frozen.route.method)


def _why_unproven(hold: Hold, last_failure: float, *, has_spared_callers: bool) -> str | None:
    """Say why a freeze in which callers weren't seen to fail for too long is still no survival."""
    lasted = f"the freeze lasted {in_seconds(hold.ended - hold.began)}"
    if hold.is_too_short:
        return f"{lasted}, less than the tolerance of {hold.tolerance:g} s"
    if has_spared_callers:
        return None
    if hold.ended - last_failure < SLACK and hold.ended < hold.limit + SLACK:
        return f"{lasted}, too little beyond the tolerance of {hold.tolerance:g} s to tell"
    return "too few requests reached the frozen pod to tell"


def _check_by_endpoints(check: ServiceCheck, hold: Hold, observed: Observed) -> ServiceCheck:
    """Without requests only a failure can be seen: a Service that has no pod left."""
    before = [snapshot for snapshot in observed.snapshots if snapshot.at < observed.sent]
    empty = [
        snapshot.at
        for snapshot in observed.snapshots
        if hold.began <= snapshot.at <= hold.ended and not snapshot.serving
    ]
    had_pods = all(snapshot.serving for snapshot in before)
    if not had_pods or sum(at > hold.limit for at in empty) < MIN_FAILURES:
        return check
    seconds = round(empty[-1] - empty[0], 1)
    return replace(check, served=Served.NO, method=Method.ENDPOINTS, seconds=seconds)


def _check_on_node(check: ServiceCheck, hold: Hold, observed: Observed) -> ServiceCheck | None:
    """Judge a node-local Service; None if the victim's node had a serving pod in the end.

    Requests to another Service reach other nodes, which its callers can't.
    """
    by_endpoints = _check_by_endpoints(check, hold, observed)
    if by_endpoints.served is Served.NO:
        return by_endpoints
    frozen = [each for each in observed.snapshots if hold.began <= each.at <= hold.ended]
    if not frozen or frozen[-1].serving:
        return None
    why = _why_unproven(hold, hold.ended, has_spared_callers=False)
    return check.with_why(why or "")


def _proven_request(route: Route, observed: Observed) -> Request | None:
    """The request for the owner's path, if a probe would have accepted all its answers."""
    statuses = [tried.status or 0 for tried in observed.baseline]
    is_accepted = bool(statuses) and all(200 <= status < 300 for status in statuses)
    return route.request if route.method is Method.PATH and is_accepted else None


def _publishes_unready(frozen: Frozen) -> Weakness:
    service = frozen.serving.service
    return Weakness(
        STAYS_IN_SERVICE,
        f"a frozen pod was no longer Ready, but stayed in Service {service}, which has"
        " publishNotReadyAddresses",
        f"Remove publishNotReadyAddresses from Service {service}. If the pods need it to find each"
        " other, give them a second, headless Service with it.",
    )


def _stays_in_service(frozen: Frozen, pod: FrozenPod, request: Request | None) -> Weakness:
    """Build the weakness. What the probe promises explains it, and doesn't excuse it."""
    container = frozen.container
    probe = container.readiness_probe
    seconds = pod.held if pod.left_service is None else pod.left_service
    lasting = f"{'all ' if pod.stayed else ''}{in_seconds(seconds)}"
    if probe is None:
        cause = f"container {container.name} has no readiness probe"
    elif pod.promised is None:
        cause = f"the readiness probe of container {container.name} only connects"
    elif seconds <= pod.promised + SLACK:
        cause = f"its readiness probe may take {pod.promised:g} s to notice"
    else:
        cause = f"its readiness probe should have noticed within {pod.promised:g} s"
    is_blind = pod.promised is None or seconds > pod.promised + SLACK
    return Weakness(
        STAYS_IN_SERVICE,
        f"a frozen pod stayed in Service {frozen.serving.service} for {lasting}, and {cause}",
        suggest_probe(
            container,
            frozen.serving.port,
            request,
            pod.tolerance,
            is_blind=is_blind,
            is_injected=frozen.is_injected,
            has_peers=frozen.has_peers,
        ),
    )
