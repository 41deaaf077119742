"""Predict the coming kills: when, and of which workload."""

import dataclasses
import heapq
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from itertools import groupby, islice
from math import inf

from msgspec import Struct, field

from chaosd.actions import facts_of_policy
from chaosd.config.model import BudgetMode, Configuration, Policy
from chaosd.duration import render
from chaosd.kill.admission import MAX_LATE, Conditions, admit
from chaosd.kill.cooldown import gap_reasons
from chaosd.kill.limits import Reservations
from chaosd.ledger.ledger import LastKill, Ledger, workload_hash
from chaosd.ledger.turns import NO_TURN, Round, Turn, Turns, take_turn
from chaosd.schedule.times import EVERY_WORKLOAD, Cron, MeanTime, Rate, Slot, slots
from chaosd.text import listed
from chaosd.victims.take_limits import never_fits
from chaosd.victims.target import Scope

WEEK = timedelta(weeks=1)
YEAR = 52 * WEEK


MAX_FORECAST_WORK = 105_000
"""The most workloads times days that a daemon's forecast covers: about a second of work."""
MAX_FORECAST_SLOTS = 3_000
"""The most scheduled times that it evaluates, many of which limits may refuse: another second."""
MAX_FORECAST_DAYS = 31
MAX_FORECAST_KILLS = 500


class PlannedKill(Struct, frozen=True, rename="camel"):
    """A predicted kill.

    ``workload`` is ``*`` if the draw decides at that moment. A budget ``drill`` may take several
    pods, and so does a policy with ``take``.
    """

    at: datetime = field(name="time")
    policy: str
    workload: str
    dry_run: bool = False
    drill: bool = False
    failure: str | None = None
    """What sets it apart from the kill of any one pod, like ``freeze for 1m`` or ``take 50%``."""


class Forecast(Struct, frozen=True, rename="camel"):
    """The kills in (now, until], assuming that each succeeds and recovers at once.

    Limits, gaps and cooldowns count, and so do the kills that begin at the same moment. Open
    intents, and halts by command or annotation, do not.
    """

    now: datetime
    until: datetime
    kills: tuple[PlannedKill, ...]
    more: bool = False
    """Whether there are further kills before ``until``."""
    unknown: Mapping[str, str] = {}
    """Why nothing can be predicted, by policy."""


def describe_failure(policy: Policy) -> str | None:
    """Describe a policy's freeze, role, ``take`` or partial drain briefly; None if it has none."""
    if policy.node.partial:
        return "partial drain"
    if policy.take:
        return f"take {policy.take}"
    whom = " the leader" if policy.member == "leader" else " a follower"
    if facts_of_policy(policy).lasts:
        return f"{policy.action}{whom if policy.has_role else ''} for {render(policy.hold)}"
    return f"{policy.action}{whom}" if policy.has_role else None


def slot_order(slot: Slot, turns: Turns = frozendict()) -> tuple[datetime, int, str, str]:
    """The sort key of slots: by time, and then the policy with the oldest last turn first."""
    return slot.at, turns.get(slot.policy, NO_TURN).number, slot.policy, slot.workload


def policy_slots(
    configuration: Configuration,
    seed: str,
    rates: Mapping[str, Sequence[Rate]],
    after: datetime,
    until: datetime,
) -> Iterator[Slot]:
    """Merge the slots of all policies in order. ``rates`` are those of mean-time policies."""
    streams = [
        slots(policy, seed, rates.get(policy.name, ()), after, until)
        for policy in configuration.policies
    ]
    return heapq.merge(*streams, key=slot_order)


def forecast(
    configuration: Configuration,
    seed: str,
    rates: Mapping[str, Sequence[Rate]],
    after: datetime,
    until: datetime,
    ledger: Ledger | None = None,
    fewest_pods: Mapping[str, int] | None = None,
    *,
    idle: Collection[str] = (),
) -> Iterator[PlannedKill]:
    """Predict the kills in (after, until], given the past kills in ``ledger``.

    Its halts and open intents don't count. Without a ledger, nothing was ever killed.
    ``fewest_pods`` has, by policy, how many pods its `take` is of its smallest workload.
    The ``idle`` policies have no candidate: their attempts are listed, but use no limit.
    """
    planned = policy_slots(configuration, seed, rates, after, until)
    return _kills(planned, configuration, rates, ledger or Ledger(), fewest_pods or {}, idle=idle)


