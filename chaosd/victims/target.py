"""The interface of a kind of victim, with the types that it takes and returns.

Plug-ins import most of these through ``base``. Their fields, and the order of fields, are public.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any, ClassVar, Protocol

from msgspec import Struct, field
from msgspec.structs import asdict, replace

from chaosd.actions import facts_of_step
from chaosd.config.model import Configuration, Policy
from chaosd.k8s.meta import NODE, WorkloadKey
from chaosd.k8s.nodes import Node
from chaosd.k8s.pods import Pod
from chaosd.ledger.action_state import CutAim, Freeze, Group, Role
from chaosd.ledger.broken import BrokenPods
from chaosd.ledger.failed_reboots import find_failed_reboot
from chaosd.ledger.ledger import (
    UNKNOWN,
    Intent,
    Ledger,
    Result,
    Revision,
    Step,
    StepAction,
    StepState,
    Victim,
)
from chaosd.ledger.node_pods import NodePods
from chaosd.ledger.partial_drain import PartialDrain
from chaosd.ledger.witnessed import Baseline
from chaosd.reasons import Reason, Reasons
from chaosd.schedule.windows import Windows
from chaosd.text import local
from chaosd.victims.witness.claims import Claim


class Candidate(Struct, frozen=True):
    """A possible victim, or a workload that contains some."""

    key: str
    """What the draw ranks: ``shop/Deployment/web``, or ``shop/web-7f-x1`` for a pod."""
    workload: WorkloadKey
    """The workload that it is or belongs to."""
    reasons: Reasons = ()
    """Every reason against it. Empty means eligible."""
    annotations: Mapping[str, str] = field(default_factory=dict)
    """The workload's ``chaosd.io/`` annotations, which may lower its kill rate."""
    windows: tuple[Windows, ...] = ()
    """The windows that its team has set on it or on its namespace."""
    release: str = ""
    """Identifies the workload's newest release; empty if it has none."""
    seen: Any = None
    """Whatever its Target has already read about it, and need not read again."""
    setup: str = ""
    """``Revision.setup`` of the workload. A survey sets it only for a policy that needs it."""
    namespace_rate: Mapping[str, str] = field(default_factory=dict)
    """The settings by which its namespace lowers its kill rate."""
    chart: str | None = None
    """The name of its Helm chart. Only set for a policy that goes by earlier results."""
    created: datetime | None = None
    """When the workload was created; None if that is unknown."""
    stable_setup: str = ""
    """``Revision.stable_setup`` of the workload. Only set along with ``setup``."""
    replicas: int | None = None
    """How many pods the workload wants; None if that is unknown."""
    template_hash: str = ""
    """``Revision.template_hash`` of the workload. Only set along with ``setup``."""

    @property
    def revision(self) -> Revision:
        """Its release and its setup, as far as the survey has read them."""
        return Revision(self.release, self.setup, self.stable_setup, self.template_hash)

    def with_revision(self, revision: Revision) -> Candidate:
        """Return the candidate with the release and the setup of ``revision``."""
        return replace(self, **asdict(revision))


class Impact(Struct, frozen=True, rename="camel"):
    """Everything that an action takes down, whatever its policy. Guards judge this."""

    pods: tuple[str, ...] = ()
    """Pods that are evicted or deleted, as ``namespace/name``."""
    workloads: tuple[str, ...] = ()
    """The keys of the affected workloads."""
    nodes: tuple[str, ...] = ()
    """The names of the nodes that it acts on."""
    locks: tuple[str, ...] = ()
    """Keys that no other open intent may hold at the same time."""
    crashed: tuple[str, ...] = ()
    """Pods that keep their volumes while a container ends or freezes, as ``namespace/name``."""
    machines: tuple[str, ...] = ()
    """Nodes whose machine goes down, with everything that runs there."""
    disks_lost: bool = False
    """Whether the disks of those machines are lost for good."""
    relatives: tuple[str, ...] = ()
    """The keys of the workloads that share a lock and a cooldown with the affected ones."""


