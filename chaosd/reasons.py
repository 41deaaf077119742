"""The reasons for which something is not killed."""

from __future__ import annotations

import re

from msgspec import UNSET, Struct, UnsetType

from chaosd.text import OpenEnum

_WORD_START = re.compile(r"(?=[A-Z])")


class Code(OpenEnum):
    """Every reason for which something is not killed.

    The set is bounded, so it can label a metric. Another release may have left other codes in the
    ledger.
    """

    # admission: may anything be killed now?
    NOT_LEADING = "notLeading"
    STOPPING = "stopping"
    HALTED = "halted"
    POLICY_PAUSED = "policyPaused"
    CONFIGURATION_INVALID = "configurationInvalid"
    CONFIGURATION_CHANGED = "configurationChanged"
    WINDOW_CLOSED = "windowClosed"
    WINDOW_TOO_SHORT = "windowTooShort"
    AFTER_OUTAGE = "afterOutage"
    ALERT_FIRING = "alertFiring"
    PROBE_FAILING = "probeFailing"
    PROBE_NO_DATA = "probeNoData"
    LIMIT_PER_HOUR = "limitPerHour"
    LIMIT_PER_DAY = "limitPerDay"
    LIMIT_CONCURRENT = "limitConcurrent"
    CLOCK_UNKNOWN = "clockUnknown"
    CLOCK_BACKWARDS = "clockBackwards"
    UNSETTLED_INTENT = "unsettledIntent"
    NOT_INSTALLED = "notInstalled"
    ALREADY_ATTEMPTED = "alreadyAttempted"
    TOO_LATE = "tooLate"
    TOO_SLOW = "tooSlow"
    LEDGER_UNREADABLE = "ledgerUnreadable"
    LEDGER_CONTENDED = "ledgerContended"
    LEDGER_FULL = "ledgerFull"
    LOCKED = "locked"
    UNREADABLE = "unreadable"
    FORBIDDEN = "forbidden"
    # the workload or pod that was examined
    NOT_OPTED_IN = "notOptedIn"
    VETOED = "vetoed"
    ACTION_NOT_ACCEPTED = "actionNotAccepted"
    NAMESPACE_NOT_SELECTED = "namespaceNotSelected"
    SYSTEM_NAMESPACE = "systemNamespace"
    KIND_NOT_SELECTED = "kindNotSelected"
    LABELS_NOT_SELECTED = "labelsNotSelected"
    ANNOTATIONS_NOT_SELECTED = "annotationsNotSelected"
    NAME_NOT_SELECTED = "nameNotSelected"
    NODE_NOT_SELECTED = "nodeNotSelected"
    BAD_ANNOTATION = "badAnnotation"
    TOO_YOUNG = "tooYoung"
    TOO_FEW_REPLICAS = "tooFewReplicas"
    DEADLINE_TOO_SHORT = "deadlineTooShort"
    STATUS_STALE = "statusStale"
    ROLLOUT = "rollout"
    NOT_ALL_READY = "notAllReady"
    LAST_SERVING_POD = "lastServingPod"
    BROKEN_POD = "brokenPod"
    TERMINATING = "terminating"
    FINISHED = "finished"
    JOB_WOULD_FAIL = "jobWouldFail"
    NOT_READY = "notReady"
    NODE_NOT_READY = "nodeNotReady"
    OWN_POD = "ownPod"
    MIRROR_POD = "mirrorPod"
    NO_CONTROLLER = "noController"
    CRITICAL_PRIORITY = "criticalPriority"
    LOOKS_LIKE_ETCD = "looksLikeEtcd"
    DISRUPTION_BUDGET = "disruptionBudget"
    SEVERAL_BUDGETS = "severalBudgets"
    BUDGET_STALE = "budgetStale"
    MIN_GAP = "minGap"
    COOLDOWN = "cooldown"
    UNRECOVERED = "unrecovered"
    NOT_SURVIVED = "notSurvived"
    STUCK_CALLER = "stuckCaller"
    UNCLEAN_EXIT = "uncleanExit"
    NOT_EARNED = "notEarned"
    CHECK_FAILS = "checkFails"
    NOTHING_TO_SHOW = "nothingToShow"
    GONE = "gone"
    CHANGED = "changed"
    NO_CONTAINER = "noContainer"
    OUTAGE_NOT_ALLOWED = "outageNotAllowed"
    LEADER_UNKNOWN = "leaderUnknown"
    MEMBER_NOT_SELECTED = "memberNotSelected"
    NO_DEPENDENCY = "noDependency"
    CANNOT_CUT = "cannotCut"
    # the witness of a workload that would lose a pod
    WITNESS_MISSING = "witnessMissing"
    WITNESS_UNREACHABLE = "witnessUnreachable"
    WITNESS_GARBLED = "witnessGarbled"
    WITNESS_STALLED = "witnessStalled"
    WITNESS_UNSAFE = "witnessUnsafe"
    WITNESS_OUTAGE = "witnessOutage"
    WITNESS_POD = "witnessPod"
    READ_BACK_PENDING = "readBackPending"
    DATA_LOSS_NOT_ALLOWED = "dataLossNotAllowed"
    DATA_LOST = "dataLost"
    # the node that was examined
    UNSCHEDULABLE = "unschedulable"
    CONTROL_PLANE = "controlPlane"
    MAX_UNAVAILABLE = "maxUnavailable"
    MIN_NODES = "minNodes"
    LAST_OF_ZONE = "lastOfZone"
    NO_CAPACITY = "noCapacity"
    NEEDS_SWITCHOVER = "needsSwitchover"
    NOTHING_TO_MOVE = "nothingToMove"
    PARTIAL_DRAIN = "partialDrain"
    NO_STANDBY = "noStandby"
    DO_NOT_DISRUPT = "doNotDisrupt"
    LOCAL_STORAGE = "localStorage"
    NO_PROVIDER = "noProvider"
    NO_HELPER = "noHelper"
    # the etcd cluster that a member would be taken from
    ETCD_UNREADABLE = "etcdUnreadable"
    ETCD_FEW_VOTERS = "etcdFewVoters"
    ETCD_UNHEALTHY = "etcdUnhealthy"
    ETCD_DISAGREES = "etcdDisagrees"
    ETCD_NO_LEADER = "etcdNoLeader"
    ETCD_ALARM = "etcdAlarm"
    ETCD_LAG = "etcdLag"
    ETCD_QUORUM = "etcdQuorum"
    ETCD_DATA = "etcdData"
    ETCD_CONTROL_PLANE = "etcdControlPlane"
    ETCD_ROLE = "etcdRole"
    ETCD_BACKUP = "etcdBackup"
    ETCD_SNAPSHOT = "etcdSnapshot"
    RESTORE_DRILL = "restoreDrill"
    # the component of the control plane that was examined
    NO_STATIC_POD = "noStaticPod"
    # only in `chaosd try`
    ALREADY_INSTALLED = "alreadyInstalled"
    KEEPS_DATA = "keepsData"
    HAS_WITNESS = "hasWitness"
    NOT_CONFIRMED = "notConfirmed"
    # only in a command that runs outside chaosd's pod
    NOT_CHECKED_HERE = "notCheckedHere"
    # the draw
    NO_CANDIDATE = "noCandidate"


