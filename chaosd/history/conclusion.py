"""Turns one intent into survived, failed or inconclusive, for ``chaosd attempt --verdict``."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime, timedelta
from enum import StrEnum

from msgspec import Struct

from chaosd.history.cascades import describe_bystanders
from chaosd.history.kinds import kind_of_failure, nouns, shortfall_of
from chaosd.history.serving import serving_of
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.ledger import Intent, Result, Verdict
from chaosd.ledger.shown import Served

_SERVICE_CHECK_TIME = timedelta(seconds=90)
"""This long after a verdict, the Service check is stored, if there is one."""
_AFTERMATH_TIME = timedelta(seconds=45)
"""This long after a verdict the bystanders are stored, and after the deadline the failover."""
_NOT_KILLED = {
    Result.REFUSED: "the kill was refused",
    Result.FAILED: "the kill failed",
    Result.UNCLEAR: "it is unknown whether chaosd killed anything",
    Result.DRY_RUN: "it was a dry run",
}


class Ending(StrEnum):
    """How a workload came through one kill."""

    SURVIVED = "survived"
    FAILED = "failed"
    INCONCLUSIVE = "inconclusive"
    """Nothing was killed, something else happened, a probe failed, or too little was measured."""


class Conclusion(Struct, frozen=True, rename="camel"):
    """What one kill showed. Until ``is_final``, it can still change."""

    ending: Ending
    kind: FailureKind
    summary: str
    """One sentence."""
    details: tuple[str, ...] = ()
    """More sentences: the figures, the weaknesses, and what else happened."""
    is_final: bool = True


def has_conclusion(kind: FailureKind) -> bool:
    """Whether the conclusion of such a kill gets an Event, a log line and a metric of its own."""
    return kind is FailureKind.FREEZE or kind.extent is not Extent.ONE


def conclude(intent: Intent, now: datetime, *, is_measured: bool = True) -> Conclusion:
    """Judge an intent as ``chaosd report`` will, for all workloads that it hit together.

    ``is_measured``: its policy has the Service check, so its result is worth waiting for.
    """
    kind = kind_of_failure(intent)
    name = intent.workload
    if intent.result not in (None, Result.KILLED):
        why = _NOT_KILLED[intent.result] + (f" ({intent.detail})" if intent.detail else "")
        summary = f"{name} was not tested, because {why}."
        return Conclusion(Ending.INCONCLUSIVE, kind, summary, is_final=not intent.owes_undo)
    if intent.verdict is None:
        seen = f" ({intent.seen})" if intent.seen else ""
        summary = f"{name} has no verdict yet{seen}."
        return Conclusion(Ending.INCONCLUSIVE, kind, summary, is_final=False)
    ending, summary = _judge(intent, kind)
    is_final = now >= complete_by(intent, is_measured=is_measured)
    return Conclusion(ending, kind, summary, tuple(_details(intent)), is_final)


def _judge(intent: Intent, kind: FailureKind) -> tuple[Ending, str]:
    name = intent.workload
    kill = f"the {nouns(kind)[0]}"
    if intent.verdict is Verdict.NOT_RECOVERED:
        return Ending.FAILED, f"{name} did not recover from {kill} ({intent.cause or intent.seen})."
    if intent.verdict is Verdict.FORGIVEN:
        return Ending.INCONCLUSIVE, f"{name} was forgiven after {kill}."
    if intent.verdict is Verdict.INCONCLUSIVE:
        return Ending.INCONCLUSIVE, f"{name} can't be judged after {kill} ({intent.seen})."
    served = serving_of(intent)[0]
    recovered = f"recovered in {intent.recovery_seconds:.0f} s"
    if intent.is_abridged:
        return Ending.INCONCLUSIVE, f"{name} {recovered}; {intent.seen}."
    if served is Served.NO:
        return Ending.FAILED, f"{name} did not survive {kill}, although it {recovered}."
    if intent.probes:
        return Ending.INCONCLUSIVE, f"{name} {recovered}, but a probe failed meanwhile."
    # A pipeline asked for the whole test. Whether a freeze was long enough is up to its check.
    if shortfall_of(intent) and not intent.freeze:
        return Ending.INCONCLUSIVE, f"{name} {recovered}, but the test was not carried out in full."
    # A node without workloads and an etcd cluster have no Service, and survive by recovering.
    has_callers = any(WorkloadKey.parse(key).namespace for key in (name, *intent.taken))
    if served is Served.NOT_MEASURED and (has_callers or kind.extent is Extent.LEADER):
        return Ending.INCONCLUSIVE, f"{name} {recovered}, but too little was measured to tell more."
    return Ending.SURVIVED, f"{name} survived {kill}, and {recovered}."


def _details(intent: Intent) -> Iterator[str]:
    texts = [shortfall_of(intent), intent.probes_failed]
    if intent.verdict in (Verdict.RECOVERED, Verdict.NOT_RECOVERED):
        texts.append(f"result: {serving_of(intent)[1]}")
        texts += [f"weakness: {weakness.said}" for weakness in intent.shown.weaknesses]
        texts.append(describe_bystanders(intent.shown.bystanders))
    return (f"{text[0].upper()}{text[1:].removesuffix('.')}." for text in texts if text)


def complete_by(intent: Intent, *, is_measured: bool = True) -> datetime:
    """When all measurements of an intent with a verdict are stored, or will never be."""
    judged_at = intent.verdict_at or intent.recover_by
    if intent.is_abridged or intent.verdict not in (Verdict.RECOVERED, Verdict.NOT_RECOVERED):
        return intent.reserved_at
    shown = intent.shown
    times = [intent.reserved_at]
    if is_measured and not shown.has_service_check:
        # The Service of a container that restarted while frozen is tried until the hold is over.
        held_until = intent.freeze.until if intent.freeze else judged_at
        times.append(max(judged_at, held_until) + _SERVICE_CHECK_TIME)
    if shown.bystanders is None:
        times.append(judged_at + _AFTERMATH_TIME)
    if kind_of_failure(intent).extent is Extent.LEADER and shown.failover is None:
        times.append(max(judged_at, intent.recover_by) + _AFTERMATH_TIME)
    return max(times)
