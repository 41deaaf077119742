"""The gauges that list recent kills by name, with a row for each workload that a kill hit.

They are read from the ledger, so a restart or a new leader gives the same series.
"""

from collections.abc import Iterator
from datetime import datetime
from enum import StrEnum

from msgspec.structs import replace

from chaosd.evidence.assessment import Assessment, assess
from chaosd.evidence.completeness import is_being_measured
from chaosd.evidence.fleet.weekly_kills import list_checks_with_tries
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.result import CODES, KillResult, result_of_kill
from chaosd.evidence.strangers import without_strangers
from chaosd.evidence.weakness_table import NOT_SERVED, PROBE_FAILED
from chaosd.evidence.witness import why_incomplete
from chaosd.evidence.wording.cost import describe_cost
from chaosd.evidence.wording.intro import introduce
from chaosd.evidence.wording.long_form import describe_measurement
from chaosd.evidence.wording.next_step import describe_step_briefly
from chaosd.evidence.wording.serving_summary import describe_serving
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.kinds import TAINT
from chaosd.history.records import Kill
from chaosd.ledger.ledger import Intent, Ledger, Verdict
from chaosd.ledger.shown import Weakness
from chaosd.ledger.unrecovered import stuck_in
from chaosd.ledger.witness_rules import MAX_LOSSES
from chaosd.outputs.metrics.declared import Declared
from chaosd.outputs.metrics.owner_index import OwnerIndex
from chaosd.outputs.metrics.rows import (
    MAX_ROWS,
    MAX_TEXT_LENGTH,
    WORKLOAD,
    Series,
    Table,
    as_label,
    weakness_labels,
    workload_labels,
)
from chaosd.text import listed

UNCLEAR = "unclear"
"""In place of a verdict, if it is unknown whether chaosd caused it."""
_PENDING = {"cost": "", "next_step": ""}
"""Without the progress, because each new text would be a new series."""
_ROW = f"kill_id,{WORKLOAD}"
_KILL = f"{_ROW},primary,policy,action,victim,victim_node"
_AT = Declared(
    f"chaosd_kill_timestamp_seconds{{{_KILL},target}}",
    "The time of a recent kill, for each workload that it hit. Its labels don't depend on the"
    " result, so use it for annotations.",
)
_OUTCOME = Declared(
    "chaosd_kill_outcome_timestamp_seconds"
    f"{{{_KILL},failure,pods,owner,verdict,state,outcome,weakness,problem,fix,"
    "result,cost,next_step}",
    "The result of a recent kill. The value says when the labels were last known to be true, so"
    " the highest one is the latest.",
)
_RECOVERY = Declared(
    f"chaosd_kill_recovery_seconds{{{_ROW}}}",
    "How long the recovery from a recent kill took, if it was within the deadline.",
)
_FAILED_REQUESTS = Declared(
    f"chaosd_kill_failed_requests{{{_ROW}}}",
    "How many test requests or connections failed during a recent kill.",
)
_OUTAGE = Declared(
    f"chaosd_kill_outage_seconds{{{_ROW}}}",
    "How long a workload's witness had no success during a recent kill.",
)
_LOST_WRITES = Declared(
    f"chaosd_kill_lost_writes{{{_ROW}}}",
    "How many of its witness's writes a workload lost in a recent kill.",
)
_DATA_LOST = Declared(
    f"chaosd_data_lost_writes{{{WORKLOAD},owner}}",
    "How many witness writes a workload lost in a kill that is not yet forgiven. It has a"
    f" series for at most {MAX_LOSSES} workloads.",
)
DECLARED = (_AT, _OUTCOME, _RECOVERY, _FAILED_REQUESTS, _OUTAGE, _LOST_WRITES, _DATA_LOST)


class Comeback(StrEnum):
    """Whether a workload is back after a kill."""

    RECOVERING = "recovering"
    DOWN = "down"
    """It missed its deadline, and is still not healthy."""
    BACK = "back"
    UNKNOWN = "unknown"


def list_kills(ledger: Ledger, read_at: datetime, owners: OwnerIndex) -> Series:
    """List the kills of a ledger, up to the cap."""
    rows = [
        (intent, kill, workload)
        for intent, kill in _real_kills(ledger)
        for workload in kill.workloads
    ]
    series = Series()
    series.count_rows(Table.KILLS, len(rows))
    for intent, kill, workload in rows[: MAX_ROWS[Table.KILLS]]:
        labels = {
            **workload_labels(workload),
            **_kill_labels(intent, kill, workload),
            **_outcome_labels(intent, kill, workload, read_at),
            "owner": as_label(owners.get(workload) or ""),
        }
        is_primary = workload == kill.workload
        checks = list_checks_with_tries(kill, kill.workloads if is_primary else (workload,))
        failed = sum(check.failed for check in checks) if checks else None
        series.set(_AT, kill.at.timestamp(), labels)
        series.set(_OUTCOME, read_at.timestamp(), labels)
        series.set(_RECOVERY, kill.seconds if is_primary else None, labels)
        series.set(_FAILED_REQUESTS, failed, labels)
        if witnessed := kill.shown.witnesses.get(workload):
            nothing = None if why_incomplete(witnessed) else 0  # a zero would be an all-clear
            series.set(_OUTAGE, witnessed.outage or nothing, labels)
            lost = None if witnessed.lost is None else witnessed.lost or nothing
            series.set(_LOST_WRITES, lost, labels)
    for workload, loss in ledger.losses.items():
        labels = workload_labels(workload)
        owner = as_label(owners.get(workload) or labels["namespace"])
        series.set(_DATA_LOST, loss.writes, {**labels, "owner": owner})
    return series