class SuddenLoss(Struct, frozen=True):
    """What a node would take down if it died without a drain."""

    waits: Mapping[str, int | None] = {}
    """For each workload without a Ready pod elsewhere, how many seconds its pods may stay on a node
    that isn't Ready. None if Kubernetes would never replace them."""
    weakened: tuple[str, ...] = ()
    """The workloads that would lose only some of their Ready pods."""
    cluster_dns: str | None = None
    """The workload of cluster DNS, if it is among the ``waits``."""


class Examined(Struct, frozen=True):
    """The result of checking a candidate in full, right before it would be reserved."""

    reasons: Reasons = ()
    """Every reason against it. The other fields only count if this is empty."""
    victim: Victim | None = None
    """The exact object that the first step acts on."""
    impact: Impact = Impact()
    """Everything that the action would take down."""
    desired: int = 0
    """How many pods its workload, or nodes its pool, wants at this moment."""
    first: StepAction = StepAction.EVICT
    """The action of the first step."""
    undoes: Victim | None = None
    """What must be restored when the intent ends, such as a tainted node."""
    uids: Mapping[str, str] = field(default_factory=dict)
    """The known UIDs by workload key: of the workload, or of the owner of an etcd member's pod."""
    generation: int = 0
    """The workload's ``metadata.generation``; 0 if unknown."""
    revision: Revision = UNKNOWN
    """The workload's revision, for the history."""
    drill: int = 0
    """How many pods a budget drill (``pdb: exercise``) evicts; 1 for a partial drain, or else 0."""
    incomplete: tuple[str, ...] = ()
    """The keys of affected workloads that already lack Ready pods."""
    group: Group | None = None
    """The pods that the policy's ``take`` asks for; None without it."""
    role: Role | None = None
    """The role for which the pod was chosen; None if any pod would do."""
    with_data: tuple[str, ...] = ()
    """The keys of affected workloads that keep data."""
    claims: tuple[Claim, ...] = ()
    """The affected workloads that have a witness, which chaosd then asks."""
    witnesses: Mapping[str, Baseline] = field(default_factory=dict)
    """What those witnesses answered, by workload key. A Target leaves it empty."""
    aims: tuple[CutAim, ...] = ()
    """What a cut may take from the victim. chaosd draws one."""
    annotations: Mapping[str, str] = field(default_factory=dict)
    """The owner's keys on a pod's workload, as they were just read."""
    switchovers: tuple[str, ...] = ()
    """The keys of the databases whose operator moves their primary when the node is tainted."""
    outages: Mapping[str, int] = field(default_factory=dict)
    """The workloads that would have no Ready pod, with how many of their pods are on the node."""
    partial: PartialDrain | None = None
    """How a partial drain compares with a full one; None for other actions."""
    chosen: Mapping[str, str] = field(default_factory=dict)
    """The UIDs of the pods that a partial drain moves, by workload key."""
    staying: Mapping[str, Reasons] = field(default_factory=dict)
    """Why a partial drain leaves each other pod, by ``namespace/name``, also if none moves. A
    preview of a workload has the pods that may not be its victim here."""
    node_pods: NodePods | None = None
    """The pods of a node that chaosd watches; None for other victims."""
    sudden_loss: SuddenLoss | None = None
    """None unless a machine would go down without a drain."""

    @property
    def pods_planned(self) -> int:
        """How many victims it would take."""
        return self.group.pods if self.group else self.drill or 1


