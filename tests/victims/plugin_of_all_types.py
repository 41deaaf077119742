"""A plug-in that derives from ``Target`` and uses every public type and field.

Don't adapt this file to a change in chaosd: it stands for the packages of users, which can't be
adapted either. Its victims are the consumers of a message broker, which it pauses one by one.
"""

from dataclasses import dataclass, field
from datetime import timedelta

from chaosd.calls import CallFailed, ServerFault, Unanswered
from chaosd.config.model import Configuration, Policy
from chaosd.config.types import Keys
from chaosd.k8s import WorkloadKey
from chaosd.ledger.ledger import Intent, Revision, Step, StepAction, StepState, Victim
from chaosd.reasons import Code, Reason
from chaosd.victims.base import (
    Candidate,
    Examined,
    Impact,
    Next,
    Recovery,
    Right,
    Scope,
    Struck,
    Target,
    Undone,
)

QUEUE = WorkloadKey(namespace="shop", kind="Queue", name="orders")
REVISION = Revision(release="v7", setup="two-consumers")

FIELDS = {
    Configuration: """alertmanager cluster dry_run etcd halted helper limits messages namespaces
        opt_in owner_label pause_after_outage placebo_every policies probes prometheus seed
        survey_every timezone windows""",
    Policy: """action clusters container cooldown count deadline draw dry_run grace_period_seconds
        hold limits member name node options pdb probes schedule select service_check
        shutdown_probe spare_failed target windows""",
    Intent: """action action_id cause closed_at deadline desired detail drill dry_run ended_by etcd
        generation grace_period_seconds helper hold id incomplete left locks pdb placebo policy
        probes recover_by recovered_at reserved_at result revision seen settled_at shown steps
        target took uids undo verdict verdict_at victim window_until workload workloads""",
    Step: "action detail number reserved_at settled_at state strike_by victim workload",
    Scope: "configuration now policy struck",
}
"""What it reads of the records that chaosd passes in."""


@dataclass
class Broker:
    """The system outside of Kubernetes. ``lose`` is raised once, after a pause has taken effect."""

    consumers: tuple[str, ...] = ("first", "second")
    opted_in: bool = True
    lose: type[CallFailed] | None = None
    paused: list[str] = field(default_factory=list)
    read: dict[type, dict[str, object]] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Options(Keys):
    """What a policy can say under `options`."""

    consumers: int = 2
    """How many consumers are paused."""

    def mistakes(self):
        if self.consumers < 1:
            yield ("consumers",), "write 1 or more"


class Consumers(Target):
    """Pauses the consumers of a queue, and lets them go on after the policy's hold."""

    actions = ("pause",)
    options = Options
    absent = ""

    def __init__(self, reads, own):
        self.broker = Broker()

    def _read(self, *records):
        for record in records:
            names = FIELDS[type(record)].split()
            self.broker.read[type(record)] = {name: getattr(record, name) for name in names}

    def rights(self, policy):
        yield Right(
            resource="secrets",
            verbs=("get",),
            why="the broker's password",
            where="victims",
            when=(),
            name="broker",
            required=False,
            namespace=None,
        )

    def candidates(self, scope, only):
        self._read(scope, scope.configuration, scope.policy)
        no = Reason(code=Code.NOT_OPTED_IN, detail="the queue has no chaos policy")
        yield Candidate(
            key=str(QUEUE),
            workload=QUEUE,
            reasons=() if self.broker.opted_in else (no,),
            annotations={},
            windows=(),
            release=REVISION.release,
            seen=self.broker.consumers,
            setup=REVISION.setup,
        )

    def missing(self, configuration, key):
        return "" if key == QUEUE else f"the broker has no queue {key.name}"

    def victims(self, scope, candidate):
        return [Candidate(self.broker.consumers[0], candidate.workload)]

    def examine(self, scope, candidate):
        victim = _consumer(candidate.key)
        return Examined(
            reasons=(),
            victim=victim,
            impact=_impact(),
            desired=len(self.broker.consumers),
            first=StepAction(scope.policy.action),
            undoes=victim,
            uids={str(QUEUE): "queue-1"},
            generation=1,
            revision=REVISION,
            drill=0,
            incomplete=(),
        )

    def recheck(self, scope, intent, step):
        return Examined(victim=step.victim)

    def impact(self, intent, step):
        return _impact()

    def strike(self, intent, step, timeout):
        self._read(intent, step)
        assert step.state is StepState.RESERVED
        self.broker.paused.append(step.victim.name)
        lost = self.broker.lose
        self.broker.lose = None
        if lost is ServerFault:
            raise ServerFault(503, "", "the broker is busy")
        if lost is Unanswered:
            raise Unanswered("the broker didn't answer")
        return self._state(step)

    def fence(self, intent, step, now):
        if step.victim.name in self.broker.paused:
            return self._state(step)
        return Struck(StepState.FAILED, "it still consumes")

    def _state(self, step):
        is_last = step.victim.name == self.broker.consumers[-1]
        state = StepState.KILLED if is_last else StepState.DONE
        return Struck(state=state, detail=f"{step.victim.name} is paused", again=False)

    def next(self, scope, intent):
        wanted = self.broker.consumers[: scope.policy.options.consumers]
        left = [name for name in wanted if name not in self.broker.paused]
        if not left:
            return Next()
        return Next(
            victim=_consumer(left[0]),
            wait_until=None,
            action=StepAction(intent.action),
            workload=intent.workload,
            why="",
            left=len(left),
            seen=f"{len(left)} still consume",
            then=(),
        )

    def undo(self, intent, now, *, early):
        if not early and now < intent.settled_at + timedelta(seconds=intent.hold):
            return Undone(done=False, detail="the consumers are paused")
        self.broker.paused.clear()
        return Undone(done=True, detail="the consumers go on")

    def recovered(self, intent, now):
        desired = len(self.broker.consumers)
        return Recovery(
            whole=not self.broker.paused,
            closed=False,
            ready=desired - len(self.broker.paused),
            desired=desired,
            detail="",
            disturbed="",
            failed=False,
            since=None if self.broker.paused else now,
        )


def _consumer(name):
    return Victim(
        namespace=QUEUE.namespace,
        name=name,
        uid=f"consumer-{name}",
        resource_version="1",
        node="",
        kind="Consumer",
        container="",
        identity="",
    )


def _impact():
    return Impact(
        pods=(),
        workloads=(str(QUEUE),),
        nodes=(),
        locks=(str(QUEUE),),
        crashed=(),
        machines=(),
        disks_lost=False,
    )
