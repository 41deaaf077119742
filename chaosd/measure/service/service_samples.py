"""Take samples of one workload's Service during a kill. All times are on the boot clock."""

import math
from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from chaosd.actions import facts_of_step
from chaosd.api_client.api import Api
from chaosd.history.kinds import kind_of_failure
from chaosd.kill.measurement_plan import Subject
from chaosd.ledger.ledger import Intent, Step, StepState, Verdict
from chaosd.ledger.request_path import quotable_path
from chaosd.ledger.shown import CheckCause, Method, Moments, Served, ServiceCheck
from chaosd.measure.client.dial import TRY_TIMEOUT, Dialer, StartThread
from chaosd.measure.client.wire import SYSTEM_SOCKETS, Sockets
from chaosd.measure.moments import service_moments
from chaosd.measure.service.application_port import ApplicationPort
from chaosd.measure.service.baseline import NoisyBaseline
from chaosd.measure.service.destination import Destination
from chaosd.measure.service.failing_page import describe_failing_page, needs_more_tries
from chaosd.measure.service.kept_serving import (
    FAILOVER_SECONDS,
    IN_FLIGHT_SECONDS,
    MAX_CHECK_SECONDS,
    KillTimes,
    Observed,
    allow_for_failover,
    check_service,
    find_longest_outage,
    is_near_limit,
    is_too_short,
    list_refusals,
    why_odd_baseline,
    with_node_local_cause,
    with_ports,
)
from chaosd.measure.service.late_kubelet import ExitReport, allow_for_late_kubelet
from chaosd.measure.service.noise import separate_noise, without_lone_failures
from chaosd.measure.service.overload import as_sibling, mark_overload
from chaosd.measure.service.pod_as_written import read_pod_as_written
from chaosd.measure.service.proxy_reach import ASK_VICTIM_SECONDS, with_reach_in_crash
from chaosd.measure.service.readiness_path import Senders, is_readiness_path
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.services import Endpoint
from chaosd.measure.service.siblings import SiblingHealth
from chaosd.measure.service.traffic_choice import Request, Route
from chaosd.measure.shutdown.stop_and_start import EndpointSnapshot, Sample
from chaosd.measure.timing import pause_after, to_boot
from chaosd.measure.why import Why

SNAPSHOT_INTERVAL = 0.5
DRAIN_SNAPSHOT_INTERVAL = 1.0  # in a drain, which has many Services to read
_SNAPSHOTS_PER_RECHECK = 2
MAX_NODE_SECONDS = 600.0
"""Seconds for which a Service is tried while a drain waits for a budget, or a node is dead."""
_ENDPOINTS_LAG = 2.0
"""Seconds after the end of a drain by which the endpoints should show which pods have left."""
CALM_SECONDS = 4.0
"""Seconds without a failure after the workload is back: a pod that is Ready too early fails only
from then on."""
_NOISE_SECONDS = 30.0
"""For how much longer tries go on if the failures so far may be noise. Two in three services with
2% errors show that in a short baseline, and nearly all in this time."""


