"""The status: the one source of the page, the API, ``chaosd status``, the gauges and the log.

These are plain values that ``msgspec.json.encode`` turns into JSON, with keys in camelCase and
times in UTC and RFC 3339. Their field names are public. :func:`status` builds them from the ledger
and the configuration; :func:`current_status` adds what a running daemon knows.
"""

from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime, timedelta
from enum import StrEnum
from heapq import nlargest
from typing import NamedTuple, override

from msgspec import Struct
from msgspec.structs import replace

from chaosd.config.model import Action, BudgetMode, Configuration, Policy, TargetKind
from chaosd.duration import render
from chaosd.evidence.assessment import Caveat, assess_intent
from chaosd.evidence.completeness import is_complete, is_counting_traffic, may_outcome_change
from chaosd.evidence.coverage import BlindSpot
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.result import CODES, KillResult, result_of_intent
from chaosd.evidence.wording.account import Account, tell_intent, warn_of_unchecked_data
from chaosd.evidence.wording.serving_summary import sum_up_serving, sum_up_while_counting
from chaosd.history.kinds import shortfall_of
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.admission import Conditions, admit
from chaosd.kill.context import Context
from chaosd.kill.lead import Activity, LeaseSpec
from chaosd.kill.limits import limit_uses
from chaosd.kill.own_obstacles import FORBIDDEN_EVERYWHERE, find_obstacles
from chaosd.kill.state import LastAttempt, StrayTaint, Survey
from chaosd.ledger.ledger import Intent, Ledger, Result, StepAction, Verdict
from chaosd.ledger.shown import Served
from chaosd.ledger.store import full_reasons
from chaosd.ledger.turns import NO_TURN, Misses
from chaosd.ledger.unrecovered import stuck_in
from chaosd.ledger.verbs import verb
from chaosd.ledger.witnessed import Loss
from chaosd.reasons import Code, Reason, Reasons
from chaosd.refusals import real_reasons, summary_of
from chaosd.schedule.windows import Opening, opening, strikeable_until
from chaosd.victims.etcd.drill.status import DrillStatus, gate_reasons
from chaosd.victims.etcd.health import ClusterHealth, with_open_intents
from chaosd.victims.helper import failed_reboot_reasons
from chaosd.victims.kinds import kind_of
from chaosd.victims.target import Scope

MAX_OUTCOMES_SHOWN = 20
"""How many finished actions a status lists."""
LEASE_LOST = timedelta(seconds=60)
"""If the lease was renewed longer ago than this, chaosd is probably not running. It is generous
because it compares two machines' clocks. It is only shown to people and decides nothing."""
ETCD_STALE = timedelta(minutes=2)
"""An older check of an etcd cluster says nothing about now. It is checked every 15 seconds."""
_LIMIT_KEYS = {
    Code.LIMIT_PER_HOUR: "perHour",
    Code.LIMIT_PER_DAY: "perDay",
    Code.LIMIT_CONCURRENT: "concurrent",
    Code.MIN_GAP: "minGap",
}
"""The key under ``limits`` in the configuration that each reason is about."""


class State(StrEnum):
    """The state of an open intent.

    It is ``striking`` while the outcome of a step is unknown, ``underWay`` between steps, then
    ``recovering``, and ``unrecovered`` after its deadline.
    """

    STRIKING = "striking"
    UNDER_WAY = "underWay"
    RECOVERING = "recovering"
    UNRECOVERED = "unrecovered"


