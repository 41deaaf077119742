"""Lets chaosd measure, store, judge and report a case. Only this module calls chaosd.

The real samplers and clients run. The API server, the sockets and the clock are simulated.
"""

from collections.abc import Callable
from functools import cache, lru_cache, partial
from types import SimpleNamespace
from typing import Any, NamedTuple
from urllib.parse import parse_qsl

from msgspec import convert, json
from msgspec.structs import replace

from chaosd.actions import facts_of_policy
from chaosd.api_client.api import Api
from chaosd.api_client.clock import ServerClock
from chaosd.api_client.cluster import ClusterClient
from chaosd.cli.verdict import judge_answer
from chaosd.config.model import Configuration, Prometheus
from chaosd.evidence.assessment import assess
from chaosd.evidence.selection.known_failures import KnownFailures
from chaosd.evidence.selection.past_kills import PastKills, summarize_kill
from chaosd.evidence.selection.prerequisites import unearned_reasons
from chaosd.evidence.wording.history_answer import judge_kill
from chaosd.http import Reply
from chaosd.k8s.default_container import name_default_container
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.kill.measurement_plan import (
    BASELINE,
    MeasurementPlan,
    follows_shutdown,
    measured_subject,
)
from chaosd.ledger.action_state import Freeze, Thaw
from chaosd.ledger.bounds import bound_ledger
from chaosd.ledger.ledger import Intent, Ledger, StepAction, Victim
from chaosd.ledger.rules import note_shown
from chaosd.ledger.shown import DoorResult, Shown
from chaosd.ledger.store import decode, encode
from chaosd.ledger.traffic import AFTER, AwaitedService, Counted
from chaosd.ledger.witnessed import Baseline, Counters
from chaosd.loading.load import load_text
from chaosd.measure.callers.watch import CallerWatch
from chaosd.measure.client.dial import Dialer
from chaosd.measure.front_door import lag as front_door
from chaosd.measure.sampler import SAMPLERS, KillMeter
from chaosd.measure.service.baseline import LONG_BASELINE
from chaosd.measure.shutdown.stop_and_start import Sample
from chaosd.measure.traffic.victim_errors import RealTraffic, _Progress, read_intents
from chaosd.notify.notifications import SentLog, Situation, pending_notifications
from chaosd.review.spare import Sparing
from chaosd.victims.pod.target import PodTarget
from chaosd.victims.target import Scope
from chaosd.victims.witness.samples import Answer
from chaosd.victims.witness.tally import add_sample, begin_tally
from tests.evidence import outputs
from tests.outputs.stories import START, after, killed, step
from tests.properties.cases import HOLD, READY_PATH, TOLERANCE, Burst, Case, Witness
from tests.properties.cluster import Cluster, answer_query, report_sockets
from tests.properties.network import Call, Network
from tests.properties.virtual_time import VirtualTime
from tests.properties.world import BEGINS, REPLICAS, SUCCESSOR_READY, VICTIM, World
from tests.support.intents import ID, WEB

_BASELINE = 1.0
_KEY = WorkloadKey.parse(WEB)
_MAX_REAL_PAUSE = 0.9  # chaosd's shortest timeout is a real second


class Result(NamedTuple):
    """What really happened in a kill, and what each output says of it."""

    world: World
    calls: list[Call]
    word: str
    cost: str
    """The result's second line."""
    next_step: str
    exit_code: int
    lenient_exit_code: int
    history: str
    report: str
    metric: str
    message_title: str
    message: str
    has_earned_more: bool
    """Whether a policy with this action in ``after`` may go on."""
    has_withstood: bool
    """Whether chaosd holds that a test could have failed, and saw no harm. That confirms fixes."""
    is_spared: bool
    """Whether the same policy now spares the workload."""

    @property
    def claim(self) -> str:
        """The word, but "withstood" for a recovery that lacks only a test of what users get."""
        return "withstood" if self.has_withstood and self.word == "recovered" else self.word


