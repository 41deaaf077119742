"""What a configuration will do to a cluster, in plain words, before anything starts."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime

from msgspec import Struct

from chaosd.config.kinds import find_problem
from chaosd.config.model import BudgetMode, Configuration, Policy, TargetKind
from chaosd.duration import render
from chaosd.evidence.selection.prerequisites import unreachable_kinds
from chaosd.kill.expectation import (
    Expectation,
    cap_by_global_limits,
    expect,
    kills_left_by_cooldown,
)
from chaosd.kill.forecast import describe_failure, share_left_by_turns
from chaosd.kill.survey import ELIGIBLE, ReadCandidates, read_candidates
from chaosd.ledger.verbs import verb
from chaosd.reasons import Code
from chaosd.refusals import describe_counts
from chaosd.review.prospects import Prospects, count_prospects
from chaosd.schedule.times import Cron, Every, MeanTime
from chaosd.text import several
from chaosd.victims.etcd.advice import etcd_advice
from chaosd.victims.kinds import kind_of
from chaosd.victims.target import Scope, Target


class PolicyOutlook(Struct, frozen=True, rename="camel"):
    """What one policy can do.

    ``workloads`` is how many have opted in, and ``eligible`` how many of them are candidates now.
    ``unchecked`` of those were not examined, so there may be fewer. ``counts`` has all by reason.
    ``other_value`` is how many are vetoed only by another value of a custom opt-in label.

    ``a_week`` is the number of kills or dry runs to expect in an ordinary week, which is the
    smaller figure of ``expected``. ``bypasses`` says whether it ignores PodDisruptionBudgets.
    """

    policy: str
    dry_run: bool
    workloads: int
    eligible: int
    counts: Mapping[str, int]
    a_week: float
    expected: Expectation
    bypasses: bool
    other_value: int = 0
    unchecked: int = 0


class Outlook(Struct, frozen=True, rename="camel"):
    """What a configuration can do. ``says`` is the same as sentences for people."""

    policies: tuple[PolicyOutlook, ...]
    kills_a_week: float
    says: tuple[str, ...]


def outlook(
    configuration: Configuration,
    targets: Mapping[TargetKind, Target],
    now: datetime,
    read: ReadCandidates = read_candidates,
    most: int | None = None,
) -> Outlook:
    """Survey the cluster for each policy, and say what to expect. Raises CallFailed.

    With ``most``, the sentences describe only so many policies.
    """
    outlooks = []
    shortages = {}
    for policy in configuration.policies:
        scope = Scope(configuration, policy, now)
        prospects = count_prospects(scope, targets[policy.target], read)
        outlooks.append(_build_policy_outlook(scope, prospects))
        selected = prospects.surveyed.selected
        if selected and (shortage := describe_shortage(scope, selected)):
            shortages[policy.name] = shortage
    total = _count_weekly_kills(configuration, outlooks, now)
    warnings = list_warnings(configuration)
    says = (*_sentences(configuration, outlooks, total, shortages, most), *warnings)
    return Outlook(tuple(outlooks), total, says)


def _count_weekly_kills(
    configuration: Configuration, outlooks: Sequence[PolicyOutlook], now: datetime
) -> float:
    """The real kills of all policies, which share the limits, and may have to take turns."""
    pairs = zip(configuration.policies, outlooks, strict=True)
    live = {policy: entry for policy, entry in pairs if entry.a_week and not entry.dry_run}
    crons = [policy for policy in live if isinstance(policy.schedule, Cron)]
    asked = sum(live[policy].expected.asked for policy in crons)
    in_turn = asked * share_left_by_turns(configuration, crons, now)
    lost = max(0.0, sum(live[policy].a_week for policy in crons) - in_turn)
    return cap_by_global_limits(configuration, sum(it.a_week for it in live.values()) - lost)


def list_warnings(configuration: Configuration) -> Iterator[str]:
    """Yield what is valid in a configuration, but probably not meant."""
    for policy in configuration.policies:
        for problem in filter(None, map(find_problem, policy.select.kinds)):
            yield f"WARNING: in policy {policy.name}, {problem}."
        if kinds := unreachable_kinds(policy, configuration.policies):
            live = "" if policy.dry_run else "live "
            yield (
                f"WARNING: policy {policy.name} has {' and '.join(kinds)} in `after`, but no"
                f" {live}policy can cause that first, so no new workload can qualify."
                " Add such a policy, or change `after`."
            )
    yield from etcd_advice(configuration)


def describe_shortage(scope: Scope, selected: int) -> str | None:
    """Say that a policy selects too few candidates for its schedule; None if it has enough."""
    policy = scope.policy
    kills = kills_left_by_cooldown(scope.configuration, policy, selected, scope.now)
    if kills is None:
        return None
    noun = kind_of(policy.target).candidate
    if not selected:
        return (
            f"It selects no {noun} that it may kill, so it will kill nothing. See: chaosd explain"
        )
    return (
        f"It selects {several(selected, noun)}, and its cooldown spares each for"
        f" {render(policy.cooldown)} after it recovers. That leaves {_weekly(kills, 'kill')}."
    )


def _build_policy_outlook(scope: Scope, prospects: Prospects) -> PolicyOutlook:
    policy, surveyed = scope.policy, prospects.surveyed
    counts = dict(surveyed.counts)
    not_opted_in = counts.pop(str(Code.NOT_OPTED_IN), 0)  # nodes are all surveyed, opted in or not
    # A workload that is unhealthy now will recover soon, so it counts towards a week's kills.
    expected = expect(policy, surveyed.selected, surveyed.rates, scope.now)
    return PolicyOutlook(
        policy=policy.name,
        dry_run=policy.dry_run,
        workloads=surveyed.candidates - not_opted_in,
        eligible=counts.get(ELIGIBLE, 0),
        counts=counts,
        a_week=expected.kills,
        expected=expected,
        bypasses=policy.pdb is BudgetMode.BYPASS,
        other_value=surveyed.other_value,
        unchecked=prospects.unchecked,
    )


def _sentences(
    configuration: Configuration,
    outlooks: Sequence[PolicyOutlook],
    total: float,
    shortages: Mapping[str, str],
    most: int | None,
) -> Iterator[str]:
    if configuration.halted:
        yield "The configuration says halted: true, so nothing is killed until you remove that."
    if not outlooks:
        yield "There is no policy: nothing will ever be killed."
    elif all(entry.dry_run for entry in outlooks):
        yield "Every policy is a dry run: nothing is touched, only recorded and counted."
    else:
        has_drills = any(policy.pdb is BudgetMode.EXERCISE for policy in configuration.policies)
        drill_note = ", counting each budget drill as one" if has_drills else ""
        is_unsure = any(entry.unchecked and not entry.dry_run for entry in outlooks)
        doubt = " There may be fewer: not every candidate was examined." if is_unsure else ""
        yield f"Expect {_weekly(total, 'kill') or 'no kills'}{drill_note}.{doubt}"
    described = list(zip(configuration.policies, outlooks, strict=True))
    if most is not None and len(described) > most:
        described = sorted(described, key=lambda pair: _rank(pair[1]))[:most]
    for policy, entry in described:
        frequency = _weekly(entry.a_week, "time") or "but currently never"
        yield f"{policy.name}: {_describe_policy(policy)}, {frequency}."
        yield f"  {_describe_candidates(policy, entry)}."
        if entry.workloads and not entry.eligible:
            yield "  It kills nothing until one is eligible. To see why none is: chaosd explain"
        if policy.name in shortages:
            yield f"  {shortages[policy.name]}"
        if entry.other_value:
            opt_in = configuration.opt_in
            yield (
                f"  A value of {opt_in.label} other than {opt_in.value} vetoes"
                f" {entry.other_value} of them. If the label only classifies, write"
                " optIn.otherValues: ignore."
            )
    if more := len(outlooks) - len(described):
        yield f"And {several(more, 'more policy', 'more policies')}. To see all, add: --output json"


def _rank(entry: PolicyOutlook) -> tuple[bool, bool, bool, float]:
    """What bypasses budgets comes first, then what can kill nothing, then what kills most."""
    return not entry.bypasses, entry.eligible > 0, entry.dry_run, -entry.a_week


_BUDGET_PHRASES = {
    BudgetMode.RESPECT: "within PodDisruptionBudgets",
    BudgetMode.EXERCISE: "with as many more as its PodDisruptionBudget allows at once",
    BudgetMode.BYPASS: "BYPASSING PodDisruptionBudgets",
}


def _describe_policy(policy: Policy) -> str:
    """Describe a policy, such as ``kills one pod every 1h, within PodDisruptionBudgets``."""
    kind = kind_of(policy.target)
    match policy.schedule:
        case Every(every=every):
            when = f"every {render(every)}"
        case Cron(expression=expression):
            when = f"at cron {expression!r} ({policy.windows.zone})"
        case MeanTime(mean=mean):
            when = f"of each {kind.candidate} every {render(mean)} on average"
    budgets = _BUDGET_PHRASES[policy.pdb]
    if policy.target is TargetKind.CONTROL_PLANE:
        budgets = "while all others are healthy"
    verbs = verb(policy.action)
    does = f"DRY RUN, would {verbs.do}" if policy.dry_run else verbs.does
    what = f"one {kind.victim}" if policy.count == 1 else f"{policy.count} {kind.victims}"
    if policy.take:
        what = "pods" if policy.count == 1 else f"pods of {policy.count} workloads"
    failure = describe_failure(policy)
    return f"{does} {what} {when}{f' ({failure})' if failure else ''}, {budgets}"


def _describe_candidates(policy: Policy, entry: PolicyOutlook) -> str:
    """Say how many candidates there are now, and why the others are excluded."""
    kind = kind_of(policy.target)
    if not entry.workloads:
        return f"There is no {kind.candidate} that {kind.chosen}"
    others = sorted((code, count) for code, count in entry.counts.items() if code != ELIGIBLE)
    excluded = f"; {describe_counts(dict(others))}" if others else ""
    count = f"{'at most ' if entry.unchecked else ''}{entry.eligible}"
    return f"Candidates now: {count} of {several(entry.workloads, kind.candidate)}{excluded}"


def _weekly(times: float, noun: str) -> str | None:
    """Round a weekly rate, as in ``about 3 kills a week``; None for 0."""
    if times < 0.1:
        return f"fewer than 0.1 {noun}s a week" if times else None
    number = f"{times:.1f}".removesuffix(".0") if times < 10 else f"{times:.0f}"
    return f"about {number} {noun if number == '1' else f'{noun}s'} a week"