class KillView(Struct, frozen=True, rename="camel"):
    """One action in the ledger, open or finished.

    ``at`` is when it was reserved. ``state`` is None once it has finished. ``result`` is None until
    it is known; ``detail`` explains it and names the probes that failed. ``seconds`` is how long
    the workload took to recover, if it did by ``recover_by``. ``seen`` is the last observation.

    If it did not recover, ``look`` is a command that shows why, and ``command`` makes chaosd stop
    waiting for it or returns its node to service.

    ``served`` says whether its workloads kept serving (None: no clear verdict), and ``serving``
    says the same in words. ``left`` is how many pods a drain still has to evict. ``frozen_until``
    is when a freeze should be over; None unless the victim may be frozen now.

    ``kill_result`` is what the kill showed so far, and ``outcome`` is coarser. ``complete`` says
    that no measurement is awaited. ``caveats`` are why it was no clean and complete test.
    ``measured_by`` says how it was checked, and ``blind_spots`` what that can't see. ``coverage``
    says both in words. ``lost_data`` has the workloads whose witness lost writes.

    A cut has its ``dependency``. ``cut_until`` is when it ends at the latest; None once it is over.
    """

    intent: str
    policy: str
    target: TargetKind
    action: Action
    workload: str
    victim: str
    at: datetime
    recover_by: datetime
    account: Account
    dry_run: bool = False
    state: State | None = None
    result: Result | None = None
    detail: str = ""
    verdict: str | None = None
    seconds: float | None = None
    seen: str = ""
    look: str = ""
    command: str = ""
    served: Served | None = None
    serving: str = ""
    action_id: str = ""
    verdict_at: datetime | None = None
    left: int | None = None
    frozen_until: datetime | None = None
    kill_result: KillResult = KillResult.PENDING
    complete: bool = False
    outcome: Outcome = Outcome.PENDING
    caveats: tuple[Caveat, ...] = ()
    measured_by: str | None = None
    blind_spots: tuple[BlindSpot, ...] = ()
    coverage: str | None = None
    lost_data: tuple[str, ...] = ()
    dependency: str | None = None
    cut_until: datetime | None = None

    @classmethod
    def of(cls, intent: Intent, now: datetime | None = None) -> KillView:
        """Build the view of an intent. Without ``now``, no measurement is awaited."""
        state = _state(intent)
        is_unrecovered = state is State.UNRECOVERED
        served: Served | None = None
        serving = ""
        is_judged = intent.verdict in (Verdict.RECOVERED, Verdict.NOT_RECOVERED)
        assessment = assess_intent(intent)
        if (is_judged or assessment.losses) and not (intent.dry_run or intent.is_abridged):
            is_counting = now and is_counting_traffic(intent, now)
            served, serving = (sum_up_while_counting if is_counting else sum_up_serving)(intent)
        detail = shortfall_of(intent) or intent.detail
        is_measuring = bool(now and may_outcome_change(intent, now))
        kill_result = result_of_intent(intent, assessment, is_measuring=is_measuring)
        return cls(
            intent=intent.id,
            policy=intent.policy,
            target=intent.target,
            action=intent.performed,
            workload=intent.workload,
            victim=intent.victim.path,
            at=intent.reserved_at,
            recover_by=intent.recover_by,
            account=tell_intent(intent, is_measuring=is_measuring),
            dry_run=intent.dry_run,
            state=state,
            result=intent.result,
            detail="; ".join(filter(None, (detail, intent.probes_failed))),
            verdict=intent.verdict.word if intent.verdict else None,
            seconds=intent.recovery_seconds,
            seen=intent.seen,
            look=_diagnosis_command(intent, stuck_in(intent)[0]) if is_unrecovered else "",
            command=_release_command(intent, intent.workload) if is_unrecovered else "",
            served=served,
            serving=serving,
            action_id=intent.action_id,
            verdict_at=intent.verdict_at,
            left=intent.left,
            frozen_until=intent.freeze.until if intent.freeze and intent.owes_thaw else None,
            kill_result=kill_result,
            complete=is_complete(intent, now) if now else kill_result is not KillResult.PENDING,
            outcome=CODES[kill_result].outcome,
            caveats=tuple(sorted(assessment.caveats)),
            measured_by=assessment.measured_by,
            blind_spots=assessment.blind_spots,
            coverage=assessment.describe_coverage(with_step=False),
            lost_data=tuple(assessed.workload for assessed in assessment.losses),
            dependency=intent.dependency,
            cut_until=intent.cut.due_at if intent.cut and intent.owes_thaw else None,
        )

    @property
    def unchecked(self) -> str | None:
        """A note that the workload's data was not checked, or None.

        A table adds it to the cost, since it has no room for the next step.
        """
        return warn_of_unchecked_data(self.outcome, self.blind_spots)

    @property
    def fault(self) -> str | None:
        """The pod's fault, "frozen" or "cut off", which says more than "recovering"; else None."""
        if self.state is not State.RECOVERING:
            return None
        return "frozen" if self.frozen_until else "cut off" if self.cut_until else None

    @property
    def namespace(self) -> str:
        """The victim's namespace; "" for a node."""
        return self.victim.rpartition("/")[0]


def kills(ledger: Ledger, now: datetime | None = None) -> tuple[KillView, ...]:
    """List all actions in the ledger, newest first. It keeps finished ones for 25 hours."""
    newest_first = sorted(ledger.all_intents(), key=_recency, reverse=True)
    return tuple(KillView.of(intent, now) for intent in newest_first)


def _recency(intent: Intent) -> tuple[datetime, str]:
    return intent.reserved_at, intent.id


def _state(intent: Intent) -> State | None:
    if intent.closed_at:
        return None
    if intent.verdict is Verdict.NOT_RECOVERED:
        return State.UNRECOVERED
    if intent.unsettled:
        return State.STRIKING
    return State.UNDER_WAY if intent.result is None else State.RECOVERING


def _diagnosis_command(intent: Intent, workload: str) -> str:
    """Return the command that shows why a workload did not recover."""
    key = WorkloadKey.parse(workload)
    kind = kind_of(intent.target)
    if kind.alone and not kind.is_own_victim:  # Kubernetes has no such object
        return f"chaosd explain {key}"
    where = f" -n {key.namespace}" if key.namespace else ""
    return f"kubectl describe {key.kind.lower()} {key.name}{where}"


def _release_command(intent: Intent, workload: str) -> str:
    if intent.owes_undo:
        return f"chaosd undo {intent.victim.path}"
    return f"chaosd forgive {workload}"


