"""Writes the second line of a kill's result: what happened, or why that isn't known.

For example: "9 of 160 test connections failed, over 1.6 s. It was Ready again in 12 s." chaosd
calls this the kill's *cost*. ``account`` passes in the kill's record, its ``Assessment`` (what it
proved of each workload), and the ``workload`` that the headline names. That one is "it" in the
sentences, and any other is named. A drain hits many workloads, so this module gives the figures of
the one that did worst, and names or counts the others.

The figures come from chaosd's *checks*, such as test requests to the Service, and from any
*witness*, the owner's own test client. The helpers yield clauses, and :func:`describe_cost` makes a
sentence of each.
"""

from collections.abc import Container, Iterator, Sequence

from chaosd.actions import facts_of
from chaosd.config.model import ETCD
from chaosd.evidence.assessment import Assessment, Caveat, has_callers
from chaosd.evidence.checks.base import Check
from chaosd.evidence.checks.combined import CombinedChecks
from chaosd.evidence.checks.table import checks_of
from chaosd.evidence.coverage import Basis
from chaosd.evidence.fixes.real_traffic import count_errors, describe_counts
from chaosd.evidence.measurement import Measurement, weigh
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.service_figures import describe_failed, in_seconds
from chaosd.evidence.timeline.rows import whole_seconds
from chaosd.evidence.traffic_rule import judge_traffic
from chaosd.evidence.witness import describe_cost_to_witness, is_outage_too_long
from chaosd.evidence.wording.checks.base import CheckWording
from chaosd.evidence.wording.checks.combined import CombinedWording
from chaosd.evidence.wording.checks.table import wording_of
from chaosd.evidence.wording.dead_node import describe_excused, describe_lost_dns, find_excused
from chaosd.evidence.wording.interference import describe_harm, describe_interference
from chaosd.evidence.wording.long_form import describe_worker
from chaosd.evidence.wording.node_pods import WHO_ELSE, describe_comeback
from chaosd.evidence.wording.workload_names import (
    list_with_callers,
    measure_harm,
    name_workloads,
    name_worst_first,
)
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
    """Say in a few short sentences what a kill cost the clients of the workloads that it hit."""
    if workload in kill.left and workload not in kill.workloads:
        return f"It lost a pod during this drain, but chaosd didn't evict or test it. {WHO_ELSE}."
    clauses = [*describe_lost_dns(kill, workload)]
    # These failed while something that they may need was down, so they aren't judged.
    excused = find_excused(kill, assessment)
    if assessed := _find_costliest(kill, assessment):
        # The clause on cluster DNS says enough for a node, and DNS's own result has the rest.
        if not (assessed.is_cluster_dns and assessed.failed and workload == kill.workload):
            clauses += _describe_result(kill, assessment, assessed, workload)
    elif assessment.interferences:
        name, change = next(iter(assessment.interferences.items()))
        clauses.append(("" if name == workload else f"{name}: ") + describe_interference(change))
    elif workload not in excused:
        clauses.append(_explain_no_result(kill, workload))
    clauses += _describe_traffic(
        kill, assessed.workload if assessed else workload, workload, clauses
    )
    clauses += describe_excused(kill, excused, workload)
    # The other excused workloads have their figures in their own results.
    clauses += _unblamed_harm(kill, assessment, workload, skipped=excused.keys() - {workload})
    clauses += _describe_caveats(kill, assessment)
    clauses += _describe_other_alert(kill, workload)
    return " ".join(map(as_sentence, clauses))


def _describe_traffic(kill: Kill, name: str, headline: str, clauses: Sequence[str]) -> list[str]:
    """Say what a gateway or mesh counted of the workload ``name``, unless ``clauses`` do."""
    counted = kill.shown.traffic.get(name)
    reading = judge_traffic(counted) if counted else None
    # A source without any figures could not be read.
    if not (counted and reading and (reading.counts.before.total or reading.counts.after.total)):
        return []
    # Errors that fail or doubt a kill are in its checks' figures, unless those were left out.
    if any(count_errors(reading.counts) in clause for clause in clauses):
        return []
    return [describe_counts(reading, counted, None if name == headline else name)]


