"""Writes the second line of a result, which tells an owner what happened, or why that isn't known.

For example: "9 of 160 test connections failed, over 1.6 s. It was Ready again in 12 s." A drain
hits many workloads, so this chooses the one that did worst, and names or counts the others.
"""

from collections.abc import Container, Iterator

from chaosd.actions import facts_of
from chaosd.config.model import ETCD
from chaosd.evidence.assessment import Assessment, Caveat, has_callers
from chaosd.evidence.checks.base import Check
from chaosd.evidence.checks.combined import CombinedChecks
from chaosd.evidence.checks.table import checks_of
from chaosd.evidence.coverage import Basis
from chaosd.evidence.figures import describe_failed, in_seconds
from chaosd.evidence.measurement import Measurement, weigh
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.timeline.rows import whole_seconds
from chaosd.evidence.witness import cost_to_witness, is_too_long
from chaosd.evidence.wording.checks.base import CheckWording
from chaosd.evidence.wording.checks.combined import CombinedWording
from chaosd.evidence.wording.checks.table import wording_of
from chaosd.evidence.wording.dead_node import describe_excused, describe_lost_dns, find_excused
from chaosd.evidence.wording.interference import describe_harm, describe_interference
from chaosd.evidence.wording.measurement import describe_worker
from chaosd.evidence.wording.node_pods import WHO_ELSE, describe_comeback
from chaosd.evidence.wording.workload_names import measure_harm, name_workloads, name_worst_first
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.kinds import TAINT, nouns
from chaosd.history.records import Kill
from chaosd.k8s.meta import NODE, WorkloadKey
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import CHECKING_BALANCER, Verdict
from chaosd.ledger.shown import Served
from chaosd.ledger.witnessed import Witnessed
from chaosd.text import as_sentence, listed, several


def describe_cost(kill: Kill, assessment: Assessment, workload: str) -> str:
    """Say in a few short sentences what a kill cost callers.

    They name any workload other than the headline's ``workload``.
    """
    if workload in kill.left and workload not in kill.workloads:
        return f"It lost a pod during this drain, but chaosd didn't evict or test it. {WHO_ELSE}."
    excused = find_excused(kill, assessment)
    if assessed := _costliest(kill, assessment):
        # The clause on cluster DNS says enough for a node, and its own result has the rest.
        is_told = assessed.is_cluster_dns and assessed.failed and workload == kill.workload
        clauses = [] if is_told else [*_of_result(kill, assessment, assessed, workload)]
    elif assessment.interferences:
        name, change = next(iter(assessment.interferences.items()))
        clauses = [("" if name == workload else f"{name}: ") + describe_interference(change)]
    else:
        clauses = [] if workload in excused else [_why_no_result(kill, workload)]
    clauses[:0] = describe_lost_dns(kill, workload)
    clauses += describe_excused(kill, excused, workload)
    # Their own results have the figures.
    clauses += _unblamed_harm(kill, assessment, workload, skipped=excused.keys() - {workload})
    return " ".join(map(as_sentence, (*clauses, *_caveats(kill, assessment))))


def _unblamed_harm(
    kill: Kill, assessment: Assessment, workload: str, *, skipped: Container[str]
) -> list[str]:
    """Report the first outage that was measured of a workload without a result, and count others.

    An assessment keeps no such measurements, so they come from the record.
    """
    harms = [
        (name, harm)
        for name, assessed in assessment.workloads.items()
        if assessed.outcome is Outcome.INCONCLUSIVE and name not in skipped
        if (harm := describe_harm(weigh(checks_of(kill, name))))
    ]
    if not harms:
        return []
    (name, harm), *others = harms
    clauses = [("" if name == workload else f"{name}: ") + harm]
    if others:
        clauses.append(f"{name_workloads([name for name, _ in others])} had failures too")
    return clauses


def _costliest(kill: Kill, assessment: Assessment) -> WorkloadAssessment | None:
    """Choose the workload whose cost is reported.

    That is the deciding one. But if all passed, a caller that failed says more.
    """
    deciding = assessment.deciding
    if not assessment.outcome.has_passed:
        return deciding
    return max(
        (
            assessed
            for assessed in assessment.workloads.values()
            if has_callers(kill, assessed.workload)
        ),
        key=lambda assessed: (
            _were_callers_seen(assessed),
            measure_harm(assessed),
            assessed is deciding,
        ),
        default=deciding,
    )