class Phase(StrEnum):
    """Why a node is out of service.

    It is ``draining`` until its pods are gone, then ``held``. It is ``puttingBack`` when the action
    was cancelled, has failed or is past its deadline. A ``stray`` node has a chaosd taint that the
    ledger does not know, and that isn't marked as this installation's. It stays out of service
    until somebody runs the command.
    """

    DRAINING = "draining"
    HELD = "held"
    PUTTING_BACK = "puttingBack"
    STRAY = "stray"


class NodeHeld(Struct, frozen=True, rename="camel"):
    """A node that is out of service because of an action or a stray taint.

    ``since`` is when it was tainted, or when it was reserved if that is not known yet. ``until`` is
    the latest time at which it returns to service. ``left`` is how many pods are still to be
    evicted (None: unknown). ``seen`` is the last observation, such as what blocks the drain.
    ``command`` returns it to service now.

    For a stray taint, ``policy`` is "" and ``since`` is when the taint was first seen.
    """

    node: str
    intent: str
    policy: str
    action: Action
    phase: Phase
    since: datetime
    until: datetime
    left: int | None
    seen: str
    command: str

    @property
    def is_unrecorded(self) -> bool:
        """Whether the ledger doesn't know its taint."""
        return not self.policy


def nodes_held(
    intents: Iterable[Intent], now: datetime, strays: Iterable[StrayTaint] = ()
) -> tuple[NodeHeld, ...]:
    """List the nodes that are out of service, including ``strays``, the longest held first."""
    nodes = [_held_node(intent, now) for intent in intents if intent.undo and intent.owes_undo]
    intent_ids = {held.intent for held in nodes}
    nodes += [_stray_node(stray, now) for stray in strays if stray.value not in intent_ids]
    return tuple(sorted(nodes, key=lambda held: (held.since, held.node)))


def _stray_node(stray: StrayTaint, now: datetime) -> NodeHeld:
    until = stray.kept_until(now) if stray.is_ours else None
    own_phase = Phase.HELD if until else Phase.PUTTING_BACK
    return NodeHeld(
        node=stray.node,
        intent=stray.value,
        policy="",
        action=Action.DRAIN,
        phase=own_phase if stray.is_ours else Phase.STRAY,
        since=stray.since,
        until=until or stray.since,
        left=None,
        seen=stray.description,
        command=f"chaosd undo {stray.node}",
    )


def _held_node(intent: Intent, now: datetime) -> NodeHeld:
    node = intent.undo.node if intent.undo else intent.victim.name
    phase = Phase.DRAINING if intent.result is None else Phase.HELD
    until = intent.recover_by
    if intent.result in (Result.REFUSED, Result.FAILED) or intent.ended_by or now >= until:
        phase = Phase.PUTTING_BACK
    elif intent.settled_at and intent.action is Action.DRAIN:
        until = min(until, intent.settled_at + timedelta(seconds=intent.hold))
    taints = (step.settled_at for step in intent.steps if step.action is StepAction.TAINT)
    return NodeHeld(
        node=node,
        intent=intent.id,
        policy=intent.policy,
        action=intent.action,
        phase=phase,
        since=next(filter(None, taints), intent.reserved_at),
        until=until,
        left=intent.left,
        seen=intent.seen,
        command=f"chaosd undo {node}",
    )


class LeaderNow(Struct, frozen=True, rename="camel"):
    """The leader according to the ledger.

    ``here`` is true if it is the process that answers. ``renewed`` is when it last renewed its
    lease, by its own clock (None: unknown, or another process holds the lease).
    """

    holder: str
    term: int
    since: datetime
    here: bool = False
    renewed: datetime | None = None


class HaltNow(Struct, frozen=True, rename="camel"):
    """An active halt of everything, or a pause of one ``policy``.

    ``source`` is ``command``, ``annotation`` or ``configuration``. Only a command records who and
    when. For the other sources, ``seen_since`` is when the answering process first saw the halt
    (None if it checks only once). ``until`` is when the halt ends by itself.

    ``no_such_policy`` is true if the configuration has no policy of that name: the name may be
    mistyped, and the intended policy still running (None: no configuration is known).
    """

    source: str
    who: str
    why: str
    since: datetime | None = None
    seen_since: datetime | None = None
    until: datetime | None = None
    policy: str = ""
    no_such_policy: bool | None = None


class WindowNow(Opening, frozen=True, rename="camel"):
    """The state of a policy's windows.

    A kill may start until ``strikeable_until``, so that its recovery deadline ends before the
    windows close. None means that no kill may start now.
    """

    strikeable_until: datetime | None = None

    @classmethod
    def of(cls, policy: Policy, now: datetime) -> WindowNow:
        """Evaluate a policy's windows at ``now``."""
        state = opening(policy.windows, now)
        until = strikeable_until(policy.windows, policy.deadline, now)
        return cls(state.open, state.because, state.next_change, until)


