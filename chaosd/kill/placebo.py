"""Schedule and count placebo runs, so that users can see how often chaosd raises a false alarm.

A placebo run measures a workload as if a pod had been evicted, but kills nothing. Any failure that
chaosd sees in one is a false alarm, a failed Service check included.

A run lasts about as long as the workload's last recovery took. Runs don't count toward limits,
cooldowns or evidence.
"""

from collections.abc import Iterable, Iterator
from datetime import timedelta

from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.config.model import Configuration
from chaosd.ledger.ledger import Intent, Ledger, Result, Verdict
from chaosd.ledger.shown import Served, Shown
from chaosd.schedule.times import EVERY_WORKLOAD, Slot, number

DEFAULT_RECOVERY_SECONDS = 30.0
"""The assumed recovery time in seconds, if the ledger has none for the workload."""
_MIN_DELAY_SECONDS = 10 * 60
_MAX_DELAY_SECONDS = 60 * 60
_MAX_DETAIL_LENGTH = 200


def placebo_every(configuration: Configuration, name: str) -> int:
    """Return N if one in N kills of this policy is followed by a placebo run, or 0 if none is."""
    policy = configuration.policy(name)
    evicts = policy is not None and not policy.dry_run and facts_of(policy.action).removes_pod
    return configuration.placebo_every if evicts else 0


def placebo_slots(configuration: Configuration, seed: str, slots: Iterable[Slot]) -> Iterator[Slot]:
    """Schedule a placebo run within the hour after some of the evictions.

    That way, placebo runs meet the same releases and outages as real kills.
    """
    for slot in slots:
        drawn = number(seed, "placebo", slot.action_id(0))
        one_in = placebo_every(configuration, slot.policy)
        if one_in and drawn % one_in == 0:
            after = timedelta(
                seconds=_MIN_DELAY_SECONDS
                + drawn // one_in % (_MAX_DELAY_SECONDS - _MIN_DELAY_SECONDS)
            )
            yield Slot(slot.policy, EVERY_WORKLOAD, slot.at + after, placebo=True)


def as_placebo(intent: Intent, ledger: Ledger) -> Intent:
    """The intent as if its victim had been killed at once and recovered as fast as last time."""
    last = ledger.last_kill(intent.workload, dry_run=False)
    took = last.healed if last and last.healed > 0 else DEFAULT_RECOVERY_SECONDS
    return replace(
        intent,
        placebo=min(took, intent.deadline / 2),
        steps=(),
        drill=0,
        group=None,
        role=None,
        result=Result.KILLED,
        settled_at=intent.reserved_at,
    )


def note_placebo(ledger: Ledger, intent_id: str, shown: Shown) -> Ledger:
    """Remember what the Service check made of a run that is under way, if there is one."""
    runs = ledger.placebos.open
    if intent_id not in runs:
        return ledger
    noted = runs | {intent_id: replace(runs[intent_id], shown=runs[intent_id].shown.updated(shown))}
    return replace(ledger, placebos=replace(ledger.placebos, open=noted))


def end_placebo(ledger: Ledger, intent: Intent, verdict: Verdict, seen: str) -> Ledger:
    """Count a run that is over, once."""
    placebos = ledger.placebos
    if intent.id not in placebos.open:
        return ledger
    is_accused = verdict is Verdict.NOT_RECOVERED
    shown = placebos.open[intent.id].shown
    check = None if shown.changes else shown.checks.get(intent.workload)
    if verdict is Verdict.RECOVERED and check and check.served is Served.NO:
        is_accused = True
        seen = f"Service {check.service} failed for {check.seconds:g} s"
    ended = replace(
        placebos,
        open={key: run for key, run in placebos.open.items() if key != intent.id},
        runs=placebos.runs + 1,
        accused=placebos.accused + is_accused,
        last=f"{intent.workload}: {seen}"[:_MAX_DETAIL_LENGTH] if is_accused else placebos.last,
    )
    return replace(ledger, placebos=ended)