class Scope(Struct, frozen=True):
    """The configuration, policy and time for which a Target is asked."""

    configuration: Configuration
    """The configuration in effect."""
    policy: Policy
    """The policy that wants a victim."""
    now: datetime
    """The current time. Use it instead of the system clock."""
    struck: frozenset[str] = frozenset()
    """The names of nodes that open intents have taken. They count as unavailable."""
    other_intents: tuple[Intent, ...] = ()
    """The open intents, without the one that asks. Budgets may not show their kills yet."""
    witness_waits: Mapping[str, Reason] = field(default_factory=dict)
    """For ``next``: why a workload's witness allows no eviction now, by workload key."""
    broken: BrokenPods = field(default_factory=dict)
    """The pods that stayed broken after an earlier kill, by workload key."""
    screen: Callable[[Examined], Examined] | None = None
    """For ``examine`` of a partial drain: adds what cooldowns, locks, known failures and witnesses
    say against the eviction of one pod. Without it, each of those spares the whole node."""
    failed_reboot: Intent | None = None
    """The last reboot, if it failed and wasn't forgiven."""
    wants_all_reasons: bool = False
    """For ``examine``: a person asks, so go on after the first reasons, even if that costs reads.
    An attempt never sets it."""

    def with_ledger(self, ledger: Ledger, own_id: str = "") -> Scope:
        """Add what the ledger's kills have taken down. ``own_id`` is the intent that asks."""
        others = tuple(intent for intent in ledger.intents.values() if intent.id != own_id)
        return replace(
            self,
            struck=ledger.victim_nodes(),
            other_intents=others,
            broken=ledger.broken,
            failed_reboot=find_failed_reboot(ledger),
        )


class Struck(Struct, frozen=True):
    """The result of a step, known from the response or from a fence."""

    state: StepState | None
    """Killed, done, unclear, refused or failed. After the last two, nothing has happened. None
    means not known yet: a later fence finds out."""
    detail: str = ""
    """An explanation for people."""
    again: bool = False
    """Whether the victim had just changed, so that it should be checked and tried again."""
    at: datetime | None = None
    """When a freeze began, if its helper says so."""


class Next(Struct, frozen=True):
    """What follows an intent's last step: another victim, a wait, or neither if it is finished."""

    victim: Victim | None = None
    """The victim of the next step."""
    wait_until: datetime | None = None
    """When to ask again, if there is nothing to do now."""
    action: StepAction = StepAction.EVICT
    """What to do to ``victim``."""
    workload: str = ""
    """The key of the workload that ``victim`` belongs to."""
    why: str = ""
    """If the intent ends before its work is complete, the reason."""
    left: int | None = None
    """How many pods a drain has yet to evict."""
    seen: str = ""
    """A description of the progress, for people."""
    then: tuple[Next, ...] = ()
    """More steps that can follow at once."""
    is_apart: bool = False
    """Whether a pod that an earlier step took has been replaced already."""
    unmoved: tuple[str, ...] = ()
    """If a drain gives up, the keys of the databases whose switchover never began."""


class Undone(Struct, frozen=True):
    """The result of an attempt to revert what an intent changed."""

    done: bool
    """Whether nothing is left to revert. False if it is too early, or if something prevents it."""
    detail: str = ""
    """What was done, or why not, for people."""
    freeze: Freeze | None = None
    """The intent's freeze as it is now, if it has changed."""
    is_stuck: bool = False
    """Whether no helper could thaw it, so that ``next`` is asked for the last resort."""
    report: str = ""
    """The report of a freeze's helper. It has callers' addresses, so it is never stored."""