class NoVictim(Struct, frozen=True):
    """Why a policy that may kill will probably find no victim."""

    summary: str
    detail: str = ""

    @override
    def __str__(self) -> str:
        return f"{self.summary}, because {self.detail}" if self.detail else self.summary


class PolicyNow(Struct, frozen=True, rename="camel"):
    """The current state of a policy.

    ``against`` lists all reasons why it may not kill now. ``unknown`` says what the answering
    process could not check, or why those reasons may not hold for the leader. ``candidates`` counts
    the newest survey, made at ``surveyed_at``, by reason code (``eligible`` for none).
    ``kill_interval`` is the expected open window time between two kills, in seconds; only the
    leader knows it. ``silent`` has its misses, if it was meant to kill and hasn't for so long that
    an alert is due.
    """

    name: str
    target: TargetKind
    action: Action
    pdb: BudgetMode
    dry_run: bool
    paused: bool
    window: WindowNow
    against: Reasons
    namespaces: tuple[str, ...] = ()
    next_slot: datetime | None = None
    last_attempt: LastAttempt | None = None
    last_kill: datetime | None = None
    kill_interval: float | None = None
    candidates: Mapping[str, int] = {}
    surveyed_at: datetime | None = None
    unknown: str = ""
    silent: Misses | None = None

    @property
    def able(self) -> bool:
        """Whether it can kill for real."""
        return not (self.dry_run or self.against)

    @property
    def no_victim(self) -> NoVictim | None:
        """Why the next attempt will probably find no victim, if the last survey or attempt
        didn't."""
        last = self.last_attempt
        if self.surveyed_at is not None and not self.candidates.get("eligible"):
            # An older attempt, or one for a single workload, doesn't explain this survey.
            reasons = last.reasons if last and last.at >= self.surveyed_at else ()
            counts = None if real_reasons(reasons) else summary_of(reasons)
            return NoVictim("no target was eligible when chaosd last looked", counts or "")
        if last is None:
            return None
        summary = "the last attempt found no victim"
        if last.result == Result.REFUSED:
            return NoVictim(summary, f"the kill was refused ({last.detail})")
        counts = summary_of(last.reasons)
        if counts is None:
            return None
        others = [reason.text for reason in real_reasons(last.reasons)]
        return NoVictim(summary, ", and ".join(others[:2]) or counts)

    @property
    def does(self) -> str:
        """What it does, in words."""
        return f"{verb(self.action).do} {kind_of(self.target).victim}"


class LimitUse(Struct, frozen=True, rename="camel"):
    """How much of one limit is used.

    ``limit`` is its key, such as perHour. ``policy`` is "" for the limit on all policies together.
    Dry runs are counted separately, against the same limits.
    """

    policy: str
    limit: str
    used: int
    allowed: int
    left: int
    dry_run: bool = False


class WhyNot(StrEnum):
    """The values of ``Status.why_not`` that are not reason codes."""

    NOTHING = "none"
    DRY_RUN = "dryRun"
    NO_POLICY = "noPolicy"
    UNKNOWN = "unknown"


class Obstacle(Struct, frozen=True):
    """One entry of ``Status.because``, as data."""

    reason: Reason
    """Its code may also be a :class:`WhyNot`."""
    policy: str = ""
    """Empty if it applies to all policies."""

    @classmethod
    def general(cls, why_not: WhyNot, clause: str) -> Obstacle:
        """An obstacle that is no reason to skip an attempt."""
        return cls(Reason(Code(why_not.value), clause))

    @property
    def _is_general(self) -> bool:
        return str(self.reason.code) in map(str, WhyNot)

    @property
    def text(self) -> str:
        """The obstacle in plain English."""
        if self._is_general:
            return self.reason.detail
        if self.policy:
            return f"policy {self.policy} can't kill, because {self.reason.text}"
        return self.reason.text

    @override
    def __str__(self) -> str:
        if self._is_general:
            return self.reason.detail
        return f"{self.policy}: {self.reason}" if self.policy else str(self.reason)


class DataLost(Struct, frozen=True):
    """A workload that lost ``writes`` of its witness, and is spared until ``command`` is run."""

    workload: str
    at: datetime
    writes: int
    command: str


class Stuck(Struct, frozen=True, rename="camel"):
    """A workload or node that is still down after a kill's deadline. A drain can leave several.

    ``intent``, ``policy`` and ``at`` are the kill's. ``seen`` says what is wrong, ``look`` is a
    command that shows why, and ``command`` makes chaosd stop waiting for it.
    """

    workload: str
    intent: str
    policy: str
    at: datetime
    seen: str
    look: str
    command: str


