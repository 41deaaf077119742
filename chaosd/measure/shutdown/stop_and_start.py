"""Judges how an evicted pod stopped and its replacement started, from their samples. Pure.

During an eviction, chaosd keeps connecting to the *victim* (the evicted pod) and to its *successor*
(the new pod), and reads their Service's EndpointSlices. Those samples make a :class:`Timeline`.
When the kill is over, :func:`evaluate_shutdown` looks in it for three weaknesses:

- ``dropsConnections``: the victim stopped accepting while clients could still be sent to it
- ``readyTooEarly``: the successor was Ready before it served
- ``noReadyEndpoint``: for a while, the Service had no ready pod

Each is found, ruled out or left undecided, since a gap in the samples must neither blame nor clear
a workload. The result is a ``Shown``, which is stored with the kill. The other checks use
:class:`Sample` and :class:`EndpointSnapshot` too.
"""

import math
from collections.abc import Iterator, Sequence
from itertools import pairwise

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.next_steps import Step
from chaosd.evidence.weakness_table import DROPS_CONNECTIONS, NO_READY_ENDPOINT, READY_TOO_EARLY
from chaosd.ledger.shown import SECOND_REPLICA, Shown, Weakness
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request
from chaosd.measure.shutdown.sleep_fix import suggest_sleep

ENDPOINT_SPREAD_SECONDS = 2.0
"""Seconds that nodes and ingresses may need to learn that a pod takes no more requests. kube-proxy
alone waits up to one before it writes new rules."""
_MIN_NOTICEABLE = 1.0  # seconds: shorter than this, samples may just have missed it
_MAX_SNAPSHOT_GAP = 3.0  # seconds without a snapshot, in which a weakness may have come and gone
_MAX_START_GAP = 2.0  # the same for a new pod: it takes one round to find it, and one to try it
_CLOSE_TO_LIMIT = 0.5  # seconds by which a stop can be misdated without any gap
MISSED_STOP = "chaosd's checks had a gap while the pod stopped"
_MISSED_START = "chaosd's checks had a gap while the new pod started"


class Sample(Struct, frozen=True):
    """The outcome of one *try*: a test connection, or a test request."""

    at: float
    error: str = ""
    """Why the try counts as failed; "" if it doesn't, which needn't mean a 2xx."""
    status: int | None = None
    """The HTTP status, if there was a response."""
    is_refused: bool = False
    """Whether the peer refused the connection."""
    is_from_proxy: bool = False
    """Whether the response is a known error of a proxy, and not the application's."""
    has_mark: bool = False
    """Whether Envoy has marked the response as one that it passed on."""
    wants_slash: bool = False
    """Whether the response redirects to the same path with a slash at its end."""
    is_excused: bool = False
    """Whether the response is known to be a stopping application's 503 on its readiness path."""
    grpc_status: int | None = None
    """The gRPC error for which ``status`` stands in."""
    is_timeout: bool = False
    has_hung: bool = False
    """Whether it timed out although it had connected at once. That is not the network's doing."""
    is_overloaded: bool = False
    """Whether it went to a pod that wasn't killed, and hung there because of the kill."""
    is_request: bool = False
    """Whether a :class:`Dialer` meant to send a request, even if it got no connection."""
    is_reused: bool = False
    """Whether it was sent on a connection that had already carried a request."""

    def describe(self) -> str:
        """Say which error or status the try got instead of a 2xx."""
        if self.grpc_status is not None:
            return f"gRPC status {self.grpc_status}"
        return self.error or f"status {self.status}"

    @property
    def is_served(self) -> bool:
        """Whether it was a request, and got a 2xx."""
        return not self.error and self.status is not None and 200 <= self.status < 300

    @property
    def may_be_noise(self) -> bool:
        """Whether it failed as some requests to a healthy application do: with a 5xx, or a hang."""
        is_own_error = (self.status or 0) >= 500 and not self.is_from_proxy
        return bool(self.error) and (is_own_error or self.has_hung)

    @property
    def is_temporary_error(self) -> bool:
        """Whether the try went wrong in a way that may end by itself, unlike a login or a 404."""
        if self.status is None:
            return bool(self.error)
        return self.is_from_proxy or self.status in (408, 429) or self.status >= 500

    @property
    def is_turned_away(self) -> bool:
        """Whether the pod itself failed the try. Any other failure may be the network's."""
        return self.is_refused or self.is_overloaded or bool(self.error and self.status)