def _real_kills(ledger: Ledger) -> Iterator[tuple[Intent, Kill]]:
    """Yield what took something down or may have: open kills first, then the one that ended last.

    So the cap never hides what is still down, and each kill is served with its last outcome.
    """
    for intent in sorted(ledger.all_intents(), key=_recency, reverse=True):
        if kill := real_kill(without_strangers(intent)):
            yield intent, kill


def real_kill(intent: Intent) -> Kill | None:
    """Return the record of an intent that took something down, or has ended and may have."""
    kill = Kill.of(intent)
    # Prometheus can't take a series back, and an open request may still turn out as refused.
    return kill if kill and kill.action != TAINT and (kill.ended or not kill.unclear) else None


def _recency(intent: Intent) -> tuple[bool, datetime, str]:
    return intent.closed_at is None, intent.closed_at or intent.reserved_at, intent.id


def _kill_labels(intent: Intent, kill: Kill, workload: str) -> dict[str, str]:
    victim = intent.victim
    is_primary = workload == kill.workload
    own_pod = (victim.name,) if is_primary and victim.kind == "Pod" else ()
    pods = dict.fromkeys((*own_pod, *kill.others.get(workload, ())))
    return {
        "kill_id": kill.id,
        "primary": "true" if is_primary else "false",
        "policy": kill.policy,
        "target": str(intent.target),
        "action": str(kill.kind.action),
        "failure": str(kill.kind),
        "victim": victim.name,
        "victim_node": victim.name if victim.kind == "Node" else victim.node,
        "pods": as_label(",".join(pods)),
    }


def _outcome_labels(intent: Intent, kill: Kill, workload: str, now: datetime) -> dict[str, str]:
    """Build the labels that say how a workload came through a kill."""
    assessment = assess(kill)
    assessed = assessment.workloads.get(workload)
    if workload == kill.workload:
        weakness = _with_failed_probe(_own_weakness(kill, assessment), kill)
    else:
        weakness = (
            Weakness(NOT_SERVED, f"it {describe_measurement(assessed.measurement)}")
            if assessed and assessed.failed
            else None
        )
        weakness = next(iter(assessed.failures), weakness) if assessed else weakness
        if assessed and assessed.stayed_down and not assessed.has_lost_data:
            weakness = _missed_deadline(assessed)
        assessment = assessment.of_workload(workload)
    result = result_of_kill(kill, assessment, is_measuring=is_being_measured(intent, now))
    no_verdict = Outcome.INCONCLUSIVE if kill.ended else Outcome.PENDING
    return {
        "verdict": UNCLEAR if kill.unclear else kill.verdict_of(workload) or str(no_verdict),
        "state": str(_comeback(intent, kill, workload)),
        "result": str(result),
        "outcome": str(CODES[result].outcome),
        **weakness_labels(weakness, workload),
        **(_PENDING if result is KillResult.PENDING else _text_labels(kill, assessment, workload)),
    }


def _text_labels(kill: Kill, assessment: Assessment, workload: str) -> dict[str, str]:
    """Build the labels for the second and third line of a result."""
    cost = describe_cost(kill, assessment, workload)
    introduced = f"{introduce(kill)} {cost}"  # the figures matter more, if both don't fit
    return {
        "cost": as_label(introduced if len(introduced) <= MAX_TEXT_LENGTH else cost),
        "next_step": as_label(describe_step_briefly(kill, assessment, workload) or ""),
    }


def _comeback(intent: Intent, kill: Kill, workload: str) -> Comeback:
    if kill.fate_of(workload).verdict == Verdict.RECOVERED:
        return Comeback.BACK
    if intent.closed_at:
        is_back = intent.verdict is Verdict.RECOVERED or intent.healed_at is not None
        return Comeback.BACK if is_back else Comeback.UNKNOWN
    if intent.verdict is Verdict.NOT_RECOVERED:
        return Comeback.DOWN if workload in stuck_in(intent) else Comeback.UNKNOWN
    return Comeback.RECOVERING


def _own_weakness(kill: Kill, assessment: Assessment) -> Weakness | None:
    """Choose the weakness to fix first, for the row of the kill's own workload.

    A weakness with a fix explains failed requests better than their count.
    """
    assessed = assessment.workloads.get(kill.workload)
    if assessed is None or assessment.outcome is Outcome.INCONCLUSIVE:
        return None
    if assessment.losses:
        workload, weakness = assessment.weaknesses[0]
        whose = "" if workload == kill.workload else f"{workload}: "
        return replace(weakness, said=whose + weakness.said)
    if assessed.stayed_down:
        return _missed_deadline(assessed)
    if down := next((each for each in assessment.workloads.values() if each.stayed_down), None):
        return _missed_deadline(down, down.workload)
    if weaknesses := assessed.weaknesses:
        return min(weaknesses, key=lambda weakness: not weakness.remedy)
    if assessment.outcome is not Outcome.FAILED:
        return None
    return Weakness(assessed.failure_code, describe_serving(kill))


def _missed_deadline(assessed: WorkloadAssessment, subject: str = "it") -> Weakness:
    cause = f" ({assessed.why})" if assessed.why else ""
    return Weakness(assessed.failure_code, f"{subject} did not recover by its deadline{cause}")


def _with_failed_probe(weakness: Weakness | None, kill: Kill) -> Weakness | None:
    """Add the kill's failed probes, if any, to the weakness that its row shows.

    A row has one problem. The probe comes first in it, because a long label is clipped.
    """
    if kill.unclear or not kill.failed_probes:
        return weakness
    probes = f"probe {listed(kill.failed_probes)} failed"
    if weakness is None:
        return Weakness(PROBE_FAILED, probes)
    return replace(weakness, said=f"{probes}, and {weakness.said}")
