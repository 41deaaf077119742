"""Why an attempt killed nothing, in words: the real reason first, then the next step."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain

from chaosd.reasons import HALTED_BY_FILE, Code, Reason, Reasons
from chaosd.text import listed, several

_CODES_FOLLOW = " ["
"""In the detail of ``noCandidate``, it ends the words. The counts by code are for JSON and logs."""
_MAX_CAUSES = 3
_MAX_REASONS = 10
_LEFT_OUT_BY = {
    Code.NAMESPACE_NOT_SELECTED: "its namespace",
    Code.SYSTEM_NAMESPACE: "its namespace",
    Code.KIND_NOT_SELECTED: "its kind",
    Code.NAME_NOT_SELECTED: "its name",
    Code.LABELS_NOT_SELECTED: "its labels",
    Code.ANNOTATIONS_NOT_SELECTED: "its annotations",
    Code.NODE_NOT_SELECTED: "the node",
    Code.MEMBER_NOT_SELECTED: "this member",
}
_NEVER_MEANT = {*_LEFT_OUT_BY, Code.NOT_OPTED_IN, Code.OWN_POD, Code.ETCD_ROLE}
"""The policy was never meant to kill these, so whatever else is wrong with them is noise."""
_PLURALS = {"is": "are", "isn't": "aren't", "has": "have", "hasn't": "haven't", "was": "were"}
_PREDICATES = {
    **dict.fromkeys(_LEFT_OUT_BY, "isn't selected by the policy"),
    Code.NOT_OPTED_IN: "hasn't opted in",
    Code.OWN_POD: "is part of chaosd",
    Code.VETOED: "is opted out or paused",
    Code.ACTION_NOT_ACCEPTED: "has an owner who excludes this action",
    Code.WINDOW_CLOSED: "is outside the owner's hours",
    Code.BAD_ANNOTATION: "has an invalid label or annotation",
    Code.FORBIDDEN: "is blocked by a missing permission",
    Code.UNREADABLE: "can't be read",
    Code.TOO_YOUNG: "is younger than minAge",
    Code.TOO_FEW_REPLICAS: "has too few replicas",
    Code.DEADLINE_TOO_SHORT: "can't recover by the deadline",
    Code.STATUS_STALE: "is being updated",
    Code.ROLLOUT: "is being updated",
    Code.NOT_ALL_READY: "isn't Ready",
    Code.NOT_READY: "isn't Ready",
    Code.TERMINATING: "is terminating",
    Code.FINISHED: "has finished",
    Code.GONE: "is gone",
    Code.JOB_WOULD_FAIL: "might fail permanently",
    Code.CRITICAL_PRIORITY: "has a critical priority class",
    Code.MIN_GAP: "was killed recently",
    Code.COOLDOWN: "was killed recently",
    Code.LOCKED: "is busy with another attempt",
    Code.UNRECOVERED: "is blocked by a failed recovery",
    Code.NOT_SURVIVED: "didn't survive this action before",
    Code.UNCLEAN_EXIT: "didn't exit cleanly when last evicted",
    Code.STUCK_CALLER: "had a caller stay on a frozen pod",
    Code.NOT_EARNED: "hasn't survived a prerequisite failure",
    Code.CHECK_FAILS: "has a check that fails without a kill",
    Code.NOTHING_TO_SHOW: "can't get a verdict from this action",
    Code.DATA_LOST: "lost data",
    Code.BROKEN_POD: "has a pod that stayed broken",
    Code.NO_DEPENDENCY: "has no dependency in chaosd.io/cut",
    Code.NO_HELPER: "can't be reached by a helper pod",
    Code.DO_NOT_DISRUPT: "is marked as not to be disrupted",
    Code.UNSCHEDULABLE: "is unschedulable",
    Code.CONTROL_PLANE: "is in the control plane",
    Code.DISRUPTION_BUDGET: "is blocked by the rules for disruption budgets",
    Code.SEVERAL_BUDGETS: "has more than one disruption budget",
    Code.BUDGET_STALE: "has a disruption budget with an outdated status",
    Code.LAST_SERVING_POD: "has no other pod that serves",
    Code.NODE_NOT_READY: "is blocked by a node that isn't Ready",
    Code.NO_CONTROLLER: "has a pod that nothing would bring back",
    Code.LOOKS_LIKE_ETCD: "may run etcd",
    Code.OUTAGE_NOT_ALLOWED: "has no consent to an outage",
    Code.DATA_LOSS_NOT_ALLOWED: "could lose writes",
    Code.LEADER_UNKNOWN: "has no known leader",
    Code.MAX_UNAVAILABLE: "must wait for other nodes to return",
    Code.MIN_NODES: "would leave too few Ready nodes",
    Code.LAST_OF_ZONE: "would leave a zone without a Ready node",
    Code.NO_CAPACITY: "would need more room on the nodes",
    Code.LOCAL_STORAGE: "has data on the node",
    Code.NOTHING_TO_MOVE: "has no pod that may move",
    Code.ETCD_UNHEALTHY: "is blocked by an unhealthy etcd member",
    Code.ETCD_QUORUM: "would put etcd's quorum at risk",
    Code.NOT_CHECKED_HERE: "can only be checked from chaosd's pod",
}
"""What follows a count of one. For more, only the first word changes, by ``_PLURALS``."""
_CHECK_SPEED = "check chaosd's CPU request and the API server's latency, and try again"
_ATTEMPT_STEPS = {
    Code.HALTED: "when the halt is no longer needed, run `chaosd resume`",
    Code.POLICY_PAUSED: "when the pause is no longer needed, run `chaosd resume --policy NAME`",
    Code.CONFIGURATION_INVALID: "fix the errors that `chaosd check` lists",
    Code.CONFIGURATION_CHANGED: "try again with a policy that the configuration has now",
    Code.WINDOW_CLOSED: "wait for the next window (the hours in which kills are allowed)",
    Code.WINDOW_TOO_SHORT: "wait for a window with enough time left, or shorten the deadline",
    Code.AFTER_OUTAGE: "wait until then, or run `chaosd resume` if the cluster is healthy",
    Code.ALERT_FIRING: "resolve the alert, or wait until it stops firing",
    Code.PROBE_FAILING: "find out why that probe (a health check in chaosd's configuration) fails",
    Code.PROBE_NO_DATA: "check the probe's query or URL, and that chaosd can reach it",
    Code.LIMIT_PER_HOUR: "wait, or raise limits.perHour",
    Code.LIMIT_PER_DAY: "wait, or raise limits.perDay",
    Code.LIMIT_CONCURRENT: "wait for the kills in progress to end, or raise limits.concurrent",
    Code.UNSETTLED_INTENT: "wait a moment, until chaosd knows whether that action happened",
    Code.NOT_INSTALLED: "install the plug-in or the release of chaosd that has this action",
    Code.ALREADY_ATTEMPTED: "run `chaosd history` to see whether that attempt killed anything",
    Code.TOO_LATE: _CHECK_SPEED,
    Code.LEDGER_CONTENDED: "try again",
    Code.UNREADABLE: "try again, and check the API server and chaosd's log if it persists",
    **dict.fromkeys((Code.NOT_LEADING, Code.STOPPING), "check that a chaosd pod runs and is Ready"),
    **dict.fromkeys(
        (Code.CLOCK_UNKNOWN, Code.CLOCK_BACKWARDS), "check the API servers' clocks (NTP)"
    ),
    **dict.fromkeys(
        (Code.LEDGER_UNREADABLE, Code.LEDGER_FULL),
        "run `chaosd ledger show` to check chaosd's stored state",
    ),
}
_NODE_AND_ETCD_STEPS = {
    Code.UNSCHEDULABLE: "try again when that node is back in service",
    Code.MAX_UNAVAILABLE: "try again when the other nodes are back in service",
    Code.MIN_NODES: "add nodes, or lower the policy's node.minNodes if fewer are enough",
    Code.LAST_OF_ZONE: "add a node to that zone, or set node.lastOfZone if it may be without one",
    Code.NO_CAPACITY: "make room on the nodes, and try again",
    Code.NEEDS_SWITCHOVER: "choose another node, or use a full drain with node.switchover: true",
    Code.NO_STANDBY: "try again when all standbys are Ready on other nodes",
    Code.DO_NOT_DISRUPT: "ask its owner whether that annotation is still needed",
    Code.LOCAL_STORAGE: "choose another node, or use a drain with node.partial: true",
    Code.NO_PROVIDER: "see what this action needs from the cloud, in docs/nodes.md",
    Code.NO_HELPER: "see what the helper (a privileged pod on the node) needs, in docs/helper.md",
    Code.LOOKS_LIKE_ETCD: "choose another target, or declare that etcd cluster (docs/etcd.md)",
    Code.ETCD_UNREADABLE: "check that chaosd can reach etcd, and how the cluster is declared",
    Code.ETCD_FEW_VOTERS: "run at least three voting members",
    Code.ETCD_CONTROL_PLANE: "try again when the control plane is Ready and has another API server",
    **dict.fromkeys(
        (Code.ETCD_DISAGREES, Code.ETCD_NO_LEADER, Code.ETCD_ALARM, Code.ETCD_LAG),
        "check etcd's members, and try again when all are healthy",
    ),
    **dict.fromkeys(
        (Code.ETCD_BACKUP, Code.ETCD_SNAPSHOT, Code.RESTORE_DRILL),
        "get that check of etcd's backups to pass (docs/etcd-backups.md)",
    ),
}
_NEXT_STEPS = {
    **_ATTEMPT_STEPS,
    **_NODE_AND_ETCD_STEPS,
    **dict.fromkeys(
        (
            Code.OWN_POD,
            Code.MIRROR_POD,
            Code.NO_CONTROLLER,
            Code.CRITICAL_PRIORITY,
            Code.FINISHED,
            Code.JOB_WOULD_FAIL,
            Code.WITNESS_POD,
            Code.CONTROL_PLANE,
            Code.ETCD_DATA,
            Code.NO_STATIC_POD,
        ),
        "choose another target",
    ),
    **{code: f"use a policy that selects {what}" for code, what in _LEFT_OUT_BY.items()},
    Code.NOT_OPTED_IN: "ask its owner to add the opt-in label",
    Code.VETOED: "ask its owner whether that label or annotation is still needed",
    Code.ACTION_NOT_ACCEPTED: "ask its owner to add the action to chaosd.io/actions",
    Code.BAD_ANNOTATION: "correct the label or annotation",
    Code.FORBIDDEN: "run `chaosd check --cluster` to list the missing permissions",
    Code.GONE: "run `chaosd explain` to see what the policy can kill",
    Code.TOO_YOUNG: "wait, or lower select.minAge",
    Code.TOO_FEW_REPLICAS: "use a policy that needs fewer, or scale it up if it may run more pods",
    Code.DEADLINE_TOO_SHORT: "raise the policy's deadline",
    Code.STATUS_STALE: "try again when its status is up to date",
    Code.ROLLOUT: "try again after the rollout",
    Code.NOT_ALL_READY: "try again when all its pods are Ready",
    Code.TERMINATING: "try again when nothing is terminating",
    Code.MIN_GAP: "try again after that time",
    Code.COOLDOWN: "try again after that time",
    Code.LOCKED: "try again when that action has ended or been undone (see `chaosd status`)",
    Code.DISRUPTION_BUDGET: "try again when the budget allows it, which may need another replica",
    Code.DATA_LOST: "find and fix the cause of the loss; `chaosd forgive` then allows kills again",
    Code.UNRECOVERED: "fix what did not recover, or run `chaosd forgive` on it to stop waiting",
    Code.NOT_SURVIVED: "run `chaosd report` to see what to fix",
    Code.UNCLEAN_EXIT: "run `chaosd report` to see what to fix",
    Code.STUCK_CALLER: "run `chaosd report` to see which caller to fix",
    Code.NOT_EARNED: "get it to pass that test first, as this policy's `after` setting requires",
    Code.NOTHING_TO_SHOW: "run `chaosd history WORKLOAD` to see what its last test lacked",
    Code.TOO_SLOW: _CHECK_SPEED,
    Code.CHECK_FAILS: (
        "let chaosd reach its Service (see `chaosd explain WORKLOAD`), or correct the checked path"
    ),
    Code.OUTAGE_NOT_ALLOWED: "ask its owner for that consent, or take fewer pods",
    Code.DATA_LOSS_NOT_ALLOWED: "ask its owner for that consent, or kill only followers",
    Code.WITNESS_UNREACHABLE: "check that NetworkPolicies and the mesh let chaosd reach it",
    Code.WITNESS_MISSING: "check that chaosd.io/witness names the Service of one Ready witness",
    Code.WITNESS_GARBLED: "correct the witness's metrics (docs/witness.md)",
    Code.NOT_READY: "try again when the pod is Ready",
    Code.NODE_NOT_READY: "try again when the node is Ready",
    Code.LAST_SERVING_POD: "try again when another of its pods is serving",
    Code.BROKEN_POD: "delete that pod",
    Code.CHANGED: "try again",
    Code.SEVERAL_BUDGETS: "let only one PodDisruptionBudget select its pods",
    Code.BUDGET_STALE: "try again when the budget's status is up to date",
    Code.LEADER_UNKNOWN: "check that it has one leader, which chaosd can find (docs/leaders.md)",
    Code.NO_DEPENDENCY: "list the Services that it depends on in the annotation chaosd.io/cut",
    Code.CANNOT_CUT: "see which connections chaosd can block, in docs/cut.md",
    Code.WITNESS_STALLED: "read the witness's log",
    Code.WITNESS_UNSAFE: "check its replicas, and try again",
    Code.READ_BACK_PENDING: "try again in a minute",
    Code.ETCD_UNHEALTHY: "check that member and its node, and try again when all are healthy",
}
_ACCEPT_OUTAGE = "if it may be down for a while, use a policy with select.minReplicas: 1"
_ASK_EXPLAIN = "run `chaosd explain` to see every reason"


class Exclusions:
    """Counts the candidates of one attempt, to say why none of them is eligible."""

    def __init__(self) -> None:
        self.by_code = Counter[str]()
        """A candidate with two reasons counts under both, and one with none as ``eligible``."""
        self._by_cause = Counter[Code]()
        self._of_first: list[Reasons] = []

    def note(self, reasons: Reasons) -> None:
        """Count one candidate, given all reasons against it."""
        self.by_code.update({str(reason.code) for reason in reasons} or {"eligible"})
        if reasons:
            if len(self._of_first) < _MAX_REASONS:
                self._of_first.append(reasons)
            self._by_cause[min(reasons, key=_selection_first).code] += 1

    def of_named(self, *workloads: str) -> Reasons:
        """The reasons of an attempt that was for these few workloads alone."""
        own = sorted(dict.fromkeys(chain(*self._of_first)), key=_selection_first)
        words = f"{_with_verb(workloads)} {'skipped' if own else 'not found'}"
        return (self._with_codes(words), *own[:_MAX_REASONS])

    def summarize(self, min_replicas: int | None) -> Reason:
        """Count each candidate once. ``min_replicas`` is None if the policy doesn't go by it."""
        causes = self._by_cause.keys()
        relevant = causes - _NEVER_MEANT or causes - _LEFT_OUT_BY.keys() - {Code.OWN_POD} or causes
        counts = Counter[str]()
        for code in sorted(relevant):
            predicate = _predicate(code)
            if code is Code.TOO_FEW_REPLICAS and min_replicas:
                predicate += f" (minReplicas is {min_replicas})"
            counts[predicate] += self._by_cause[code]
        parts = [_counted(count, words) for words, count in counts.most_common(_MAX_CAUSES)]
        if len(counts) > _MAX_CAUSES:
            parts.append(f"and {several(len(counts) - _MAX_CAUSES, 'more reason')}")
        return self._with_codes(", ".join(parts) or "nothing has opted in")

    def _with_codes(self, words: str) -> Reason:
        codes = ", ".join(f"{code} {count}" for code, count in sorted(self.by_code.items()))
        return Reason(Code.NO_CANDIDATE, f"{words}{_CODES_FOLLOW}{codes}]" if codes else words)


