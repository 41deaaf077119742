"""Measures each kill on a thread of its own, with the sampler that fits its action.

Just before a kill, the attempt calls :meth:`KillMeter.begin` with a plan of what to measure. That
starts the thread, and blocks for the *baseline*: some seconds of samples before the kill, which
show how the workload answers when nothing is wrong. The attempt then writes the kill's record (its
*intent*) to the ledger, and kills.

The thread learns of the kill only from that intent. It samples until the kill is over, reduces the
samples to a ``Shown``, and has that stored in the intent. If no kill comes, it ends and stores
nothing. A *placebo* is an intent that is measured like a kill, though nothing is killed. A *front
door* is a load balancer or ingress through which chaosd sends requests too.
"""

from collections.abc import Callable, Iterable
from contextlib import closing
from functools import partial
from threading import Event
from typing import Protocol
from weakref import WeakValueDictionary

from msgspec.structs import replace

from chaosd.actions import CheckName
from chaosd.api_client.api import Api
from chaosd.calls import Unanswered
from chaosd.evidence.completeness import awaits_outage
from chaosd.k8s.meta import NODE
from chaosd.kill.admission import MAX_LATE
from chaosd.kill.measurement_plan import MeasurementPlan
from chaosd.kill.state import MeterBusy, NamespaceBusy, NotWatching
from chaosd.ledger.changes import Change
from chaosd.ledger.ledger import Intent, Result
from chaosd.ledger.sampling import Sampling
from chaosd.ledger.shown import Moments, Shown
from chaosd.measure.changes import ChangeWatch
from chaosd.measure.client.dial import TRY_TIMEOUT, StartThread
from chaosd.measure.cut.sampler import CutSampler
from chaosd.measure.dead_node.sampler import DeadNodeSampler
from chaosd.measure.freeze.sampler import FreezeSampler
from chaosd.measure.front_door.sampler import NO_BASELINE, FrontDoorSampler, extra_baseline_seconds
from chaosd.measure.own_pod import read_why_blind
from chaosd.measure.rollout_cost import with_rollout_cost
from chaosd.measure.service.baseline import longest_baseline
from chaosd.measure.service.service_sampler import ServiceSampler
from chaosd.measure.shutdown.in_flight_samples import longest_wait
from chaosd.measure.shutdown.stop_and_start_samples import POD_TIMEOUT
from chaosd.measure.traffic.victim_errors import HitService, Process, with_due_counts

_MAX_MEASUREMENTS = 20
"""How many kills are measured at a time."""
_MAX_LINGERING_PER_NAMESPACE = 5
"""Measurements that follow a slow pod after the verdict. ``limits.concurrent`` doesn't count
those, so one tenant could otherwise fill all places."""
_CHANGE_POLL_SECONDS = 1.0
_START_TIMEOUT = 20.0
"""Real seconds for a sampler's first reads. With more, the attempt would be too late anyway."""
_BASELINE_AFTER_LATE_START = 2.0  # seconds
_NOT_STARTED = "chaosd's own check didn't start in time, so a kill would show nothing"
_DIED = "chaosd's own check ended with an error (see its log), so a kill would show nothing"
_MAX_WAIT_FOR_INTENT = MAX_LATE.total_seconds()
"""Seconds to wait for an intent after the baseline. Without one by then, no kill is coming."""


class Sampler(Protocol):
    """Takes and evaluates the samples of one kill. Its methods are listed in the order of use."""

    def begin(self, start: StartThread, due: float) -> None:
        """Read what the check needs, and begin its traffic. The kill is ``due`` on the boot clock.

        Raises Unanswered if it can't begin because a read got no answer.
        """

    def take_samples(self, *, baseline: bool) -> None:
        """Take one round of samples. With ``baseline``, the kill is still waiting."""

    @property
    def is_ready(self) -> bool:
        """Whether the kill may come. Until then, the baseline is extended."""

    @property
    def needs_baseline(self) -> bool:
        """Whether the kill should wait until it is due."""

    @property
    def baseline_error(self) -> str | None:
        """Why the kill must be called off, such as a page that already fails."""

    def follow(self, intent: Intent) -> bool:
        """Record what the intent has done so far, and return whether the sampling is done."""

    @property
    def pause(self) -> float:
        """Seconds until the next round."""

    def close(self) -> None:
        """Send no more traffic. It is called even if ``begin`` fails or no kill comes."""

    def evaluate(self, intent: Intent) -> Shown:
        """Evaluate all samples. An empty result is not stored."""

    def moments(self, intent: Intent, shown: Shown) -> dict[str, Moments]:
        """Pick the times for the kill's timeline from the samples behind ``shown``, by workload."""

    def hit_services(self, intent: Intent) -> Iterable[HitService]:
        """List the Services whose real traffic, as Prometheus counts it, may show this kill."""


type Samplers = dict[CheckName, Callable[[Api, MeasurementPlan], Sampler]]
SAMPLERS: Samplers = {
    CheckName.SERVICE: ServiceSampler,
    CheckName.FREEZE: FreezeSampler,
    CheckName.CUT: CutSampler,
    CheckName.DEAD_NODE: DeadNodeSampler,
}


