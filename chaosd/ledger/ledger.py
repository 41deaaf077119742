"""What the ledger holds: halts, open intents, outcomes, last kills and requests.

Field names are the stored JSON keys. The rules that change them are in :mod:`chaosd.ledger.rules`.
"""

import hashlib
from collections.abc import Iterator
from datetime import UTC, date, datetime, timedelta
from enum import StrEnum
from typing import Annotated, override

from msgspec import Meta, Struct, field
from msgspec.structs import force_setattr, replace

from chaosd.config.model import Action, BudgetMode, Helper, TargetKind
from chaosd.k8s.data import keeps_data
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.action_state import Cut, Freeze, Group, Role
from chaosd.ledger.broken import BrokenPod
from chaosd.ledger.cascades import CascadePlacebos
from chaosd.ledger.failing_checks import FailingCheck
from chaosd.ledger.node_pods import NodePods
from chaosd.ledger.other_alert import OtherAlert
from chaosd.ledger.refusing_hosts import HostRefusal
from chaosd.ledger.shown import Shown
from chaosd.ledger.turns import Turn
from chaosd.ledger.witnessed import Baseline, Loss, LostCount
from chaosd.reasons import Reason
from chaosd.text import OpenEnum, local

VERSION = 4
"""The stored format. A chaosd that finds a higher number leaves the ledger alone.

Raise it if the last release would do harm with what this one writes: if it must not drop a new
field, or would take a new value of a closed enum for damage. Each format has a step in
:mod:`chaosd.ledger.migrations`. In every format, open intents keep their place, their required
fields and the values of their closed enums, so that any chaosd can return their nodes to service.

Format 4 has these markers, whose names don't say what they mean:

- The verdict ``closed`` means inconclusive: :attr:`Verdict.word`.
- ``drill`` above 0 on a node marks a partial drain: :attr:`Intent.is_partial_drain`.
- A reboot or termination without ``undo`` has no drain: :attr:`Intent.is_without_drain`.
- ``toMove`` is another name for ``chosen``, and is only read.
- ``cut`` has the fields of a freeze, such as ``thawedAt``: :attr:`Intent.fault`.
- The ``identity`` of a taint's victim is the taint's key, if that isn't the default.
- A step whose ``detail`` begins with :data:`NOT_SENT` sent nothing: :attr:`Step.was_not_sent`.
- An outcome whose ``seen`` is :data:`ABRIDGED` has lost its details: :attr:`Intent.is_abridged`.
- ``packedOutcomes`` has the older outcomes of a large ledger: :mod:`chaosd.ledger.packing`.
"""
KEEP = timedelta(hours=25)
"""How long outcomes are kept. Limits look back 24 hours."""
NOT_SENT = "not sent: "
"""A marker of the format, so its words can't change: see :data:`VERSION`."""
NOT_STARTED = "the helper pod could not start: "
"""Begins a step's ``detail``. A marker of the format, like :data:`NOT_SENT`."""
ABRIDGED = "the ledger was full, so only the history has the details"
"""A marker of the format, like :data:`NOT_SENT`."""
CHECKING_BALANCER = "it has recovered, and its load balancer is still being checked"
"""What an intent has as ``seen`` while its verdict waits for that. It decides only wording."""
CAUSE_UNKNOWN = "the cause was not recorded"
REPORTED = timedelta(minutes=30)
"""For how long after a result or a verdict any leader creates its missing Events. Clusters keep
Events for an hour."""
PROBED = timedelta(minutes=2)
"""How long after the deadline of a kill probes may still fail because of it."""
AHEAD = timedelta(seconds=5)
"""How far in the future an entry may be before the clock counts as wrong."""


class StepAction(OpenEnum):
    """What the request of a step does. One action may take steps of several kinds.

    ``reboot``, ``crash``, ``freeze``, ``cut`` and ``killProcess`` create a helper pod, which acts
    or refuses by itself. So does ``thaw``, which is an undo and never a step in the ledger.
    """

    EVICT = "evict"
    DELETE = "delete"
    TAINT = "taint"
    CRASH = "crash"
    FREEZE = "freeze"
    THAW = "thaw"
    CUT = "cut"
    REBOOT = "reboot"
    TERMINATE = "terminate"
    KILL_PROCESS = "killProcess"
    MOVE_LEADER = "moveLeader"