def _unblamed_harm(
    kill: Kill, assessment: Assessment, workload: str, *, skipped: Container[str]
) -> Iterator[str]:
    """Report the first outage of a workload whose result is inconclusive, and name the others."""
    harms = {}
    for name, assessed in assessment.workloads.items():
        if assessed.outcome is not Outcome.INCONCLUSIVE or name in skipped:
            continue
        # An inconclusive assessment keeps no measurements, so they come from the record.
        if harm := describe_harm(weigh(checks_of(kill, name))):
            harms[name] = harm
    if not harms:
        return
    first, *others = harms
    yield harms[first] if first == workload else f"{first}: {harms[first]}"
    if others:
        yield f"{name_workloads(others)} had failures too"


def _find_costliest(kill: Kill, assessment: Assessment) -> WorkloadAssessment | None:
    """Choose the workload whose figures are given; None if the kill has no result."""
    deciding = assessment.deciding
    if not assessment.outcome.has_passed:
        return deciding

    def rank(assessed: WorkloadAssessment) -> tuple[bool, tuple[float, int], bool]:
        return _was_serving_tested(assessed), measure_harm(assessed), assessed is deciding

    # If all passed, the tested workload with the most failures says more than the deciding one.
    return max(list_with_callers(kill, assessment), key=rank, default=deciding)


def _explain_no_result(kill: Kill, workload: str) -> str:
    """Say in a clause why a kill proves nothing, or nothing yet."""
    why = f" ({kill.why})" if kill.why else ""
    if kill.unclear:
        return f"chaosd couldn't confirm that its action took effect{why}"
    if kill.action == TAINT:
        return "chaosd tainted the node to keep new pods away, but no pod has been evicted from it"
    # A workload of a node may have its own verdict, and then has its own reason.
    if workload != kill.workload and (fate := kill.fate_of(workload)).verdict:
        why = f" ({fate.why})" if fate.why else ""
    if kill.verdict_of(workload) == Verdict.FORGIVEN:
        return f"chaosd was told to stop waiting for its recovery (chaosd forgive){why}"
    # The kill as a whole missed its deadline, and it isn't known which workload stayed down.
    if kill.verdict_of(workload) == Verdict.NOT_RECOVERED:
        return f"{kill.workload} did not recover in time, and {workload} may be the cause{why}"
    if kill.verdict or kill.ended:
        return f"this test has no result{why}"
    # Still in progress: a freeze or cut that hasn't been undone, or the action on a node.
    is_held = facts_of(kill.kind.action).lasts and kill.times and kill.times.undone is None
    if is_held or kill.planned:
        return f"the {nouns(kill.kind)[0]} is under way{why}"
    return kill.why if kill.why == CHECKING_BALANCER else f"it is still recovering{why}"


def _describe_result(
    kill: Kill, assessment: Assessment, assessed: WorkloadAssessment, workload: str
) -> Iterator[str]:
    """Yield who stayed down, the figures of ``assessed``, the other workloads and the recovery."""
    is_headline = assessed is assessment.workloads.get(workload)
    down = [other for other in assessment.workloads.values() if other.stayed_down]
    if down:
        yield _describe_missed_deadline(kill, down[0], workload)
    if down[1:]:
        yield f"{name_worst_first(down[1:])} did not recover either"
    # Where reads of the Kubernetes API judged the kill, they replace the reads from etcd.
    if not (kill.shown.kubernetes_api and assessed.checks.is_measured):
        yield from _describe_etcd(kill)
    hit = list_with_callers(kill, assessment)
    # With no figures at all, there is no reason to single out one workload.
    if len(hit) > 1 and assessment.outcome is Outcome.RECOVERED and all(map(_is_untested, hit)):
        names = name_workloads([other.workload for other in hit])
        yield f"{names} are Ready again. chaosd didn't test whether they kept serving"
        return
    if assessed.stayed_down and not (assessed.witnessed or assessed.checks.is_measured):
        if not kill.etcd and kill.planned is None:  # neither etcd nor a node was hit
            yield "chaosd can't tell whether it kept serving"
    elif has_callers(kill, assessed.workload):
        first, *more = _describe_figures(assessed.measurement)
        yield first if is_headline else f"{assessed.workload}: {first}"
        yield from more
        if outage := assessed.node_outage:
            yield outage.said
    elif not any(cost.reads for cost in kill.etcd.values()):
        yield "chaosd didn't test whether any requests failed"
    yield from _describe_other_workloads(kill, assessment, assessed)
    if assessment.outcome.has_passed and (comeback := describe_comeback(kill, workload)):
        yield comeback
    elif is_headline:
        yield from _describe_recovery(kill, assessed)


