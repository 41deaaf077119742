"""Sends test requests through a workload's load balancer, its *front door*, during one eviction.

:meth:`DoorSamples.run` finds the door, and calls it from before the eviction until the *victim*
(the evicted pod) has ended and nothing fails any more. The requests before the eviction are the
*baseline*: if one fails, or there are too few, later failures prove nothing. Every second it also
rereads the pods, to see when the victim ends and its replacement is Ready. Afterwards,
:meth:`DoorSamples.evaluate` has the requests judged, for the kill's result.

All this has a thread of its own: listing a cluster's routes can take seconds, which must not cost
the direct test of the Service a sample. Times are seconds on the boot clock, which never jumps.
"""

from collections.abc import Iterable, Mapping
from threading import Event

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.calls import CallFailed
from chaosd.k8s.pods import Pod
from chaosd.kill.measurement_plan import DoorPlan, Subject
from chaosd.ledger.shown import DoorCause, DoorResult, Method
from chaosd.measure.client.dial import Dialer, StartThread
from chaosd.measure.front_door.advice import Evicted
from chaosd.measure.front_door.caller import Caller, explain_baseline_failure
from chaosd.measure.front_door.door import NotChecked
from chaosd.measure.front_door.entrances import REFRESH_SECONDS, Entrance, GivenUrl, ListedRoute
from chaosd.measure.front_door.lag import Clues, Observed, count_tries, find_clues, judge_tries
from chaosd.measure.front_door.listing import read_rewritten_paths
from chaosd.measure.front_door.search import Search
from chaosd.measure.service.destination import Destination, describe_read_failure
from chaosd.measure.service.pod_as_written import read_patchable, read_pod_as_written
from chaosd.measure.service.readiness_path import is_readiness_path
from chaosd.measure.shutdown.stop_and_start import Sample

_MIN_BASELINE_TRIES = 10