class Target(Protocol):
    """A kind of victim.

    chaosd calls the methods in this order:

    1. ``candidates``, ``victims`` and ``examine`` choose a victim.
    2. ``recheck`` and ``strike`` kill it. If the response is lost, ``fence`` finds out what
    happened.
    3. ``next`` continues an action that has several steps, and ``undo`` reverts temporary changes.
    4. ``recovered`` judges the result.

    Unless its docstring says otherwise, a method may call the cluster and raise CallFailed.

    A plug-in declares its ``actions`` and ``options``. It is constructed with a
    :class:`chaosd.api_client.cluster.ClusterClient` and chaosd's own pod (``namespace/name``, or
    empty outside the cluster).
    """

    actions: ClassVar[Sequence[str]] = ()
    """Regular verbs, such as ``stop``."""
    options: ClassVar[type | None] = None
    """A dataclass of its own keys under a policy's ``options``."""
    absent: str = ""
    """If not empty, why this kind can't be used here. Every call then fails."""

    def __init__(self, reads: Any, own: Any) -> None:
        """Must not send any request."""

    def rights(self, policy: Policy) -> Iterable[Right]:  # noqa: ARG002
        """The permissions that ``policy`` needs beyond those for pods. Sends no request."""
        return ()

    def candidates(self, scope: Scope, only: WorkloadKey | None) -> Iterable[Candidate]:
        """List the candidates as pages arrive, each with the reasons that are cheap to find.

        With ``only``, read just that workload, whether it opted in or not.
        """

    def missing(self, configuration: Configuration, key: WorkloadKey) -> str:  # noqa: ARG002
        """Explain that a workload doesn't exist, perhaps with a suggestion; empty if it does."""
        return ""

    def victims(self, scope: Scope, candidate: Candidate) -> Sequence[Candidate]:  # noqa: ARG002
        """List the possible victims in a drawn candidate, such as a workload's pods.

        If there are none, return one candidate with the reason. By default, the candidate is its
        own only victim.
        """
        return [Candidate(candidate.workload.name, candidate.workload)]

    def examine(self, scope: Scope, candidate: Candidate) -> Examined:
        """Check one possible victim, and everything that it depends on, in full."""

    def recheck(self, scope: Scope, intent: Intent, step: Step) -> Examined:
        """Check the victim, and whatever may carry a veto, right before ``strike``."""

    def impact(self, intent: Intent, step: Step) -> Impact:
        """What ``step`` takes down. Guards judge this right before it is sent."""
        victim = step.victim
        locks = intent.locks
        if step.action is StepAction.TAINT:
            return Impact(nodes=(victim.name,))
        if step.action in (StepAction.REBOOT, StepAction.TERMINATE):
            disks_lost = step.action is StepAction.TERMINATE
            return Impact(machines=(victim.name,), disks_lost=disks_lost, locks=locks)
        if facts_of_step(step.action).keeps_pod:
            return Impact(crashed=(victim.path,), locks=locks)
        return Impact(pods=(victim.path,) if victim.kind == "Pod" else (), locks=locks)

    def strike(self, intent: Intent, step: Step, timeout: float) -> Struck:
        """Send the step's single request, with ``timeout`` seconds for both client and server.

        Raises Unanswered or ServerFault if it may have taken effect, and any other CallFailed if it
        has not.
        """

    def fence(self, intent: Intent, step: Step, now: datetime) -> Struck:
        """Make sure that a late request for ``step`` fails, then report what happened."""

    def recovered(self, intent: Intent, now: datetime) -> Recovery:
        """Check whether the victim's workload is healthy again."""

    def next(self, scope: Scope, intent: Intent) -> Next:  # noqa: ARG002
        """Decide what follows the steps that ``intent`` has so far.

        Only called if one of them is done without having taken anything down, or of several pods.
        """
        return Next()

    def undo(self, intent: Intent, now: datetime, *, early: bool) -> Undone:  # noqa: ARG002
        """Revert what ``intent`` changed if it is time, or now if ``early``. Must be idempotent."""
        return Undone(done=True)


def hold_detail(intent: Intent, now: datetime) -> str | None:
    """Say until when the intent's victim is held; None if it isn't held any more."""
    if intent.result is not Result.KILLED or intent.settled_at is None:
        return None
    until = intent.settled_at + timedelta(seconds=intent.hold)
    return f"held until {local(until, 'UTC')}" if now < until else None


