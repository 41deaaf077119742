"""What one process knows, in groups by who writes it.

Threads share it without a lock. That works because each field is replaced as a whole and never
changed in place, so a reader gets the old value or the new one. The exception is the set
``executing``, whose single operations are atomic. The ledger, not this state, decides whether a
kill may happen.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Protocol

from msgspec import Struct

from chaosd.calls import CallFailed
from chaosd.findings import Risks
from chaosd.interfaces import Loaded
from chaosd.k8s.drain_mark import DrainMark
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.measurement_plan import MeasurementPlan
from chaosd.ledger.api_reads import ApiReads
from chaosd.ledger.ledger import EtcdCost, Intent, Leader, Victim
from chaosd.ledger.store import LedgerNewer
from chaosd.reasons import Reason, Reasons
from chaosd.schedule.times import Rate
from chaosd.victims.etcd.backups import BackupStates
from chaosd.victims.etcd.drill.status import DrillStatus
from chaosd.victims.etcd.health import ClusterHealth


class NotWatching(Exception):
    """The check of a kill has not started, so the kill would show nothing. The text says why."""


class MeterBusy(NotWatching):
    """Too many other kills are being measured."""


class NamespaceBusy(MeterBusy):
    """The victim's namespace has had its share of the measurements. Another may get one."""


class KillMeter(Protocol):
    """Measures what callers experience during a kill, and how the victim shuts down."""

    def begin(self, plan: MeasurementPlan, seconds: float) -> str | None:
        """Start measuring before the kill. Takes about ``seconds``, and can raise NotWatching.

        If the victim's page already fails, it stops, and returns the error.
        """

    def is_sampling(self, intent: Intent) -> bool:
        """Whether this process may still store the result of the intent's check."""

    def is_watching(self, intent: Intent) -> bool:
        """Whether its front door is being checked, so that the kill must keep its locks."""


class CallerWatch(Protocol):
    """Records who sent to a frozen pod."""

    def begin(self, intent: Intent, report: str) -> None:
        """Begin after the thaw, with the helper's report; returns at once."""


class EtcdMeter(Protocol):
    """Measures what a kill costs the etcd clusters that it holds."""

    def begin(self, intent: Intent) -> None:
        """Begin right before the kill; returns at once."""

    def get_costs(self, intent_id: str) -> Mapping[str, EtcdCost]:
        """The cost so far, by cluster; without those that weren't measured."""


class ApiMeter(Protocol):
    """Measures the Kubernetes API during a kill of its etcd, or of an API server."""

    stalled_until: datetime | None
    """When it last saw a stall that makes a kubelet's requests fail."""

    def prepare(self, workload: WorkloadKey, victim: Victim) -> ApiReads | None:
        """Plan the reads; None if the API doesn't judge this kill. Raises CallFailed."""

    def begin(self, intent: Intent) -> None:
        """Begin right before the kill; returns at once."""


class LastAttempt(Struct, frozen=True, rename="camel"):
    """How a policy's newest attempt ended.

    If nothing was killed, ``reasons`` say why, or ``detail`` has the API server's answer.
    """

    at: datetime
    action_id: str
    result: str
    reasons: Reasons = ()
    detail: str = ""


class Survey(Struct, frozen=True):
    """How many candidates a policy had, by reason code (``eligible`` for none)."""

    at: datetime
    counts: Mapping[str, int]


class StrayTaint(Struct, frozen=True):
    """A node with chaosd's taint ``key=value``, which belongs to no open intent.

    ``since`` is when it was first seen.
    """

    node: str
    value: str
    since: datetime
    key: str = "chaosd.io/drain"
    mark: DrainMark | None = None
    """Whose it is; None if the node doesn't say."""
    is_ours: bool = False
    """Whether the mark names this installation, whose leader then removes the taint."""

    def kept_until(self, now: datetime) -> datetime | None:
        """Until when its machine may still go down; None if no mark says that it can."""
        until = self.mark.keep_until if self.mark else None
        return until if until and now < until else None

    @property
    def description(self) -> str:
        """Why it is out of service."""
        unknown = f"the ledger doesn't know its taint {self.key}={self.value}"
        if self.mark is None:
            return f"{unknown}: it was lost, or another chaosd drains"
        if not self.is_ours:
            return f"{unknown}: the chaosd in namespace {self.mark.namespace} set it"
        when = " once no reboot or termination can still happen" if self.mark.keep_until else ""
        return f"{unknown}: this chaosd set it, and its leader removes it{when}"


NOT_READ = "the ledger has not been read yet"


@dataclass(slots=True)
class ConfigState:
    """Written by the methods of ``Context``, on any thread, to cache what was just read."""

    loaded: Loaded
    """The configuration file as it was last read."""
    lag: tuple[str, Reason | None] = ("", None)
    """The fingerprint that was last compared with the ConfigMap, and why it may be out of date."""
    cluster_seed: str | None = None
    """The UID of the namespace kube-system, once it was needed."""


