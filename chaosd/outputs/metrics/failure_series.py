"""The gauge behind the alert ``ChaosdKillFailed``: which workloads have just failed a kill.

Alertmanager notifies again if a label changes. So a series appears only once its owner is known,
and each leader gives it the same labels.
"""

from collections.abc import Iterator, Mapping
from datetime import datetime, timedelta
from typing import NamedTuple

from chaosd.evidence.assessment import assess
from chaosd.evidence.completeness import may_outcome_change
from chaosd.evidence.result import FAILURES, KillResult, result_of_kill
from chaosd.evidence.strangers import without_strangers
from chaosd.history.records import Kill
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Ledger, Verdict
from chaosd.outputs.metrics.declared import Declared
from chaosd.outputs.metrics.kill_series import real_kill
from chaosd.outputs.metrics.rows import MAX_ROWS, WORKLOAD, Series, Table, as_label, workload_labels

MAX_AGE = timedelta(hours=1)
"""The alert in deploy/monitoring/alerts.yaml ends at the same age."""
_FAILED_AT = Declared(
    f"chaosd_failed_kill_timestamp_seconds{{kill_id,{WORKLOAD},owner,policy,result}}",
    "The time of the failure, for each workload that failed a kill in the last hour and isn't"
    " forgiven. A node has a series only if none of its workloads failed.",
)
DECLARED = (_FAILED_AT,)


class Failure(NamedTuple):
    """A workload failed a kill, whose verdict came ``at`` this time."""

    at: datetime
    kill_id: str
    workload: str
    policy: str
    result: KillResult


def find_failures(ledger: Ledger, now: datetime) -> list[Failure]:
    """List the recent failures that nobody has forgiven, newest first."""
    failures = []
    for intent in ledger.all_intents():
        at = intent.verdict_at or intent.closed_at or intent.reserved_at
        # Forgiving is a verdict too, and must not make an old failure recent.
        if now - at >= MAX_AGE or intent.verdict is Verdict.FORGIVEN:
            continue
        if kill := real_kill(without_strangers(intent)):
            failures += [
                Failure(at, kill.id, workload, kill.policy, result)
                for workload, result in _blame(kill, is_measuring=may_outcome_change(intent, now))
                if kill.verdict_of(workload) != Verdict.FORGIVEN.word
                if kill.at.timestamp() >= max(ledger.withdrawals(workload), default=0)
            ]
    return sorted(failures, reverse=True)


def _blame(kill: Kill, *, is_measuring: bool) -> Iterator[tuple[str, KillResult]]:
    """Yield the workloads that failed, or else the victim of a failed kill, with their results."""
    assessment = assess(kill)
    overall = result_of_kill(kill, assessment, is_measuring=is_measuring)
    if overall not in FAILURES:
        return
    results = {
        workload: result_of_kill(kill, assessment.of_workload(workload), is_measuring=is_measuring)
        for workload in kill.workloads
        if WorkloadKey.parse(workload).namespace
    }
    failed = [(workload, result) for workload, result in results.items() if result in FAILURES]
    yield from failed or [(kill.workload, overall)]


def under_cap(failures: list[Failure]) -> list[Failure]:
    """Return the failures that get a series."""
    return failures[: MAX_ROWS[Table.FAILURES]]


def list_failures(failures: list[Failure], owners: Mapping[str, str]) -> Series:
    """Turn failures into series. Those whose workload isn't in ``owners`` have to wait."""
    series = Series()
    series.count_rows(Table.FAILURES, len(failures))
    for failure in (each for each in under_cap(failures) if each.workload in owners):
        labels = {
            **workload_labels(failure.workload),
            "kill_id": failure.kill_id,
            "owner": as_label(owners[failure.workload]),
            "policy": failure.policy,
            "result": str(failure.result),
        }
        series.set(_FAILED_AT, failure.at.timestamp(), labels)
    return series