def _is_untested(assessed: WorkloadAssessment) -> bool:
    """Whether all that is known of a workload is that its pods are Ready again."""
    result = assessed.checks.result
    has_figures = result.tries or result.is_failover or _was_serving_tested(assessed)
    return assessed.outcome is Outcome.RECOVERED and not has_figures


def _describe_recovery(kill: Kill, assessed: WorkloadAssessment) -> Iterator[str]:
    """Yield a clause on how long the recovery took, unless that would mislead."""
    wording = wording_of(assessed.checks.main)
    # A witness has timed the outage itself.
    if assessed.recovery_seconds is None or not wording.tells_recovery or assessed.witnessed:
        return
    seconds = whole_seconds(assessed.recovery_seconds)
    kind = WorkloadKey.parse(assessed.workload).kind
    if kind == NODE and kill.kind is FailureKind.TERMINATE:
        yield f"the node's pool had its full size again in {seconds}"
    elif kind == NODE:
        yield f"the node was in service again in {seconds}"
    elif kind == ETCD and not kill.shown.kubernetes_api:
        yield f"all members were healthy after {seconds}"
    else:
        yield wording.describe_recovery(seconds)


def _describe_missed_deadline(kill: Kill, assessed: WorkloadAssessment, workload: str) -> str:
    """Say that a workload wasn't Ready by its deadline, and whether it still isn't."""
    subject = "it" if assessed.workload == workload else assessed.workload
    why = f": {assessed.why}" if assessed.why else ""
    # After a node's kill, chaosd goes on waiting only for what is still down. The node also counts
    # as down while a workload has no place without it.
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


def _describe_figures(measurement: Measurement) -> Iterator[str]:
    """Yield the figures of one workload: its witness's first, and then what its checks add."""
    checks, witnessed = measurement.checks, measurement.witnessed
    if witnessed is not None:
        yield describe_cost_to_witness(witnessed, checks.main.kind)
    if reaction := describe_worker(measurement):
        yield reaction
    # `reported` has checks that don't judge, such as the Service's after the loss of a leader.
    if witnessed is None:
        yield _describe_checks(checks)
        yield from (wording_of(other).cost() for other in measurement.reported if other.is_measured)
        return
    if not measurement.is_check_judged or checks.result.served is Served.YES:
        # The witness decides, or the checks have passed, so they only add to its figures.
        however = "however, " if checks.result.failed and not witnessed.has_failures else ""
        for clause in _describe_beside_witness(
            CombinedWording(checks), witnessed, checks.is_measured
        ):
            yield however + clause
    elif checks.is_measured or not witnessed.lost:  # a loss may be all that is known
        # "Can't tell whether it kept serving" would deny the outage that the witness saw.
        would_deny_outage = not checks.is_measured and is_outage_too_long(
            witnessed, checks.main.kind
        )
        yield ("apart from that outage, " if would_deny_outage else "") + _describe_checks(checks)
    for other in measurement.reported:
        yield from _describe_beside_witness(wording_of(other), witnessed, other.is_measured)