class EndpointSnapshot(Struct, frozen=True):
    """One read of a Service's endpoints."""

    at: float
    """When the response came."""
    has_victim: bool = True
    """Whether the victim is among the endpoints."""
    is_victim_ready: bool = True
    """Whether the victim takes requests."""
    ready_pods: int = 1
    """How many pods take requests."""
    is_successor_ready: bool = False
    """Whether the victim's successor takes requests."""
    read_seconds: float = 0.0
    """How many seconds the request took."""
    serving_pods: int = 1
    """Like ``ready_pods``, but with terminating pods that still pass their probe. Behind a
    node-local Service, only those on the victim's node count."""
    is_victim_listed: bool = True
    """Whether kube-proxy sends requests to the victim, whether it is Ready or not."""


class Timeline(Struct, frozen=True):
    """All samples of one eviction, in order, and what can be read from them.

    ``victim`` and ``successor`` are the tries of these two pods. For judging, :meth:`since` makes
    all times seconds since the eviction was confirmed. ``sent`` is when chaosd sent it, so it took
    effect between then and 0. A span is measured from sample to sample, so the real one may be
    longer, but never shorter.
    """

    victim: Sequence[Sample] = ()
    successor: Sequence[Sample] = ()
    snapshots: Sequence[EndpointSnapshot] = ()
    sent: float = 0.0

    def since(self, killed_at: float) -> Timeline:
        """Shift all times so that ``killed_at`` becomes 0."""
        return Timeline(
            [replace(sample, at=sample.at - killed_at) for sample in self.victim],
            [replace(sample, at=sample.at - killed_at) for sample in self.successor],
            [replace(sample, at=sample.at - killed_at) for sample in self.snapshots],
            self.sent - killed_at,
        )

    @property
    def baseline_error(self) -> str:
        """The error of the first connection, or of one before the kill; "" if none failed.

        After such an error, later failures prove nothing.
        """
        before = [*self.victim[:1], *(tried for tried in self.victim if tried.at < self.sent)]
        return next((tried.error for tried in before if tried.error), "")

    @property
    def refused_at(self) -> float | None:
        """When the victim stopped accepting connections. It takes two failures in a row."""
        pairs = pairwise(self.victim)
        return next((first.at for first, second in pairs if first.error and second.error), None)

    @property
    def successor_ready_at(self) -> float | None:
        """When the successor was first seen as a ready endpoint; None if it never was."""
        return next(
            (snapshot.at for snapshot in self.snapshots if snapshot.is_successor_ready), None
        )

    @property
    def has_successor_served(self) -> bool:
        """Whether any try of the successor has succeeded."""
        return any(not tried.error for tried in self.successor)

    def seconds_ready_too_early(self, *, turned_away: bool = False) -> float:
        """For how long tries failed after the successor was Ready.

        With ``turned_away``, count only the tries that the pod itself rejected.
        """
        ready = self.successor_ready_at
        failures = [tried for tried in self.successor if tried.error]
        if turned_away:
            failures = [tried for tried in failures if tried.is_turned_away]
        return 0.0 if ready is None or not failures else failures[-1].at - ready

    @property
    def has_no_gaps(self) -> bool:
        """Whether no snapshots are missing since the kill. Later ones are rarer on purpose."""
        pairs = pairwise([self.sent, *(snapshot.at for snapshot in self.snapshots)])
        return all(
            later - earlier <= _MAX_SNAPSHOT_GAP + later / 10
            for earlier, later in pairs
            if later > 0
        )

    @property
    def last_accepted_at(self) -> float:
        """When the victim last accepted a connection."""
        return max((tried.at for tried in self.victim if not tried.error), default=-math.inf)

    @property
    def has_stopped_too_soon(self) -> bool:
        """Whether the victim was seen to stop while callers could still be sent to it."""
        stopped = self.refused_at
        return stopped is not None and stopped < self.listed_until + ENDPOINT_SPREAD_SECONDS

    @property
    def routed_until(self) -> float:
        """Until when a new connection to its Service could be sent to the victim."""
        return max(self.listed_until, 0.0) + ENDPOINT_SPREAD_SECONDS

    @property
    def has_missed_stop(self) -> bool:
        """Whether the victim may have stopped much too soon, unseen or at an unknown time."""
        is_close = self.last_accepted_at > self.routed_until - _CLOSE_TO_LIMIT
        return not (self.has_stopped_too_soon or is_close)

    @property
    def has_missed_start(self) -> bool:
        """Whether the successor may have been Ready for a while in which it wasn't tried."""
        if (ready := self.successor_ready_at) is None:
            return False
        if not self.has_successor_served:
            return not any(tried.at >= ready for tried in self.successor)
        served = next(tried.at for tried in self.successor if not tried.error)
        # The gap lasts from the last sign that it was unready or failing until its first success.
        unready = (read.at - read.read_seconds for read in self.snapshots if read.at < ready)
        failed = (tried.at for tried in self.successor if tried.at < served)
        gap_seconds = served - max([self.sent, *unready, *failed])
        # Later samples are rarer on purpose.
        return gap_seconds > _MAX_START_GAP + max(ready, 0) / 10

    @property
    def has_begun_late(self) -> bool:
        """Whether the first try was refused only after the kill, which may be why."""
        return any(tried.is_refused and tried.at >= self.sent for tried in self.victim[:1])

    @property
    def listed_until(self) -> float:
        """Until when the victim was surely a ready endpoint of its Service."""
        # A read may show the state from when it was sent.
        listed = [read.at - read.read_seconds for read in self.snapshots if read.is_victim_ready]
        return max([self.sent, *listed])

    @property
    def longest_outage_seconds(self) -> float:
        """The longest time, in seconds, in which no pod took requests."""
        longest = 0.0
        outage_start = None
        for snapshot in self.snapshots:
            if snapshot.ready_pods:
                outage_start = None
                continue
            if outage_start is None:
                outage_start = snapshot.at
            longest = max(longest, snapshot.at - snapshot.read_seconds - outage_start)
        return longest


