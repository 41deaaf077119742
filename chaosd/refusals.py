"""Why an attempt killed nothing, in words: the real reason first, then the next step."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import chain

from chaosd.reasons import Code, Reason, Reasons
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
    Code.VETOED: "is vetoed or paused",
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
}
"""What follows a count of one. For more, only the first word changes, by ``_PLURALS``."""
_NEXT_STEPS = {
    **{code: f"use a policy that selects {what}" for code, what in _LEFT_OUT_BY.items()},
    Code.NOT_OPTED_IN: "ask its owner to add the opt-in label",
    Code.VETOED: "ask its owner whether the veto is still needed",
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
    Code.LOCKED: "try again when `chaosd status` shows nothing under way",
    Code.DISRUPTION_BUDGET: "try again when the budget allows it, which may need another replica",
    Code.DATA_LOST: "fix the cause before you forgive it",
    Code.UNRECOVERED: "fix the workload that did not recover",
    Code.NOT_SURVIVED: "run `chaosd report` to see what to fix",
    Code.UNCLEAN_EXIT: "run `chaosd report` to see what to fix",
    Code.STUCK_CALLER: "run `chaosd report` to see which caller to fix",
    Code.NOT_EARNED: "fix what it failed, if anything, and test it with the failure in `after`",
    Code.NOTHING_TO_SHOW: "run `chaosd explain WORKLOAD` to see what its check needs",
    Code.TOO_SLOW: "check chaosd's CPU request and the API server's latency, and try again",
    Code.CHECK_FAILS: (
        "let chaosd reach its Service (see `chaosd explain WORKLOAD`), or correct the checked path"
    ),
    Code.OUTAGE_NOT_ALLOWED: "ask its owner for that consent, or take fewer pods",
    Code.DATA_LOSS_NOT_ALLOWED: "ask its owner for that consent, or kill only followers",
    Code.WITNESS_UNREACHABLE: "check that NetworkPolicies and the mesh let chaosd reach it",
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
            predicate = _PREDICATES.get(code) or f"is spared ({Reason(code).clause})"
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


def next_step(reasons: Reasons) -> str | None:
    """What to do about the first reason; None unless the attempt found no victim."""
    if summary_of(reasons) is None:
        return None
    own = real_reasons(reasons)
    if own and own[0].is_single_on_purpose:
        return _ACCEPT_OUTAGE
    return _NEXT_STEPS.get(own[0].code, _ASK_EXPLAIN) if own else _ASK_EXPLAIN


def describe_refusal(reasons: Reasons, *, is_named: bool = False) -> tuple[str, ...]:
    """An attempt's reasons as clauses. ``is_named``: the reader has chosen the workload."""
    own = real_reasons(reasons)
    clauses = tuple(reason.text for reason in own)
    summary = summary_of(reasons)
    if summary is None:
        return clauses
    if not own:
        return (f"nothing to kill: {summary}",)
    step = f"next step: {next_step(reasons)}"
    return (clauses[0], step, *clauses[1:], *(() if is_named else (summary,)))