class Status(Struct, frozen=True, rename="camel"):
    """The state of chaosd at a glance, problems first.

    ``can_kill`` says whether a policy could kill now (None: this process can't tell). ``because``
    lists the ``obstacles`` as strings: first those of all policies, then ``policy: reason``.
    ``why_not`` is the code of the first one: a :class:`chaosd.reasons.Code` or a :class:`WhyNot`.

    ``open_intents`` are the actions in progress, including those in ``unrecovered``. ``outcomes``
    are the last 20 finished actions, newest first. ``revision`` counts the changes of the ledger.
    If there is a ``ledger_problem``, all of these come from the last successful read.
    ``unrecovered`` has one entry for each kill, and ``stuck`` one for each workload that is down.

    ``leading`` says whether the answering process is the leader. ``etcd`` has the declared clusters
    as that process last saw them (empty for a command), and ``risks`` counts its findings by rule.
    ``zone`` is the configured time zone, for display. ``pending_change`` says that the daemon has,
    or may soon have, a different configuration; only the command detects that.
    ``restore_drill`` is None if none is configured. ``data_lost`` is newest first, and so is
    ``data_lost_unblamed``, which has the losses that were found outside any kill's deadline.
    """

    unrecovered: tuple[KillView, ...]
    now: datetime
    zone: str
    cluster: str
    can_kill: bool | None
    why_not: str
    because: tuple[str, ...]
    leader: LeaderNow | None
    leading: bool
    halts: tuple[HaltNow, ...]
    paused: tuple[HaltNow, ...]
    policies: tuple[PolicyNow, ...]
    limits: tuple[LimitUse, ...]
    open_intents: tuple[KillView, ...]
    nodes_held: tuple[NodeHeld, ...]
    outcomes: tuple[KillView, ...]
    etcd: tuple[ClusterHealth, ...]
    problems: tuple[str, ...]
    ledger_problem: str = ""
    ledger_bytes: int = 0
    risks: Mapping[str, int] = {}
    pending_change: str = ""
    revision: int = 0
    obstacles: tuple[Obstacle, ...] = ()
    restore_drill: DrillStatus | None = None
    data_lost: tuple[DataLost, ...] = ()
    data_lost_unblamed: tuple[DataLost, ...] = ()
    stuck: tuple[Stuck, ...] = ()

    @property
    def against(self) -> dict[str, Reasons]:
        """Why each policy may not kill now, by its name."""
        return {policy.name: policy.against for policy in self.policies}


class StatusInputs(Struct, frozen=True):
    """Inputs of a status other than the ledger and the configuration. All are optional.

    ``holder`` is the answering process ("" for a command), and ``lease`` the Lease as it was read.
    ``surveys`` and ``kill_intervals`` are keyed by policy. ``etcd`` has the declared clusters as
    last seen. ``halts_seen`` says when each halt without a start time was first seen, keyed by
    source and text. ``strays`` are chaosd taints that the ledger does not know. In a standby,
    ``other_configuration`` says that the leader has a different configuration.
    ``is_cut_off`` says that the ledger's problem may be this process's alone.
    """

    holder: str = ""
    lease: LeaseSpec | None = None
    activity: Activity = Activity()
    surveys: Mapping[str, Survey] = {}
    kill_intervals: Mapping[str, float] = {}
    etcd: tuple[ClusterHealth, ...] = ()
    restore_drill: DrillStatus | None = None
    halts_seen: Mapping[tuple[str, str], datetime] = {}
    strays: tuple[StrayTaint, ...] = ()
    other_configuration: str = ""
    is_cut_off: bool = False
    ledger_bytes: int = 0
    risks: Mapping[str, int] = {}


_NO_INPUTS = StatusInputs()


def current_status(context: Context) -> Status:
    """Build the status from what this process knows."""
    last = context.store.last
    obstacles = find_obstacles(context) if context.leading else context.leader.obstacles
    return status(
        last.ledger if last else None,
        context.loaded.configuration,
        context.conditions(last),
        ledger_problem=context.observer.ledger_error,
        known=StatusInputs(
            holder=context.holder,
            activity=Activity(context.work.attempts, context.plan.next_slots, obstacles=obstacles),
            surveys=_correct_surveys(context),
            kill_intervals=context.plan.kill_intervals if context.leading else {},
            etcd=tuple((context.etcd.clusters or {}).values()),
            restore_drill=context.etcd.drill,
            halts_seen=context.observer.halts_seen,
            strays=context.preflight.strays,
            other_configuration=context.leader.other_configuration,
            is_cut_off=context.observer.is_cut_off,
            ledger_bytes=len(last.document.text.encode()) if last else 0,
            risks=context.night.risks.counts if context.leading else {},
        ),
    )