def quick_forecast(
    configuration: Configuration,
    seed: str | None,
    rates: Mapping[str, Sequence[Rate]],
    ledger: Ledger,
    now: datetime,
    limit: int = MAX_FORECAST_KILLS,
    idle: Collection[str] = (),
) -> Forecast:
    """Make the quick forecast that a running daemon serves, without asking the cluster.

    It has up to ``limit`` kills within 31 days, or fewer days if there are very many workloads.
    ``seed`` is None if this process doesn't know it. ``rates`` are the workloads of the mean-time
    policies that this process has surveyed. The ``idle`` policies have no candidate, so they get no
    kills, and leave their turns to the others.
    """
    unknown: dict[str, str] = {}
    for policy in configuration.policies:
        if seed is None:
            unknown[policy.name] = "this process has not read the cluster's seed yet"
        elif isinstance(policy.schedule, MeanTime) and policy.name not in rates:
            unknown[policy.name] = (
                "this process has not surveyed its workloads yet; the leader does"
            )
        elif policy.name in idle:
            unknown[policy.name] = "it had nothing to kill when chaosd last looked"
    predictable = tuple(policy for policy in configuration.policies if policy.name not in unknown)
    workloads = sum(len(rates.get(policy.name, ())) for policy in predictable)
    days = max(1, min(MAX_FORECAST_DAYS, MAX_FORECAST_WORK // max(1, workloads)))
    until = now + timedelta(days=days)
    reduced = dataclasses.replace(configuration, policies=predictable)
    planned = list(islice(policy_slots(reduced, seed or "", rates, now, until), MAX_FORECAST_SLOTS))
    if len(planned) == MAX_FORECAST_SLOTS:
        until = planned[-1].at
    predicted = _kills(planned, reduced, rates, ledger, {})
    kills = tuple(islice(predicted, limit + 1))
    return Forecast(now, until, kills[:limit], len(kills) > limit, unknown)


def turn_warnings(configuration: Configuration, now: datetime) -> Iterator[str]:
    """Yield a warning for policies that are due together, if the limits don't allow them all."""
    warned: set[str] = set()
    for dry_run in (False, True):  # counted apart, by the same limits
        policies = [policy for policy in configuration.policies if policy.dry_run == dry_run]
        for names, _, kills in _cron_moments(configuration, policies, now):
            allowed = len({kill.policy for kill in kills})
            if 0 < allowed < len(names) and not warned.issuperset(names):
                warned.update(names)
                yield (
                    f"{listed(names)} are due at the same time, and the limits allow {allowed} of"
                    " them, so they take turns. To run each every time, give them different times"
                )


def share_left_by_turns(
    configuration: Configuration, policies: Sequence[Policy], now: datetime
) -> float:
    """The share of these policies' `cron` attempts that the limits allow at the same moment."""
    asked = allowed = 0
    counts = {policy.name: policy.count for policy in policies}
    unhalted = dataclasses.replace(configuration, halted=False)
    for names, times, kills in _cron_moments(unhalted, policies, now):
        asked += times * sum(counts[name] for name in names)
        allowed += times * len(kills)
    return allowed / asked if asked else 1.0


def _cron_moments(
    configuration: Configuration, policies: Sequence[Policy], now: datetime
) -> Iterator[tuple[Sequence[str], int, Sequence[PlannedKill]]]:
    """Yield each set of policies that are due together, how often, and its kills at such a time."""
    # Other schedules depend on the policy's name, and coincide only by chance.
    crons = tuple(policy for policy in policies if isinstance(policy.schedule, Cron))
    until = now + timedelta(days=MAX_FORECAST_DAYS)
    planned = policy_slots(dataclasses.replace(configuration, policies=crons), "", {}, now, until)
    moments: dict[tuple[str, ...], list[list[Slot]]] = {}
    for _, group in groupby(islice(planned, MAX_FORECAST_SLOTS), lambda slot: slot.at):
        together = list(group)
        moments.setdefault(tuple(slot.policy for slot in together), []).append(together)
    for names, alike in moments.items():
        yield names, len(alike), list(_kills(alike[0], configuration, {}, Ledger(), {}))


def _count_as_concurrent(policy: Policy, pods: int | None) -> int:
    """How much of ``limits.concurrent`` a kill uses. A dry run ends at once."""
    if policy.dry_run:
        return 0
    return (pods or policy.fewest_pods) if policy.take else 1


def _in_turn(planned: Iterable[Slot], turns: dict[str, Turn]) -> Iterator[tuple[Slot, Round]]:
    """Yield the slots in the daemon's order, and update ``turns`` in place after each round."""
    for _, group in groupby(planned, lambda slot: slot.at):
        together = sorted(group, key=lambda slot: slot_order(slot, turns))
        this_round = Round({slot.policy for slot in together})
        yield from ((slot, this_round) for slot in together)
        if this_round.has_changes:
            turns |= this_round.end(turns)


def _kills(
    planned: Iterable[Slot],
    configuration: Configuration,
    rates: Mapping[str, Sequence[Rate]],
    ledger: Ledger,
    fewest_pods: Mapping[str, int],
    *,
    idle: Collection[str] = (),
) -> Iterator[PlannedKill]:
    """The kills of these slots, as in :func:`forecast`."""
    reservations = Reservations(ledger)
    # Changed in place: a new ledger for each kill would make long forecasts quadratic.
    real = dict(ledger.last_kills)
    dry = dict(ledger.last_dry_kills)
    turns = dict(ledger.turns)
    begun = Counter[datetime]()
    simulated = Ledger(last_kills=real, last_dry_kills=dry, resumed=ledger.resumed)
    by_workload = {
        (name, rate.workload): rate for name, policy_rates in rates.items() for rate in policy_rates
    }

    for slot, this_round in _in_turn(planned, turns):
        policy = configuration.policy(slot.policy)
        if policy is None:
            continue
        is_named = slot.workload != EVERY_WORKLOAD
        rate = by_workload.get((policy.name, slot.workload))
        pods = rate.pods if rate else fewest_pods.get(policy.name)
        for ordinal in range(1 if is_named else policy.count):
            # An attempt waits for a limit, but only for MAX_LATE.
            at = reservations.free_at(configuration.limits, policy, slot.at)
            if at >= slot.at + MAX_LATE:
                break
            # It doesn't wait for the further pods of a workload that is larger than the least.
            if pods and (
                never_fits(Scope(configuration, policy, at), pods)
                or reservations.free_at(configuration.limits, policy, at, pods) > at
            ):
                break
            # A kill can't recover before the next attempt of the same moment.
            in_progress = _count_as_concurrent(policy, pods)
            if in_progress and begun[at] + in_progress > (configuration.limits.concurrent or inf):
                break
            action_id = slot.action_id(ordinal)
            conditions = Conditions(at, simulated)
            reasons = admit(conditions, configuration, policy, action_id, slot.at)
            if is_named:
                gap = rate.min_gap if rate else timedelta(0)
                reasons += gap_reasons(simulated, policy, slot.workload, at, gap)
            if reasons:
                continue
            if policy.name in idle:
                this_round.note_search(policy.name)
            else:
                this_round.note_kill(policy.name)
                reservations.add(policy, at, pods)
                begun[at] += in_progress
                turns |= take_turn(turns, policy.name)
            if is_named:
                last_kills = dry if policy.dry_run else real
                last_kills[workload_hash(slot.workload)] = LastKill(int(at.timestamp()), 0)
            drill = policy.pdb is BudgetMode.EXERCISE
            failure = describe_failure(policy)
            yield PlannedKill(slot.at, policy.name, slot.workload, policy.dry_run, drill, failure)