def _why_no_result(kill: Kill, workload: str) -> str:
    why = f" ({kill.why})" if kill.why else ""
    if kill.unclear:
        return f"chaosd couldn't confirm that its action took effect{why}"
    if kill.action == TAINT:
        return "chaosd tainted the node to keep new pods away, but no pod has been evicted from it"
    if workload != kill.workload and (fate := kill.fate_of(workload)).verdict:
        why = f" ({fate.why})" if fate.why else ""
    if kill.verdict_of(workload) == Verdict.FORGIVEN:
        return f"chaosd was told to stop waiting for its recovery (chaosd forgive){why}"
    if kill.verdict_of(workload) == Verdict.NOT_RECOVERED:
        return f"{kill.workload} did not recover in time, and {workload} may be the cause{why}"
    if kill.verdict or kill.ended:
        return f"this test has no result{why}"
    is_held = facts_of(kill.kind.action).lasts and kill.times and kill.times.undone is None
    if is_held or kill.planned:
        return f"the {nouns(kill.kind)[0]} is under way{why}"
    return kill.why if kill.why == CHECKING_BALANCER else f"it is still recovering{why}"


def _of_result(
    kill: Kill, assessment: Assessment, assessed: WorkloadAssessment, workload: str
) -> Iterator[str]:
    own = assessment.workloads.get(workload)
    down = [each for each in assessment.workloads.values() if each.stayed_down]
    if down:
        yield _missed_deadline(kill, down[0], workload)
    if down[1:]:
        yield f"{name_worst_first(down[1:])} did not recover either"
    if not (kill.shown.kubernetes_api and assessed.checks.is_measured):
        yield from _of_etcd(kill)
    if _count_if_none_tested(kill, assessment) > 1:
        names = name_workloads([name for name in assessment.workloads if has_callers(kill, name)])
        yield f"{names} are Ready again. chaosd didn't test whether they kept serving"
        return
    if assessed.stayed_down and not (assessed.witnessed or assessed.checks.is_measured):
        if not kill.etcd and kill.planned is None:
            yield "chaosd can't tell whether it kept serving"
    elif has_callers(kill, assessed.workload):
        first, *more = _of_measurement(assessed.measurement)
        yield first if assessed is own else f"{assessed.workload}: {first}"
        yield from more
        if outage := assessed.node_outage:
            yield outage.said
    elif not any(cost.reads for cost in kill.etcd.values()):
        yield "chaosd didn't test whether any requests failed"
    yield from _of_other_workloads(kill, assessment, assessed)
    if assessment.outcome.has_passed and (comeback := describe_comeback(kill, workload)):
        yield comeback
    # A witness has timed the outage itself.
    elif (
        assessed is own
        and assessed.seconds is not None
        and wording_of(assessed.checks.main).tells_recovery
        and not assessed.witnessed
    ):
        yield _describe_recovery(kill, assessed, whole_seconds(assessed.seconds))


def _count_if_none_tested(kill: Kill, assessment: Assessment) -> int:
    """Count a kill's workloads if their recovery is all that is known of them; else return 0."""
    hit = [each for each in assessment.workloads.values() if has_callers(kill, each.workload)]
    is_more_known = assessment.outcome is not Outcome.RECOVERED or any(
        each.outcome is not Outcome.RECOVERED
        or each.checks.result.tries
        or each.checks.result.is_failover
        or _were_callers_seen(each)
        for each in hit
    )
    return 0 if is_more_known else len(hit)


def _describe_recovery(kill: Kill, assessed: WorkloadAssessment, seconds: str) -> str:
    kind = WorkloadKey.parse(assessed.workload).kind
    if kind == NODE and kill.kind is FailureKind.TERMINATE:
        return f"the node's pool had its full size again in {seconds}"
    if kind == NODE:
        return f"the node was in service again in {seconds}"
    if kind == ETCD and not kill.shown.kubernetes_api:
        return f"all members were healthy after {seconds}"
    return wording_of(assessed.checks.main).describe_recovery(seconds)


def _missed_deadline(kill: Kill, assessed: WorkloadAssessment, workload: str) -> str:
    subject = "it" if assessed.workload == workload else assessed.workload
    why = f": {assessed.why}" if assessed.why else ""
    awaited = kill.node_pods.awaited if kill.node_pods else ()
    is_for_others = assessed.workload == kill.workload and any(
        kill.fate_of(name).lacks_its_node for name in awaited
    )
    is_released = bool(awaited) and assessed.workload not in awaited and not is_for_others
    if kill.ended is None and not is_released:
        return f"{subject} has not recovered{why}"
    if kill.times and kill.times.healed is not None:
        return f"{subject} has recovered since, but missed its deadline{why}"
    return f"{subject} did not recover in time{why}"