# Anyone may have written the text, so these types check what is read: a time without a zone can't
# be compared, and a number out of range overflows a date.
_Time = Annotated[datetime, Meta(tz=True)]
_MAX_SECONDS = 30_000_000_000  # the sum of two is still a valid date
_Count = Annotated[int, Meta(ge=0, le=1_000_000_000)]
_Seconds = Annotated[int, Meta(ge=0, le=_MAX_SECONDS)]
_SecondsIfKnown = Annotated[int, Meta(ge=-1, le=_MAX_SECONDS)]
_MACHINE_ACTIONS = (StepAction.REBOOT, StepAction.TERMINATE)


class Victim(Struct, frozen=True, rename="camel", omit_defaults=True):
    """The exact object that was chosen. Another one of the same name is a different victim."""

    namespace: str
    name: str
    uid: str
    resource_version: str
    node: str = ""
    kind: str = "Pod"
    container: str = ""
    """The container of a pod, if the action is aimed at one."""
    identity: str = ""
    """What else must be unchanged: the container's ID, the node's boot ID, or the instance's
    provider ID. For a taint, its key if that isn't ``chaosd.io/drain``. For a workload that a
    plug-in changes, the names of those fields."""

    @property
    def path(self) -> str:
        """``namespace/name``, or the name of a node."""
        return f"{self.namespace}/{self.name}" if self.namespace else self.name

    @property
    def key(self) -> WorkloadKey:
        """Its namespace, kind and name, in the form that workloads use."""
        return WorkloadKey(self.namespace, self.kind, self.name)

    @override
    def __str__(self) -> str:
        return f"{self.kind.lower()} {self.path}"


class Undo(Struct, frozen=True, rename="camel", omit_defaults=True):
    """What must be removed again: chaosd's taint with this value on a node."""

    node: str
    uid: str
    value: str
    done_at: _Time | None = None
    detail: str = ""


class StepState(StrEnum):
    """What is known of one step. It is ``reserved`` until its outcome is known.

    ``done`` is the outcome of a step that kills nothing by itself, such as a taint. ``unclear``
    means that the victim is gone or changed, or may still go, and it is unknown whether this step
    did it.
    """

    RESERVED = "reserved"
    KILLED = "killed"
    DONE = "done"
    REFUSED = "refused"
    FAILED = "failed"
    UNCLEAR = "unclear"


_MAY_HAVE_KILLED = (StepState.KILLED, StepState.UNCLEAR)


class Result(StrEnum):
    """How an intent's steps ended; ``dryRun`` if nothing was to be touched.

    ``unclear`` counts in limits and cooldowns, but says nothing about the workload.
    """

    KILLED = "killed"
    REFUSED = "refused"
    FAILED = "failed"
    UNCLEAR = "unclear"
    DRY_RUN = "dryRun"


class Verdict(StrEnum):
    """Whether the workload recovered.

    It is ``inconclusive`` if something else happened to the workload meanwhile, and ``forgiven`` if
    a person said so.
    """

    RECOVERED = "recovered"
    NOT_RECOVERED = "notRecovered"
    INCONCLUSIVE = "closed"
    FORGIVEN = "forgiven"

    @property
    def word(self) -> str:
        """The name in output, for people and programs."""
        return "inconclusive" if self is Verdict.INCONCLUSIVE else str(self)


class Halt(Struct, frozen=True, rename="camel", omit_defaults=True):
    """Who stopped chaosd or one policy, why, and when."""

    who: str
    why: str
    at: _Time
    until: _Time | None = None
    """When it ends by itself; None: when somebody resumes."""

    def in_force(self, now: datetime) -> bool:
        """Whether it still stops anything."""
        return self.until is None or now < self.until

    def reason(self, zone: str = "UTC") -> str:
        """Return why, and until when if it ends by itself, with times in ``zone``."""
        return self.why if self.until is None else f"{self.why} (until {local(self.until, zone)})"


class Leader(Struct, frozen=True, rename="camel"):
    """Who may write: a holder (pod name and a random part per process) and its term."""

    holder: str
    term: int
    since: _Time