def _selection_first(reason: Reason) -> tuple[bool, bool]:
    return reason.code not in _LEFT_OUT_BY, reason.code not in _NEVER_MEANT


def _is_never_meant(reason: Reason) -> bool:
    return reason.code in _NEVER_MEANT


def _with_verb(workloads: Sequence[str]) -> str:
    return f"{listed(workloads)} {'was' if len(workloads) == 1 else 'were'}"


def _predicate(code: Code) -> str:
    return _PREDICATES.get(code) or f"is excluded ({Reason(code).clause})"


def describe_counts(by_code: Mapping[str, int]) -> str:
    """Put counts of candidates into words, such as ``2 aren't Ready [notAllReady]``."""
    return ", ".join(
        _counted(
            count, "is eligible" if code == "eligible" else f"{_predicate(Code(code))} [{code}]"
        )
        for code, count in by_code.items()
    )


def _counted(count: int, predicate: str) -> str:
    verb, _, rest = predicate.partition(" ")
    return f"{count:,} {verb if count == 1 else _PLURALS.get(verb, verb)} {rest}"


def main_pod_reason(by_pod: Iterable[Reasons]) -> Reasons:
    """One reason against a workload's pods, if possible against a pod that the policy selects."""
    excluded = filter(None, by_pod)
    return min(excluded, key=lambda reasons: any(map(_is_never_meant, reasons)), default=())[:1]


