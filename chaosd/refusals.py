"""Why an attempt killed nothing, in words: the real reason first, then the next step."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain

from chaosd.reasons import HALTED_BY_FILE, Code, Reason, Reasons, facts_of_reason
from chaosd.text import listed, several

_CODES_FOLLOW = " ["
"""In the detail of ``noCandidate``, it ends the words. The counts by code are for JSON and logs."""
_MAX_CAUSES = 3
_MAX_REASONS = 10
_PLURALS = {"is": "are", "isn't": "aren't", "has": "have", "hasn't": "haven't", "was": "were"}
"""How the first word of a row's ``predicate`` changes after a count of more than one."""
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
        causes = {code: facts_of_reason(code) for code in self._by_cause}
        meant = {code for code, facts in causes.items() if not facts.is_never_meant}
        selected = {code for code, facts in causes.items() if not facts.is_selector}
        relevant = meant or selected - {Code.OWN_POD} or causes.keys()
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
    return not reason.facts.is_selector, not reason.facts.is_never_meant


def is_never_meant(reason: Reason) -> bool:
    """Whether the reason says that the policy was never meant to kill this."""
    return reason.facts.is_never_meant


def _with_verb(workloads: Sequence[str]) -> str:
    return f"{listed(workloads)} {'was' if len(workloads) == 1 else 'were'}"


def _predicate(code: Code) -> str:
    return facts_of_reason(code).predicate or f"is excluded ({Reason(code).clause})"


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
    return min(excluded, key=lambda reasons: any(map(is_never_meant, reasons)), default=())[:1]


def drawn_reasons(workloads: Sequence[str], rejections: Iterable[Reason]) -> Reasons:
    """The reasons of an attempt that drew these workloads, and could kill in none."""
    words = f"{_with_verb(workloads)} skipped"
    own = sorted(dict.fromkeys(rejections), key=is_never_meant)
    return (Reason(Code.NO_CANDIDATE, words), *own[:_MAX_REASONS])


def summary_of(reasons: Reasons) -> str | None:
    """What became of an attempt's candidates; None if something else stopped the attempt."""
    details = (reason.detail for reason in reasons if reason.code is Code.NO_CANDIDATE)
    return next((detail.partition(_CODES_FOLLOW)[0] for detail in details), None)


def real_reasons(reasons: Reasons) -> Reasons:
    """An attempt's reasons, without its summary and those of pods that it never meant to kill."""
    own = tuple(reason for reason in reasons if reason.code is not Code.NO_CANDIDATE)
    if own and not is_never_meant(own[0]):
        return tuple(reason for reason in own if not is_never_meant(reason))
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
    return _ACCEPT_OUTAGE if reason.is_single_on_purpose else reason.facts.step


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