class Resumed(Struct, frozen=True, rename="camel", omit_defaults=True):
    """An outage: chaosd or the API server was down for longer than a Lease lasts."""

    at: _Time
    """When there was a leader again."""
    away: float
    """For how many seconds there was none."""
    unsure_at: _Time | None = None
    """When a leader last started without knowing whether this ledger is the newest, since etcd may
    have been restored from a snapshot."""


class HistoryFailure(Struct, frozen=True):
    """No copy of the ledger's kills to the history has worked ``since`` that time."""

    since: _Time
    error: str


class Step(Struct, frozen=True, rename="camel", omit_defaults=True):
    """One request of an action. It is reserved in the ledger before it is sent."""

    number: int
    """Its position in the intent, from 1."""
    victim: Victim
    """The object that the request is aimed at."""
    reserved_at: _Time
    """When it was reserved."""
    strike_by: _Time
    """The request is never sent after this time."""
    state: StepState = StepState.RESERVED
    """``reserved`` until the outcome is known. It changes only once."""
    detail: str = ""
    """The outcome in words, for people. Code asks :attr:`was_not_sent` instead of reading it.
    While the step is reserved, it says why its helper was called off."""
    settled_at: _Time | None = None
    """When the outcome was recorded."""
    action: StepAction = StepAction.EVICT
    """What the request does."""
    workload: str = ""
    """The workload that loses its pod in a later step. "" in the first step, where it is the
    intent's own."""

    @property
    def was_not_sent(self) -> bool:
        """Whether chaosd held the request back, for instance because the last check objected."""
        return self.detail.startswith(NOT_SENT)


class Revision(Struct, frozen=True, array_like=True):
    """Which version of a workload was killed. A field is "" if it isn't known."""

    release: str = ""
    """What its controller calls the newest rollout. A rollback gets a new number too."""
    setup: str = ""
    """A hash of the settings that decide how it recovers, such as its probes."""
    stable_setup: str = ""
    """A better hash of the same, which a version label doesn't change. It decides if both of two
    revisions have it."""
    template_hash: str = ""
    """A hash of the pod template. It tells releases apart if both of two revisions have it."""


UNKNOWN = Revision()


class EtcdCost(Struct, frozen=True, rename="camel", omit_defaults=True):
    """What a kill cost an etcd cluster, in the form that format 3 introduced."""

    leaderless: float = 0.0
    """Seconds without a leader."""
    read_gap: float = 0.0
    """The longest time between two answered reads, in seconds."""
    reads: int = 0
    failed: int = 0
    """How many of the ``reads`` failed."""
    leader_changes: int = 0