class Right(Struct, frozen=True, omit_defaults=True):
    """An RBAC permission that chaosd needs."""

    resource: str
    """Written as for kubectl: ``deployments.apps``, ``pods/eviction``."""
    verbs: tuple[str, ...]
    """The verbs that are needed on it."""
    why: str
    """Its purpose. Completes the sentence "chaosd needs it for ..."."""
    where: str = "victims"
    """Where it is needed. ``victims`` means the namespaces of the policy's victims;
    :mod:`chaosd.victims.rights` lists the other values."""
    when: tuple[str, ...] = ()
    """Conditions, each a list of words with spaces between them. A policy needs the permission if
    all words of one condition are true of it. Empty means always."""
    name: str = ""
    """Restricts it to objects with these names, separated by a comma and a space."""
    required: bool = True
    """Whether nothing may be killed while it is missing."""
    namespace: str | None = None
    """One namespace that ``where`` was resolved to; None means cluster-wide."""

    @property
    def local(self) -> bool:
        """Whether its absence only prevents kills in its own namespace."""
        return self.where == "victims" and self.namespace is not None

    def command(self, account: str) -> str:
        """The shell command that grants it to a service account (``NAMESPACE:NAME``)."""
        names = [name for name in self.name.split(", ") if name]
        role = "-".join(("chaosd", *self.verbs, self.resource.replace("/", "-"), *names[:1]))
        kind = "role" if self.namespace else "clusterrole"
        namespace_flag = f" -n {self.namespace}" if self.namespace else ""
        name_flags = "".join(f" --resource-name={name}" for name in names)
        return (
            f"kubectl create {kind} {role}{namespace_flag} --verb={','.join(self.verbs)}"
            f" --resource={self.resource}{name_flags}"
            f" && kubectl create {kind}binding {role}{namespace_flag}"
            f" --{kind}={role} --serviceaccount={account}"
        )

    def said(self, account: str) -> str:
        """The message for when it is missing, with the command that grants it."""
        place = f"in namespace {self.namespace}" if self.namespace else "in the whole cluster"
        optional = "" if self.required else " (optional)"
        return (
            f"chaosd may not {', '.join(self.verbs)} {self.resource} {place}, which it needs for"
            f" {self.why}{optional}. To allow it: {self.command(account)}"
        )


class Recovery(Struct, frozen=True):
    """How far a workload has recovered from a kill."""

    whole: bool
    """Whether it is healthy again."""
    closed: bool = False
    """Whether there is nothing left to recover: it was deleted, finished or scaled to zero."""
    ready: int = 0
    """How many pods, nodes or members are Ready."""
    desired: int = 0
    """How many of them should be."""
    detail: str = ""
    """Its state, for people."""
    disturbed: str = ""
    """If it missed its deadline, what else happened to it that makes the result inconclusive."""
    failed: bool = False
    """Whether it has failed already, so that there is no need to wait for the deadline."""
    since: datetime | None = None
    """When it became healthy, by the cluster's own timestamps. Without this, a verdict requires
    that chaosd was watching."""
    is_stopping: bool = False
    """Whether the evicted pod is still shutting down."""
    has_found_no_node: bool = False
    """Whether the scheduler had found no node for the new pod by the deadline."""
    parts: Mapping[str, Recovery] = field(default_factory=dict)
    """For a node: how far it and each of its workloads have recovered, by their keys."""
    needs_longer_deadline: bool = False
    """Whether ``disturbed`` is only that Kubernetes held back the new pod, as after a slow stop."""


def pod_victim(pod: Pod, container: str = "", identity: str = "") -> Victim:
    """Identify this exact version of a pod, or one of its containers by name and ID."""
    return Victim(
        namespace=pod.namespace,
        name=pod.name,
        uid=pod.uid,
        resource_version=pod.resource_version,
        node=pod.node,
        container=container,
        identity=identity,
    )


def node_victim(node: Node, identity: str = "", container: str = "") -> Victim:
    """Identify this exact version of a node. ``identity`` is its boot ID or provider ID."""
    return Victim(
        namespace="",
        name=node.name,
        uid=node.uid,
        resource_version=node.resource_version,
        node=node.name,
        kind=NODE,
        container=container,
        identity=identity,
    )