class DoorSamples:
    """The requests to one front door.

    One thread calls ``run``. The kill's sampler sets ``evicted_at``, and calls the other methods.
    """

    def __init__(self, api: Api, plan: DoorPlan, subject: Subject) -> None:
        self._api = api
        self._plan = plan
        self._subject = subject
        self.evicted_at: float | None = None
        """When the eviction was sent, once it is known to have worked."""
        self.evicted: Evicted | None = None
        self.is_done = False
        # Has only what is known about the door. None if the workload has no load balancer.
        self._result: DoorResult | None = DoorResult(is_url=plan.url is not None)
        self._unchecked: NotChecked | None = None
        self._caller: Caller | None = None
        self._dialer: Dialer | None = None
        self._victim_ended_at: float | None = None
        self._successor_ready_at: float | None = None
        self._successor_unready_at = api.clock.boot()  # when a read last began that didn't show it
        self._is_readiness_path = False
        self._staying_uids: frozenset[str] = frozenset()  # the other pods that were seen Ready
        self._uids_before_kill: frozenset[str] = frozenset()
        self._stopped = Event()

    def run(self, start: StartThread) -> None:
        """Find the door, and call it until the test is over. ``start`` starts a thread."""
        try:
            self._sample(start)
        except NotChecked as unchecked:
            self._unchecked = unchecked
        except CallFailed as error:
            self._unchecked = NotChecked(describe_read_failure("find its Service", error))
        finally:
            self.stop()
            self._wind_up()

    def _wind_up(self) -> None:
        """Wait for the requests in flight, and mark the test as done."""
        try:
            if self._dialer:
                self._dialer.join()
            caller = self._caller
            # A host that answered 403 or 429 gets no requests for a week.
            if caller and caller.stop_reason and caller.stop_reason.cause is DoorCause.REFUSED:
                self._plan.note_refusal(caller.door.host)
        finally:
            self.is_done = True

    def stop(self) -> None:
        """Send no more requests."""
        self._stopped.set()
        if self._dialer:
            self._dialer.stop()

    def _sample(self, start: StartThread) -> None:
        """Find the door, start the requests, and follow the pods. Raises NotChecked, CallFailed."""
        api, plan, subject = self._api, self._plan, self._subject
        pod = read_pod_as_written(api, subject.workload.namespace, subject.pod)
        # The Service that chaosd also tests directly, with its pods and their owner's consent.
        destination = Destination(api, subject, pod, connects=False)
        entrance: Entrance
        # The daemon searches among the balancers that its configuration lists. `chaosd try` gets a
        # URL from its user.
        if plan.listed:
            search = Search(api, plan, subject, pod, destination)
            entrance = ListedRoute(search, plan.listed, destination, api.clock)
        else:
            entrance = GivenUrl(plan.url or "", subject)
        if (found := entrance.find()) is None:
            self._result = None
            return
        door, is_url = found.door, plan.url is not None
        self._result = DoorResult(door.route, other=found.other_balancer, is_url=is_url)
        serving, paths = destination.serving, {door.path}
        # The daemon calls no route that rewrites, but a person's URL may lead through one.
        if is_url and serving.service:
            paths |= read_rewritten_paths(api, pod.namespace, serving.service, door.path)
        if is_url and any(pod.is_health_check(path, is_url=True) for path in paths):
            self._result = replace(self._result, is_health_check=True)
        self.evicted = Evicted(pod, serving, read_patchable(api, pod))
        self._is_readiness_path = any(
            is_readiness_path(path, pod, serving, is_url=is_url) for path in paths
        )
        self._uids_before_kill = frozenset(entrance.refresh())
        # The search can take seconds, in which the kill or the consent may have ended.
        if self._stopped.is_set() or not entrance.is_permitted():
            return
        self._caller = Caller(door)
        self._caller.connect(entrance.may_connect)
        # The dialer paces the requests. It sends those for the door through the caller, and uses
        # this route for the controls: tries that go straight to the pods that stay.
        route = replace(destination.route, method=Method.PATH)
        self._dialer = Dialer(
            route, serving.port, api.clock, start, entrance.is_permitted, send=self._caller.send
        )
        start(self._dialer.run)
        self._follow(entrance, self._dialer, pod.uid)

    def _follow(self, entrance: Entrance, dialer: Dialer, victim: str) -> None:
        """Reread the route and the pods every second, until the requests should end."""
        clock = self._api.clock
        while not self._stopped.is_set():
            if why := self._plan.why_stopped():
                raise NotChecked(why, DoorCause.INCONCLUSIVE)
            read_at = clock.boot()
            pods = entrance.refresh()
            self._note_pods(pods, victim)
            if self._successor_ready_at is None:
                self._successor_unready_at = read_at
            others = filter(entrance.may_call_pod, self._staying_uids)
            dialer.controls = {uid: pods[uid].status.pod_ip for uid in others}
            if self._caller and self._caller.stop_reason:
                return
            if (evicted_at := self.evicted_at) is not None:
                is_over = self._observe_since(evicted_at).is_over(clock.boot() - evicted_at)
                if is_over or self.why_unchecked(evicted_at):
                    return
            self._stopped.wait(clock.real(REFRESH_SECONDS))

    def _note_pods(self, pods: Mapping[str, Pod], victim: str) -> None:
        """Note when the victim has ended, and when a new pod is Ready. Pods are named by UID."""
        if self._victim_ended_at is None and victim not in pods:
            self._victim_ended_at = self._api.clock.boot()
        ready = frozenset(uid for uid, pod in pods.items() if pod.ready and not pod.deleting)
        if not self._staying_uids <= ready:  # its failures would pass for the victim's
            raise NotChecked("another of its pods stopped during the check", DoorCause.INCONCLUSIVE)
        self._staying_uids = ready - {victim}
        if self._successor_ready_at is None and ready - self._uids_before_kill:
            self._successor_ready_at = self._api.clock.boot()

    def _tries(self) -> list[Sample]:
        return self._dialer.tries() if self._dialer else []

    @property
    def has_baseline(self) -> bool:
        """Whether the kill needn't wait: enough requests have ended, or no more will be sent."""
        return self.is_done or len(self._tries()) >= _MIN_BASELINE_TRIES

    def why_unchecked(self, evicted_at: float) -> NotChecked | None:
        """Say why the requests can't show anything about an eviction at that time."""
        if self._caller and self._caller.stop_reason:
            return self._caller.stop_reason
        if self._unchecked:
            return self._unchecked
        baseline = [tried for tried in self._tries() if tried.at < evicted_at]
        failures = [tried for tried in baseline if tried.error]
        if self._caller and failures:
            return explain_baseline_failure(self._caller.door.route, failures[0])
        if len(baseline) < _MIN_BASELINE_TRIES:
            why = "too few requests were answered before the kill"
            return NotChecked(why, DoorCause.INCONCLUSIVE)
        return None

    def _observe_since(self, kill_at: float) -> Observed:
        """Return what was seen since the eviction, with times counted from it."""

        def since_kill(tries: Iterable[Sample]) -> list[Sample]:
            return [replace(tried, at=tried.at - kill_at) for tried in tries if tried.at >= kill_at]

        controls = self._dialer.control_tries() if self._dialer else ()
        ended_at, ready_at = self._victim_ended_at, self._successor_ready_at
        return Observed(
            pods=self._subject.replicas,
            tries=since_kill(self._tries()),
            controls=since_kill(tried for _, tried in controls),
            sleep_seconds=self.evicted.hook_sleep_seconds if self.evicted else 0.0,
            ended_at=None if ended_at is None else ended_at - kill_at,
            successor_ready_at=None if ready_at is None else ready_at - kill_at,
            successor_seen_within=0.0
            if ready_at is None
            else ready_at - self._successor_unready_at,
            is_readiness_path=self._is_readiness_path,
        )

    def find_clues(self, evicted_at: float) -> Clues:
        """Return which pod the failures point at. A test that was cut short gives no clues."""
        if self.why_unchecked(evicted_at):
            return Clues()
        return find_clues(self._observe_since(evicted_at))

    def evaluate(self, evicted_at: float) -> DoorResult | None:
        """Return the result at the door; None if the workload seems to have no load balancer."""
        if (result := self._result) is None:
            return None
        if self._dialer:
            self._dialer.join()
        observed = self._observe_since(evicted_at)
        # The figures are reported even if they can't be judged.
        if self._caller and observed.tries:
            slow = sum(at >= evicted_at for at in self._caller.slow_request_times)
            result = count_tries(replace(result, slow=slow), observed)
        if unchecked := self.why_unchecked(evicted_at):
            return replace(result, why=unchecked.why, cause=unchecked.cause)
        return judge_tries(result, observed)