class ServiceSamples:
    """Collects the Service check's samples of one workload.

    ``node`` is the node being drained, if any. With ``connects``, the shutdown probe connects to
    its pods. A baseline with failures may last ``longest_baseline`` seconds. The constructor can
    raise CallFailed.
    """

    controls_only_connect = False
    """Whether controls test only the network, so that a pod that hangs isn't excused by them."""

    def __init__(
        self,
        api: Api,
        subject: Subject,
        node: str | None,
        start: StartThread,
        *,
        connects: bool = False,
        sockets: Sockets = SYSTEM_SOCKETS,
        longest_baseline: float = 0.0,
    ) -> None:
        self._api = api
        self._clock = api.clock
        self._node = node
        self.subject = subject
        self.sockets = sockets
        self.pod = read_pod_as_written(api, subject.workload.namespace, subject.pod)
        self.destination = destination = Destination(api, subject, self.pod, connects=connects)
        self.serving = _in_drain(destination.serving) if node else destination.serving
        self.endpoints = _pods_of(destination.endpoints)
        self.port_names = sorted({name for name, _ in destination.ports})
        self._before = frozenset(destination.pods)  # a new pod may fail because of the kill
        self._ready_before = _count_ready(self._own_endpoints)
        self.application_port = ApplicationPort(
            self.pod, self.serving, lambda: destination.may_request(self.pod.uid), sockets
        )
        self._sibling_health = SiblingHealth()
        self._exit_report = ExitReport(self.pod)
        self._dialer = self._start_dialer(start)
        self._snapshots: list[EndpointSnapshot] = []
        self._last_read = -math.inf
        self._kills: dict[str, KillTimes] = {}  # by the UID of the pod
        self._evicted: set[str] = set()
        self._ended: dict[str, float] = {}  # when a pod was first missing from the endpoints
        self._touched: set[str] = set()
        self._touched_at = math.inf
        self._began = self._clock.boot()
        self._baseline = self._begin_baseline(longest_baseline)
        self._noise_until: float | None = None
        self._staying_at: dict[str, float] = {}  # when a pod was last seen to stay on the node
        self._note_staying(self._began)
        self._crash = False
        self._hits_application = False
        self._costs_an_outage = False
        self._diverted: Why | None = None  # the destination's, unless the check was over by then
        self._recovered_at: float | None = None
        self.has_given_up = False
        """Whether a try failed before the kill."""
        self.done = False

    def _start_dialer(self, start: StartThread) -> Dialer:
        destination = self.destination
        dialer = Dialer(
            destination.route,
            self.serving.port,
            self._clock,
            start,
            lambda: destination.is_permitted,
            sockets=self.sockets,
            controls_only_connect=self.controls_only_connect,
        )
        if dialer.route.method is Method.ENDPOINTS or destination.why_diverted:
            dialer.stop()
        else:
            start(dialer.run)
        return dialer

    def _begin_baseline(self, longest: float) -> NoisyBaseline | None:
        """None unless noise is allowed for, which needs the owner's path."""
        if longest and self.route.method is Method.PATH:
            return NoisyBaseline(self._dialer, self._began + longest)
        return None

    def expect_fault_in(self, container: str) -> None:
        """Note which container will be crashed or frozen. A proxy must then fail its requests."""
        shape = self.serving.shape
        self._hits_application = shape.proxy is not None and container == shape.application

    @property
    def route(self) -> Route:
        """How its Service is tried. Behind a proxy, the first answers can change that."""
        return self._dialer.route

    @property
    def kept_request(self) -> Request | None:
        """What to send to the victim on a kept connection, if any container of it may be a proxy.

        A mesh moves its callers to other pods.
        """
        route = self.route
        if len(self.pod.containers) < 2 or self.serving.why_blind or self.has_given_up:
            return None
        return route.request

    @property
    def is_readiness_path(self) -> bool:
        """Whether its request may reach the handler of a readiness probe."""
        request = self.route.request
        return request is not None and is_readiness_path(request.path, self.pod, self.serving)

    @property
    def senders(self) -> Senders:
        """What shows whether a 503 is the application's."""
        return Senders.of(self.pod, self.serving, self.application_port.answers)

    @property
    def is_dialing(self) -> bool:
        """Whether its Service is being tried."""
        return self._dialer.is_running

    @property
    def awaits_first_try(self) -> bool:
        """Whether no try has ended yet, or no request among them. One that hangs takes seconds."""
        tries = self._dialer.tries()
        has_ended = any(tried.status or tried.error or not self.route.request for tried in tries)
        return self.is_dialing and not has_ended

    @property
    def awaits_page(self) -> bool:
        """Whether more requests must end to tell if the owner's page mostly fails."""
        if self._kills or not (self.is_dialing and self.route.method is Method.PATH):
            return False
        return self.awaits_first_try or needs_more_tries(self._dialer.tries())

    @property
    def page_error(self) -> str | None:
        """How the owner's page fails, if it mostly does."""
        tries = self._dialer.tries() if self.route.method is Method.PATH else ()
        return describe_failing_page(tries, in_mesh=bool(self.serving.why_blind))

    @property
    def has_short_baseline(self) -> bool:
        """Whether its tries work, but a kill at this moment would have too few before it."""
        now, tries = self._clock.boot(), self._dialer.tries()
        if self._kills or not (self.is_dialing and tries):
            return False
        if self._baseline and self._baseline.is_lengthened(now):
            return True
        return is_too_short(Observed([KillTimes(now, now)], tries).baseline)

    @property
    def first_error(self) -> str | None:
        """The error of the first try that has failed, unless all failures may be noise."""
        if self._baseline and not (self.has_given_up or self._baseline.is_hopeless):
            return None
        failure = self._dialer.first_failure
        return failure.error if failure else None

    @property
    def baseline_error(self) -> str | None:
        """:attr:`first_error`, with its likely cause. It may read the cluster."""
        error = self.first_error
        why = self._explain_baseline(self._dialer.tries()) if error else None
        return why.text if why else error

    def _explain_baseline(self, baseline: Sequence[Sample]) -> Why | None:
        """Name the NetworkPolicy, or the other workload, that may have made tries fail."""
        kept_out = self._why_kept_out(baseline)
        if kept_out and kept_out.cause is CheckCause.NETWORK_POLICY:
            return kept_out
        error = next((tried.error for tried in baseline if tried.error and not tried.status), None)
        failing = {uid for uid, tried in self._dialer.control_tries() if tried.error}
        suspect = self.destination.siblings.find_suspect(self.serving.port, failing)
        if error is None or suspect is None or not failing.isdisjoint(self._before):
            return kept_out
        shared = f"Service {self.serving.service} also leads to {suspect.kind} {suspect.name}"
        why = f"{shared}, and a test connection failed before the kill ({error})"
        return Why(why, CheckCause.SIBLING_FAILS)

    def _why_kept_out(self, baseline: Sequence[Sample]) -> Why | None:
        """Name the NetworkPolicy, or the suspicion, if tries before the kill got no answer."""
        if self.route.method is Method.ENDPOINTS and self._dialer.trial:
            baseline = [self._dialer.trial]
        unanswered = [tried for tried in baseline if tried.error and tried.status is None]
        has_got_through = len(unanswered) < len(baseline)
        if not unanswered or (has_got_through and not self.destination.siblings.uids):
            return None
        barrier = self.destination.barrier
        has_other_suspect = has_got_through or self.route.cause is CheckCause.MESH_REFUSES
        if barrier is None or (has_other_suspect and not barrier.is_certain):
            return None
        return barrier.explain(unanswered[0].error)

    @property
    def _own_endpoints(self) -> list[Endpoint]:
        return [each for each in self.endpoints if each.uid not in self.destination.siblings.uids]

    @property
    def why_sibling_suspect(self) -> str | None:
        """Why the failed tries may be those of another workload behind the Service."""
        if not (uids := self.destination.siblings.uids):
            return None
        direct = [(uid, tried) for uid, tried in self._dialer.control_tries() if uid in uids]
        return self._sibling_health.why_suspect(self._dialer.tries(), direct)

    @property
    def emptied(self) -> bool:
        """Whether its Service was seen without a ready endpoint."""
        return not all(snapshot.ready_pods for snapshot in self._snapshots)

    @property
    def last_kill(self) -> KillTimes | None:
        return max(self._kills.values(), key=lambda kill: kill.confirmed_at, default=None)

    def stop(self) -> None:
        """Send no more traffic."""
        self._dialer.stop()

    def give_up_if_failing(self) -> None:
        """Stop if tries have failed before the kill: later failures would prove nothing."""
        if self._baseline:
            self._baseline.update(self._clock.boot())
        is_owners = self.route.method is Method.PATH
        has_failed = self.first_error and not self.awaits_page
        if has_failed or (is_owners and list_refusals(self._dialer.tries())):
            self.has_given_up = True
            self.stop()
        elif self.route.request and self.route.method is Method.PROBE_PATH:
            self._drop_refused_request()

    def _drop_refused_request(self) -> None:
        """A refused request can't pass, and Django may mail its administrators about each one."""
        refused = list_refusals(self._dialer.tries())
        if why := why_odd_baseline(refused, self.route.method):
            self._dialer.reroute(
                self.route.without_request(why, can_connect=not self.serving.why_blind)
            )

    @property
    def _snapshot_interval(self) -> float:
        interval = DRAIN_SNAPSHOT_INTERVAL if self._node else SNAPSHOT_INTERVAL
        if self.is_dialing:
            return interval
        return max(interval, 5 * pause_after(self._clock, self.last_kill))

    @property
    def recheck_due(self) -> float:
        """When its Service and its owner's consent are to be read again."""
        return self.destination.recheck_due(_SNAPSHOTS_PER_RECHECK * self._snapshot_interval)

    def take_snapshot(self) -> EndpointSnapshot | None:
        """Read the Service's endpoints. None if it is too soon, or they can't be relied on."""
        started = self._clock.boot()
        interval = self._snapshot_interval
        if not self.serving.service or started - self._last_read < interval:
            return None
        self._last_read = started
        if not self._read_endpoints(interval):
            return None
        at = self.destination.read_at
        serves = sum(endpoint.serves for endpoint in self.endpoints if self._is_in_reach(endpoint))
        victim = [endpoint for endpoint in self.endpoints if endpoint.uid == self.pod.uid]
        snapshot = EndpointSnapshot(
            at,
            is_victim_ready=any(endpoint.ready for endpoint in victim),
            ready_pods=_count_ready(self.endpoints),
            read_seconds=at - started,
            serving_pods=serves,
            is_victim_listed=any(endpoint.gets_requests for endpoint in victim),
        )
        self._snapshots.append(snapshot)
        self._note_staying(at)
        for uid in self._evicted - {endpoint.uid for endpoint in self.endpoints}:
            self._ended.setdefault(uid, at)
        pods = self.destination.pods
        self._exit_report.note(pods.get(self.pod.uid), self.destination.checked_at)
        self._dialer.controls = {
            uid: pods[uid].status.pod_ip
            for endpoint in self.endpoints
            if endpoint.ready and (uid := endpoint.uid) in self._before and uid in pods
            if not self._is_doomed(endpoint)
        }
        self._dialer.victim = self._victim_address(at)
        self._follow_siblings()
        return snapshot

    def _is_in_reach(self, endpoint: Endpoint) -> bool:
        """Whether the callers on the victim's node can use an endpoint."""
        return self.serving.local_service is None or endpoint.node_name == self.pod.node

    def _note_staying(self, at: float) -> None:
        if self._node and not self.subject.is_only_victim:
            staying = (each for each in self._own_endpoints if not each.is_terminating)
            self._staying_at |= {each.uid: at for each in staying if self._is_drained(each)}

    def _record_departures(self, intent: Intent) -> None:
        """Count the pods that somebody else evicted during a full drain like chaosd's own.

        Each went between two snapshots.
        """
        noted = intent.node_pods.noted.get(self._name, {}) if intent.node_pods else {}
        asked = intent.unsettled.victim.uid if intent.unsettled else None
        at = self._snapshots[-1].at if self._snapshots else self._began
        tainted_at = to_boot(self._clock, intent.reserved_at)
        for uid, staying_at in self._staying_at.items():
            if staying_at < at and uid in noted and uid != asked and uid not in self._kills:
                self._kills[uid] = KillTimes(max(staying_at, min(tainted_at, at)), at)
                self._touched.add(uid)
                self._evicted.add(uid)
                self._touched_at = at

    def _may_have_missed_departure(self, intent: Intent) -> bool:
        """Whether the drain has ended since the last snapshot, which still had a pod on its node.

        Somebody else may have evicted that pod in between.
        """
        if intent.settled_at is None or self._staying_at.keys() <= self._kills.keys():
            return False
        return self._last_read < to_boot(self._clock, intent.settled_at) + _ENDPOINTS_LAG

    def _follow_siblings(self) -> None:
        siblings = self.destination.siblings
        pods = siblings.pods
        endpoints = [endpoint for endpoint in self.endpoints if endpoint.uid in siblings.uids]
        self._sibling_health.record(endpoints)
        self._dialer.siblings = {
            endpoint.uid: pods[endpoint.uid].status.pod_ip
            for endpoint in endpoints
            if endpoint.ready and endpoint.uid in pods and pods[endpoint.uid].ips
            if self._is_control(endpoint)
        }

    def _is_control(self, endpoint: Endpoint) -> bool:  # noqa: ARG002
        """Whether a sibling's pod is tried as a control."""
        return True

    def _victim_address(self, now: float) -> str | None:
        """Where to ask whether the victim's proxy answers without its application, if at all."""
        uid, kill = self.pod.uid, self.last_kill
        is_due = self._hits_application and (
            kill is None or now < kill.confirmed_at + ASK_VICTIM_SECONDS
        )
        # chaosd's own sidecar could take the request to another pod.
        if is_due and not self.subject.why_blind and self.destination.may_request(uid):
            return self.destination.pods[uid].status.pod_ip
        return None

    def _read_endpoints(self, interval: float) -> bool:
        """Read all that a snapshot needs, and return whether it can be relied on."""
        if not self.destination.read_endpoints(interval):
            return False
        self.endpoints = _pods_of(self.destination.endpoints)
        return True

    def _is_drained(self, endpoint: Endpoint) -> bool:
        if self.subject.is_only_victim:
            return endpoint.uid == self.pod.uid
        return self._node is not None and endpoint.node_name == self._node

    def _is_doomed(self, endpoint: Endpoint) -> bool:
        drained = self._is_drained(endpoint)
        return drained or endpoint.uid == self.pod.uid or endpoint.uid in self._touched

    def follow(self, intent: Intent) -> None:
        """Record what the intent has done to the workload, and set ``done`` when it is over."""
        self._stop_if_diverted()
        if self._baseline:
            self._baseline.end()
        self._costs_an_outage = kind_of_failure(intent).costs_an_outage
        for step in intent.steps:
            if step.victim.kind == "Pod" and (step.workload or intent.workload) == self._name:
                self._record_step(step)
        self._record_departures(intent)
        if intent.placebo:
            began = to_boot(self._clock, intent.reserved_at)
            self._touched_at = self._kills.setdefault("", KillTimes(began, began)).confirmed_at
        self._finish_if_over(intent, self._clock.boot())

    def _stop_if_diverted(self) -> None:
        if diverted := self.destination.why_diverted:
            self._diverted = diverted
            self.stop()

    def _finish_if_over(self, intent: Intent, now: float) -> None:
        """Stop the traffic when its time is up, and set ``done`` when the workload is back."""
        waits = intent.result is None and (self._node is None or self._has_pods_to_lose())
        held = waits and self._node and now < self._began + MAX_NODE_SECONDS
        if (
            now > min(self._touched_at, self._began + MAX_NODE_SECONDS) + MAX_CHECK_SECONDS
            and not held
        ):
            self.stop()
        if waits or intent.placebo or self._may_have_missed_departure(intent):
            return
        if self._recovered_at is None and self._kills and self._has_recovered(intent, now):
            self._recovered_at = now + CALM_SECONDS
        ended = intent.closed_at is not None and intent.verdict is not Verdict.RECOVERED
        is_pointless = self._diverted or not self._kills or not self.serving.service
        if ended or is_pointless or self._is_calm(now):
            self.done = True
            self.stop()

    @property
    def _name(self) -> str:
        return str(self.subject.workload)

    def _record_step(self, step: Step) -> None:
        uid = step.victim.uid
        if uid in self._kills:
            return
        self._touched.add(uid)
        self._crash = facts_of_step(step.action).ends_container
        self._touched_at = to_boot(self._clock, step.settled_at or step.reserved_at)
        if step.state is StepState.KILLED:
            self._kills[uid] = KillTimes(to_boot(self._clock, step.reserved_at), self._touched_at)
            if facts_of_step(step.action).is_graceful:
                self._evicted.add(uid)

    def _has_pods_to_lose(self) -> bool:
        """Whether the drain has yet to evict one of its pods."""
        on_node = (
            endpoint
            for endpoint in self.endpoints
            if self._is_drained(endpoint) and not endpoint.is_terminating
        )
        return not self._kills or any(endpoint.uid not in self._kills for endpoint in on_node)

    def _has_recovered(self, intent: Intent, now: float) -> bool:
        """Whether it has its pods again, and those that were evicted have stopped."""
        recovered = intent.verdict is Verdict.RECOVERED
        if self._crash:
            return recovered
        stopping = any(endpoint.uid in self._kills for endpoint in self.endpoints)
        if stopping and now < self._touched_at + MAX_CHECK_SECONDS:
            return False
        staying = [endpoint for endpoint in self._own_endpoints if endpoint.uid not in self._kills]
        return recovered or _count_ready(staying) >= self._ready_before

    @property
    def _has_all_pods(self) -> bool:
        """Whether as many of its pods are Ready in its Service as before the kill."""
        return _count_ready(self._own_endpoints) >= self._ready_before

    def _has_recent_failure(self, now: float) -> bool:
        return any(tried.error for tried in self._dialer.tries() if tried.at > now - CALM_SECONDS)

    def _is_calm(self, now: float) -> bool:
        if self._recovered_at is None or now < self._recovered_at:
            return False
        is_down = bool(self._snapshots) and not self._snapshots[-1].serving_pods
        if self.serving.by_role and is_down and now < self._touched_at + MAX_CHECK_SECONDS:
            return False  # its pods are back, but none has the role yet
        if not self.is_dialing:
            return True
        since = max(self._recovered_at, now - CALM_SECONDS)
        tried_since = any(tried.at >= since for tried in self._dialer.tries())
        if not tried_since or self._has_recent_failure(now):
            return False
        if self._noise_until is None:
            self._noise_until = now + _NOISE_SECONDS * self._may_have_unseen_noise()
        return now >= self._noise_until

    def _may_have_unseen_noise(self) -> bool:
        """Whether failures would cost a pass, which a short baseline may have missed by luck."""
        observed = self._baseline and not self._baseline.has_failures and self.observed()
        if not (observed and observed.noise.failed):
            return False
        has_hung = any(tried.has_hung for tried in observed.tries)
        return observed.noise.is_seen or has_hung or is_near_limit(observed)

    def finished_tries(self) -> list[Sample]:
        """List the tries that count. Once the traffic has stopped, wait for those under way."""
        if not self.is_dialing:
            self._dialer.join()
        return self._baseline.tries if self._baseline else self._dialer.tries()

    def observed(self) -> Observed | None:
        """Return all samples so far; None if the workload has lost no pod."""
        kills = sorted(self._kills.values(), key=lambda kill: kill.sent_at)
        tries = self.finished_tries()
        if not kills:
            return None
        # Later samples may be of something else than the workload.
        until = self.destination.checked_at if self._diverted else math.inf
        observed = Observed(
            kills=kills,
            tries=[tried for tried in tries if tried.at < until],
            controls=self._list_controls(kills[0].sent_at, is_noisy=False),
            snapshots=tuple(snapshot for snapshot in self._snapshots if snapshot.at <= until),
            recovered_at=self._recovered_at,
            is_crash=self._crash,
            has_given_up=self.has_given_up,
            victim_tries=self._dialer.victim_tries(),
        )
        evicted = self._evicted if self.is_readiness_path else ()
        ends = ((self._kills[uid], self._ended.get(uid, math.inf)) for uid in evicted)
        return self._without_noise(observed.with_senders(self.senders, ends))

    def _without_noise(self, observed: Observed) -> Observed:
        if self._baseline is None or self.has_given_up:
            return observed
        kill = observed.sent - IN_FLIGHT_SECONDS, observed.recovered_at or math.inf
        tries, noise, taken_out = separate_noise(
            observed.tries, kill, observed.limit.near, is_seen=self._baseline.has_failures
        )
        controls = self._list_controls(observed.sent, is_noisy=noise.is_seen)
        # The victim gets as many requests as the Service, so it may show noise that they missed.
        before = (tried for tried in observed.victim_tries if tried.at < observed.sent)
        if noise.is_seen or any(tried.may_be_noise for tried in before):
            observed = replace(observed, victim_tries=without_lone_failures(observed.victim_tries))
        return replace(observed, tries=tries, controls=controls, noise=noise, noisy_tries=taken_out)

    def _list_controls(self, sent: float, *, is_noisy: bool) -> list[Sample]:
        """List the tries of the remaining pods. Only the workload's own can be overloaded."""
        by_pod: dict[str, list[Sample]] = {}
        for uid, tried in sorted(self._dialer.control_tries(), key=lambda pair: pair[1].at):
            if uid not in self._touched:
                by_pod.setdefault(uid, []).append(tried)
        own: dict[str, list[Sample]] = {}
        others: list[Sample] = []
        for uid, of_pod in by_pod.items():
            tries = without_lone_failures(of_pod) if is_noisy else of_pod
            if uid in self.destination.siblings.uids:
                others += map(as_sibling, tries)
            # chaosd's own sidecar accepts each connection, and a drain may take a dependency too.
            elif self.subject.why_blind or self._node:
                others += tries
            else:
                own[uid] = tries
        return [*mark_overload(own, sent, self._recovered_at), *others]

    def has_slow_tail(self, observed: Observed) -> bool:
        """Whether requests were also slow before the kill, or after the workload had settled."""
        if self._dialer.timeout > TRY_TIMEOUT:
            return True
        settled = observed.recovered_at or math.inf
        hangs = (tried.at for tried in self._dialer.tries() if tried.has_hung)
        return observed.noise.is_seen and any(not observed.sent <= at < settled for at in hangs)

    def has_slow_controls(self, at: float) -> bool:
        """Whether a remaining pod timed out while a request that began ``at`` then waited."""
        controls = (tried for _, tried in self._dialer.control_tries())
        meanwhile = [tried for tried in controls if at <= tried.at <= at + TRY_TIMEOUT]
        return any(tried.is_timeout for tried in meanwhile)

    def check(self, observed: Observed) -> ServiceCheck:
        """Decide whether the workload's callers were served."""
        if not self.serving.service and not self.pod.ready:
            return ServiceCheck(why="its pod was not Ready, so no Service may have listed it")
        check = check_service(self.serving, self.route, observed, self.subject.replicas)
        if observed.is_crash and self._hits_application:
            check = with_reach_in_crash(check, observed)
        if not self._costs_an_outage:
            check = allow_for_failover(check, self.serving, observed)
            unreported_until = self._exit_report.unreported_until(observed)
            check = allow_for_late_kubelet(check, observed, unreported_until)
        check = self._with_other_causes(check, observed)
        return self._with_interruption(self._describe_service(check))

    def _describe_service(self, check: ServiceCheck) -> ServiceCheck:
        """Add the ports and, if requests were sent, their path and how many pods shared them."""
        has_requests = check.tries and check.method is not Method.CONNECTIONS
        pods = self._ready_before if has_requests else 0
        route = self.route
        request = route.request if has_requests else None
        path = quotable_path(request.path) if request and not request.grpc else None
        is_mixed = request is not None and not (route.only_requests or route.is_all_requests)
        return replace(with_ports(check, self.serving), pods=pods, path=path, is_mixed=is_mixed)

    def _with_other_causes(self, check: ServiceCheck, observed: Observed) -> ServiceCheck:
        """Name what else made tries fail: a NetworkPolicy, or another workload of the Service."""
        if check.served is Served.NO and self.serving.is_pinned:
            pinned = f"Service {check.service} selects only this pod, by its name or index"
            return check.with_why(pinned, CheckCause.PINNED)
        check = with_node_local_cause(check, self.serving, observed)
        why = None
        if check.served is not Served.NO:
            why = self._explain_baseline(observed.baseline)
        elif find_longest_outage(observed):  # none of its own pods served either
            return check
        elif check.method is not Method.ENDPOINTS and (suspicion := self.why_sibling_suspect):
            why = Why(suspicion)
        return replace(check.with_why(*why), served=Served.NOT_MEASURED) if why else check

    def _with_interruption(self, check: ServiceCheck) -> ServiceCheck:
        """Name what cut the check short. A failure that was seen before that stands."""
        if check.served is Served.NO:
            return check
        unread = self.destination.why_unread if check.served is Served.NOT_MEASURED else None
        why = self._diverted or (Why(unread) if unread else None)
        if not why:
            return check
        return replace(
            check.with_why(*why), served=Served.NOT_MEASURED, is_failover=False, was_slow=False
        )

    def moments(self, observed: Observed, check: ServiceCheck, began: float) -> Moments:
        """When the samples behind ``check`` saw what, in seconds since ``began``."""
        moments = service_moments(observed, check, began)
        if moments.over_limit is None or not self.serving.by_role:
            return moments
        # A primary that was hit by chance has longer.
        due = moments.over_limit - observed.limit.seconds + FAILOVER_SECONDS
        return replace(moments, over_limit=moments.failing_from(due))


def _in_drain(serving: Serving) -> Serving:
    """A drain takes the callers off the node too, so no Service is local to it."""
    return replace(serving, local_service=None)


def _pods_of(endpoints: Iterable[Endpoint]) -> list[Endpoint]:
    return [endpoint for endpoint in endpoints if endpoint.uid]


def _count_ready(endpoints: Iterable[Endpoint]) -> int:
    """A Service with two address families lists each pod twice."""
    return len({endpoint.uid for endpoint in endpoints if endpoint.ready})