class Obstacles(Struct, frozen=True, rename="camel", omit_defaults=True):
    """What stops a process from killing, and doesn't show in the ledger or the ConfigMap."""

    of_all: Reasons = ()
    """Missing permissions or plug-ins, a doubtful clock, or errors in its own configuration."""
    forbidden_policies: tuple[str, ...] = ()
    """The policies that lack a permission in each of their namespaces."""


@dataclass(slots=True)
class LeaderState:
    """Written by ``Lead``. ``Process.stop`` clears ``entry``, so that nothing that hangs kills."""

    entry: Leader | None = None
    """This process's entry in the ledger, while it leads."""
    valid_until: float = 0.0
    """The boot time until which the Lease is certainly its own."""
    other_configuration: str = ""
    """A message if the leader has another configuration than this process."""
    obstacles: Obstacles = field(default_factory=Obstacles)
    """In a standby: what stops the leader."""


@dataclass(slots=True)
class WorkState:
    """What this process is doing."""

    stopping: bool = False
    """Set once, by ``Process.stop``."""
    executing: set[str] = field(default_factory=set)
    """Intents for which a request is under way here; unsettled steps of all others are fenced.
    ``Attempt`` and ``Observer`` each add and remove their own."""
    attempts: Mapping[str, LastAttempt] = field(default_factory=dict)
    """The newest attempt of each policy. ``Context.attempted`` writes it in the leader, and
    ``Lead`` copies it from the Lease in a standby."""
    surveys: dict[str, Survey] = field(default_factory=dict)
    """The newest count of each policy's candidates. Attempts, the planner and the surveyor all
    write it, one key at a time. So copy it before you iterate."""


@dataclass(slots=True)
class PreflightState:
    """Written by ``Preflight``, except that ``Surveyor`` writes ``candidate_namespaces``."""

    missing_permissions: Reasons = ()
    """What the cluster must still grant or offer before anything may be killed."""
    forbidden_namespaces: Mapping[str, Reason] = field(default_factory=dict)
    """The same for single namespaces."""
    strays: tuple[StrayTaint, ...] = ()
    """Nodes with a drain taint that the ledger doesn't know."""
    helper_namespaces: tuple[str, ...] = ()
    """Where this installation has helper pods. Only known while no configuration is valid."""
    candidate_namespaces: frozenset[str] = frozenset()
    """The namespaces in which a policy could kill when this process started."""


@dataclass(slots=True)
class ObserverState:
    """Written by ``Observer``."""

    ledger_error: str = NOT_READ
    """Why the last read of the ledger failed; "" if it didn't."""
    ledger_error_type: type[Exception] | None = None
    """The cause of the newest ``ledger_error``, whose words can vary from read to read."""
    halts_seen: Mapping[tuple[str, str], datetime] = field(default_factory=dict)
    """When this process first saw each halt that has no time of its own, by source and text."""

    @property
    def is_cut_off(self) -> bool:
        """Whether this process can't read the ledger, although another one may be able to."""
        own_errors = (None, CallFailed, LedgerNewer)  # None: it hasn't tried yet
        return bool(self.ledger_error) and self.ledger_error_type in own_errors


@dataclass(slots=True)
class PlanState:
    """Written by ``Planner``. In a standby, ``Lead`` copies ``next_slots`` from the Lease."""

    next_slots: Mapping[str, datetime] = field(default_factory=dict)
    """The next scheduled time of each policy."""
    until: Mapping[str, datetime] = field(default_factory=dict)
    """Up to when each policy is planned. It falls behind while planning hangs or fails."""
    kill_intervals: Mapping[str, float] = field(default_factory=dict)
    """The seconds to expect between two kills of each policy."""
    rates: Mapping[str, Sequence[Rate]] = field(default_factory=dict)
    """The workloads of each ``meanTimeBetweenKills`` policy, as they were last surveyed."""


@dataclass(slots=True)
class EtcdState:
    """Written by ``EtcdWatch``."""

    clusters: Mapping[str, ClusterHealth] | None = None
    """The declared clusters as they were last seen; None before the first check."""
    backups: BackupStates = field(default_factory=dict)
    """What is known about their backups."""
    drill: DrillStatus | None = None
    """Whether the restore drill passes; None if none is configured."""


class BystanderWatch(Protocol):
    """Finds out which other workloads are hurt during a kill."""

    def begin(self, intent: Intent) -> None:
        """Begin right before the kill; returns at once."""


@dataclass(slots=True)
class Instruments:
    """Set once, by ``load``. They need the ``Context`` themselves, so they can't be passed to it.

    A process that has only seen dry runs has none.
    """

    kill_meter: KillMeter | None = None
    etcd_meter: EtcdMeter | None = None
    api_meter: ApiMeter | None = None
    bystanders: BystanderWatch | None = None
    callers: CallerWatch | None = None
    load: Callable[[], object] = lambda: None
    """Sets the others if that hasn't happened yet. Any thread may call it."""


@dataclass(slots=True)
class NightState:
    """Written by ``NightlyScanner``."""

    risks: Risks = field(default_factory=Risks)
    """The findings of the newest nightly scan."""