def status(
    ledger: Ledger | None,
    configuration: Configuration | None,
    conditions: Conditions,
    *,
    ledger_problem: str = "",
    known: StatusInputs = _NO_INPUTS,
) -> Status:
    """Build the status at ``conditions.now``. A ledger or configuration of None is unknown.

    ``ledger`` is from the last good read, and ``ledger_problem`` says why it can't be used now."""
    leader = _leader(ledger, known) if ledger else None
    general = _general_reasons(leader, conditions, ledger_problem, known)
    ledger = ledger or Ledger()
    leading = bool(known.holder) and conditions.leading
    conditions = _conditions_of_leader(conditions, ledger, leader, known.activity)
    zone = configuration.windows.zone if configuration else "UTC"
    intents = sorted(ledger.intents.values(), key=lambda intent: intent.reserved_at)
    halts = tuple(_halts(configuration, conditions, known, zone))
    policies = _policies(configuration, conditions, known, general) if configuration else None
    can_kill, why_not, obstacles = _can_kill(policies, conditions, general, halts)
    if not leading and (doubt := _doubt_about_leader(known, halts)):
        can_kill = None
        policies = tuple(replace(policy, unknown=doubt) for policy in policies or ())
    open_intents = tuple(KillView.of(intent, conditions.now) for intent in intents)
    current = Status(
        unrecovered=tuple(kill for kill in open_intents if kill.state is State.UNRECOVERED),
        now=conditions.now,
        zone=zone,
        cluster=configuration.cluster if configuration else "",
        can_kill=can_kill,
        why_not=why_not,
        because=tuple(map(str, obstacles)),
        leader=leader,
        leading=leading,
        halts=halts,
        paused=tuple(_paused(ledger, configuration, conditions.now, zone)),
        policies=policies or (),
        limits=tuple(_limits(ledger, configuration, conditions.now)) if configuration else (),
        open_intents=open_intents,
        nodes_held=nodes_held(intents, conditions.now, known.strays),
        outcomes=_newest_outcomes(ledger, conditions.now),
        etcd=tuple(with_open_intents(health, intents) for health in known.etcd),
        problems=conditions.problems,
        ledger_problem=ledger_problem,
        ledger_bytes=known.ledger_bytes,
        risks=known.risks,
        revision=ledger.revision,
        obstacles=obstacles,
        restore_drill=known.restore_drill,
    )
    return _with_harm(current, ledger, intents)


def _doubt_about_leader(known: StatusInputs, halts: Iterable[HaltNow]) -> str | None:
    """Say why a leader may be killing, whatever stops this process; None if it knows."""
    if known.is_cut_off:
        return "this process can't read the ledger, and another one may be killing"
    # Only a halt in the ledger stops a leader with any configuration.
    if known.other_configuration and all(halt.source == "configuration" for halt in halts):
        return "the leader has a different configuration"
    return None


def _with_harm(current: Status, ledger: Ledger, intents: Iterable[Intent]) -> Status:
    """Add the workloads that are still down, and those that have lost data."""
    return replace(
        current,
        stuck=_stuck(intents),
        data_lost=_data_lost(ledger.losses),
        data_lost_unblamed=_data_lost(ledger.unblamed_losses),
    )


def _data_lost(by_workload: Mapping[str, Loss]) -> tuple[DataLost, ...]:
    losses = (
        DataLost(workload, loss.at, loss.writes, f"chaosd forgive {workload}")
        for workload, loss in by_workload.items()
    )
    return tuple(sorted(losses, key=lambda loss: loss.at, reverse=True))


def _newest_outcomes(ledger: Ledger, now: datetime) -> tuple[KillView, ...]:
    newest = nlargest(MAX_OUTCOMES_SHOWN, ledger.outcomes.values(), key=_recency)
    return tuple(KillView.of(intent, now) for intent in newest)


def _general_reasons(
    leader: LeaderNow | None, conditions: Conditions, ledger_problem: str, known: StatusInputs
) -> Reasons:
    """Collect the problems of ledger and leader, which stop every policy."""
    reasons: Reasons = ()
    if ledger_problem:
        reasons = (Reason(Code.LEDGER_UNREADABLE, ledger_problem),)
    elif problem := _leader_problem(leader, conditions, known):
        reasons = (Reason(Code.NOT_LEADING, problem),)
    return reasons + full_reasons(known.ledger_bytes)


def _conditions_of_leader(
    conditions: Conditions, ledger: Ledger, leader: LeaderNow | None, activity: Activity
) -> Conditions:
    """Swap what only concerns this process for what the leader reports about itself."""
    conditions = replace(conditions, ledger=ledger, leading=True)
    if leader is not None and leader.here:
        return conditions
    known = {reason.code for reason in conditions.lacking}
    known |= {Code.CONFIGURATION_INVALID} if conditions.problems else set()
    reported = (reason for reason in activity.obstacles.of_all if reason.code not in known)
    return replace(conditions, stopping=False, doubt=None, lacking=(*conditions.lacking, *reported))


def _stuck(intents: Iterable[Intent]) -> tuple[Stuck, ...]:
    return tuple(
        Stuck(
            workload=name,
            intent=intent.id,
            policy=intent.policy,
            at=intent.reserved_at,
            seen=intent.seen if len(stuck_in(intent)) == 1 else _cause_of(intent, name),
            look=_diagnosis_command(intent, name),
            command=_release_command(intent, name),
        )
        for intent in intents
        for name in stuck_in(intent)
    )


def _cause_of(intent: Intent, workload: str) -> str:
    return (intent.node_pods.fate_of(workload).why if intent.node_pods else "") or intent.cause