def _describe_beside_witness(
    wording: CombinedWording | CheckWording[Check], witnessed: Witnessed, is_measured: bool
) -> Iterator[str]:
    """Yield a check's clause, if it adds anything to the witness's figures."""
    clause = wording.cost_beside_witness(witnessed) if is_measured else wording.gap_beside_witness
    return filter(None, [clause])


def _describe_checks(checks: CombinedChecks) -> str:
    """Give the figures of a workload's checks, or the reason why they have no result."""
    wording = CombinedWording(checks)
    if checks.result.served is Served.NOT_MEASURED and not checks.result.is_failover:
        return f"{wording.main.no_result}: {wording.why_unmeasured}"
    return wording.cost()


def _describe_etcd(kill: Kill) -> Iterator[str]:
    """Yield a clause for each etcd cluster that got test reads during the kill."""
    for name, cost in sorted(kill.etcd.items()):
        if cost.reads:
            reads = f"{several(cost.reads, 'test read')} from the etcd cluster {name}"
            text = describe_failed(cost.failed, reads)
            if round(cost.leaderless, 1):
                text += f", and it had no leader for {in_seconds(cost.leaderless)}"
            yield text


def _describe_other_workloads(
    kill: Kill, assessment: Assessment, told: WorkloadAssessment
) -> Iterator[str]:
    """Name the workloads besides ``told``, whose figures were given, by their results."""
    others = [
        assessed
        for assessed in assessment.workloads.values()
        if assessed is not told and not assessed.stayed_down
    ]
    if assessment.outcome.has_passed:
        with_callers = [assessed for assessed in others if has_callers(kill, assessed.workload)]
        checked = [assessed for assessed in with_callers if _was_serving_tested(assessed)]
        unchecked = [assessed for assessed in with_callers if not _was_serving_tested(assessed)]
        if checked and _was_serving_tested(told):
            # One with a shorter outage can still have failed more requests.
            is_worst = all(measure_harm(other)[1] <= measure_harm(told)[1] for other in checked)
            comparison = ", which did no worse" if is_worst else ""
            yield f"chaosd also tested {name_worst_first(checked)}{comparison}"
        if unchecked:
            yield f"chaosd didn't test whether {name_worst_first(unchecked)} kept working"
    if changed := list(assessment.interferences):
        yield f"there is no result for {name_workloads(changed)}, which somebody changed meanwhile"
    if failed := [assessed for assessed in others if assessed.failed]:
        yield f"{name_worst_first(failed)} did not survive either"
    if unmeasured := [other for other in others if other.outcome is Outcome.UNMEASURED]:
        yield f"chaosd could not measure {name_worst_first(unmeasured)}"


def _was_serving_tested(assessed: WorkloadAssessment) -> bool:
    """Whether a witness or a check saw more of a workload than its readiness and endpoints."""
    # A worker runs jobs, and test requests can't check those.
    if assessed.worker and not assessed.witnessed:
        return False
    return assessed.coverage.basis not in (Basis.NOTHING, Basis.ENDPOINTS)


def _describe_other_alert(kill: Kill, workload: str) -> Iterator[str]:
    """Name the alert of another namespace, and say whether it counts."""
    if (alert := kill.other_alert) is None:
        return
    subject = "an alert" if kill.planned else "an alert of another namespace"
    if alert.name:
        subject = f'the alert "{alert.name}" of namespace {alert.namespace}'
    own_namespace = WorkloadKey.parse(workload).namespace
    if alert.began < 0:
        yield f"{subject} was pending before the kill, which may have made it fire"
    elif alert.is_before(kill.seconds):
        yield f"{subject} began before the recovery, so the kill may have caused it"
    elif not alert.has_hit(workload):
        yield f"{subject} began after the recovery, and doesn't count against this kill"
    elif own_namespace:
        yield f"an alert of its namespace, {own_namespace}, fired after the recovery"
    else:
        yield f"{subject} began after the recovery"
        yield f"alerts fired in {several(len(alert.hit), 'namespace')} that lost pods"


def _describe_caveats(kill: Kill, assessment: Assessment) -> Iterator[str]:
    """Yield what kept the kill from being a clean and complete test."""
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
