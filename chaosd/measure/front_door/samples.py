"""Take samples at one front door, on a thread of their own. Times are on the boot clock.

Listing the routes of a cluster can take seconds, which must not cost the Service check a sample.
"""

from collections.abc import Iterable, Mapping
from threading import Event

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.calls import CallFailed
from chaosd.k8s.pods import Pod
from chaosd.kill.measurement_plan import DoorPlan, Subject
from chaosd.ledger.shown import DoorCause, DoorResult, Method
from chaosd.measure.client.dial import Dialer, Start
from chaosd.measure.front_door.advice import Evicted
from chaosd.measure.front_door.caller import Caller, failed_beforehand
from chaosd.measure.front_door.check import Clues, Observed, count_tries, find_clues, judge_tries
from chaosd.measure.front_door.door import NotChecked
from chaosd.measure.front_door.entrances import INTERVAL, Entrance, GivenUrl, ListedRoute
from chaosd.measure.front_door.search import Search
from chaosd.measure.service.destination import Destination, describe_read_failure
from chaosd.measure.service.readiness_path import is_readiness_path
from chaosd.measure.service.templates import read_patchable, read_pod_as_written
from chaosd.measure.shutdown.check import Sample

_MIN_BASELINE = 10
TOO_SLOW = "too few requests were answered before the kill"


class DoorSamples:
    """One thread calls ``run``. Another sets ``sent``, and calls the rest."""

    def __init__(self, api: Api, plan: DoorPlan, subject: Subject) -> None:
        self._api = api
        self._plan = plan
        self._subject = subject
        self.sent: float | None = None
        """When the eviction was sent, once it is known to have worked."""
        self.evicted: Evicted | None = None
        self.is_done = False
        self._result: DoorResult | None = DoorResult(is_url=plan.url is not None)
        self._unchecked: NotChecked | None = None
        self._caller: Caller | None = None
        self._dialer: Dialer | None = None
        self._ended: float | None = None
        self._joined: float | None = None
        self._is_readiness_path = False
        self._staying: frozenset[str] = frozenset()  # the other pods that were seen Ready
        self._before: frozenset[str] = frozenset()  # the pods before the kill
        self._stopped = Event()

    def run(self, start: Start) -> None:
        """Find the door, and call it until the check is over."""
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
        try:
            if self._dialer:
                self._dialer.join()
            caller = self._caller
            if caller and caller.ended_by and caller.ended_by.cause is DoorCause.REFUSED:
                self._plan.note_refusal(caller.door.host)
        finally:
            self.is_done = True

    def stop(self) -> None:
        """Send no more requests."""
        self._stopped.set()
        if self._dialer:
            self._dialer.stop()

    def _sample(self, start: Start) -> None:
        api, plan, subject = self._api, self._plan, self._subject
        pod = read_pod_as_written(api, subject.workload.namespace, subject.pod)
        destination = Destination(api, subject, pod, connects=False)
        entrance: Entrance
        if plan.listed:
            search = Search(api, plan, subject, pod, destination)
            entrance = ListedRoute(search, plan.listed, destination, api.clock)
        else:
            entrance = GivenUrl(plan.url or "", subject)
        if (entry := entrance.find()) is None:
            self._result = None
            return
        self._result = DoorResult(entry.door.route, other=entry.other, is_url=plan.url is not None)
        if plan.url is not None and pod.is_health_check(entry.door.path, is_url=True):
            self._result = replace(self._result, is_health_check=True)
        self.evicted = Evicted(pod, destination.serving, read_patchable(api, pod))
        self._is_readiness_path = is_readiness_path(
            entry.door.path, pod, destination.serving, is_url=plan.url is not None
        )
        self._before = frozenset(entrance.refresh())
        if self._stopped.is_set() or not entrance.is_permitted():
            return
        self._caller = Caller(entry.door)
        self._caller.connect(entrance.may_connect)
        route = replace(destination.route, method=Method.PATH)
        port = destination.serving.port
        self._dialer = Dialer(
            route, port, api.clock, start, entrance.is_permitted, send=self._caller.send
        )
        start(self._dialer.run)
        self._follow(entrance, self._dialer, pod.uid)

    def _follow(self, entrance: Entrance, dialer: Dialer, victim: str) -> None:
        clock = self._api.clock
        while not self._stopped.is_set():
            if why := self._plan.why_stopped():
                raise NotChecked(why, DoorCause.INCONCLUSIVE)
            pods = entrance.refresh()
            self._note_pods(pods, victim)
            others = filter(entrance.may_control, self._staying)
            dialer.controls = {uid: pods[uid].status.pod_ip for uid in others}
            if self._caller and self._caller.ended_by:
                return
            if (sent := self.sent) is not None:
                is_over = self._observed(sent).is_over(clock.boot() - sent)
                if is_over or self.why_unchecked(sent):
                    return
            self._stopped.wait(clock.real(INTERVAL))

    def _note_pods(self, pods: Mapping[str, Pod], victim: str) -> None:
        if self._ended is None and victim not in pods:
            self._ended = self._api.clock.boot()
        ready = frozenset(uid for uid, pod in pods.items() if pod.ready and not pod.deleting)
        if not self._staying <= ready:  # its failures would pass for the victim's
            raise NotChecked("another of its pods stopped during the check", DoorCause.INCONCLUSIVE)
        self._staying = ready - {victim}
        if self._joined is None and ready - self._before:
            self._joined = self._api.clock.boot()

    def _tries(self) -> list[Sample]:
        return self._dialer.tries() if self._dialer else []

    @property
    def has_baseline(self) -> bool:
        """Whether the kill has nothing to wait for."""
        return self.is_done or len(self._tries()) >= _MIN_BASELINE

    def why_unchecked(self, sent: float) -> NotChecked | None:
        """Why the requests can't decide anything about a kill at that time."""
        if ended_by := (self._caller and self._caller.ended_by) or self._unchecked:
            return ended_by
        before = [tried for tried in self._tries() if tried.at < sent]
        if self._caller and (failed := next((each for each in before if each.error), None)):
            return failed_beforehand(self._caller.door.route, failed)
        return NotChecked(TOO_SLOW, DoorCause.INCONCLUSIVE) if len(before) < _MIN_BASELINE else None

    def _observed(self, sent: float) -> Observed:
        def since_kill(tries: Iterable[Sample]) -> list[Sample]:
            return [replace(tried, at=tried.at - sent) for tried in tries if tried.at >= sent]

        controls = self._dialer.control_tries() if self._dialer else ()
        return Observed(
            pods=self._subject.replicas,
            tries=since_kill(self._tries()),
            controls=since_kill(tried for _, tried in controls),
            slept=self.evicted.slept if self.evicted else 0.0,
            ended=None if self._ended is None else self._ended - sent,
            joined=None if self._joined is None else self._joined - sent,
            is_readiness_path=self._is_readiness_path,
        )

    def clues(self, sent: float) -> Clues:
        """A check that was cut short has none."""
        return Clues() if self.why_unchecked(sent) else find_clues(self._observed(sent))

    def evaluate(self, sent: float) -> DoorResult | None:
        """None if the workload seems to have no load balancer."""
        if (result := self._result) is None:
            return None
        if self._dialer:
            self._dialer.join()
        observed = self._observed(sent)
        if self._caller and observed.tries:
            slow = sum(at >= sent for at in self._caller.slow)
            result = count_tries(replace(result, slow=slow), observed)
        if unchecked := self.why_unchecked(sent):
            return replace(result, why=unchecked.why, cause=unchecked.cause)
        return judge_tries(result, observed)