def drawn_reasons(workloads: Sequence[str], rejections: Iterable[Reason]) -> Reasons:
    """The reasons of an attempt that drew these workloads, and could kill in none."""
    words = f"{_with_verb(workloads)} skipped"
    own = sorted(dict.fromkeys(rejections), key=_is_never_meant)
    return (Reason(Code.NO_CANDIDATE, words), *own[:_MAX_REASONS])


def summary_of(reasons: Reasons) -> str | None:
    """What became of an attempt's candidates; None if something else stopped the attempt."""
    details = (reason.detail for reason in reasons if reason.code is Code.NO_CANDIDATE)
    return next((detail.partition(_CODES_FOLLOW)[0] for detail in details), None)


def real_reasons(reasons: Reasons) -> Reasons:
    """An attempt's reasons, without its summary and those of pods that it never meant to kill."""
    own = tuple(reason for reason in reasons if reason.code is not Code.NO_CANDIDATE)
    if own and not _is_never_meant(own[0]):
        return tuple(reason for reason in own if not _is_never_meant(reason))
    return own


def find_step(reasons: Reasons) -> str | None:
    """What to do about the first of a target's reasons; None if its code doesn't tell.

    If the policy was never meant to kill the target, that comes first.
    """
    if not reasons:
        return None
    reason = min(reasons, key=_selection_first)
    if reason == HALTED_BY_FILE:
        return "when the halt is no longer needed, set `halted: false` in the configuration"
    return _ACCEPT_OUTAGE if reason.is_single_on_purpose else _NEXT_STEPS.get(reason.code)


def next_step(reasons: Reasons) -> str:
    """What to do about an attempt's first reason."""
    return find_step(real_reasons(reasons)[:1]) or _ASK_EXPLAIN


def describe_refusal(
    reasons: Reasons, *, is_named: bool = False, is_fresh: bool = False
) -> tuple[str, ...]:
    """An attempt's reasons as clauses. ``is_named``: the reader has chosen the workload.

    ``is_fresh``: the attempt has just ended. Otherwise only a victim's reason gets a next step,
    because a halt or a limit may be long over.
    """
    if not reasons:
        return ()
    own = real_reasons(reasons)
    summary = summary_of(reasons)
    first, *others = [reason.explanation for reason in own] or [f"no target is eligible: {summary}"]
    is_about_victim = bool(own) and summary is not None
    if is_fresh or is_about_victim:
        others.insert(0, f"next step: {next_step(reasons)}")
    if own and summary and not is_named:
        others.append(summary)
    return (first, *others)
