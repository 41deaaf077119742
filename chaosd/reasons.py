"""The reasons for which something is not killed, with one row for each.

A rule returns a ``Reason``: a ``Code`` and a detail. All else that chaosd knows about that code is
in its row, so the planner, the report, refusals and ``chaosd try`` can't disagree. For example, the
row of ``criticalPriority`` says that it is permanent: no kill is planned for such a workload, and
the report calls it protected. ``make docs`` writes docs/reasons.md from the rows.
"""

import re
from collections.abc import Mapping
from enum import Enum, StrEnum, auto
from typing import Self, override

from msgspec import UNSET, Struct, UnsetType

from chaosd.text import OpenEnum

_WORD_START = re.compile(r"(?=[A-Z])")


class Spared(StrEnum):
    """Why no policy for pods kills a service as it is: its group in the report.

    Of one policy's reasons, the first that applies is reported. Of several policies, the one that
    gets furthest down this list counts.
    """

    phrase: str
    """The words that follow a number of services, as in "12 not opted in"."""

    def __new__(cls, code: str, phrase: str = "") -> Self:
        """Declare a member."""
        member = str.__new__(cls, code)
        member._value_, member.phrase = code, phrase
        return member

    NOT_OPTED_IN = "notOptedIn", "not opted in"
    VETOED = "vetoed", "opted out or paused"
    NOT_SELECTED = "notSelected", "selected by no policy"
    NOT_EARNED = "notEarned", "waiting to pass a gentler test, which no policy runs"
    BAD_ANNOTATION = "badAnnotation", "with an invalid annotation"
    ACTION_NOT_ACCEPTED = "actionNotAccepted", "excluded by chaosd.io/actions"
    DATA_LOST = "dataLost", "that lost data (fix that, then run chaosd forgive)"
    UNRECOVERED = "unrecovered", "held back by a workload that didn't recover"
    FAILED = "failed", "spared after an earlier kill, until a fix or chaosd forgive"
    PROTECTED = "protected", "marked as critical or not to be disrupted"
    NOT_READY = "notReady", "whose pods don't become Ready"
    TOO_FEW_REPLICAS = "tooFewReplicas", "with too few replicas"
    UNSUITED = "unsuited", "unsuited to the policy's action or deadline"
    NO_CONSENT = "noConsent", "that could lose data or jobs (run a witness, or ask for consent)"
    OUTAGE = "outage", "whose kill would be an outage (add a pod, or ask for consent)"
    MAY_NOT_RETURN = "mayNotReturn", "whose pod might not start again"
    DISRUPTION_BUDGET = "disruptionBudget", "whose disruption budget allows no eviction"
    NOTHING_TO_SHOW = "nothingToShow", "of which another test would show nothing new"
    CHECK_FAILS = "checkFails", "whose test requests failed even without a kill"

    @property
    def is_intended(self) -> bool:
        """Whether somebody chose to leave it out, so that there is nothing to correct."""
        return self in _INTENDED


_INTENDED = (Spared.NOT_OPTED_IN, Spared.VETOED, Spared.NOT_SELECTED, Spared.ACTION_NOT_ACCEPTED)
_AFTER_KILLS = (Spared.DATA_LOST, Spared.UNRECOVERED, Spared.FAILED)


class Lasts(Enum):
    """Whether waiting ends a reason."""

    UNTIL_ITS_TIME = auto()
    """Time alone ends it, as it does a cooldown."""
    FOR_A_WHILE = auto()
    """It usually ends soon, but nothing guarantees that."""
    WHILE_IN_FLUX = auto()
    """The candidate is changing, so its other reasons may say nothing about tomorrow."""
    IF_AT_REST = auto()
    """Waiting only helps a candidate in flux. During a rollout, a closed budget may open again."""
    UNTIL_FIXED = auto()
    """It is permanent: no kill is planned for the candidate until somebody changes something."""


class Table(Enum):
    """A table of reasons in the manual."""

    ATTEMPT = auto()
    WORKLOAD = auto()
    WITNESS = auto()
    TRY = auto()
    NODE = auto()
    ETCD = auto()


class ReasonFacts(Struct, frozen=True, kw_only=True):
    """What chaosd knows about one skip reason."""

    code: str
    """It is stored and released, so it may never be renamed or removed."""
    clause: str = "{}"
    """Turns a detail that is a fragment, such as ``7 restarts``, into part of a sentence."""
    background: str = "{}"
    """What a newcomer needs around the clause. It is added when shown, and never stored."""
    predicate: str | None = None
    """What follows a count of one candidate. It begins with "is", "has" or "was", which get a
    plural, or with a word that needs none, such as "can't" or "would"."""
    step: str | None
    """What to do next; None if the code alone doesn't tell. It must have no braces. One with ": "
    is taken to end in a command, and gets no full stop."""
    way_out: str | None = None
    """Replaces the step for a workload's owner, who has made no attempt to try again."""
    try_clause: str | None = None
    """Replaces the clause in ``chaosd try``, if the detail names a key of the configuration."""
    try_step: str | None = None
    """The next step in ``chaosd try``, whose user has no daemon and no policy.

    It may contain ``{workload}`` and ``{namespace}``. By default, it is ``step`` for a permanent
    reason, and "try again" for any other.
    """
    lasts: Lasts = Lasts.FOR_A_WHILE
    """Whether waiting helps."""
    spared: Spared | None = None
    """The group in the report of a service for which the reason lasts."""
    is_never_meant: bool = False
    """Whether the policy was never meant to kill the candidate, so that all else is noise."""
    meanings: Mapping[Table, str]
    """Its meaning and fix in Markdown, for each table that lists it."""

    @property
    def is_selector(self) -> bool:
        """Whether the policy doesn't select the candidate. A refusal names that first."""
        return self.spared is Spared.NOT_SELECTED

    @property
    def awaits_fix(self) -> bool:
        """Whether an earlier kill spares the candidate, until a fix or ``chaosd forgive``."""
        return self.spared in _AFTER_KILLS


_FACTS: dict[str, ReasonFacts] = {}
_UNKNOWN = ReasonFacts(code="", step=None, meanings={})


def facts_of_reason(code: str) -> ReasonFacts:
    """Look up a reason. One that only a plug-in or another release knows gets an empty row."""
    return _FACTS.get(code, _UNKNOWN)


class Reason(Struct, frozen=True, order=True, rename="camel"):
    """Why something is not killed: a code for programs, and a detail for people."""

    code: Code
    detail: str = ""
    is_single_on_purpose: bool | UnsetType = UNSET
    """True if the workload must not be told to add a replica. Otherwise the JSON lacks it."""

    @override
    def __str__(self) -> str:
        """``code: detail``, as programs find it in JSON and in logs."""
        return f"{self.code}: {self.detail}" if self.detail else str(self.code)

    @property
    def facts(self) -> ReasonFacts:
        """The row of its code."""
        return facts_of_reason(self.code)

    @property
    def clause(self) -> str:
        """The reason in plain English, to be part of a sentence."""
        if not self.detail:
            return _WORD_START.sub(" ", self.code).lower()
        return self.facts.clause.format(self.detail)

    @property
    def text(self) -> str:
        """The clause with its code, which docs/reasons.md explains."""
        return f"{self.clause} [{self.code}]"

    @property
    def explanation(self) -> str:
        """The ``text`` for a reader who doesn't know chaosd's terms."""
        return f"{self.facts.background.format(self.clause)} [{self.code}]"


type Reasons = tuple[Reason, ...]


def not_checked_here(subject: str, error: str) -> Reason:
    """The reason of a command that lacks the files or the network of chaosd's pod."""
    return Reason(Code.NOT_CHECKED_HERE, f"{subject} was not checked from here ({error})")