_CLAUSES = {
    Code.HALTED: "chaosd was halted {}",
    Code.POLICY_PAUSED: "the policy was paused {}",
    Code.CONFIGURATION_INVALID: "the configuration is invalid ({})",
    Code.WINDOW_CLOSED: "the window is closed ({})",
    Code.WINDOW_TOO_SHORT: "the window is {}",
    Code.ALERT_FIRING: "an alert is firing ({})",
    Code.PROBE_FAILING: "a probe fails ({})",
    Code.PROBE_NO_DATA: "a probe has no data ({})",
    Code.LIMIT_PER_HOUR: "the hourly limit is reached ({})",
    Code.LIMIT_PER_DAY: "the daily limit is reached ({})",
    Code.LIMIT_CONCURRENT: "too many kills are in progress ({})",
    Code.ALREADY_ATTEMPTED: "{} was already attempted",
    Code.TOO_LATE: "the attempt came too late ({})",
    Code.NOT_OPTED_IN: "it has not opted in ({})",
    Code.NAMESPACE_NOT_SELECTED: "its namespace is not selected ({})",
    Code.LABELS_NOT_SELECTED: "its labels are not selected ({})",
    Code.ANNOTATIONS_NOT_SELECTED: "its annotations are not selected ({})",
    Code.NODE_NOT_SELECTED: "the node is not selected ({})",
    Code.BAD_ANNOTATION: "an annotation is invalid ({})",
    Code.TOO_YOUNG: "it is too young ({})",
    Code.TOO_FEW_REPLICAS: "it has too few replicas ({})",
    Code.DEADLINE_TOO_SHORT: "it can't recover by the deadline ({})",
    Code.ROLLOUT: "a rollout is in progress ({})",
    Code.NOT_ALL_READY: "it is not healthy ({})",
    Code.LOOKS_LIKE_ETCD: "it may be etcd ({})",
    Code.LOCAL_STORAGE: "data could be lost ({})",
}
"""How to say the reasons whose detail is no clause by itself."""
_BACKGROUND = {
    **dict.fromkeys((Code.COOLDOWN, Code.MIN_GAP), "it is too soon for another kill ({})"),
    **dict.fromkeys((Code.LOCKED, Code.UNSETTLED_INTENT), "another action is in the way ({})"),
    Code.DATA_LOST: "a witness (the owner's test client) has reported lost data: {}",
    Code.UNRECOVERED: "after an earlier kill, {}",
    Code.VETOED: "a label or annotation forbids the kill ({})",
    Code.NAME_NOT_SELECTED: "its name is not selected ({})",
    Code.KIND_NOT_SELECTED: "its kind is not selected ({})",
    **dict.fromkeys(
        (Code.LEDGER_UNREADABLE, Code.LEDGER_CONTENDED, Code.LEDGER_FULL),
        "chaosd can't use its ledger, the ConfigMap with its state ({})",
    ),
    **dict.fromkeys(
        (
            Code.WITNESS_MISSING,
            Code.WITNESS_UNREACHABLE,
            Code.WITNESS_GARBLED,
            Code.WITNESS_STALLED,
            Code.WITNESS_UNSAFE,
            Code.WITNESS_OUTAGE,
            Code.WITNESS_POD,
            Code.READ_BACK_PENDING,
        ),
        "{} (a witness is a test client that the workload's owner runs)",
    ),
}
"""What a newcomer needs around a clause. It is added when a reason is shown, and never stored."""