class Intent(Struct, frozen=True, rename="camel", omit_defaults=True):
    """The ledger's record of one action, from its reservation until it is pruned.

    :mod:`chaosd.ledger.rules` has a diagram of its states.
    """

    id: str
    """Its key in the ledger: a hash of ``action_id``, so every process derives the same one."""
    action_id: str
    """Names the attempt: the policy, the scheduled time and the ordinal, or a person's request."""
    policy: str
    """The name of the policy."""
    target: TargetKind
    """The kind of victim, which selects the Target that handles this intent."""
    action: Action
    """What the policy intended. :attr:`performed` says what was done."""
    workload: str
    """What was drawn, and has to recover: ``namespace/Kind/name``, or a node or an etcd cluster."""
    victim: Victim
    """The object that the first step is aimed at."""
    reserved_at: _Time
    """When it was reserved. Limits and the deadline count from here."""
    deadline: float
    """The policy's deadline, in seconds."""
    recover_by: _Time
    """When the workload must be healthy again: ``reserved_at`` plus ``deadline``."""
    pdb: BudgetMode = BudgetMode.RESPECT
    """Whether PodDisruptionBudgets are respected or bypassed. A budget drill respects them."""
    grace_period_seconds: int | None = None
    """The grace period for its pods; None: each pod's own."""
    window_until: _Time | None = None
    """After this time the window allows no further step."""
    desired: int = 0
    """How many replicas the workload was meant to have before the kill."""
    locks: tuple[str, ...] = ()
    """What no other open intent may hold, such as its workload, a node pool or an etcd cluster.
    Emptied when it closes."""
    dry_run: bool = False
    """Whether it only records what would have been killed."""
    steps: tuple[Step, ...] = ()
    """Its requests, oldest first. Only the last can be unsettled. Old steps are dropped to save
    space, so their numbers can have gaps."""
    result: Result | None = None
    """How its steps ended; None while one is unsettled or more may come."""
    detail: str = ""
    """Why it ended early, or else the detail of its last step. For people."""
    settled_at: _Time | None = None
    """When ``result`` was first recorded."""
    verdict: Verdict | None = None
    """Whether the workload recovered; None until that is decided, and unless the result is
    ``killed``."""
    verdict_at: _Time | None = None
    """When ``verdict`` was recorded."""
    closed_at: _Time | None = None
    """When it moved to the ledger's ``outcomes``; None while it is open."""
    seen: str = ""
    """The latest observation, for people."""
    workloads: tuple[str, ...] = ()
    """Other workloads that may lose pods, as in a drain. They are held like ``locks``, and emptied
    when it closes."""
    undo: Undo | None = None
    """What must be put back, such as a node's taint; None if nothing."""
    hold: float = 0.0
    """For how many seconds the undo waits."""
    left: int | None = None
    """How many pods a drain still has to evict."""
    ended_by: str = ""
    """Who called it off, if anyone. No further step is reserved then."""
    helper: Helper | None = None
    """The settings of the helper pod, for actions that need one."""
    uids: dict[str, str] = field(default_factory=dict)
    """The UIDs of the other objects that get its Events, by ``namespace/Kind/name``."""
    probes: dict[str, str] = field(default_factory=dict)
    """The message of each probe that failed because of it, by the probe's name."""
    generation: int = 0
    """The workload's ``metadata.generation`` before the kill; 0 if unknown."""
    took: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """The names of the pods that its steps took, by workload. Set when it closes: read
    :attr:`taken`."""
    shown: Shown = Shown()
    """What was measured during the kill: weaknesses and Service checks."""
    revision: Revision = UNKNOWN
    """Which version of the workload was killed."""
    placebo: float = 0.0
    """Above 0, this is a placebo run: nothing is killed, and the victim counts as replaced after
    this many seconds."""
    drill: _Count = 0
    """Above 0, this is a budget drill that takes this many pods, one in each step. On a node it
    marks a partial drain: read :attr:`is_budget_drill` and :attr:`is_partial_drain`."""
    incomplete: tuple[str, ...] = ()
    """Those of ``workloads`` that already lacked Ready pods before, and so can't be judged."""
    etcd: dict[str, EtcdCost] = field(default_factory=dict)
    """What the kill cost each etcd cluster that was measured, by the cluster's name."""
    cause: str = ""
    """What was ``seen`` when it was judged ``notRecovered``. It never changes."""
    recovered_at: _Time | None = None
    """When it recovered, which may be long before ``verdict_at``."""
    healed_at: _Time | None = None
    """When it was seen healthy after the verdict ``notRecovered``; None if it was not."""
    freeze: Freeze | None = None
    """The freeze of the victim's container, which is undone by a thaw; None for other actions."""
    group: Group | None = None
    """The pods that its policy's ``take`` asked for; None for one pod, and for a budget drill."""
    role: Role | None = None
    """The role for which its pod was chosen; None if any pod would do."""
    with_data: tuple[str, ...] = ()
    """The affected workloads that keep data. Old intents have none: read :meth:`keeps_data`."""
    witnesses: dict[str, Baseline] = field(default_factory=dict)
    """The witness of each workload that it may hit, before the kill. ``shown`` has the results."""
    cut: Cut | None = None
    """The cut of the victim; None for other actions."""
    switchovers: tuple[str, ...] = ()
    """The databases whose operator is to move their primary off the tainted node."""
    stopped_by_probes: tuple[str, ...] = ()
    """The probes whose ``onFailure`` has fired for it, although another kill was blamed."""
    has_found_no_node: bool = False
    """Whether the scheduler had found no node for the new pod by the deadline."""
    needs_longer_deadline: bool = False
    """Whether it is inconclusive only because Kubernetes held back the new pod for too long."""
    outages: dict[str, int] = field(default_factory=dict)
    """The workloads that the loss of its node was foreseen to leave without a Ready pod, with how
    many of their pods were there."""
    chosen: dict[str, str] = field(default_factory=dict)
    """The UIDs of the pods that a partial drain may still evict, by workload. They are chosen
    before the taint, and each is removed when its step is reserved."""
    to_move: dict[str, str] = field(default_factory=dict)
    """Always empty: a stored value moves to ``chosen``."""
    node_pods: NodePods | None = None
    """What became of the pods of its node; None for other victims."""
    concluded: tuple[_Time, int] | None = None
    """The time of the verdict or revision whose conclusion was last logged, and in which term."""
    other_alert: OtherAlert | None = None
    """None unless an alert of another namespace has fired. Its own alerts are among ``probes``."""

    def __post_init__(self) -> None:
        """Reject malformed workload names here, because every reader parses them."""
        others = (step.workload for step in self.steps if step.workload)
        pods = self.node_pods
        of_node = (*pods.noted, *pods.fates, *pods.awaited) if pods else ()
        for name in {self.workload, *self.workloads, *self.switchovers, *others, *of_node}:
            WorkloadKey.parse(name)
        if self.to_move:
            force_setattr(self, "chosen", self.chosen | self.to_move)
            force_setattr(self, "to_move", {})

    def keeps_data(self, workload: str) -> bool:
        """Whether one of the affected workloads keeps data."""
        return workload in self.with_data or keeps_data(WorkloadKey.parse(workload))

    @property
    def is_partial_drain(self) -> bool:
        """Whether it drains only the pods in ``chosen``."""
        return self.target is TargetKind.NODE and self.drill > 0

    @property
    def is_without_drain(self) -> bool:
        """Whether it takes a machine down with all its pods on it."""
        stops_machine = self.action in (Action.REBOOT, Action.TERMINATE)
        return self.target is TargetKind.NODE and stops_machine and not self.undo

    @property
    def is_budget_drill(self) -> bool:
        """Whether it evicts as many pods of a workload as its budget allows."""
        return self.drill > 0 and not self.is_partial_drain

    @property
    def is_abridged(self) -> bool:
        """Whether it was cut down to what limits need, because the ledger was full.

        Only the history then says what it took and showed.
        """
        return self.seen == ABRIDGED

    @property
    def recovery_seconds(self) -> float | None:
        """Seconds from the reservation to the recovery; None unless it recovered in time."""
        if self.verdict is not Verdict.RECOVERED or self.verdict_at is None:
            return None
        return ((self.recovered_at or self.verdict_at) - self.reserved_at).total_seconds()

    @property
    def probes_failed(self) -> str:
        """Which probes failed because of it, in words; "" for none."""
        return "; ".join(f"probe {name} failed: {message}" for name, message in self.probes.items())

    @property
    def fault(self) -> Freeze | None:
        """The state of a fault that lasts inside its pod: a freeze or a cut."""
        return self.freeze or self.cut

    def with_fault(self, fault: Freeze) -> Intent:
        """Return the intent with this :attr:`fault`."""
        return replace(self, cut=fault) if isinstance(fault, Cut) else replace(self, freeze=fault)

    @property
    def dependency(self) -> str | None:
        """What its victim is cut off from; None for other actions."""
        return self.cut.aim.dependency if self.cut else None

    @property
    def owes_undo(self) -> bool:
        """Whether something must still be put back: a node, or a pod with a :attr:`fault`."""
        is_tainted = self.undo is not None and self.undo.done_at is None
        return (is_tainted and not self.dry_run) or self.owes_thaw

    @property
    def owes_thaw(self) -> bool:
        """Whether its :attr:`fault` may be in effect, or may still begin."""
        is_real = self.target is TargetKind.POD and not self.dry_run
        return is_real and self.fault is not None and self.fault.thawed_at is None

    @property
    def pods_planned(self) -> int:
        """How many victims it was to take: more than one with ``take``, or in a budget drill."""
        return self.group.pods if self.group else self.drill or 1

    @property
    def pods_taken(self) -> tuple[str, ...]:
        """The names of the pods that a policy for pods is known to have taken so far, in order."""
        has_killed = any(step.state is StepState.KILLED for step in self.steps)
        if not has_killed and self.result is not Result.KILLED:
            return ()
        unclear = {step.victim.name for step in self.steps if step.state is StepState.UNCLEAR}
        names = (self.victim.name, *self.taken.get(self.workload, ()))
        return tuple(name for name in names if name not in unclear)

    @property
    def took_all(self) -> bool:
        """Whether every pod of its workload really was down at the same time."""
        group = self.group
        if group is None or group.is_apart:
            return False
        return group.is_all and len(self.pods_taken) >= group.pods

    @property
    def kills_counted(self) -> int:
        """How many kills it counts as in limits. Pods that a ``take`` left alone are given back."""
        if self.group is None or self.result in (None, Result.DRY_RUN):
            return self.pods_planned
        return 1 + len(self.taken.get(self.workload, ()))

    @property
    def keys(self) -> tuple[str, ...]:
        """What no other open intent may hold: its locks, and every workload that it touches.

        After a node's deadline, only the workloads that are still down are held.
        """
        awaited = self.node_pods.awaited if self.node_pods else ()
        return tuple(dict.fromkeys((*self.locks, *(awaited or self.workloads))))

    @property
    def only_pods(self) -> bool:
        """False for a node, and for an etcd member: a kill of its pod also locks its cluster."""
        namespace = WorkloadKey.parse(self.workload).namespace
        # What it locks in its own namespace only shares a budget with it.
        return bool(namespace) and all(lock.startswith(f"{namespace}/") for lock in self.locks)

    @property
    def switched(self) -> tuple[str, ...]:
        """The ``switchovers`` that may have begun, because the taint was set."""
        is_tainted = any(step.state is StepState.DONE or step.number > 1 for step in self.steps)
        return self.switchovers if is_tainted else ()

    @property
    def struck(self) -> tuple[str, ...]:
        """The workloads that lost a pod or their primary, or may have.

        If a machine went down, these are all that ran on it. In a full drain, it makes no
        difference who evicted a pod.
        """
        killed = [step for step in self.steps if step.state in _MAY_HAVE_KILLED]
        others = [step.workload for step in killed if step.workload]
        if self.machine_struck:
            others += self.workloads
        if self.node_pods and self.result is Result.KILLED and not self.is_partial_drain:
            others += self.node_pods.left
        return tuple(dict.fromkeys([self.workload, *others, *self.switched]))

    @property
    def awaited(self) -> tuple[str, ...]:
        """Those of :attr:`struck` that must be healthy before it closes."""
        return (self.node_pods and self.node_pods.awaited) or self.struck

    @property
    def taken(self) -> dict[str, tuple[str, ...]]:
        """The workloads that lost something besides the victim, with the names of the lost pods."""
        lost: dict[str, tuple[str, ...]] = dict.fromkeys(self.struck, ())
        for step in self.steps:
            if step.workload and step.state in _MAY_HAVE_KILLED:
                lost[step.workload] = (*lost.get(step.workload, ()), step.victim.name)
        if not lost[self.workload]:
            del lost[self.workload]
        return self.took or {name: tuple(dict.fromkeys(pods)) for name, pods in lost.items()}

    @property
    def machine_struck(self) -> bool:
        """Whether its node's machine was rebooted or terminated."""
        return any(
            step.action in _MACHINE_ACTIONS for step in self.steps if step.state is StepState.KILLED
        )

    @property
    def performed(self) -> Action:
        """The action that ``result`` is about: a drain, if pods were evicted for a reboot or a
        termination that did not follow. ``action`` is only what the policy intended."""
        if self.target is not TargetKind.NODE or self.machine_struck:
            return self.action
        has_evicted = any(
            step.state in _MAY_HAVE_KILLED and step.action not in _MACHINE_ACTIONS
            for step in self.steps
        )
        # A closed intent has only its last steps.
        was_drained = self.result is Result.KILLED and self.undo is not None
        return Action.DRAIN if has_evicted or was_drained else self.action

    @property
    def shortfall(self) -> str:
        """What was left undone on a tainted node, and why: ``reboot refused: ...``. Empty if all
        was done, or still may be."""
        is_over = self.result is not None and bool(self.steps)
        if self.target is not TargetKind.NODE or not self.undo or not is_over:
            return ""
        last = self.steps[-1]
        if last.action in _MACHINE_ACTIONS:
            return "" if self.machine_struck else f"{self.action} {last.state}: {last.detail}"
        if self.action is not Action.DRAIN:
            return f"{self.action} refused: {self.detail}"
        # The intent's detail differs from its last step's only if it was given a reason to stop.
        is_complete = self.result is Result.KILLED and self.detail == last.detail
        pods = self.node_pods
        if (
            is_complete
            and pods
            and pods.is_node_gone
            and pods.left
            and not any(self.taken.values())
        ):
            return "stopped early: the node was removed, and chaosd had evicted none of its pods"
        return "" if is_complete else f"stopped early: {self.detail}"

    @property
    def unsettled(self) -> Step | None:
        """The step whose outcome is not known yet, if there is one (it is the last)."""
        if self.steps and self.steps[-1].state is StepState.RESERVED:
            return self.steps[-1]
        return None