def is_only_unchecked(reasons: Reasons) -> bool:
    """Whether the daemon may kill despite these reasons, because only a command has them."""
    return {reason.code for reason in reasons} == {Code.NOT_CHECKED_HERE}


def has_permanent(reasons: Reasons) -> bool:
    """Whether one of a candidate's reasons stays until somebody changes something."""
    return any(reason.facts.lasts is Lasts.UNTIL_FIXED for reason in reasons)


def is_in_flux(reasons: Reasons) -> bool:
    """Whether a candidate is changing. Its examination ends there, and may miss lasting reasons."""
    return any(reason.facts.lasts is Lasts.WHILE_IN_FLUX for reason in reasons)


def find_lasting(reasons: Reasons) -> Reasons:
    """Return the reasons for which each attempt will refuse a candidate, until somebody acts."""
    lasting = (Lasts.UNTIL_FIXED, None if is_in_flux(reasons) else Lasts.IF_AT_REST)
    return tuple(reason for reason in reasons if reason.facts.lasts in lasting)


def is_lasting(reasons: Reasons) -> bool:
    """Whether waiting won't make a candidate eligible."""
    return bool(reasons and find_lasting(reasons))


# The table follows. These are the texts that several of its rows share.
_CHECK_SPEED = "check chaosd's CPU request and the API server's latency, and try again"
_CHECK_POD = "check that a chaosd pod runs and is Ready"
_CHECK_CLOCKS = "check the API servers' clocks (NTP)"
_CHECK_LEDGER = "run `chaosd ledger show` to check chaosd's stored state"
_CHECK_MEMBERS = "check etcd's members, and try again when all are healthy"
_CHECK_BACKUPS = "get that check of etcd's backups to pass (docs/etcd-backups.md)"
_ANOTHER_TARGET = "choose another target"
ANOTHER_DEPLOYMENT = "try another Deployment"
_INSTALL = "install chaosd to test it (docs/databases.md)"
_ASK_OWNER = "ask its owner whether that is still needed"
_FIX_OR_FORGIVE = "fix what the kill showed. If chaosd still waits then, run `chaosd forgive`"
_CHANGE_OR_CONSENT = "make that change, or give that consent"
_WHEN_READY = "try again when all its pods are Ready: kubectl get pods -n {namespace}"
_NOT_SELECTED = "isn't selected by the policy"
_TOO_SOON = "it is too soon for another kill ({})"
_IN_THE_WAY = "another action is in the way ({})"
_ABOUT_LEDGER = "chaosd can't use its ledger, the ConfigMap with its state ({})"
_ABOUT_WITNESS = "{} (a witness is a test client that the workload's owner runs)"
_SELECT_MEANING = "The policy's [`select`](configuration.md#policiesselect) doesn't match."
_CLOCK_MEANING = (
    "The API servers' clocks disagree, or the ledger has"
    " [entries from the future](operations.md#the-ledger). Check NTP."
)
_CHANGE_MEANING = (
    "The victim or its workload was deleted, replaced, updated or scaled after it was chosen."
)
_BACKUP_MEANING = "A [backup check](etcd-backups.md) hasn't passed."