class Reason(Struct, frozen=True, order=True, rename="camel"):
    """Why something is not killed: a code for programs, and a detail for people."""

    code: Code
    detail: str = ""
    is_single_on_purpose: bool | UnsetType = UNSET
    """True if the workload must not be told to add a replica. Otherwise the JSON lacks it."""

    def __str__(self) -> str:
        """``code: detail``, as programs find it in JSON and in logs."""
        return f"{self.code}: {self.detail}" if self.detail else str(self.code)

    @property
    def clause(self) -> str:
        """The reason in plain English, to be part of a sentence."""
        if not self.detail:
            return _WORD_START.sub(" ", self.code).lower()
        return _CLAUSES.get(self.code, "{}").format(self.detail)

    @property
    def text(self) -> str:
        """The clause with its code, which docs/reasons.md explains."""
        return f"{self.clause} [{self.code}]"

    @property
    def explanation(self) -> str:
        """The ``text`` for a reader who doesn't know chaosd's terms."""
        return f"{_BACKGROUND.get(self.code, '{}').format(self.clause)} [{self.code}]"


Reasons = tuple[Reason, ...]

HALTED_BY_FILE = Reason(Code.HALTED, "by the configuration: halted: true")
"""The one halt that ``chaosd resume`` doesn't end."""


def not_checked_here(subject: str, error: str) -> Reason:
    """The reason of a command that lacks the files or the network of chaosd's pod."""
    return Reason(Code.NOT_CHECKED_HERE, f"{subject} was not checked from here ({error})")


def is_only_unchecked(reasons: Reasons) -> bool:
    """Whether the daemon may kill despite these reasons, because only a command has them."""
    return {reason.code for reason in reasons} == {Code.NOT_CHECKED_HERE}
