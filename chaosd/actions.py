"""The facts of each action. Code outside an action's own module asks these, and never its name.

No field has a default, so a new action has to answer every question. What a pod action sends is in
:mod:`chaosd.victims.pod.actions`, and which keys a policy takes in :mod:`chaosd.victims.kinds`.
"""

from datetime import timedelta
from enum import Enum, auto
from math import inf

from msgspec import Struct

from chaosd.config.model import DEFAULT_FREEZE, Action, BudgetMode, Policy, TargetKind
from chaosd.text import OpenEnum


class Hit(Enum):
    """What an action's own step acts on."""

    POD = auto()
    """The API server removes the pod, and another one takes its place."""
    CONTAINER = auto()
    """The pod stays, and may be useless while it is Ready. No disruption budget is told.
    Without a ``hold``, the container must end: recovery waits for its restart."""
    MACHINE = auto()
    """A node's machine goes down."""
    OTHER = auto()


class Effect(Enum):
    """What happens to a pod's processes. Harm is foreseen from this, and failures are compared."""

    STOPS_GRACEFULLY = auto()
    STOPS_ABRUPTLY = auto()
    """They get less time to shut down than the pod asks for, or none."""
    HANGS = auto()
    IS_CUT_OFF = auto()


class Need(Enum):
    """When an action needs a helper pod."""

    NEVER = auto()
    SOMETIMES = auto()
    """It depends on how the victim runs."""
    ALWAYS = auto()


class CheckName(OpenEnum):
    """A way to measure and judge a failure: a key of the tables ``CHECKS`` and ``SAMPLERS``."""

    SERVICE = "service"
    FREEZE = "freeze"
    CUT = "cut"
    DEAD_NODE = "deadNode"
    """For a reboot or termination without a drain. No action has it by itself."""


class ActionFacts(Struct, frozen=True, kw_only=True):
    """What other code may know about an action."""

    verb: str
    """What chaosd does to the victim. :mod:`chaosd.ledger.verbs` derives the other forms."""
    nouns: tuple[str, str]
    """The failure that it causes, in the singular and the plural."""
    told_to: str | None
    """What the victim is told to do, if it only begins to go down at the request."""
    steps: tuple[str, ...]
    """The values of ``StepAction`` that are its own. It may borrow others, as a drain evicts."""
    hits: Hit
    check: CheckName
    helper: Need
    hold: timedelta | None
    """The default ``hold``, if the fault goes on inside a pod until that time is up."""
    needs_thaw: bool
    """Whether the fault outlives a helper that dies, so that somebody else must end it."""
    hangs: bool
    """Whether the victim still accepts connections, so that only requests show the fault."""
    isolates: bool
    """Whether the victim runs on without a dependency. It may fail then, but must come back."""
    is_graceful: bool
    """Whether pods get their grace period, so that a sound workload loses no request. The limit of
    the Service check doesn't follow from this, but from ``ends_container``."""
    is_common: bool
    """Whether every service meets it sooner or later. Reports point out if it is untested."""

    @property
    def removes_pod(self) -> bool:
        """Whether it asks the API server to remove the pod that was chosen."""
        return self.hits is Hit.POD

    @property
    def keeps_pod(self) -> bool:
        """Whether it acts inside a pod, which stays."""
        return self.hits is Hit.CONTAINER

    @property
    def stops_machine(self) -> bool:
        """Whether it takes a node's machine down."""
        return self.hits is Hit.MACHINE

    @property
    def lasts(self) -> bool:
        """Whether the fault goes on for ``hold``. A halt or a veto then ends it early."""
        return self.hold is not None

    @property
    def ends_container(self) -> bool:
        """Whether it ends a container, which the kubelet then starts again."""
        return self.keeps_pod and not self.lasts

    @property
    def effect(self) -> Effect | None:
        """What its own step does to a pod; None if that isn't known, as for a plug-in."""
        if self.hangs:
            return Effect.HANGS
        if self.isolates:
            return Effect.IS_CUT_OFF
        if self.is_graceful:
            return Effect.STOPS_GRACEFULLY
        return Effect.STOPS_ABRUPTLY if self.ends_container or self.stops_machine else None

    @property
    def may_need_helper(self) -> bool:
        """Whether a helper pod carries it out, at least for some victims."""
        return self.helper is not Need.NEVER