class _Baseline(Event):
    """What an attempt and its sampler's thread share. It is set when the attempt may go on."""

    error: str | None = None
    """The error of a try before the kill. With one, the attempt must not kill."""
    is_complete = False
    """Whether the sampler finished the baseline before the attempt stopped waiting."""
    is_sampling = False
    """Whether the first round of samples was taken."""
    is_abandoned = False
    """Tells the thread to end, because its kill won't come."""
    has_died = False
    """Whether the thread ended with an exception."""

    def __init__(self, seconds: float, due: float) -> None:
        super().__init__()
        self.seconds = seconds
        self.due = due
        """When the baseline should be over, on the boot clock."""
        self.started = Event()
        """Set after the first round of samples, or when there will be none."""


class KillMeter:
    """Measures kills from before they are sent until their workloads are back.

    ``start`` runs something on a thread of its own. ``own_pod`` is this process's, if it has one.
    """

    def __init__(
        self,
        process: Process,
        api: Api,
        start: StartThread,
        own_pod: str = "",
        samplers: Samplers = SAMPLERS,
        *,
        start_timeout: float = _START_TIMEOUT,
    ) -> None:
        self._start_timeout = start_timeout
        self._running: dict[_Baseline, str] = {}  # the ID of the intent that each sampler is for
        self._samplers = samplers
        self._process = process
        self._own_pod = own_pod
        self._api = api
        self._start = start
        # The samplers that also check a front door, by the UID of their victim.
        self._doors: WeakValueDictionary[str, FrontDoorSampler] = WeakValueDictionary()

    def begin(self, plan: MeasurementPlan, seconds: float) -> str | None:
        """Start measuring, and block for ``seconds`` while the baseline is taken.

        Returns earlier if no traffic can be sent, and later if the first reads, a sample or the
        trial of a slow path take their time. Returns None if the kill may go ahead, and else the
        reason, as soon as that is known. Raises NotWatching if the kill couldn't be measured.
        """
        clock = self._api.clock
        baseline = _Baseline(seconds, clock.boot() + seconds)
        self._start_sampler(plan, baseline)
        longest = clock.real(max(seconds + extra_baseline_seconds(plan), longest_baseline(plan)))
        # The thread usually ends the wait. The timeout keeps a stuck one from holding up the kill.
        baseline.wait(longest + POD_TIMEOUT + TRY_TIMEOUT + longest_wait(plan, clock))
        baseline.set()
        if baseline.has_died:
            raise NotWatching(_DIED)
        if plan.front_door and plan.front_door.url and not baseline.is_complete:
            return baseline.error or NO_BASELINE  # the URL may be down already
        return baseline.error

    def _start_sampler(self, plan: MeasurementPlan, baseline: _Baseline) -> None:
        """Start a sampler's thread, and wait for its first samples. Raises NotWatching."""
        running = self._running.copy()
        for earlier, intent_id in running.items():
            # The same attempt has spared an earlier victim, whose sampler is no longer needed.
            if intent_id == plan.intent_id:
                earlier.is_abandoned = True
        namespace = plan.victim.namespace
        if (lingering := self._count_lingering(namespace)) >= _MAX_LINGERING_PER_NAMESPACE:
            raise NamespaceBusy(
                f"chaosd is still measuring {lingering} earlier kills in namespace {namespace},"
                " whose pods are slow to stop"
            )
        if len(running) >= _MAX_MEASUREMENTS:
            raise MeterBusy(f"chaosd is measuring {_MAX_MEASUREMENTS} other kills, its maximum")
        self._running[baseline] = plan.intent_id
        try:
            self._start(partial(self._measure, plan, baseline))
        except RuntimeError as error:
            self._running.pop(baseline, None)
            raise MeterBusy("chaosd could start no thread for its check") from error
        if not (baseline.started.wait(self._start_timeout) and baseline.is_sampling):
            baseline.is_abandoned = True
            raise NotWatching(_NOT_STARTED)

    def _count_lingering(self, namespace: str) -> int:
        """Count the measurements that still run for a namespace's kills that are over."""
        intents = [self._find_intent(intent_id) for intent_id in self._running.copy().values()]
        victims = [intent.victim for intent in intents if intent and intent.closed_at]
        # A node has no namespace, and counts for none.
        return sum(victim.namespace == namespace for victim in victims) if namespace else 0

    def is_sampling(self, intent: Intent) -> bool:
        """Whether this process may still store the result of the intent's check."""
        return intent.id in self._running.copy().values()

    def is_watching(self, intent: Intent) -> bool:
        """Whether a kill's front door is still being checked, so that it must keep its locks."""
        sampler = self._doors.get(intent.victim.uid)
        return sampler is not None and sampler.is_watching

    def _new_sampler(self, plan: MeasurementPlan) -> Sampler:
        """Build the plan's sampler, and tell it if a mesh makes chaosd's connections useless."""
        why = read_why_blind(self._api, self._own_pod, self._process.loaded.configuration)
        subjects = (replace(each, why_blind=why, origin=self._own_pod) for each in plan.subjects)
        plan = replace(plan, subjects=tuple(subjects))
        if plan.front_door is None:
            return self._samplers[plan.check](self._api, plan)
        sampler = self._doors[plan.victim.uid] = FrontDoorSampler(self._api, plan, plan.front_door)
        return sampler

    def _measure(self, plan: MeasurementPlan, baseline: _Baseline) -> None:
        """Take the baseline, let the attempt go on, follow the kill, and store the results."""
        try:
            watch = ChangeWatch(plan, self._api.clock)
            sampler = self._new_sampler(watch.plan)
            with closing(sampler):
                sampler.begin(self._start, baseline.due)
                intent = self._sample(sampler, watch, baseline)
            if intent is not None and (shown := sampler.evaluate(intent)) != Shown():
                shown = with_rollout_cost(shown, intent.workload, plan.subjects)
                shown = replace(shown, moments=sampler.moments(intent, shown))
                watch.catch_up(intent)
                shown = replace(shown, changes=self._find_changes(watch, intent))
                shown = replace(shown, ignored=plan.ignored)
                services = list(sampler.hit_services(intent))
                shown = with_due_counts(self._process, self._api.clock, intent, shown, services)
                self._process.showed(intent.id, shown)
                self._follow_changes(watch)
            elif intent is not None and plan.victim.kind == NODE and not intent.placebo:
                # The drain took no pod from a sampled workload. Record that as the reason.
                self._process.showed(intent.id, Shown(sampling=Sampling.NO_SUBJECT))
        except Exception as error:
            baseline.has_died = True
            # The attempt reports a first read that got no answer.
            if baseline.is_sampling or not isinstance(error, Unanswered):
                raise
        finally:
            del self._running[baseline]
            baseline.started.set()
            baseline.set()

    def _sample(self, sampler: Sampler, watch: ChangeWatch, baseline: _Baseline) -> Intent | None:
        """Take samples until the kill is over or past its deadline.

        Returns the intent if there is something to record.
        """
        clock, plan = self._api.clock, watch.plan
        intent = None
        # If the first reads have used up the baseline's time, a short one is still taken.
        until = max(baseline.due, clock.boot() + min(baseline.seconds, _BASELINE_AFTER_LATE_START))
        while not baseline.is_abandoned:
            sampler.take_samples(baseline=not baseline.is_set())
            baseline.is_sampling = True
            baseline.started.set()
            is_ready = sampler.is_ready  # first, or a try could fail between the two questions
            if not baseline.is_set() and (error := sampler.baseline_error):
                baseline.error = error
                return None
            if not (baseline.is_set() or is_ready):
                until = max(until, clock.boot())  # the sampler needs a longer baseline
            elif clock.boot() >= until or not sampler.needs_baseline:
                baseline.is_complete |= not baseline.is_set()
                baseline.set()
            was_placebo = intent is not None and intent.placebo
            intent = self._find_intent(plan.intent_id)
            if intent is None:
                # The placebo has ended, or the attempt has given up without writing an intent.
                if was_placebo or clock.boot() > until + _MAX_WAIT_FOR_INTENT:
                    return None
            elif intent.victim.uid != plan.victim.uid:
                return None  # it was spared, and another one was drawn
            elif intent.result not in (None, Result.KILLED):
                return None  # the kill was refused or failed, or its outcome is unclear
            elif sampler.follow(intent) or clock.now() > intent.recover_by:
                return intent
            else:
                watch.note_steps([intent])
                watch.poll(intent)
            Event().wait(clock.real(sampler.pause))
        return None

    def _follow_changes(self, watch: ChangeWatch) -> None:
        """Go on noting what others do to the workload, while the kill can still fail.

        It can while an outage is being timed: a failover, or one that a witness (the owner's own
        client) sees.
        """
        clock = self._api.clock
        while (intent := self._find_intent(watch.plan.intent_id)) and not intent.placebo:
            is_over = clock.now() > intent.recover_by or not awaits_outage(intent)
            if not is_over:
                watch.poll(intent)
            elif intent.witnesses or intent.shown.failover:
                watch.catch_up(intent)
            stored = intent.shown.changes
            changes = self._find_changes(watch, intent)
            if changes.keys() - stored.keys():  # only a workload's first change decides
                self._process.showed(intent.id, Shown(changes=changes | stored))
            if is_over:
                return
            Event().wait(clock.real(_CHANGE_POLL_SECONDS))

    def _find_changes(self, watch: ChangeWatch, intent: Intent) -> dict[str, tuple[Change, ...]]:
        """Return the rollouts, scale-downs and deletions that aren't chaosd's, by workload."""
        last = self._process.store.last
        watch.note_steps(last.ledger.all_intents() if last else [intent])
        return watch.changes(intent)

    def _find_intent(self, intent_id: str) -> Intent | None:
        """Find a kill or an open placebo in the ledger as it was last read. It sends nothing."""
        last = self._process.store.last
        if last is None:
            return None
        return last.ledger.find(intent_id) or last.ledger.placebos.open.get(intent_id)
