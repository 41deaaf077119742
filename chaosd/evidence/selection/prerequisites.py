"""Check a policy's ``after``: a workload meets a harsher failure only after passing a gentler one.

A workload that can't survive a graceful eviction won't survive a crash either, so crashing it would
only hurt its users. For example, a crash policy has ``after: evict``. It skips web with "it must
first survive one eviction", until web's last eviction is a believable pass with its present *setup*
(its probes, hooks, resources and so on).

The daemon calls :func:`unearned_reasons` for each candidate of a draw, with the summaries of its
past kills. Dry runs don't count. ``after`` isn't checked again once the kill is recorded in the
ledger.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime

from chaosd.config.model import Policy
from chaosd.evidence.fleet.standing import Standing
from chaosd.evidence.outcome import EVIDENCE_SPAN, Outcome
from chaosd.evidence.selection.past_kills import PastKill, collect_proxy_doubts, list_recent
from chaosd.evidence.selection.standings import Standings
from chaosd.history.kinds import nouns, possible_kinds
from chaosd.history.revision import has_new_setup
from chaosd.k8s.owner_keys import ACTIONS, CHECK_PATH
from chaosd.k8s.owner_values import parse_list
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision
from chaosd.reasons import Code, Reason, Reasons


def is_asked_for(policy: Policy, annotations: Mapping[str, str]) -> bool:
    """Whether a workload's owner asks for the policy's action, in the annotation for actions."""
    return policy.action in parse_list(annotations.get(ACTIONS, ""))


def unearned_reasons(
    policy: Policy,
    kills: Sequence[PastKill],
    revision: Revision,
    now: datetime,
    *,
    is_asked: bool,
    withdrawals: Sequence[int] = (),
    standings: Standings | None = None,
) -> Reasons:
    """Return why a workload hasn't earned the policy's action yet; empty if it has.

    ``kills`` are the workload's, oldest first, and ``revision`` is its present release and setup.
    ``is_asked`` comes from :func:`is_asked_for`. ``withdrawals`` are the times at which ``chaosd
    forgive`` withdrew its failures, in Unix seconds. ``standings`` is a cache.
    """
    recent = list_recent(kills, now)
    counted = [kill for kill in recent if kill.decides_after]
    for kind in map(FailureKind, policy.after):
        of_kind = (kill for kill in reversed(counted) if kill.kind == kind)
        # Take the newest kill, but prefer any other to a sidecar's pass. That earns nothing, and
        # takes nothing from an earlier pass of the application.
        last = min(of_kind, key=lambda kill: kill.is_sidecar_pass, default=None)
        noun, plural = nouns(kind)
        if last is None:
            why = f"it has had no conclusive {plural} in {EVIDENCE_SPAN.days} days"
        elif has_new_setup(last.revision, revision):
            why = f"its setup has changed since its last {noun}"
        elif last.outcome is Outcome.FAILED:
            why = f"it did not survive its last {noun}"
            if last.at.timestamp() < max(withdrawals, default=0):
                why += "; that was forgiven, but it still needs a new pass"
        elif not last.outcome.has_passed:
            why = f"its last {noun} was not measured"
        elif last.has_caveat:
            why = f"its last {noun} passed only with a caveat"
        # From here on the last kill is a pass, but it may have been luck or too weak a test.
        elif failure := _explain_unfixed_failure(last, recent, revision, withdrawals, standings):
            why = failure
        elif last.is_sidecar_pass:
            why = f"its last {noun} hit a sidecar, and not its application"
        # RECOVERED only means that its pods came back. That is enough only if the owner asks.
        elif not (last.outcome is Outcome.SURVIVED or is_asked):
            why = f"its last {noun} showed only that it recovers; {_describe_consent(policy, last)}"
        elif not is_asked and (doubt := _explain_false_pass(last, recent)):
            why = doubt
        else:
            continue
        return (Reason(Code.NOT_EARNED, f"it must first survive one {noun}: {why}"),)
    return ()


def _describe_consent(policy: Policy, last: PastKill) -> str:
    """Say what the owner of a workload that only recovered can do to allow the harsher action."""
    step = f"list {policy.action} in the workload's {ACTIONS}"
    if last.passed_by:  # it has withstood test requests, so a better one could pass
        step = f"name a page that users request in {CHECK_PATH}, or {step}"
    return f"its owner can {step}"


def _explain_unfixed_failure(
    last: PastKill,
    kills: Sequence[PastKill],
    revision: Revision,
    withdrawals: Sequence[int],
    standings: Standings | None,
) -> str | None:
    """Say which earlier failure or harm the report holds against a workload; None if none.

    ``last`` is its newest pass, and ``kills`` are all that still count.
    """
    unsettled = (standings or Standings()).judge(kills, withdrawals)
    of_kind = [it for it in unsettled.findings if it.kind is last.kind and it.is_listed]
    failures = [tracked for tracked in of_kind if tracked.is_failure]
    worst = min((tracked.standing_in(revision) for tracked in failures), default=Standing.ABSENT)
    # A partial drain moves one pod of a workload, where a full one may take several.
    if last.aim.is_partial_drain and not worst.is_settled and _has_failed_full_drain(kills):
        return "it failed its last full drain, and only another full drain can retest that"
    noun, _ = nouns(last.kind)
    step = f"Fix it, or run chaosd forgive {last.workload} if something else caused that failure"
    if any(it.standing_in(revision).needs_fix and not it.may_be_withdrawn for it in failures):
        step = f"For the fix, run chaosd report {last.workload}"  # as after lost data
    reasons = {
        Standing.OPEN: f"it failed an earlier {noun}, and no kill has confirmed a fix. {step}",
        Standing.INTERMITTENT: f"it fails sometimes. Its last {noun} passed, but an earlier one"
        f" failed, and chaosd saw no fix in between. {step}",
        Standing.WITHDRAWN: f"its failed {noun} was forgiven, but it still needs a new pass",
    }
    may_be_chance = any(it.standing_in(revision) is Standing.MAY_BE_CHANCE for it in of_kind)
    if may_be_chance and worst not in reasons:
        return f"real requests failed in an earlier {noun}, and no retest has ruled that out"
    return reasons.get(worst)


def _has_failed_full_drain(kills: Sequence[PastKill]) -> bool:
    drains = (kill for kill in kills if kill.kind is FailureKind.DRAIN)
    return any(kill.outcome is Outcome.FAILED and not kill.aim.is_partial_drain for kill in drains)


def _explain_false_pass(last: PastKill, kills: Sequence[PastKill]) -> str | None:
    """Say why the pass ``last`` may not have tested what users get; None if it has."""
    noun, _ = nouns(last.kind)
    if _has_checked_only_proxy(last, kills):
        return f"another kill has shown that its last {noun} checked only its proxy"
    if last.may_be_false_pass:
        return f"its last {noun} was before an upgrade, and may have tested only its health check"
    return None


def _has_checked_only_proxy(last: PastKill, kills: Sequence[PastKill]) -> bool:
    """Whether another kill has shown that a proxy in the pod answered the test of ``last``."""
    return (
        collect_proxy_doubts(kills).correct(last.revision, last.passed_by, last.proxied) is not None
    )


def unreachable_kinds(policy: Policy, policies: Sequence[Policy]) -> list[FailureKind]:
    """List the kinds in a policy's ``after`` that no policy can cause, so that it never runs."""
    # Dry runs earn nothing. But a dry run previews the day when all policies are live.
    causes = [other for other in policies if policy.dry_run or not other.dry_run]
    reached: set[FailureKind] = set()
    # The other policies may have an ``after`` too, so unlock them in rounds until nothing is added.
    while policy.after:
        unlocked = (other for other in causes if reached.issuperset(other.after))
        kinds = {kind for other in unlocked for kind in possible_kinds(other)}
        if kinds == reached:
            break
        reached = kinds
    return [kind for kind in map(FailureKind, policy.after) if kind not in reached]