ACTIONS = {
    Action.EVICT: ActionFacts(
        verb="kill",
        nouns=("eviction", "evictions"),
        told_to="stop",
        steps=("evict", "delete"),
        hits=Hit.POD,
        check=CheckName.SERVICE,
        helper=Need.NEVER,
        hold=None,
        needs_thaw=False,
        hangs=False,
        isolates=False,
        is_graceful=True,
        is_common=True,
    ),
    Action.CRASH: ActionFacts(
        verb="crash",
        nouns=("crash", "crashes"),
        told_to=None,
        steps=("crash",),
        hits=Hit.CONTAINER,
        check=CheckName.SERVICE,
        helper=Need.ALWAYS,
        hold=None,
        needs_thaw=False,
        hangs=False,
        isolates=False,
        is_graceful=False,
        is_common=True,
    ),
    Action.FREEZE: ActionFacts(
        verb="freeze",
        nouns=("freeze", "freezes"),
        told_to=None,
        steps=("freeze",),
        hits=Hit.CONTAINER,
        check=CheckName.FREEZE,
        helper=Need.ALWAYS,
        hold=DEFAULT_FREEZE,
        needs_thaw=True,
        hangs=True,
        isolates=False,
        is_graceful=False,
        is_common=True,
    ),
    Action.CUT: ActionFacts(
        verb="cut",
        nouns=("cut", "cuts"),
        told_to=None,
        steps=("cut",),
        hits=Hit.CONTAINER,
        check=CheckName.CUT,
        helper=Need.ALWAYS,
        hold=timedelta(seconds=40),  # TCP's backoff adds up to 32 s to this, and 48 s to a minute
        needs_thaw=False,
        hangs=False,
        isolates=True,
        is_graceful=False,
        is_common=False,
    ),
    Action.DRAIN: ActionFacts(
        verb="drain",
        nouns=("drain", "drains"),
        told_to=None,
        steps=("taint",),
        hits=Hit.OTHER,
        check=CheckName.SERVICE,
        helper=Need.NEVER,
        hold=None,
        needs_thaw=False,
        hangs=False,
        isolates=False,
        is_graceful=True,
        is_common=True,
    ),
    Action.REBOOT: ActionFacts(
        verb="reboot",
        nouns=("reboot", "reboots"),
        told_to="reboot",
        steps=("reboot",),
        hits=Hit.MACHINE,
        check=CheckName.SERVICE,
        helper=Need.ALWAYS,
        hold=None,
        needs_thaw=False,
        hangs=False,
        isolates=False,
        is_graceful=False,
        is_common=False,
    ),
    Action.TERMINATE: ActionFacts(
        verb="terminate",
        nouns=("node termination", "node terminations"),
        told_to="terminate",
        steps=("terminate",),
        hits=Hit.MACHINE,
        check=CheckName.SERVICE,
        helper=Need.NEVER,
        hold=None,
        needs_thaw=False,
        hangs=False,
        isolates=False,
        is_graceful=False,
        is_common=False,
    ),
    Action.KILL: ActionFacts(
        verb="kill",
        nouns=("etcd member kill", "etcd member kills"),
        told_to=None,
        steps=("killProcess",),
        hits=Hit.OTHER,
        check=CheckName.SERVICE,
        helper=Need.SOMETIMES,
        hold=None,
        needs_thaw=False,
        hangs=False,
        isolates=False,
        is_graceful=False,
        is_common=False,
    ),
    Action.MOVE_LEADER: ActionFacts(
        verb="depose",
        nouns=("leadership transfer", "leadership transfers"),
        told_to=None,
        steps=("moveLeader",),
        hits=Hit.OTHER,
        check=CheckName.SERVICE,
        helper=Need.NEVER,
        hold=None,
        needs_thaw=False,
        hangs=False,
        isolates=False,
        is_graceful=False,
        is_common=False,
    ),
}
"""The built-in actions, in the order in which reports list them."""


def _of_plugin(name: str) -> ActionFacts:
    """The row for every action of a plug-in, and for one that only a later release knows."""
    return ActionFacts(
        verb=name,
        nouns=(f"{name} action", f"{name} actions"),
        told_to=None,
        steps=(),
        hits=Hit.OTHER,
        check=CheckName.SERVICE,
        helper=Need.NEVER,
        hold=None,
        needs_thaw=False,
        hangs=False,
        isolates=False,
        is_graceful=False,
        is_common=False,
    )


def facts_of(action: Action) -> ActionFacts:
    """Look up the facts of an action."""
    return ACTIONS.get(action) or _of_plugin(str(action))


_BUILT_IN_TARGETS = frozenset(TargetKind)


def facts_of_policy(policy: Policy) -> ActionFacts:
    """The same for a policy. A plug-in's action may have a name that was built in later."""
    is_built_in = policy.target in _BUILT_IN_TARGETS
    return facts_of(policy.action) if is_built_in else _of_plugin(str(policy.action))


def skips_drain(policy: Policy) -> bool:
    """Whether a policy takes a machine down with all its pods on it."""
    return facts_of_policy(policy).stops_machine and policy.pdb is BudgetMode.BYPASS


def find_effect(facts: ActionFacts, *, without_drain: bool) -> Effect | None:
    """What an action does to the pods that it is aimed at. A drain moves them off a machine."""
    return Effect.STOPS_GRACEFULLY if facts.stops_machine and not without_drain else facts.effect


def cuts_grace_period(policy: Policy, asked: float) -> bool:
    """Whether a policy gives less time to a pod that has ``asked`` for so many seconds to stop."""
    grace = policy.grace_period_seconds
    return grace is not None and grace < asked


def list_effects(policy: Policy) -> set[Effect | None]:
    """All that a policy may do to a pod, whatever grace period that asks for."""
    effect = find_effect(facts_of_policy(policy), without_drain=skips_drain(policy))
    return {effect, Effect.STOPS_ABRUPTLY} if cuts_grace_period(policy, inf) else {effect}


def check_of_policy(policy: Policy) -> CheckName:
    """Name the check that measures a policy's kills."""
    return CheckName.DEAD_NODE if skips_drain(policy) else facts_of_policy(policy).check


def action_of_step(step_action: str) -> Action | None:
    """The built-in action that a kind of step belongs to, if any."""
    return next((action for action, facts in ACTIONS.items() if step_action in facts.steps), None)


def facts_of_step(step_action: str) -> ActionFacts:
    """The facts that hold for a step. Its intent's may differ: a freeze can end by evicting."""
    action = action_of_step(step_action)
    return ACTIONS[action] if action else _of_plugin(str(step_action))