_AFTER = "after it was told to stop"
type _RuledOut = tuple[str, str]
"""The code of a weakness that isn't there, and what was seen instead."""


class Undecided(Struct, frozen=True):
    """A weakness that was looked for, and neither found nor ruled out."""

    code: str
    why: str


type Result = Weakness | _RuledOut | Undecided
"""What a check says about one weakness: it was found, ruled out, or neither."""


def evaluate_shutdown(
    serving: Serving,
    timeline: Timeline,
    replicas: int,
    grace: float | None = None,
    request: Request | None = None,
) -> Shown:
    """Find the weaknesses that an eviction's timeline shows, and those that it rules out.

    ``serving`` is the Service and port that were measured, and ``replicas`` the workload's size.
    ``grace`` is the kill's grace period, unless it used the pod's own. ``request`` is what the
    successor was sent, if it got more than connections.
    """
    if not serving.service:
        return Shown()
    # "Blind" is why connections to the pods prove nothing. The EndpointSlices count even then.
    blind = serving.why_blind or (MISSED_STOP if timeline.has_begun_late else "")
    if not blind and (error := timeline.baseline_error):
        blind = (
            f"port {serving.port} didn't accept any before the kill ({error}), perhaps because of a"
            " NetworkPolicy"
        )
    results: list[Result] = []
    if not blind:
        # A pod that got less time to stop than in a deploy isn't judged by how it stopped.
        if not serving.is_cut_short(grace):
            results.append(_check_stop(serving, timeline))
        if timeline.successor_ready_at is not None:
            results.append(_check_start(timeline, timeline.successor_ready_at, request))
    results += _check_endpoints(serving, timeline, replicas)
    shown = with_results(Shown(blind=blind), results)
    # Without a probe that sends requests, a pod may accept connections and still answer with
    # errors.
    if serving.why_unprobed and request is None and READY_TOO_EARLY in shown.passed:
        step = "add a gRPC readiness probe" if serving.lacks_http else Step.ADD_PATH.text()
        why = (
            f"its new pod accepted connections, but may have answered with errors at first,"
            f" because {serving.why_unprobed}. To measure that, {step}"
        )
        return with_results(shown, [Undecided(READY_TOO_EARLY, why)])
    return shown


def with_results(shown: Shown, results: Sequence[Result]) -> Shown:
    """Add results to ``shown``. Each replaces an earlier pass or doubt about the same weakness."""
    weaknesses = tuple(result for result in results if isinstance(result, Weakness))
    passed: dict[str, str] = dict(result for result in results if isinstance(result, tuple))
    unknown = {result.code: result.why for result in results if isinstance(result, Undecided)}
    codes = {*passed, *unknown, *(weakness.code for weakness in weaknesses)}
    return replace(
        shown,
        weaknesses=weaknesses + shown.weaknesses,
        passed={code: seen for code, seen in shown.passed.items() if code not in codes} | passed,
        unknown={code: why for code, why in shown.unknown.items() if code not in codes} | unknown,
    )