class Request(Struct, frozen=True, rename="camel", omit_defaults=True):
    """A person's request for one attempt. The leader runs it, with all the usual checks."""

    id: str
    policy: str
    who: str
    at: _Time
    expires: _Time
    workload: str = ""
    answer: str = ""
    reasons: tuple[Reason, ...] = ()


class LastKill(Struct, frozen=True, array_like=True):
    """When a workload was last killed, and how long it took to become healthy again."""

    at: _Seconds
    """In Unix seconds."""
    healed: _SecondsIfKnown = -1
    """Seconds from ``at`` until it was healthy; -1 while it is not."""

    @property
    def whole_at(self) -> datetime | None:
        """When the workload was healthy again; None while it is not."""
        return datetime.fromtimestamp(self.at + self.healed, UTC) if self.healed >= 0 else None


class Placebos(Struct, frozen=True, rename="camel", omit_defaults=True):
    """Placebo runs, which measure a workload without killing anything."""

    open: dict[str, Intent] = field(default_factory=dict)
    """The runs in progress, by intent id."""
    runs: _Count = 0
    """How many runs have ended."""
    accused: _Count = 0
    """In how many of them chaosd would have reported a failure although it killed nothing."""
    last: str = ""
    """What it would have reported the last time."""
    cascades: CascadePlacebos = CascadePlacebos()
    """What the runs would have said about other workloads."""