def run(case: Case, *, are_sockets_lost: bool = False) -> Result:
    """Carry out a case."""
    sampled = _sample(replace(case, at_door=None, in_traffic=None, callers=()))
    kill = _Kill(case, AFTER)
    kill.network.calls = sampled.network.calls
    kill.showed(ID, sampled.closed.outcomes[ID].shown)
    if case.action == "freeze" and not are_sockets_lost:
        kill.read_sockets()
    if case.at_door:
        kill.sample_door(case.at_door)
    if case.witness:
        kill.read_witness(case.witness)
    if case.in_traffic and case.pod.has_service:
        kill.count_traffic(case.in_traffic)
    return _read_outputs(kill, decode(encode(bound_ledger(kill.ledger))).find(ID))


def take_baseline(case: Case) -> str | None:
    """Return why chaosd calls the kill of a case off; None if it goes ahead."""
    return _Kill(case, -LONG_BASELINE).sample_service(BASELINE)


@lru_cache(maxsize=1)
def _sample(case: Case) -> _Kill:
    """Run the samplers, and again if a busy machine may have made a call time out."""
    baseline = BASELINE if case.noise else _BASELINE
    kill = _Kill(case, -baseline)
    kill.sample_service(baseline)
    # The kill is always at 0. So if chaosd made it wait, the same draws begin earlier.
    if any(it.at < 0 and it.view == "service" and it.answer.is_error for it in kill.network.calls):
        kill = _Kill(case, -LONG_BASELINE)
        kill.sample_service(baseline)
    return kill if kill.time.longest_turn < _MAX_REAL_PAUSE else _sample(case)


def _read_outputs(kill: _Kill, intent: Intent) -> Result:
    now, record = outputs.later(intent), outputs.record_of(intent)
    usual = judge_answer(outputs.answer_of(intent), now, has_service_check=True)
    situation = Situation(now, outputs.ledger_of(intent), kills=True)
    messages = [*pending_notifications(situation, SentLog())]
    harsher = kill.configuration.policy("harsher")
    past = [*summarize_kill(record)]
    return Result(
        kill.world,
        kill.network.calls,
        word=str(usual.account.word),
        cost=usual.account.cost,
        next_step=usual.account.next_step,
        exit_code=usual.ending.exit_code,
        lenient_exit_code=usual.finish(is_strict=False).ending.exit_code,
        history=judge_kill(record).account.word,
        report=outputs.judgement_of(record).status_for(record.kind),
        metric=outputs.gauge_labels(intent)["result"],
        message_title=messages[0].title,
        message=messages[0].text,
        has_earned_more=not unearned_reasons(harsher, past, record.revision, now, is_asked=False),
        has_withstood=assess(record).workloads[WEB].has_withstood,
        is_spared=not Sparing.of(
            kill.policy("web"), KnownFailures(PastKills(past), {}, now, "UTC")
        ).is_empty,
    )


@cache
def _configure(action: str, container: str | None, *, sends_requests: bool) -> Configuration:
    usual = {"target": "pod", "action": "evict", "schedule": {"every": "1h"}}
    policy = usual | {"name": "web", "action": action}
    policy["serviceCheck"] = "requests" if sends_requests else "connections"
    if container:
        policy["container"] = container
    if action == "freeze":
        policy |= {"hold": f"{HOLD}s", "tolerance": f"{TOLERANCE}s"}
    harsher = usual | {"name": "harsher", "member": "leader", "after": [action]}
    helper = {"namespace": "chaosd-helper", "image": "example.com/chaosd@sha256:" + 64 * "0"}
    file = {"dryRun": False, "windows": {"allow": "always"}, "helper": helper}
    loaded = load_text(json.encode(file | {"policies": [policy, harsher]}), {})
    assert loaded.configuration, loaded.problems
    return loaded.configuration


