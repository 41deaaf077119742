"""Check a policy's ``after``: a workload meets a harsher failure only after a gentler one.

A workload that can't survive a graceful eviction won't survive a crash either, so crashing it would
only hurt its users. For example, a crash policy has ``after: evict``. It skips web with "it must
first survive one eviction", until web's last eviction is a pass with its present setup.

The pass must also be believable. It doesn't count if it hit only a sidecar, if a proxy answered for
the application, or if the report still holds an earlier failure against the workload. RECOVERED is
enough only if the owner's annotation names the harsher action.

Dry runs don't count. ``after`` isn't checked again once the kill is recorded in the ledger.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime

from chaosd.config.model import Policy
from chaosd.evidence.fleet.progress import Standing
from chaosd.evidence.outcome import EVIDENCE_SPAN, Outcome
from chaosd.evidence.selection.past_kills import PastKill, doubts_from, records_of
from chaosd.evidence.selection.standings import Standings
from chaosd.history.kinds import nouns, possible_kinds
from chaosd.history.revision import has_new_setup
from chaosd.k8s.owner_keys import ACTIONS, CHECK_PATH
from chaosd.k8s.owner_values import parse_list
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision
from chaosd.reasons import Code, Reason, Reasons


def is_asked_for(policy: Policy, annotations: Mapping[str, str]) -> bool:
    """Whether a workload's own annotation lists the policy's action."""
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
    """Say what a workload with these ``kills``, oldest first, still has to survive.

    ``is_asked``: its own annotation lists the policy's action, so a recovery is enough.
    """
    recent = [kill for kill in kills if now - kill.at <= EVIDENCE_SPAN]
    counted = [kill for kill in recent if kill.decides_after]
    for kind in map(FailureKind, policy.after):
        of_kind = (kill for kill in reversed(counted) if kill.kind == kind)
        # A sidecar's pass earns nothing, and takes nothing from an earlier pass of the application.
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
        elif failure := _explain_unfixed_failure(last, recent, revision, withdrawals, standings):
            why = failure
        elif last.is_sidecar_pass:
            why = f"its last {noun} hit a sidecar, and not its application"
        elif not (last.outcome is Outcome.SURVIVED or is_asked):
            why = f"its last {noun} showed only that it recovers; {_describe_consent(policy, last)}"
        elif not is_asked and _has_checked_only_proxy(last, recent):
            why = f"another kill has shown that its last {noun} checked only its proxy"
        else:
            continue
        return (Reason(Code.NOT_EARNED, f"it must first survive one {noun}: {why}"),)
    return ()


def _describe_consent(policy: Policy, last: PastKill) -> str:
    step = f"list {policy.action} in the workload's {ACTIONS}"
    if last.passed_by:  # it has withstood test requests, so a better one could pass
        step = f"name a page that users request in {CHECK_PATH}, or {step}"
    return f"its owner can {step}"


def _has_failed_last_full_drain(kills: Sequence[PastKill]) -> bool:
    """Whether only partial drains have passed since a full one failed, with whatever setup."""
    if all(kill.outcome is not Outcome.FAILED for kill in kills):
        return False  # as for most of a fleet, whose records can stay packed
    for kill in reversed(kills):
        is_clear = kill.outcome.has_passed or kill.outcome is Outcome.FAILED
        if kill.kind is FailureKind.DRAIN and is_clear and not _is_partial_drain(kill):
            return kill.outcome is Outcome.FAILED
    return False


def _is_partial_drain(kill: PastKill) -> bool:
    return any(record.shown.partial_drain for record in records_of([kill]))


def _explain_unfixed_failure(
    last: PastKill,
    kills: Sequence[PastKill],
    revision: Revision,
    withdrawals: Sequence[int],
    standings: Standings | None,
) -> str | None:
    """Say which failure the report still holds against the ``last`` pass; None if none."""
    if last.kind is FailureKind.DRAIN and _has_failed_last_full_drain(kills):
        return "it failed its last full drain, and only another full drain can retest that"
    failed = (kill for kill in kills if kill.outcome is Outcome.FAILED and kill.kind is last.kind)
    # Without the stable hash, the kills in between may still tie a failure to this setup.
    are_outdated = (
        it.revision.stable_setup and has_new_setup(it.revision, revision) for it in failed
    )
    if not withdrawals and all(are_outdated):
        return None  # as for most of a fleet, whose records can stay packed
    judgement = (standings or Standings()).judge(last.kind, kills, revision, withdrawals)
    noun, _ = nouns(last.kind)
    step = f"Fix it, or run chaosd forgive {last.workload} if something else caused that failure"
    if not judgement.has_failure_to_withdraw:  # it has lost data
        step = f"For the fix, run chaosd report {last.workload}"
    return {
        Standing.OPEN: f"it failed an earlier {noun}, and no kill has confirmed a fix. {step}",
        Standing.INTERMITTENT: f"it fails sometimes. Its last {noun} passed, but an earlier one"
        f" failed, and chaosd saw no fix in between. {step}",
        Standing.WITHDRAWN: f"its failed {noun} was forgiven, but it still needs a new pass",
    }.get(judgement.standing)


def _has_checked_only_proxy(last: PastKill, kills: Sequence[PastKill]) -> bool:
    return doubts_from(kills).correct(last.revision, last.passed_by, last.proxied) is not None


def unreachable_kinds(policy: Policy, policies: Sequence[Policy]) -> list[FailureKind]:
    """The kinds in a policy's ``after`` that no policy can cause first.

    Dry runs earn nothing. But a dry run previews the day when all policies are live.
    """
    causes = [other for other in policies if policy.dry_run or not other.dry_run]
    reached: set[FailureKind] = set()
    while policy.after:
        unlocked = (other for other in causes if reached.issuperset(other.after))
        kinds = {kind for other in unlocked for kind in possible_kinds(other)}
        if kinds == reached:
            break
        reached = kinds
    return [kind for kind in map(FailureKind, policy.after) if kind not in reached]