def _leader(ledger: Ledger, known: StatusInputs) -> LeaderNow | None:
    leader = ledger.leader
    if leader is None:
        return None
    return LeaderNow(
        holder=leader.holder,
        term=leader.term,
        since=leader.since,
        here=leader.holder == known.holder,
        renewed=_renewed_at(known.lease, leader.holder),
    )


def _renewed_at(lease: LeaseSpec | None, holder: str) -> datetime | None:
    if lease is None or lease.holder_identity != holder:
        return None
    try:
        renewed = datetime.fromisoformat(lease.renew_time or "")
    except ValueError:
        return None
    return renewed if renewed.tzinfo else None


def _leader_problem(
    leader: LeaderNow | None, conditions: Conditions, known: StatusInputs
) -> str | None:
    """Say why there seems to be no working leader, or return None if there is one."""
    if leader is None:
        return "no leader"
    if leader.here:
        expired = "this process is the leader in the ledger, but its lease has expired"
        return None if conditions.leading else expired
    if known.other_configuration or known.lease is None:
        return known.other_configuration or None
    if leader.renewed is None:
        return f"{leader.holder} does not hold the lease any more"
    age = conditions.now - leader.renewed
    if age > LEASE_LOST:
        return f"{leader.holder} renewed its lease {render(age)} ago: is chaosd running?"
    return None


class _CanKill(NamedTuple):
    """The values of ``can_kill``, ``why_not`` and ``because`` in a status."""

    can_kill: bool | None
    why_not: str
    obstacles: tuple[Obstacle, ...]


def _can_kill(
    policies: tuple[PolicyNow, ...] | None,
    conditions: Conditions,
    general: Reasons,
    halts: tuple[HaltNow, ...],
) -> _CanKill:
    """Decide whether anything can be killed now, and if not, why.

    Without a configuration, ``policies`` is None, and the answer is either no or unknown.
    """
    if policies is not None:
        return _can_any_policy_kill(policies)
    reasons = list(general)
    reasons += [Reason(Code.HALTED, f"by {halt.who}: {halt.why}") for halt in halts]
    reasons += [Reason(Code.CONFIGURATION_INVALID, text) for text in conditions.problems[:1]]
    reasons += conditions.lacking
    if reasons:
        return _CanKill(False, str(reasons[0].code), tuple(map(Obstacle, reasons)))
    unknown = Obstacle.general(WhyNot.UNKNOWN, "no configuration was read here")
    return _CanKill(None, WhyNot.UNKNOWN, (unknown,))


def _can_any_policy_kill(policies: tuple[PolicyNow, ...]) -> _CanKill:
    """Decide whether a live policy can kill. If all are dry runs, list their obstacles instead."""
    if not policies:
        no_policy = Obstacle.general(WhyNot.NO_POLICY, "there is no policy")
        return _CanKill(False, WhyNot.NO_POLICY, (no_policy,))
    live = [policy for policy in policies if not policy.dry_run]
    relevant = live or policies
    shared = [
        reason
        for reason in relevant[0].against
        if all(reason in policy.against for policy in relevant)
    ]
    reasons = [(reason, "") for reason in shared]
    for policy in relevant:
        reasons += [(reason, policy.name) for reason in policy.against if reason not in shared]
    obstacles = tuple(Obstacle(reason, name) for reason, name in reasons)
    if not live:
        dry_run = Obstacle.general(WhyNot.DRY_RUN, "every policy is a dry run: nothing is touched")
        return _CanKill(False, WhyNot.DRY_RUN.value, (dry_run, *obstacles))
    if any(policy.able for policy in live):
        return _CanKill(True, WhyNot.NOTHING, obstacles)
    first_reason, _ = reasons[0]
    return _CanKill(False, str(first_reason.code), obstacles)


def _halts(
    configuration: Configuration | None, conditions: Conditions, known: StatusInputs, zone: str
) -> Iterator[HaltNow]:
    if halt := conditions.ledger.halt_now(conditions.now):
        yield HaltNow("command", halt.who, halt.reason(zone), halt.at, until=halt.until)
    if conditions.annotation_halt is not None:
        why = conditions.annotation_halt
        since = known.halts_seen.get(("annotation", why))
        yield HaltNow("annotation", "annotation", why or "no reason given", seen_since=since)
    if configuration and configuration.halted:
        since = known.halts_seen.get(("configuration", ""))
        yield HaltNow("configuration", "the configuration", "halted: true", seen_since=since)


def _paused(
    ledger: Ledger, configuration: Configuration | None, now: datetime, zone: str
) -> Iterator[HaltNow]:
    for name, pause in sorted(ledger.paused_now(now).items()):
        yield HaltNow(
            source="command",
            who=pause.who,
            why=pause.reason(zone),
            since=pause.at,
            until=pause.until,
            policy=name,
            no_such_policy=configuration.policy(name) is None if configuration else None,
        )


def _policies(
    configuration: Configuration, conditions: Conditions, known: StatusInputs, general: Reasons
) -> tuple[PolicyNow, ...]:
    return tuple(
        _policy(policy, configuration, conditions, known, general)
        for policy in configuration.policies
    )