class _Clock(ServerClock):
    """chaosd converts each pause to real seconds. Here it passes meanwhile, and none are left."""

    def __init__(self, time: VirtualTime) -> None:
        super().__init__(lambda: after(time.now), lambda: time.now)
        self._time = time
        self._workers: list[Any] = []

    def start(self, work: Any) -> None:
        if getattr(work, "__func__", None) is Dialer._work:
            self._workers.append(work)
        else:
            self._time.start(work)

    def real(self, seconds: float) -> float:
        # A Dialer's workers wait on a queue, not on the clock. So they run here, until it is empty.
        while self._workers:
            work = self._workers.pop()
            work.__self__._waiting.put(None)
            self._time.may_sleep = False
            work()
            self._time.may_sleep = True
        self._time.sleep(seconds)
        return 0.0


class _ApiServer:
    """A transport that answers reads from a :class:`Cluster`."""

    def __init__(self, cluster: Cluster, time: VirtualTime) -> None:
        self._cluster = cluster
        self._time = time

    def send(self, method: str, path: str, query: Any, *_: object) -> Reply:
        plural, _, name = path.rpartition("/v1/")[2].removeprefix("namespaces/shop/").partition("/")
        items, options = self._cluster.list(plural, self._time.now), dict(query)
        if "watch" in options:
            return Reply(200, {}, b"")
        terms = ",".join(options.get(key, "") for key in ("labelSelector", "fieldSelector"))
        for term in filter(None, [f"metadata.name={name}"] if name else terms.split(",")):
            items = [item for item in items if _matches(item, term)]
        if plural and name:
            return Reply(200, {}, json.encode(items[0])) if items else Reply(404, {}, b"{}")
        return Reply(200, {}, json.encode({"metadata": {"resourceVersion": "7"}, "items": items}))


def _matches(item: dict[str, Any], term: str) -> bool:
    key, _, value = term.partition("=")
    section, _, field = key.removesuffix("!").partition(".")
    actual = item[section].get(field) if section in item else item["metadata"]["labels"].get(key)
    return (actual == value) != key.endswith("!")