class Tally(Struct, frozen=True):
    """How many real kills there were on one day, by policy."""

    kills: dict[str, _Count]


class Ledger(Struct, frozen=True, rename="camel"):
    """All of chaosd's state, as it is stored in one ConfigMap."""

    version: int = VERSION
    """The stored format: see :data:`VERSION`."""
    revision: int = 0
    """Increases with every write. If it goes back, etcd was restored from a backup."""
    halt: Halt | None = None
    """The halt of everything. It may have expired: read :meth:`halt_now`."""
    paused: dict[str, Halt] = field(default_factory=dict)
    """The pauses, by policy. They may have expired: read :meth:`paused_now`."""
    leader: Leader | None = None
    """The only process that may reserve steps."""
    intents: dict[str, Intent] = field(default_factory=dict)
    """Open intents, by id."""
    outcomes: dict[str, Intent] = field(default_factory=dict)
    """Closed intents, by id. They are kept for 25 hours, since limits look back a day."""
    last_kills: dict[str, LastKill] = field(default_factory=dict)
    """Each workload's last kill, for as long as a gap or cooldown may need it. The key is
    :func:`workload_hash`, because the names of 15,000 workloads would not fit a ConfigMap."""
    last_dry_kills: dict[str, LastKill] = field(default_factory=dict)
    """The same for dry runs, which are counted separately."""
    requests: dict[str, Request] = field(default_factory=dict)
    """The attempts that people requested, with their answers, by id."""
    resumed: Resumed | None = None
    """The latest outage, after which kills pause."""
    placebos: Placebos = Placebos()
    """Placebo runs. They are kept apart from ``intents``, and count in no limit."""
    forgiven: dict[str, _Seconds] = field(default_factory=dict)
    """When a person last forgave a workload, in Unix seconds, by :func:`workload_hash`."""
    withdrawn: dict[str, tuple[_Seconds, ...]] = field(default_factory=dict)
    """When a person withdrew a workload's failures from the report, oldest first, by the same key.
    Forgiving alone withdraws nothing."""
    days: dict[date, Tally] = field(default_factory=dict)
    """The kills per day that format 3 counted. Later kills are in the history."""
    began: _Time | None = None
    """When its first leader began; it has no earlier kills. Old ledgers have None."""
    pruned_until: _Time | None = None
    """When the newest pruned or abridged outcome closed, not counting dry runs."""
    gap_days: dict[str, _Count] = field(default_factory=dict)
    """The long gaps that workloads with a last kill were seen to ask for, by the same key."""
    losses: dict[str, Loss] = field(default_factory=dict)
    """The workloads that lost data, by ``namespace/Kind/name``. All policies spare them."""
    unblamed_losses: dict[str, Loss] = field(default_factory=dict)
    """The same for losses outside any kill's deadline, for which no kill is blamed."""
    lost_counts: dict[str, LostCount] = field(default_factory=dict)
    """What the witness of each workload had lost when it was last read."""
    broken: dict[str, BrokenPod] = field(default_factory=dict)
    """The pods that stayed broken, by their workload's key. They don't count as serving."""
    failing_checks: dict[str, FailingCheck] = field(default_factory=dict)
    """The workloads that were passed over because their check failed beforehand, by their key."""
    refusing_hosts: dict[str, HostRefusal] = field(default_factory=dict)
    """The hosts that answered 403 or 429 at the front door, by ``namespace/host``."""
    history_failure: HistoryFailure | None = None
    """Set while the history can't be written. The ledger may then have the only record of a failed
    kill, so it keeps its outcomes whole."""
    turns: dict[str, Turn] = field(default_factory=dict)
    """Each policy's last turn, last kill and misses, by its name."""
    packed_outcomes: str = ""
    """Only in the stored text of a large ledger: see :mod:`chaosd.ledger.packing`."""

    def halt_now(self, now: datetime) -> Halt | None:
        """The halt of everything, if one is in force."""
        return self.halt if self.halt and self.halt.in_force(now) else None

    def paused_now(self, now: datetime) -> dict[str, Halt]:
        """The pauses in force, by policy."""
        return {name: pause for name, pause in self.paused.items() if pause.in_force(now)}

    def holding(self) -> Iterator[Intent]:
        """Yield open intents and placebo runs. Nothing else may touch what they hold."""
        yield from self.intents.values()
        yield from self.placebos.open.values()

    def all_intents(self) -> Iterator[Intent]:
        """Open intents, then closed ones."""
        yield from self.intents.values()
        yield from self.outcomes.values()

    def find(self, intent_id: str) -> Intent | None:
        """The intent of that id, open or closed."""
        return self.intents.get(intent_id) or self.outcomes.get(intent_id)

    def unsettled(self) -> tuple[Intent, ...]:
        """Open intents with a step whose outcome is unknown."""
        return tuple(intent for intent in self.intents.values() if intent.unsettled)

    def victim_nodes(self) -> frozenset[str]:
        """Return the names of the nodes that are victims of open intents.

        They are out of service or soon will be, whatever their status says.
        """
        return frozenset(
            intent.victim.name for intent in self.intents.values() if intent.victim.kind == "Node"
        )

    def newest(self) -> datetime | None:
        """Return the latest time in any term or intent. A clock that is behind it is wrong."""
        stamps = [self.leader.since if self.leader else None]
        for intent in self.all_intents():
            stamps += [intent.reserved_at, intent.settled_at, intent.verdict_at, intent.closed_at]
            stamps += [step.settled_at or step.reserved_at for step in intent.steps]
        return max(filter(None, stamps), default=None)

    def withdrawals(self, workload: str) -> tuple[int, ...]:
        """Return when a person withdrew a workload's failures, in Unix seconds."""
        return self.withdrawn.get(workload_hash(workload), ()) if self.withdrawn else ()

    def last_kill(self, workload: str, *, dry_run: bool) -> LastKill | None:
        """Return the last real kill of ``workload``, or its last dry run."""
        kills = self.last_dry_kills if dry_run else self.last_kills
        return kills.get(workload_hash(workload))


def workload_hash(workload: str) -> str:
    """Twelve hex digits for ``namespace/Kind/name``.

    A collision (1 in 2 million at 15,000 workloads) can only make a cooldown longer, never
    shorter.
    """
    return hashlib.sha256(workload.encode(errors="replace")).hexdigest()[:12]