def describe_gap(serving: Serving, timeline: Timeline, grace: float | None = None) -> str | None:
    """Say where missing samples could hide a pod that fails its callers; None if nowhere."""
    if not serving.service or serving.why_blind:
        return None
    if timeline.baseline_error:
        # A pod that couldn't be reached before the kill has no samples to miss.
        return MISSED_STOP if timeline.has_begun_late else None
    if timeline.has_missed_stop and not serving.is_cut_short(grace):
        return MISSED_STOP
    return _MISSED_START if timeline.has_missed_start else None


def _check_stop(serving: Serving, timeline: Timeline) -> Result:
    """Check whether the victim stopped accepting connections too soon."""
    stopped = timeline.refused_at
    if stopped is not None and timeline.has_stopped_too_soon:
        seen = f"a pod stopped accepting connections {describe_delay(stopped)}"
        return describe_dropped_connections(serving, seen)
    seen = f"it accepted connections for {timeline.last_accepted_at:.1f} s {_AFTER}"
    # It accepted connections until no client was sent to it any more.
    if timeline.last_accepted_at >= timeline.routed_until:
        return DROPS_CONNECTIONS, seen
    if timeline.has_missed_stop:
        return Undecided(DROPS_CONNECTIONS, MISSED_STOP)
    return Undecided(DROPS_CONNECTIONS, f"{seen}, which is too close to the limit to tell")


def describe_delay(seconds: float) -> str:
    """Say how soon after its eviction a pod did something."""
    return f"{seconds:.1f} s {_AFTER}" if seconds >= 0.05 else "as soon as it was told to stop"


def describe_dropped_connections(serving: Serving, observation: str) -> Weakness:
    """Build the weakness of a pod that stops serving too soon, with its suggested fix."""
    seen = f"{observation}, so requests can fail at each deploy"
    return Weakness(DROPS_CONNECTIONS, seen, suggest_sleep(serving))


def _check_start(timeline: Timeline, ready_at: float, request: Request | None) -> Result:
    """Check whether the successor accepted connections, or the ``request``, once it was Ready."""
    tries = timeline.successor
    # A request for the path that the owner named hung: the pod was Ready before it was warm.
    if request and request.strict and any(tried.has_hung for tried in tries):
        served_at = next((tried.at for tried in tries if not tried.error), None)
        lasting = "" if served_at is None else f" for its first {served_at - ready_at:.0f} s"
        return Weakness(READY_TOO_EARLY, f"a new pod was Ready, but requests to it hung{lasting}")
    if not timeline.has_successor_served:
        return Undecided(READY_TOO_EARLY, "its new pod was not seen to serve")
    serves = "answered without an error" if request else "accepted connections"
    # Only a refusal, an error status or an overload comes from the pod itself. Other failures
    # don't count, because the network may need a while to reach a new pod.
    if (early := timeline.seconds_ready_too_early(turned_away=True)) >= _MIN_NOTICEABLE:
        # Its fix depends on the pod, and is added later.
        return Weakness(READY_TOO_EARLY, f"a new pod was Ready {early:.0f} s before it {serves}")
    if timeline.seconds_ready_too_early() >= _MIN_NOTICEABLE:
        return Undecided(READY_TOO_EARLY, "chaosd could not reach its new pod at first")
    if timeline.has_missed_start or not timeline.has_no_gaps:
        return Undecided(READY_TOO_EARLY, "chaosd's checks of its new pod had gaps")
    return READY_TOO_EARLY, f"its new pod {serves} once it was Ready"


def _check_endpoints(serving: Serving, timeline: Timeline, replicas: int) -> Iterator[Result]:
    """Check whether the Service always had a pod to send requests to."""
    if serving.is_only_pod and replicas > 1:
        return  # a Service for this pod alone, as each member of a database may have one
    outage_seconds = timeline.longest_outage_seconds
    if outage_seconds >= _MIN_NOTICEABLE:
        message = f"no pod of Service {serving.service} was ready for {outage_seconds:.0f} s"
        yield Weakness(NO_READY_ENDPOINT, message, SECOND_REPLICA if replicas == 1 else "")
    elif not timeline.has_no_gaps:
        yield Undecided(NO_READY_ENDPOINT, "its endpoints could not always be read")
    elif replicas > 1 and timeline.successor_ready_at is not None:
        yield NO_READY_ENDPOINT, "its Service always had a ready pod"