class _Kill:
    """One kill. To the samplers it is also the process, with its configuration and its ledger."""

    def __init__(self, case: Case, now: float) -> None:
        named = case.names[case.aimed_at].container if case.aimed_at else None
        self.configuration = _configure(case.action, named, sends_requests=case.sends_requests)
        self.policy = self.configuration.policy
        self.loaded = self.store = self.last = self
        unharmed = Cluster(World(case, "app")).list("pods", -_BASELINE)[VICTIM]
        pod = convert(unharmed, Pod)
        container = "" if case.action == "evict" else named or name_default_container(pod)
        parts = {name.container: part for part, name in case.names.items()}
        self.world = World(case, parts.get(container))
        self.time = VirtualTime(now, case.stops.resume if case.stops else float)
        self.clock = _Clock(self.time)
        self.network = Network(self.world, self.time)
        self._api = Api(_ApiServer(Cluster(self.world), self.time), self.clock)
        self._victim = Victim("shop", pod.name, pod.uid, "7", "n0", container=container)
        self._open = Ledger(intents={ID: self._build_intent(None)})
        self.closed = Ledger(outcomes={ID: self._build_intent(self.world.recovered_at)})

    def _build_intent(self, recovered_at: float | None) -> Intent:
        case = self.world.case
        intent = killed(
            recovered_at,
            self._victim,
            action=self.policy("web").action,
            steps=(step(1, self._victim, 0.1, StepAction(case.action)),),
            with_data=(WEB,) if case.pod.keeps_data else (),
        )
        if case.action != "freeze":
            return intent
        freeze = Freeze(TOLERANCE, after(BEGINS + HOLD), after(BEGINS))
        if recovered_at:
            freeze = replace(freeze, thawed_at=freeze.due_at, thaw=Thaw.HELD)
        return replace(intent, freeze=freeze, hold=HOLD)

    @property
    def ledger(self) -> Ledger:
        if self.time.now < 0.1:
            return Ledger()
        return self._open if self.time.now < self.world.recovered_at + 1 else self.closed

    def showed(self, intent_id: str, shown: Shown) -> None:
        self.closed = note_shown(self.closed, intent_id, shown)

    def sample_service(self, baseline: float) -> str | None:
        """Run the samplers. Returns why they called the kill off, if they did."""
        policy = self.policy("web")
        scope = Scope(self.configuration, policy, START)
        target = PodTarget(ClusterClient(self._api))
        (workload,) = target.candidates(scope, _KEY)
        pods = target.victims(scope, workload)
        plan = MeasurementPlan(
            ID,
            self._victim,
            (measured_subject(target, scope, workload, pods, self._victim.name),),
            shutdown=follows_shutdown(policy),
            check=facts_of_policy(policy).check,
            hold=policy.hold.total_seconds(),
        )
        samplers = {plan.check: partial(SAMPLERS[plan.check], sockets=self.network)}
        starts = iter([_call])

        def start(work: Callable[[], None]) -> None:
            # The first thread takes the samples. It runs here, or `begin` would wait in real time.
            next(starts, self.clock.start)(work)

        try:
            return KillMeter(self, self._api, start, samplers=samplers).begin(plan, baseline)
        finally:
            self.time.finish()

    def read_sockets(self) -> None:
        watch = CallerWatch(self, self._api, _call, lambda *_: "shop")
        watch.begin(self.ledger.find(ID), json.encode(report_sockets(self.world)).decode())

    def sample_door(self, errors: Burst) -> None:
        case = self.world.case
        status = errors.error if isinstance(errors.error, int) else None
        tries = [
            Sample(tick / 10, str(errors.error), status)
            if errors.covers(tick / 10) and tick % REPLICAS == VICTIM
            else Sample(tick / 10, status=200)
            for tick in range(10 * round(max(self.world.gone_at, sum(errors[:2])) + 32))
        ]
        observed = front_door.Observed(
            REPLICAS,
            tries,
            sleep_seconds=case.app_sleep,
            ended_at=self.world.gone_at,
            successor_ready_at=SUCCESSOR_READY,
            is_readiness_path=case.pod.check_path == READY_PATH,
        )
        counted = front_door.count_tries(DoorResult("Ingress web"), observed)
        self.showed(ID, Shown(front_door=front_door.judge_tries(counted, observed)))

    def read_witness(self, witness: Witness) -> None:
        def read(second: int) -> Counters:
            outage = min(second, witness.outage)
            counters = Counters(100 + second - outage, outage, outage, tolerance=witness.tolerance)
            if witness.lost is None:
                return counters
            return replace(counters, lost=witness.lost * (second > outage), checks=second)

        tally = begin_tally(Baseline("witness", read(0)), START)
        for second in range(1, 60):
            succeeded_at = after(second) if second > witness.outage else None
            answer = Answer(after(second), "witness", 0, read(second), succeeded_at)
            tally = add_sample(tally, answer, after(self.world.recovered_at))
        intent = replace(self.closed.outcomes[ID], witnesses={WEB: tally.baseline})
        self.closed = Ledger(outcomes={ID: intent})
        self.showed(ID, Shown(witnesses={WEB: tally.shown}))

    def count_traffic(self, errors: Burst) -> None:
        now = 2 * AFTER  # when nothing is left to wait for

        def send(tls: object, url: str, *_: object, **__: object) -> Reply:
            query = dict(parse_qsl(url.partition("?")[2]))
            data = answer_query(errors, query["query"], float(query.get("time", now)))
            return Reply(200, {}, json.encode({"status": "success", "data": data}))

        client, server = SimpleNamespace(send=send), Prometheus(url="http://prometheus.invalid")
        awaited = AwaitedService("web", 0.0, self.world.recovered_at)
        self.showed(ID, Shown(traffic={WEB: Counted(pods=2, due=round(2 * now), awaited=awaited)}))
        self.history = SimpleNamespace(read_kills=lambda *_: ())
        api = SimpleNamespace(clock=ServerClock(lambda: after(now), lambda: now))
        counting, intent = RealTraffic(self, api, _call), read_intents(self)[ID]
        targets = counting._find_targets(intent, _Progress(), client, server)
        self.showed(ID, counting._count(intent, targets, client, server) or Shown())


def _call(work: Callable[[], None]) -> None:
    work()