class Code(OpenEnum):
    """Every reason for which something is not killed.

    The set is bounded, so it can label a metric. Another release may have left other codes in the
    ledger.
    """

    def __new__(cls, row: ReasonFacts | str) -> Self:
        """Declare a member. Lookups such as ``Code("halted")`` share only this signature."""
        if isinstance(row, str):
            raise TypeError(f"the reason {row} needs a row: write ReasonFacts(code=...)")
        if row.code in _FACTS:
            raise TypeError(f"the reason {row.code} has two rows")
        _FACTS[row.code] = row
        member = str.__new__(cls, row.code)
        member._value_ = row.code
        return member

    # admission: may anything be killed now?
    NOT_LEADING = ReasonFacts(
        code="notLeading",
        step=_CHECK_POD,
        meanings={Table.ATTEMPT: "This process isn't the leader."},
    )
    STOPPING = ReasonFacts(
        code="stopping",
        step=_CHECK_POD,
        meanings={Table.ATTEMPT: "This process is shutting down."},
    )
    HALTED = ReasonFacts(
        code="halted",
        clause="chaosd was halted {}",
        step="when the halt is no longer needed, run `chaosd resume`",
        meanings={
            Table.ATTEMPT: (
                "Someone stopped chaosd. Run `chaosd resume`. If the configuration has"
                " `halted: true`, change that."
            ),
        },
    )
    POLICY_PAUSED = ReasonFacts(
        code="policyPaused",
        clause="the policy was paused {}",
        step="when the pause is no longer needed, run `chaosd resume --policy NAME`",
        meanings={Table.ATTEMPT: "Someone stopped this policy. Run `chaosd resume --policy NAME`."},
    )
    CONFIGURATION_INVALID = ReasonFacts(
        code="configurationInvalid",
        clause="the configuration is invalid ({})",
        step="fix the errors that `chaosd check` lists",
        meanings={Table.ATTEMPT: "The configuration has errors. `chaosd check` lists them."},
    )
    CONFIGURATION_CHANGED = ReasonFacts(
        code="configurationChanged",
        step="try again once chaosd has the new configuration, with one of its policies",
        meanings={
            Table.ATTEMPT: (
                "The policy is missing, or it changed during the attempt. Or chaosd's pod doesn't"
                " have [the newest file](configuration.md#changes-while-chaosd-runs) yet."
            ),
        },
    )
    WINDOW_CLOSED = ReasonFacts(
        code="windowClosed",
        clause="the window is closed ({})",
        predicate="is outside the owner's hours",
        step="wait for the next window (the hours in which kills are allowed)",
        try_step="try again during the hours that its owner allows",
        lasts=Lasts.UNTIL_ITS_TIME,
        meanings={
            Table.ATTEMPT: (
                "It is outside the hours that"
                " [the configuration](configuration.md#windows-policieswindows) or"
                " [the owner](annotations.md) allows. Wait."
            ),
        },
    )
    WINDOW_TOO_SHORT = ReasonFacts(
        code="windowTooShort",
        clause="the window is {}",
        step="wait for a window with enough time left, or shorten the deadline",
        lasts=Lasts.UNTIL_ITS_TIME,
        meanings={
            Table.ATTEMPT: (
                "The window closes before the policy's `deadline`. Extend the window, or shorten"
                " the deadline."
            ),
        },
    )
    AFTER_OUTAGE = ReasonFacts(
        code="afterOutage",
        step="wait until then, or run `chaosd resume` if the cluster is healthy",
        meanings={
            Table.ATTEMPT: (
                "The API server or chaosd was down. Wait for the cluster to settle, or run"
                " `chaosd resume`."
            ),
        },
    )
    NOT_ATTEMPTED = ReasonFacts(
        code="notAttempted",
        step="look for errors in chaosd's log",
        meanings={Table.ATTEMPT: "No attempt was planned, or it never ended. See chaosd's log."},
    )
    ALERT_FIRING = ReasonFacts(
        code="alertFiring",
        clause="an alert is firing ({})",
        step="resolve the alert. If it always fires, leave it out of `alerts` in the configuration",
        meanings={
            Table.ATTEMPT: "A [serious alert](probes.md) is firing. After a day, `chaosd status`"
            " prints the setting that leaves it out."
        },
    )
    PROBE_FAILING = ReasonFacts(
        code="probeFailing",
        clause="a probe fails ({})",
        step="find out why that probe (a health check in chaosd's configuration) fails",
        meanings={Table.ATTEMPT: "A [probe](probes.md) is failing."},
    )
    PROBE_NO_DATA = ReasonFacts(
        code="probeNoData",
        clause="a probe has no data ({})",
        step="check the probe's query or URL, and that chaosd can reach it",
        meanings={
            Table.ATTEMPT: "A probe or Prometheus returned [no usable data](probes.md#no-data).",
        },
    )
    LIMIT_PER_HOUR = ReasonFacts(
        code="limitPerHour",
        clause="the hourly limit is reached ({})",
        step="wait, or raise limits.perHour",
        lasts=Lasts.UNTIL_ITS_TIME,
        meanings={
            Table.ATTEMPT: "That [limit](configuration.md#limits-policieslimits) is reached."
            " Wait, or raise it."
        },
    )
    LIMIT_PER_DAY = ReasonFacts(
        code="limitPerDay",
        clause="the daily limit is reached ({})",
        step="wait, or raise limits.perDay",
        lasts=Lasts.UNTIL_ITS_TIME,
        meanings={
            Table.ATTEMPT: "That [limit](configuration.md#limits-policieslimits) is reached."
            " Wait, or raise it."
        },
    )
    LIMIT_CONCURRENT = ReasonFacts(
        code="limitConcurrent",
        clause="too many kills are in progress ({})",
        step="wait for the kills in progress to end, or raise limits.concurrent",
        lasts=Lasts.UNTIL_ITS_TIME,
        meanings={
            Table.ATTEMPT: "That [limit](configuration.md#limits-policieslimits) is reached."
            " Wait, or raise it."
        },
    )
    CLOCK_UNKNOWN = ReasonFacts(
        code="clockUnknown",
        step=_CHECK_CLOCKS,
        meanings={Table.ATTEMPT: _CLOCK_MEANING},
    )
    CLOCK_BACKWARDS = ReasonFacts(
        code="clockBackwards",
        step=_CHECK_CLOCKS,
        meanings={Table.ATTEMPT: _CLOCK_MEANING},
    )
    UNSETTLED_INTENT = ReasonFacts(
        code="unsettledIntent",
        background=_IN_THE_WAY,
        step="wait a moment, until chaosd knows whether that action happened",
        meanings={Table.ATTEMPT: "It isn't known yet whether another kill happened."},
    )
    NOT_INSTALLED = ReasonFacts(
        code="notInstalled",
        step="install the plug-in or the release of chaosd that has this action",
        meanings={
            Table.ATTEMPT: (
                "An action in progress needs a missing [plug-in](victims.md). Install it."
            ),
        },
    )
    ALREADY_ATTEMPTED = ReasonFacts(
        code="alreadyAttempted",
        clause="{} was already attempted",
        step="run `chaosd history` to see whether that attempt killed anything",
        meanings={Table.ATTEMPT: "The attempt already ran, for example before a restart."},
    )
    TOO_LATE = ReasonFacts(
        code="tooLate",
        clause="the attempt came too late ({})",
        step=_CHECK_SPEED,
        meanings={
            Table.ATTEMPT: (
                "Attempts take too long. Check chaosd's CPU and the API server, or"
                " [schedule fewer](performance.md#limits)."
            ),
        },
    )
    TOO_SLOW = ReasonFacts(
        code="tooSlow",
        step=_CHECK_SPEED,
        try_step="try again over a faster connection, with the edit role",
        meanings={
            Table.ATTEMPT: (
                "[chaosd's check didn't start](result-reference.md#kills-without-a-check) in"
                " time. Check chaosd's"
                " CPU and the API server, or [schedule fewer](performance.md#limits) attempts."
            ),
        },
    )
    LEDGER_UNREADABLE = ReasonFacts(
        code="ledgerUnreadable",
        background=_ABOUT_LEDGER,
        step=_CHECK_LEDGER,
        meanings={
            Table.ATTEMPT: (
                "[The ledger](operations.md#the-ledger) is unusable. Run `chaosd ledger show`."
            ),
        },
    )
    LEDGER_CONTENDED = ReasonFacts(
        code="ledgerContended",
        background=_ABOUT_LEDGER,
        step="try again",
        meanings={Table.ATTEMPT: "Other writers kept changing the ledger."},
    )
    LEDGER_FULL = ReasonFacts(
        code="ledgerFull",
        background=_ABOUT_LEDGER,
        step=_CHECK_LEDGER,
        meanings={
            Table.ATTEMPT: (
                "[The ledger](operations.md#the-ledger) is full. Run `chaosd ledger show`."
            ),
        },
    )
    HISTORY_UNWRITABLE = ReasonFacts(
        code="historyUnwritable",
        clause="chaosd can't record its results ({})",
        step=(
            "let chaosd create and patch the ConfigMaps chaosd-history-*, for example by raising"
            " the quota. It tries again every ten minutes"
        ),
        meanings={
            Table.ATTEMPT: (
                "[The history](operations.md#the-history) couldn't be written for three hours."
                " `chaosd status` shows the error."
            ),
        },
    )
    LOCKED = ReasonFacts(
        code="locked",
        background=_IN_THE_WAY,
        predicate="is busy with another attempt",
        step="try again when that action has ended or been undone (see `chaosd status`)",
        lasts=Lasts.WHILE_IN_FLUX,
        meanings={
            Table.WORKLOAD: (
                "Another action on the workload is in progress, or a control plane crash must run"
                " alone."
            ),
            Table.ETCD: "Another action on this cluster is in progress.",
        },
    )
    UNREADABLE = ReasonFacts(
        code="unreadable",
        predicate="can't be read",
        step="try again, and check the API server and chaosd's log if it persists",
        try_step="check your access: kubectl get namespace {namespace}",
        meanings={
            Table.ATTEMPT: (
                "An [API request failed](runbooks/ChaosdApiErrors.md), or the victim's ID is"
                " [too long](performance.md#capacity)."
            ),
        },
    )
    FORBIDDEN = ReasonFacts(
        code="forbidden",
        predicate="is blocked by a missing permission",
        step="run `chaosd check --cluster` to list the missing permissions",
        try_step="ask for the edit role in namespace {namespace}",
        meanings={Table.ATTEMPT: "A permission is missing. `chaosd check --cluster` names it."},
    )

    # the workload or pod that was examined
    NOT_OPTED_IN = ReasonFacts(
        code="notOptedIn",
        clause="it has not opted in ({})",
        predicate="hasn't opted in",
        step="ask its owner to add the opt-in label",
        way_out="add the opt-in label to the workload",
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.NOT_OPTED_IN,
        is_never_meant=True,
        meanings={
            Table.WORKLOAD: "The opt-in label, such as `chaosd.io/enabled=true`, is missing.",
        },
    )
    VETOED = ReasonFacts(
        code="vetoed",
        background="a label or annotation forbids the kill ({})",
        predicate="is opted out or paused",
        step="ask its owner whether that label or annotation is still needed",
        try_step=_ASK_OWNER,
        way_out="remove that label or annotation, if it is no longer needed",
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.VETOED,
        meanings={
            Table.WORKLOAD: (
                "A label or annotation on the pod, workload, namespace or node forbids the kill."
            ),
        },
    )
    ACTION_NOT_ACCEPTED = ReasonFacts(
        code="actionNotAccepted",
        predicate="has an owner who excludes this action",
        step="ask its owner to add the action to chaosd.io/actions",
        try_step=_ASK_OWNER,
        way_out="add the action to chaosd.io/actions",
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.ACTION_NOT_ACCEPTED,
        meanings={
            Table.WORKLOAD: (
                "The owner's [`chaosd.io/actions`](production.md#the-owners-limit) doesn't list"
                " this"
                " action."
            ),
        },
    )
    NAMESPACE_NOT_SELECTED = ReasonFacts(
        code="namespaceNotSelected",
        clause="its namespace is not selected ({})",
        predicate=_NOT_SELECTED,
        step="use a policy that selects its namespace",
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.NOT_SELECTED,
        is_never_meant=True,
        meanings={Table.WORKLOAD: _SELECT_MEANING},
    )
    SYSTEM_NAMESPACE = ReasonFacts(
        code="systemNamespace",
        predicate=_NOT_SELECTED,
        step="use a policy that selects its namespace",
        try_clause="chaosd try leaves kube-system alone",
        try_step=ANOTHER_DEPLOYMENT,
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.NOT_SELECTED,
        is_never_meant=True,
        meanings={Table.WORKLOAD: "`select.namespaces` doesn't name `kube-system`."},
    )
    KIND_NOT_SELECTED = ReasonFacts(
        code="kindNotSelected",
        background="its kind is not selected ({})",
        predicate=_NOT_SELECTED,
        step="use a policy that selects its kind",
        try_step="name a Deployment, or install chaosd for other kinds (docs/deploy.md)",
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.NOT_SELECTED,
        is_never_meant=True,
        meanings={Table.WORKLOAD: _SELECT_MEANING},
    )
    LABELS_NOT_SELECTED = ReasonFacts(
        code="labelsNotSelected",
        clause="its labels are not selected ({})",
        predicate=_NOT_SELECTED,
        step="use a policy that selects its labels",
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.NOT_SELECTED,
        is_never_meant=True,
        meanings={Table.WORKLOAD: _SELECT_MEANING},
    )
    ANNOTATIONS_NOT_SELECTED = ReasonFacts(
        code="annotationsNotSelected",
        clause="its annotations are not selected ({})",
        predicate=_NOT_SELECTED,
        step="use a policy that selects its annotations",
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.NOT_SELECTED,
        is_never_meant=True,
        meanings={Table.WORKLOAD: _SELECT_MEANING},
    )
    NAME_NOT_SELECTED = ReasonFacts(
        code="nameNotSelected",
        background="its name is not selected ({})",
        predicate=_NOT_SELECTED,
        step="use a policy that selects its name",
        try_step="try again",  # it has this reason for the pods that you didn't confirm
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.NOT_SELECTED,
        is_never_meant=True,
        meanings={Table.WORKLOAD: _SELECT_MEANING},
    )
    NODE_NOT_SELECTED = ReasonFacts(
        code="nodeNotSelected",
        clause="the node is not selected ({})",
        predicate=_NOT_SELECTED,
        step="use a policy that selects the node",
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.NOT_SELECTED,
        is_never_meant=True,
        meanings={Table.WORKLOAD: _SELECT_MEANING},
    )
    BAD_ANNOTATION = ReasonFacts(
        code="badAnnotation",
        clause="an annotation is invalid ({})",
        predicate="has an invalid label or annotation",
        step="correct the label or annotation",
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.BAD_ANNOTATION,
        meanings={
            Table.WORKLOAD: (
                "A label or annotation is [misspelt, misplaced or invalid](annotations.md#errors)."
            ),
        },
    )
    TOO_YOUNG = ReasonFacts(
        code="tooYoung",
        clause="it is too young ({})",
        predicate="is younger than minAge",
        step="wait, or lower select.minAge",
        lasts=Lasts.UNTIL_ITS_TIME,
        meanings={
            Table.WORKLOAD: "The victim is younger than `select.minAge`.",
            Table.NODE: (
                "The node is younger than `select.minAge`, or a reboot without a drain would hit"
                " [a pod that is under a minute old](nodes.md#pods-that-a-reboot-leaves-stuck)."
            ),
        },
    )
    TOO_FEW_REPLICAS = ReasonFacts(
        code="tooFewReplicas",
        clause="it has too few replicas ({})",
        predicate="has too few replicas",
        step="use a policy that needs fewer, or scale it up if it may run more pods",
        try_clause="it has fewer than 2 Ready pods, so nothing would be left to serve",
        try_step="if two of its pods may run at once, scale it up and try again",
        way_out="scale it up, or use a policy with a lower select.minReplicas",
        lasts=Lasts.IF_AT_REST,
        spared=Spared.TOO_FEW_REPLICAS,
        meanings={Table.WORKLOAD: "Fewer than `select.minReplicas` pods are Ready."},
    )
    DEADLINE_TOO_SHORT = ReasonFacts(
        code="deadlineTooShort",
        clause="it can't recover by the deadline ({})",
        predicate="can't recover by the deadline",
        step="raise the policy's deadline",
        try_step=ANOTHER_DEPLOYMENT,
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.UNSUITED,
        meanings={
            Table.WORKLOAD: (
                "The policy's `deadline` must be longer than the workload's `minReadySeconds`."
            ),
        },
    )
    STATUS_STALE = ReasonFacts(
        code="statusStale",
        predicate="is being updated",
        step="try again when its status is up to date",
        try_step="try again after the rollout",
        lasts=Lasts.WHILE_IN_FLUX,
        meanings={Table.WORKLOAD: "The workload is being updated."},
    )
    ROLLOUT = ReasonFacts(
        code="rollout",
        clause="a rollout is in progress ({})",
        predicate="is being updated",
        step="try again after the rollout",
        try_step="try again after the rollout",
        way_out="let the rollout finish",
        lasts=Lasts.WHILE_IN_FLUX,
        meanings={Table.WORKLOAD: "The workload is being updated."},
    )
    NOT_ALL_READY = ReasonFacts(
        code="notAllReady",
        clause="it is not healthy ({})",
        predicate="isn't Ready",
        step="try again when all its pods are Ready",
        try_step=_WHEN_READY,
        way_out="get all its pods Ready",
        lasts=Lasts.WHILE_IN_FLUX,
        spared=Spared.NOT_READY,
        meanings={Table.WORKLOAD: "A pod isn't Ready."},
    )
    LAST_SERVING_POD = ReasonFacts(
        code="lastServingPod",
        predicate="has no other pod that serves",
        step="try again when another of its pods is serving",
        try_step=_WHEN_READY,
        meanings={
            Table.WORKLOAD: (
                "[No other pod is serving](operations.md#what-still-serves), or the others are on"
                " [tainted nodes](operations.md#pods-on-tainted-nodes)."
            ),
            Table.NODE: (
                "All other pods of a workload are on"
                " [tainted nodes](operations.md#pods-on-tainted-nodes), and its"
                " [outage](nodes.md#outages) isn't allowed."
            ),
        },
    )
    BROKEN_POD = ReasonFacts(
        code="brokenPod",
        predicate="has a pod that stayed broken",
        step="delete that pod",
        meanings={
            Table.WORKLOAD: "A pod stayed broken after a cut. Delete it, or run `chaosd forgive`.",
        },
    )
    TERMINATING = ReasonFacts(
        code="terminating",
        predicate="is terminating",
        step="try again when nothing is terminating",
        try_step="try again after the rollout",
        meanings={Table.WORKLOAD: "The victim is being deleted, or has finished."},
    )
    FINISHED = ReasonFacts(
        code="finished",
        predicate="has finished",
        step=_ANOTHER_TARGET,
        meanings={Table.WORKLOAD: "The victim is being deleted, or has finished."},
    )
    JOB_WOULD_FAIL = ReasonFacts(
        code="jobWouldFail",
        predicate="might fail permanently",
        step=_ANOTHER_TARGET,
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.UNSUITED,
        meanings={Table.WORKLOAD: "The pod's Job might fail permanently."},
    )
    NOT_READY = ReasonFacts(
        code="notReady",
        predicate="isn't Ready",
        step="try again when the pod is Ready",
        try_step=_WHEN_READY,
        meanings={Table.WORKLOAD: "A pod isn't Ready."},
    )
    NODE_NOT_READY = ReasonFacts(
        code="nodeNotReady",
        predicate="is blocked by a node that isn't Ready",
        step="try again when the node is Ready",
        meanings={Table.WORKLOAD: "The pod's node isn't Ready."},
    )
    OWN_POD = ReasonFacts(
        code="ownPod",
        predicate="is part of chaosd",
        step=_ANOTHER_TARGET,
        try_step=ANOTHER_DEPLOYMENT,
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.PROTECTED,
        is_never_meant=True,
        meanings={
            Table.WORKLOAD: "The pod is chaosd itself.",
            Table.NODE: "It runs chaosd.",
        },
    )
    MIRROR_POD = ReasonFacts(
        code="mirrorPod",
        step=_ANOTHER_TARGET,
        lasts=Lasts.IF_AT_REST,
        spared=Spared.UNSUITED,
        meanings={Table.WORKLOAD: "The pod is static."},
    )
    NO_CONTROLLER = ReasonFacts(
        code="noController",
        predicate="has a pod that nothing would bring back",
        step=_ANOTHER_TARGET,
        lasts=Lasts.IF_AT_REST,
        spared=Spared.UNSUITED,
        meanings={
            Table.WORKLOAD: (
                "Nothing would replace the pod or restart its container (`restartPolicy: Never`)."
            ),
        },
    )
    GROUP_WORKER = ReasonFacts(
        code="groupWorker",
        predicate="has only the workers of a LeaderWorkerSet",
        step="test the set's leaders instead, whose workload has the name of the set",
        try_step=ANOTHER_DEPLOYMENT,
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.UNSUITED,
        meanings={
            Table.WORKLOAD: (
                "It runs the workers of a"
                " [LeaderWorkerSet](pods.md#workloads-that-share-a-controller)."
            ),
        },
    )
    CRITICAL_PRIORITY = ReasonFacts(
        code="criticalPriority",
        predicate="has a critical priority class",
        step="to evict its pods, put the opt-in label on the workload itself, and name its"
        " namespace in the policy's select.namespaces",
        try_step=ANOTHER_DEPLOYMENT,
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.PROTECTED,
        meanings={
            Table.WORKLOAD: (
                "The priority class is `system-cluster-critical` or `system-node-critical`. `evict`"
                " ignores that if the workload has its own opt-in label, and `select.namespaces`"
                " names its namespace in full, but not with `gracePeriodSeconds` or `pdb: bypass`."
            ),
        },
    )
    LOOKS_LIKE_ETCD = ReasonFacts(
        code="looksLikeEtcd",
        clause="it may be etcd ({})",
        predicate="may run etcd",
        step="choose another target, or declare that etcd cluster (docs/etcd.md)",
        try_step=ANOTHER_DEPLOYMENT,
        lasts=Lasts.IF_AT_REST,
        spared=Spared.PROTECTED,
        meanings={
            Table.WORKLOAD: (
                "The pod looks like an etcd member. To allow kills,"
                " [declare the cluster](etcd.md#declare-a-cluster) by `pods`."
            ),
            Table.NODE: "It runs a pod that looks like etcd.",
        },
    )
    DISRUPTION_BUDGET = ReasonFacts(
        code="disruptionBudget",
        predicate="is blocked by the rules for disruption budgets",
        step="try again when the budget allows it, which may need another replica",
        try_step="try again when the budget allows it, which may need another replica",
        way_out="let its budget allow an eviction, which may need another replica",
        lasts=Lasts.IF_AT_REST,
        spared=Spared.DISRUPTION_BUDGET,
        meanings={
            Table.WORKLOAD: (
                "A PodDisruptionBudget doesn't allow the eviction or"
                " [budget drill](pods.md#budget-drills) now."
            ),
        },
    )
    SEVERAL_BUDGETS = ReasonFacts(
        code="severalBudgets",
        predicate="has more than one disruption budget",
        step="let only one PodDisruptionBudget select its pods",
        try_step="let only one budget select its pods: kubectl get pdb -n {namespace}",
        lasts=Lasts.IF_AT_REST,
        spared=Spared.DISRUPTION_BUDGET,
        meanings={
            Table.WORKLOAD: "Two budgets select the pod, so Kubernetes refuses every eviction.",
        },
    )
    BUDGET_STALE = ReasonFacts(
        code="budgetStale",
        predicate="has a disruption budget with an outdated status",
        step="try again when the budget's status is up to date",
        meanings={Table.WORKLOAD: "The budget's status is out of date."},
    )
    MIN_GAP = ReasonFacts(
        code="minGap",
        background=_TOO_SOON,
        predicate="was killed recently",
        step="try again after that time",
        lasts=Lasts.UNTIL_ITS_TIME,
        meanings={
            Table.ATTEMPT: (
                "The last kill was too recent for `limits.minGap`. Wait, or shorten the gap."
            ),
            Table.WORKLOAD: "The workload was killed recently.",
        },
    )
    COOLDOWN = ReasonFacts(
        code="cooldown",
        background=_TOO_SOON,
        predicate="was killed recently",
        step="try again after that time",
        lasts=Lasts.UNTIL_ITS_TIME,
        meanings={Table.WORKLOAD: "The workload was killed recently."},
    )
    UNRECOVERED = ReasonFacts(
        code="unrecovered",
        background="after an earlier kill, {}",
        predicate="is blocked by a failed recovery",
        step="fix what did not recover, or run `chaosd forgive` on it to stop waiting",
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.UNRECOVERED,
        meanings={
            Table.ATTEMPT: (
                "Workloads [didn't recover](operations.md#a-workload-didnt-recover). Fix them, or"
                " run `chaosd forgive`."
            ),
        },
    )
    NOT_SURVIVED = ReasonFacts(
        code="notSurvived",
        predicate="didn't survive this action before",
        step="run `chaosd report` to see what to fix",
        way_out=_FIX_OR_FORGIVE,
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.FAILED,
        meanings={
            Table.WORKLOAD: (
                "The workload [failed before](report.md#skip-workloads-that-failed), in this action"
                " or one that does the same to a pod. Fix it, or run `chaosd forgive`."
            ),
        },
    )
    HURTS_OTHERS = ReasonFacts(
        code="hurtsOthers",
        predicate="would take another workload down",
        step="run `chaosd report` to see which workload to fix",
        way_out=_FIX_OR_FORGIVE,
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.FAILED,
        meanings={
            Table.WORKLOAD: (
                "[Another workload falls with it](report.md#workloads-that-fall-with-others). Fix"
                " either, or run `chaosd forgive`."
            ),
        },
    )
    STUCK_CALLER = ReasonFacts(
        code="stuckCaller",
        predicate="had a caller stay on a frozen pod",
        step="run `chaosd report` to see which caller to fix",
        way_out="fix that caller. If chaosd still waits then, run `chaosd forgive` on the caller",
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.FAILED,
        meanings={
            Table.WORKLOAD: (
                "A caller [stayed on the workload's frozen pod](report.md#stuck-callers), so it"
                " isn't frozen again. Fix the caller."
            ),
        },
    )
    UNCLEAN_EXIT = ReasonFacts(
        code="uncleanExit",
        predicate="didn't exit cleanly when last evicted",
        step="run `chaosd report` to see what to fix",
        way_out=_FIX_OR_FORGIVE,
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.FAILED,
        meanings={
            Table.WORKLOAD: (
                "The [worker](databases.md#how-a-worker-exited) didn't exit cleanly, so another"
                " eviction may cut off its jobs. Release a fix, or run `chaosd forgive`."
            ),
        },
    )
    NOT_EARNED = ReasonFacts(
        code="notEarned",
        predicate="hasn't survived a prerequisite failure",
        step="get it to pass that test first, as this policy's `after` setting requires",
        lasts=Lasts.IF_AT_REST,
        spared=Spared.NOT_EARNED,
        meanings={
            Table.WORKLOAD: (
                "The workload must first survive the failure in the policy's"
                " [`after`](production.md#from-gentle-to-harsh)."
            ),
        },
    )
    CHECK_FAILS = ReasonFacts(
        code="checkFails",
        predicate="has a page that fails without a kill",
        step="fix that page, or correct its path (try it with `chaosd explain WORKLOAD --check`)",
        try_step="give --url an address that answers 2xx, without a login, redirect or cache",
        spared=Spared.CHECK_FAILS,
        meanings={
            Table.WORKLOAD: (
                "Its named page [mostly answered 5xx](report.md#no-kill-during-an-incident) before"
                " the kill. Fix the page, or correct `chaosd.io/check-path`."
            ),
            Table.NODE: "The named page of one of its workloads mostly answered 5xx.",
        },
    )
    NOTHING_TO_SHOW = ReasonFacts(
        code="nothingToShow",
        predicate="can't get a clear result from this action",
        step="run `chaosd history WORKLOAD` to see what its last test lacked",
        way_out="name a page to test in the annotation chaosd.io/check-path, or change its setup",
        lasts=Lasts.IF_AT_REST,
        spared=Spared.NOTHING_TO_SHOW,
        meanings={
            Table.WORKLOAD: (
                "Another crash or freeze [couldn't show whether it keeps serving either]"
                "(report.md#the-queue)."
            ),
        },
    )
    GONE = ReasonFacts(
        code="gone",
        predicate="is gone",
        step="run `chaosd explain` to see what the policy can kill",
        try_step="check the name: kubectl get deployments -n {namespace}",
        meanings={Table.WORKLOAD: _CHANGE_MEANING},
    )
    CHANGED = ReasonFacts(
        code="changed",
        step="try again",
        meanings={Table.WORKLOAD: _CHANGE_MEANING},
    )
    NO_CONTAINER = ReasonFacts(
        code="noContainer",
        step=None,
        lasts=Lasts.IF_AT_REST,
        spared=Spared.UNSUITED,
        meanings={
            Table.WORKLOAD: (
                "No container can be crashed or frozen, or another pod reports the same container."
            ),
        },
    )
    OUTAGE_NOT_ALLOWED = ReasonFacts(
        code="outageNotAllowed",
        predicate="has no consent to an outage",
        step="ask the workload's owner for that consent",
        way_out=_CHANGE_OR_CONSENT,
        lasts=Lasts.IF_AT_REST,
        spared=Spared.OUTAGE,
        meanings={
            Table.WORKLOAD: (
                "The owner hasn't set `chaosd.io/allow-outage` to accept"
                " [losing](pods.md#take-several-pods) all pods, more than the budget"
                " allows, a majority, or a pod that a Service"
                " [selects by name](operations.md#what-still-serves)."
            ),
            Table.NODE: (
                "A workload or a Service would be left without a Ready pod, or a StatefulSet"
                " without its majority, and nobody has [allowed that](nodes.md#outages)."
            ),
        },
    )
    JOB_LOSS_NOT_ALLOWED = ReasonFacts(
        code="jobLossNotAllowed",
        predicate="could lose jobs",
        step="ask its owner for that consent (docs/databases.md#workers)",
        way_out=_CHANGE_OR_CONSENT,
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.NO_CONSENT,
        meanings={
            Table.WORKLOAD: (
                "An abrupt stop or a freeze could lose a [worker's](databases.md#workers) jobs."
                " List `crash` or `freeze` in its `chaosd.io/actions`, or run a witness."
            ),
            Table.NODE: "A [worker](databases.md#workers) would stop abruptly, without consent.",
        },
    )
    IMAGE_WITHDRAWN = ReasonFacts(
        code="imageWithdrawn",
        predicate="has an image that can't be pulled",
        step="change the image, as `chaosd risks` suggests",
        try_step="change the image, as `chaosd risks` suggests",
        lasts=Lasts.IF_AT_REST,
        spared=Spared.MAY_NOT_RETURN,
        meanings={
            Table.WORKLOAD: (
                "Its image was [withdrawn](risk-rules.md), so the pod may not start again. Change"
                " the image. If a mirror has it, list `image-gone` in `chaosd.io/ignore-risks`."
            ),
            Table.NODE: "One of its pods has a withdrawn image, and may not start again.",
        },
    )
    LEADER_UNKNOWN = ReasonFacts(
        code="leaderUnknown",
        predicate="has no known leader",
        step="check that it has one leader, which chaosd can find (docs/pods.md#kill-a-leader)",
        meanings={
            Table.WORKLOAD: (
                "The policy has `member`, but chaosd finds no single"
                " [leader](pods.md#kill-a-leader)."
            ),
        },
    )
    MEMBER_NOT_SELECTED = ReasonFacts(
        code="memberNotSelected",
        predicate=_NOT_SELECTED,
        step="use a policy that selects this member",
        spared=Spared.NOT_SELECTED,
        is_never_meant=True,
        meanings={Table.WORKLOAD: "The pod's role doesn't match `member`."},
    )
    NO_DEPENDENCY = ReasonFacts(
        code="noDependency",
        predicate="has no dependency in chaosd.io/cut",
        step="list the Services that it depends on in the annotation chaosd.io/cut",
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.UNSUITED,
        meanings={
            Table.WORKLOAD: "`chaosd.io/cut` lists nothing to [cut](freeze.md#what-can-be-cut)."
        },
    )
    CANNOT_CUT = ReasonFacts(
        code="cannotCut",
        step="see which connections chaosd can block, in docs/freeze.md#what-can-be-cut",
        lasts=Lasts.IF_AT_REST,
        spared=Spared.UNSUITED,
        meanings={
            Table.WORKLOAD: "The pod or a listed Service [can't be"
            " cut](freeze.md#what-can-be-cut).",
        },
    )

    # the witness of a workload that would lose a pod
    WITNESS_MISSING = ReasonFacts(
        code="witnessMissing",
        background=_ABOUT_WITNESS,
        step="check that chaosd.io/witness names the Service of one Ready witness",
        lasts=Lasts.IF_AT_REST,
        spared=Spared.NO_CONSENT,
        meanings={
            Table.WITNESS: (
                "The Service doesn't lead to exactly one Ready witness of this workload, or"
                " `chaosd.io/witness` is missing. Check both annotations."
            ),
        },
    )
    WITNESS_UNREACHABLE = ReasonFacts(
        code="witnessUnreachable",
        background=_ABOUT_WITNESS,
        step="check that NetworkPolicies and the mesh let chaosd reach it",
        meanings={
            Table.WITNESS: (
                "The witness doesn't respond in time. Check NetworkPolicies and the mesh."
            ),
        },
    )
    WITNESS_GARBLED = ReasonFacts(
        code="witnessGarbled",
        background=_ABOUT_WITNESS,
        step="correct the witness's metrics (docs/witness.md)",
        meanings={
            Table.WITNESS: (
                "The response is too large, lacks a required metric, or has an invalid value."
            ),
        },
    )
    WITNESS_STALLED = ReasonFacts(
        code="witnessStalled",
        background=_ABOUT_WITNESS,
        step="read the witness's log",
        meanings={Table.WITNESS: "The witness's operations aren't succeeding. Read its log."},
    )
    WITNESS_UNSAFE = ReasonFacts(
        code="witnessUnsafe",
        background=_ABOUT_WITNESS,
        step="check its replicas, and try again",
        meanings={
            Table.WITNESS: "The witness reports that a kill is unsafe. Check for replication lag.",
        },
    )
    WITNESS_OUTAGE = ReasonFacts(
        code="witnessOutage",
        background=_ABOUT_WITNESS,
        step=None,
        meanings={
            Table.WITNESS: (
                "The outage exceeded its tolerance, so a freeze, cut or `take` ends early."
            ),
        },
    )
    WITNESS_POD = ReasonFacts(
        code="witnessPod",
        background=_ABOUT_WITNESS,
        step=_ANOTHER_TARGET,
        try_step=ANOTHER_DEPLOYMENT,
        meanings={Table.WITNESS: "The pod is another workload's witness."},
    )
    READ_BACK_PENDING = ReasonFacts(
        code="readBackPending",
        background=_ABOUT_WITNESS,
        step="try again in a minute",
        lasts=Lasts.UNTIL_ITS_TIME,
        meanings={
            Table.WITNESS: (
                "The witness hasn't verified its writes since the last kill. Wait a minute."
            ),
        },
    )
    DATA_LOSS_NOT_ALLOWED = ReasonFacts(
        code="dataLossNotAllowed",
        predicate="could lose data",
        step="ask the workload's owner for that consent (docs/databases.md#consent)",
        way_out=_CHANGE_OR_CONSENT,
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.NO_CONSENT,
        meanings={
            Table.WORKLOAD: (
                "It [keeps data](databases.md#consent), and a pod would stop abruptly, or take that"
                " data with it. Run a witness, or accept a loss with"
                ' `chaosd.io/allow-data-loss: "true"`. Or it is a well-known store, and needs its'
                " own opt-in label."
            ),
            Table.NODE: (
                "A workload's data would be erased, or its pod would stop abruptly, without"
                " [consent](databases.md#consent)."
            ),
            Table.WITNESS: (
                "[Replication is asynchronous](databases.md#asynchronous-replication), and the"
                " primary could be killed abruptly. Set `member: follower`, or"
                " `chaosd.io/allow-data-loss`."
            ),
        },
    )
    DATA_LOST = ReasonFacts(
        code="dataLost",
        background="a witness (the owner's test client) has reported lost data: {}",
        predicate="lost data",
        step="find and fix the cause of the loss; `chaosd forgive` then allows kills again",
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.DATA_LOST,
        meanings={
            Table.WITNESS: (
                "The workload [lost acknowledged writes](runbooks/ChaosdDataLost.md). Fix the"
                " cause, then run `chaosd forgive`."
            ),
        },
    )

    # the node that was examined
    UNSCHEDULABLE = ReasonFacts(
        code="unschedulable",
        predicate="is unschedulable",
        step="try again when that node is back in service",
        meanings={Table.NODE: "It is cordoned, or an autoscaler is removing it."},
    )
    CONTROL_PLANE = ReasonFacts(
        code="controlPlane",
        predicate="is in the control plane",
        step=_ANOTHER_TARGET,
        lasts=Lasts.IF_AT_REST,
        meanings={Table.NODE: "It runs the control plane."},
    )
    MAX_UNAVAILABLE = ReasonFacts(
        code="maxUnavailable",
        predicate="must wait for other nodes to return",
        step="try again when the other nodes are back in service",
        lasts=Lasts.WHILE_IN_FLUX,
        meanings={Table.NODE: "Too many selected nodes are out of service."},
    )
    MIN_NODES = ReasonFacts(
        code="minNodes",
        predicate="would leave too few Ready nodes",
        step="add nodes, or lower the policy's node.minNodes if fewer are enough",
        lasts=Lasts.IF_AT_REST,
        meanings={Table.NODE: "Its pool would have too few Ready nodes."},
    )
    LAST_OF_ZONE = ReasonFacts(
        code="lastOfZone",
        predicate="would leave a zone without a Ready node",
        step="add a node to that zone, or set node.lastOfZone if it may be without one",
        lasts=Lasts.IF_AT_REST,
        meanings={Table.NODE: "Its zone would have no Ready node."},
    )
    NO_CAPACITY = ReasonFacts(
        code="noCapacity",
        predicate="would need more room on the nodes",
        step="make room on the nodes, and try again",
        way_out="make room on the nodes",
        lasts=Lasts.IF_AT_REST,
        spared=Spared.MAY_NOT_RETURN,
        meanings={
            Table.WORKLOAD: (
                "[No node fits the replacement](#no-node-for-a-replacement), or the pod's node has"
                " no room for a helper (or a second one to thaw)."
            ),
            Table.NODE: "Its pods wouldn't fit elsewhere, or a reboot's helper wouldn't fit on it.",
        },
    )
    NEEDS_SWITCHOVER = ReasonFacts(
        code="needsSwitchover",
        step="choose another node, or use a full drain with node.switchover: true",
        lasts=Lasts.IF_AT_REST,
        meanings={
            Table.WORKLOAD: (
                "The node runs a CloudNativePG primary that has a standby. Set"
                " [`node.switchover`](databases.md#rehearse-the-switchover)."
            ),
        },
    )
    NOTHING_TO_MOVE = ReasonFacts(
        code="nothingToMove",
        predicate="has no pod that may move",
        step=None,
        lasts=Lasts.IF_AT_REST,
        meanings={
            Table.WORKLOAD: (
                "No pod on the node may move in a [partial"
                " drain](nodes.md#partial-and-full-drains)."
                " `chaosd explain Node/NAME` says why each pod stays."
            ),
        },
    )
    PARTIAL_DRAIN = ReasonFacts(
        code="partialDrain",
        step=None,
        meanings={
            Table.WORKLOAD: (
                "A [partial drain](reasons.md#reasons-that-keep-a-pod-in-a-partial-drain) leaves"
                " this pod, although it"
                " could be evicted."
            ),
        },
    )
    NO_STANDBY = ReasonFacts(
        code="noStandby",
        step="try again when all standbys are Ready on other nodes",
        meanings={
            Table.WORKLOAD: (
                "A switchover needs all standbys to be Ready, on other nodes that are in service."
            ),
        },
    )
    DO_NOT_DISRUPT = ReasonFacts(
        code="doNotDisrupt",
        predicate="is marked as not to be disrupted",
        step="ask its owner whether that annotation is still needed",
        try_step=_ASK_OWNER,
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.PROTECTED,
        meanings={
            Table.WORKLOAD: (
                "The pod or its template has `karpenter.sh/do-not-disrupt` (until a duration in it"
                " has run out),"
                " `descheduler.alpha.kubernetes.io/prefer-no-eviction` or"
                ' `cluster-autoscaler.kubernetes.io/safe-to-evict: "false"`.'
            ),
            Table.NODE: (
                "It or a pod has an annotation that [spares a"
                " pod](#reasons-that-exclude-a-workload-or-pod) for this reason, or it has"
                " `scale-down-disabled`."
            ),
        },
    )
    LOCAL_STORAGE = ReasonFacts(
        code="localStorage",
        clause="data could be lost ({})",
        predicate="has data on the node",
        step="choose another node, or use a drain with node.partial: true",
        lasts=Lasts.IF_AT_REST,
        meanings={
            Table.NODE: (
                "A pod would lose [data in an emptyDir](concepts.md#harm-that-needs-consent), a"
                " hostPath that it can write to, or a volume whose node affinity matches no other"
                " node."
            ),
        },
    )
    NO_PROVIDER = ReasonFacts(
        code="noProvider",
        step="see what this action needs from the cloud, in docs/nodes.md",
        lasts=Lasts.IF_AT_REST,
        meanings={
            Table.NODE: (
                "It is on Fargate. For `terminate`: it is protected, or lacks a provider ID, a"
                " supported cloud, credentials or permissions."
            ),
        },
    )
    NO_HELPER = ReasonFacts(
        code="noHelper",
        predicate="can't be reached by a helper pod",
        step="see what the helper (a privileged pod on the node) needs, in"
        " docs/security.md#the-helper-pod",
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.UNSUITED,
        meanings={
            Table.WORKLOAD: (
                "A helper pod [can't reach the pod](platforms.md#what-chaosd-refuses), as in"
                " gVisor or on Fargate."
            ),
            Table.NODE: (
                "The last helper couldn't start, two reboots in a row failed, no helper is"
                " configured, or"
                " [none could reboot it](platforms.md#what-chaosd-refuses)."
            ),
        },
    )

    # the etcd cluster that a member would be taken from
    ETCD_UNREADABLE = ReasonFacts(
        code="etcdUnreadable",
        step="check that chaosd can reach etcd, and how the cluster is declared",
        meanings={
            Table.ETCD: (
                "No member answers, a pod or endpoint isn't a member, or a member's node or pod"
                " can't be found."
            ),
        },
    )
    ETCD_FEW_VOTERS = ReasonFacts(
        code="etcdFewVoters",
        step="run at least three voting members",
        lasts=Lasts.IF_AT_REST,
        spared=Spared.OUTAGE,
        meanings={Table.ETCD: "There are fewer than three voting members."},
    )
    ETCD_UNHEALTHY = ReasonFacts(
        code="etcdUnhealthy",
        predicate="is blocked by an unhealthy etcd member",
        step="check that member and its node, and try again when all are healthy",
        meanings={
            Table.ETCD: (
                "A voter hangs, is down, or failed a linearizable read. The reason names it."
            ),
        },
    )
    ETCD_DISAGREES = ReasonFacts(
        code="etcdDisagrees",
        step=_CHECK_MEMBERS,
        meanings={Table.ETCD: "Members disagree about the cluster, its members or its leader."},
    )
    ETCD_NO_LEADER = ReasonFacts(
        code="etcdNoLeader",
        step=_CHECK_MEMBERS,
        meanings={Table.ETCD: "A member has no leader."},
    )
    ETCD_ALARM = ReasonFacts(
        code="etcdAlarm",
        step=_CHECK_MEMBERS,
        meanings={Table.ETCD: "NOSPACE or CORRUPT is raised."},
    )
    ETCD_LAG = ReasonFacts(
        code="etcdLag",
        step=_CHECK_MEMBERS,
        meanings={Table.ETCD: "A member is over 1,000 entries behind the leader."},
    )
    ETCD_QUORUM = ReasonFacts(
        code="etcdQuorum",
        predicate="would put etcd's quorum at risk",
        step=None,
        meanings={
            Table.ETCD: "Too few healthy voters would remain, or the policy takes several members.",
        },
    )
    ETCD_DATA = ReasonFacts(
        code="etcdData",
        step=_ANOTHER_TARGET,
        lasts=Lasts.IF_AT_REST,
        spared=Spared.NO_CONSENT,
        meanings={
            Table.ETCD: (
                "The member would lose its data: its pod has no PersistentVolumeClaim, or its node"
                " would be terminated."
            ),
        },
    )
    ETCD_CONTROL_PLANE = ReasonFacts(
        code="etcdControlPlane",
        step="try again when the control plane is Ready and has another API server",
        lasts=Lasts.IF_AT_REST,
        meanings={
            Table.ETCD: (
                "A control plane node with a member isn't Ready, or there is no other API server."
            ),
        },
    )
    ETCD_ROLE = ReasonFacts(
        code="etcdRole",
        step=None,
        is_never_meant=True,
        meanings={Table.ETCD: "The member doesn't match the policy's `member`."},
    )
    ETCD_BACKUP = ReasonFacts(
        code="etcdBackup",
        step=_CHECK_BACKUPS,
        meanings={Table.ETCD: _BACKUP_MEANING},
    )
    ETCD_SNAPSHOT = ReasonFacts(
        code="etcdSnapshot",
        step=_CHECK_BACKUPS,
        meanings={Table.ETCD: _BACKUP_MEANING},
    )
    RESTORE_DRILL = ReasonFacts(
        code="restoreDrill",
        step=_CHECK_BACKUPS,
        meanings={
            Table.NODE: "The [restore drill](etcd-backups.md#the-gate) hasn't passed.",
            Table.ETCD: _BACKUP_MEANING,
        },
    )

    # the component of the control plane that was examined
    NO_STATIC_POD = ReasonFacts(
        code="noStaticPod",
        step=_ANOTHER_TARGET,
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.UNSUITED,
        meanings={
            Table.WORKLOAD: (
                "The control plane component isn't a static pod, as in managed clusters."
            ),
        },
    )
    ETCD_UNDECLARED = ReasonFacts(
        code="etcdUndeclared",
        predicate="has an etcd that isn't declared",
        step="declare that etcd cluster (docs/etcd.md#declare-a-cluster)",
        lasts=Lasts.UNTIL_FIXED,
        spared=Spared.UNSUITED,
        meanings={
            Table.WORKLOAD: (
                "The control plane has pods of etcd, whose health chaosd can't read."
                " [Declare the cluster](etcd.md#declare-a-cluster)."
            ),
        },
    )

    # only in `chaosd try`
    ALREADY_INSTALLED = ReasonFacts(
        code="alreadyInstalled",
        step=None,
        try_step=(
            "use it, so that its pauses and allowed hours apply: chaosd attempt POLICY --target"
            " {workload} --verdict"
        ),
        meanings={
            Table.TRY: "chaosd [is installed](try.md#when-it-refuses). Use `chaosd attempt`.",
        },
    )
    KEEPS_DATA = ReasonFacts(
        code="keepsData",
        step=None,
        try_step=_INSTALL,
        meanings={
            Table.TRY: (
                "The pods have a volume claim. Install chaosd and [a witness](databases.md)."
            ),
        },
    )
    HAS_WITNESS = ReasonFacts(
        code="hasWitness",
        step=None,
        try_step=_INSTALL,
        meanings={
            Table.TRY: (
                "The workload's witness is reachable only inside the cluster. Install chaosd."
            ),
        },
    )
    NOT_CONFIRMED = ReasonFacts(
        code="notConfirmed",
        step=None,
        try_step="run it again, and type the context's name",
        meanings={Table.TRY: "You didn't type the context's name at the prompt."},
    )

    # only in a command that runs outside chaosd's pod
    NOT_CHECKED_HERE = ReasonFacts(
        code="notCheckedHere",
        predicate="can only be checked from chaosd's pod",
        step=None,
        meanings={
            Table.ETCD: (
                "You asked [outside chaosd's pod](reasons.md#not-checked-from-here). This doesn't"
                " block a kill."
            ),
        },
    )

    # the draw
    NO_CANDIDATE = ReasonFacts(
        code="noCandidate",
        step=None,
        meanings={Table.ATTEMPT: "Every workload is excluded, for the reasons below."},
    )


HALTED_BY_FILE = Reason(Code.HALTED, "by the configuration: halted: true")
"""The one halt that ``chaosd resume`` doesn't end."""
