"""Say beforehand what a kill of a workload can show. Nothing is sent to the workload."""

import textwrap
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.api_client.manifest_text import format_manifest
from chaosd.calls import CallFailed
from chaosd.config.model import TargetKind
from chaosd.evidence.best_result import BestResult, judge_best_case
from chaosd.evidence.outcome import Outcome
from chaosd.history.kinds import planned_kind
from chaosd.kill.measurement_plan import (
    Consent,
    Subject,
    listed_doors,
    measured_subject,
    why_turned_off,
)
from chaosd.ledger.refusing_hosts import HostRefusals, hosts_to_leave_alone
from chaosd.ledger.shown import ServiceCheck, Shown
from chaosd.measure.best_case import BestCase, read_best_case
from chaosd.measure.kubernetes_api.foresight import imagine_best_case
from chaosd.measure.kubernetes_api.servers import plan_reads
from chaosd.measure.service.destination import describe_read_failure
from chaosd.text import as_sentence
from chaosd.victims.etcd.health import ClusterHealth
from chaosd.victims.target import Candidate, Examined, Scope, Target


class OwnSide(NamedTuple):
    """chaosd's end of the connections, and what it remembers of proxies, as in a ``Subject``."""

    origin: str
    why_blind: str | None
    with_refuted: Callable[[Subject], Subject]


def read_best_result(
    api: Api,
    target: Target,
    scope: Scope,
    workload: Candidate,
    pods: Sequence[Candidate],
    examined: Examined,
    *,
    refusals: HostRefusals,
    own_side: OwnSide,
) -> BestResult | None:
    """The best result of killing the ``examined`` one of its ``pods``. Dry runs count as live."""
    if examined.victim is None:
        return None
    name = str(workload.workload)
    policy = scope.policy
    case: BestCase | None
    if why := why_turned_off(policy, workload.annotations):
        case = BestCase(Shown(checks={name: ServiceCheck(why=why)}))
    else:
        subject = _subject_of(target, scope, workload, pods, examined.victim.name)
        subject = replace(subject, why_blind=own_side.why_blind, origin=own_side.origin)
        subject = own_side.with_refuted(replace(subject, revision=examined.revision))
        door = listed_doors(scope.configuration, lambda: hosts_to_leave_alone(refusals, scope.now))
        try:
            case = read_best_case(api, policy, subject, door)
        except CallFailed as error:
            return BestResult(None, as_sentence(describe_read_failure("find its Service", error)))
    if case is None:
        return None
    baseline = examined.witnesses.get(name)
    witness = baseline.counters if baseline else None
    keeps_data = name in examined.with_data
    kind = planned_kind(policy, examined.group)
    best = judge_best_case(kind, name, case.shown, witness, scope.now, keeps_data=keeps_data)
    barrier = case.barrier
    return replace(best, doubt=barrier.why.text) if barrier and not barrier.is_certain else best


def read_best_api_result(
    api: Api,
    etcd: Mapping[str, ClusterHealth],
    scope: Scope,
    workload: Candidate,
    examined: Examined,
) -> BestResult | None:
    """The best result of a kill of etcd or an API server; None for other victims."""
    if examined.victim is None:
        return None
    try:
        planned = plan_reads(ClusterClient(api), etcd, workload.workload, examined.victim)
    except CallFailed as error:
        return BestResult(None, as_sentence(describe_read_failure("find the API servers", error)))
    if planned:
        kind, name = planned_kind(scope.policy, None), str(workload.workload)
        shown = imagine_best_case(planned)
        return judge_best_case(kind, name, shown, None, scope.now, keeps_data=False)
    # The owner of a member's pod may have a witness, which can show more.
    if scope.policy.target is TargetKind.ETCD and not examined.claims:
        return BestResult(Outcome.RECOVERED, "chaosd doesn't see the API servers use this etcd.")
    return None


def read_network_fix(
    api: Api,
    target: Target,
    scope: Scope,
    workload: Candidate,
    pods: Sequence[Candidate],
    origin: str,
) -> str | None:
    """The NetworkPolicy that would admit chaosd, as YAML; None if it needs none, or can't tell.

    The workload needn't be eligible: after a failed check or a kill, it isn't.
    """
    drawn = pods[0].seen if pods else None
    pod = next((pod for pod in drawn.pods if pod.ready), None) if drawn else None
    if pod is None or why_turned_off(scope.policy, workload.annotations):
        return None
    subject = replace(_subject_of(target, scope, workload, pods, pod.name), origin=origin)
    try:
        case = read_best_case(api, scope.policy, subject)
    except CallFailed:
        return None
    if not (case and (barrier := case.barrier) and barrier.fix):
        return None
    comment = (
        f"{barrier.why}. This one admits chaosd. Delete it if {barrier.policy} stops selecting"
        " these pods: on its own, it would block all other callers."
    )
    lines = textwrap.wrap(comment, break_on_hyphens=False, break_long_words=False)
    return "".join(f"# {line}\n" for line in lines) + format_manifest(barrier.fix)


def _subject_of(
    target: Target, scope: Scope, workload: Candidate, pods: Sequence[Candidate], pod: str
) -> Subject:
    consent = Consent(pods[0].seen.pods)  # they were just read
    subject = measured_subject(target, scope, workload, pods, pod)
    return replace(subject, read_consent=lambda: consent)