def _correct_surveys(context: Context) -> dict[str, Survey]:
    """Each policy's newest survey, with what its last attempts found."""
    surveys = {}
    for name, survey in context.work.surveys.copy().items():
        if policy := context.policy(name):
            rates = context.plan.rates.get(name)
            counts = context.refused.correct_counts(policy, survey.counts, rates)
            surveys[name] = replace(survey, counts=counts)
    return surveys


def _policy(
    policy: Policy,
    configuration: Configuration,
    conditions: Conditions,
    known: StatusInputs,
    general: Reasons,
) -> PolicyNow:
    ledger = conditions.ledger
    now = conditions.now
    etcd_reasons = [health.against for health in known.etcd if health.cluster in policy.clusters]
    if len(etcd_reasons) < len(policy.clusters) or not all(etcd_reasons):
        etcd_reasons = []  # it is enough that one cluster can lose a member
    survey = known.surveys.get(policy.name)
    next_slot = known.activity.next_slots.get(policy.name)
    intents = [intent for intent in ledger.all_intents() if intent.policy == policy.name]
    no_reboot: Reasons = ()
    if policy.action is Action.REBOOT:
        no_reboot = failed_reboot_reasons(Scope(configuration, policy, now).with_ledger(ledger))
    counts = dict(survey.counts) if survey else {}
    if no_reboot and "eligible" in counts:  # the survey is older than that failure
        counts["noHelper"] = counts.get("noHelper", 0) + counts.pop("eligible")
    turn = ledger.turns.get(policy.name, NO_TURN)
    against = (
        *general,
        *admit(conditions, configuration, policy, "", now),
        *dict.fromkeys(reason for reasons in etcd_reasons for reason in reasons),
        *gate_reasons(known.restore_drill, policy),
        *no_reboot,
        *(
            [FORBIDDEN_EVERYWHERE]
            if policy.name in known.activity.obstacles.forbidden_policies
            else ()
        ),
    )
    return PolicyNow(
        name=policy.name,
        target=policy.target,
        action=policy.action,
        pdb=policy.pdb,
        dry_run=policy.dry_run,
        paused=policy.name in ledger.paused_now(now),
        window=WindowNow.of(policy, now),
        against=against,
        namespaces=policy.select.namespaces,
        next_slot=next_slot if next_slot and next_slot > now else None,
        last_attempt=_last_attempt(intents, known.activity.attempts.get(policy.name)),
        last_kill=turn.killed_at,
        silent=turn.misses if turn.misses and turn.misses.are_lasting else None,
        kill_interval=known.kill_intervals.get(policy.name),
        candidates=counts,
        surveyed_at=survey.at if survey else None,
        unknown="" if against else _unchecked_etcd(policy, known.etcd, now),
    )


def _unchecked_etcd(policy: Policy, etcd: Iterable[ClusterHealth], now: datetime) -> str:
    """Say why it is unknown whether any of a policy's etcd clusters can lose a member.

    Returns "" if it is known.
    """
    checks = {health.cluster: health for health in etcd}
    doubts = []
    for name in policy.clusters:
        health = checks.get(name)
        if health is None:
            doubts.append(f"etcd {name} has not been checked from here")
        elif now - health.at > ETCD_STALE:
            doubts.append(f"etcd {name} was last checked {render(now - health.at)} ago")
        elif not health.against:
            return ""
    return "; ".join(doubts)


def _last_attempt(intents: Iterable[Intent], remembered: LastAttempt | None) -> LastAttempt | None:
    """Return a policy's newest attempt.

    The ledger knows most about an attempt that reserved something. It knows nothing about a skipped
    one, which only the leader has ``remembered``.
    """
    last = max(intents, key=lambda intent: intent.reserved_at, default=None)
    if last is None:
        return remembered
    if remembered and remembered.action_id != last.action_id and remembered.at >= last.reserved_at:
        return remembered
    result = last.result or ("unknown" if last.unsettled else "begun")
    return LastAttempt(last.reserved_at, last.action_id, str(result), (), last.detail)


def _limits(ledger: Ledger, configuration: Configuration, now: datetime) -> Iterator[LimitUse]:
    """Yield the configured limits: first the global ones, then each policy's own.

    If a policy is a dry run, the global limits appear a second time, for dry runs.
    """
    dry_runs = {False, *(policy.dry_run for policy in configuration.policies)}
    scopes = [("", configuration.limits, dry_run) for dry_run in sorted(dry_runs)]
    scopes += [(policy.name, policy.limits, policy.dry_run) for policy in configuration.policies]
    for name, limits, dry_run in scopes:
        for code, count, allowed, _ in limit_uses(ledger, limits, now, dry_run, name or None):
            yield LimitUse(
                policy=name,
                limit=_LIMIT_KEYS[code],
                used=count,
                allowed=allowed,
                left=max(0, allowed - count),
                dry_run=dry_run,
            )