def _of_measurement(measurement: Measurement) -> Iterator[str]:
    checks = measurement.checks
    witnessed = measurement.witnessed
    reaction = [*filter(None, [describe_worker(measurement)])]
    if witnessed is None:
        yield from reaction
        yield _of_checks(checks)
        yield from (wording_of(other).cost() for other in measurement.reported if other.is_measured)
        return
    yield cost_to_witness(witnessed, checks.main.kind)
    yield from reaction
    if not measurement.is_check_judged or checks.result.served is Served.YES:
        but = "however, " if checks.result.failed and not witnessed.has_failures else ""
        clauses = _beside_witness(CombinedWording(checks), witnessed, checks.is_measured)
        yield from (but + clause for clause in clauses)
    elif checks.is_measured or not witnessed.lost:  # a loss may be all that is known
        would_deny_outage = not checks.is_measured and is_too_long(witnessed, checks.main.kind)
        yield ("apart from that outage, " if would_deny_outage else "") + _of_checks(checks)
    for other in measurement.reported:
        yield from _beside_witness(wording_of(other), witnessed, other.is_measured)


def _beside_witness(
    wording: CombinedWording | CheckWording[Check], witnessed: Witnessed, is_measured: bool
) -> Iterator[str]:
    clause = wording.cost_beside_witness(witnessed) if is_measured else wording.gap_beside_witness
    return filter(None, [clause])


def _of_checks(checks: CombinedChecks) -> str:
    wording = CombinedWording(checks)
    if checks.result.served is Served.NOT_MEASURED and not checks.result.is_failover:
        return f"{wording.main.no_result}: {wording.why_unmeasured}"
    return wording.cost()


def _of_etcd(kill: Kill) -> Iterator[str]:
    for name, cost in sorted(kill.etcd.items()):
        if cost.reads:
            reads = f"{several(cost.reads, 'test read')} from the etcd cluster {name}"
            text = describe_failed(cost.failed, reads)
            if round(cost.leaderless, 1):
                text += f", and it had no leader for {in_seconds(cost.leaderless)}"
            yield text


def _of_other_workloads(
    kill: Kill, assessment: Assessment, told: WorkloadAssessment
) -> Iterator[str]:
    others = [
        assessed
        for assessed in assessment.workloads.values()
        if assessed is not told and not assessed.stayed_down
    ]
    if assessment.outcome.has_passed:
        with_callers = [assessed for assessed in others if has_callers(kill, assessed.workload)]
        checked = [assessed for assessed in with_callers if _were_callers_seen(assessed)]
        unchecked = [assessed for assessed in with_callers if not _were_callers_seen(assessed)]
        if checked and _were_callers_seen(told):
            # One with a shorter outage can still have failed more requests.
            is_worst = all(measure_harm(each)[1] <= measure_harm(told)[1] for each in checked)
            comparison = ", which did no worse" if is_worst else ""
            yield f"chaosd also tested {name_worst_first(checked)}{comparison}"
        if unchecked:
            yield f"chaosd didn't test whether {name_worst_first(unchecked)} kept working"
    if changed := list(assessment.interferences):
        yield f"there is no result for {name_workloads(changed)}, which somebody changed meanwhile"
    if failed := [assessed for assessed in others if assessed.failed]:
        yield f"{name_worst_first(failed)} did not survive either"
    if unmeasured := [each for each in others if each.outcome is Outcome.UNMEASURED]:
        yield f"chaosd could not measure {name_worst_first(unmeasured)}"


def _were_callers_seen(assessed: WorkloadAssessment) -> bool:
    if assessed.worker and not assessed.witnessed:
        return False
    return assessed.coverage.basis not in (Basis.NOTHING, Basis.ENDPOINTS)


def _caveats(kill: Kill, assessment: Assessment) -> Iterator[str]:
    if kill.ended_by_probe:
        yield f'the probe "{kill.ended_by_probe}" failed, so chaosd ended the {nouns(kill.kind)[0]}'
    if others := [name for name in kill.failed_probes if name != kill.ended_by_probe]:
        probes = "probe" if len(others) == 1 else "probes"
        names = ", ".join(f'"{name}"' for name in others)
        yield f"the {probes} {names} failed meanwhile"
    if kill.shortfall:
        yield kill.shortfall
    if Caveat.NODE_NOT_SEEN in assessment.caveats:
        yield "the node is gone, so chaosd can't tell whether its machine came back from the reboot"
    if Caveat.UNCLEAR_STEP in assessment.caveats:
        doubted = [name for name in kill.maybe if name not in kill.workloads]
        yield f"chaosd may have hit another workload: {listed(doubted)}"
