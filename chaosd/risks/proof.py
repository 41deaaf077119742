"""What past kills have shown of the workloads that findings are about."""

from collections.abc import Iterable, Mapping, Sequence

from msgspec import structs

from chaosd.evidence.fleet.tally import count_by_kind
from chaosd.evidence.wording.long_form import describe_failure
from chaosd.evidence.workload_assessment import WorkloadAssessment, since_last_change
from chaosd.findings import Finding
from chaosd.ledger.ledger import UNKNOWN, Revision
from chaosd.risks.rules import CERTIFICATE


def with_proof(
    findings: Iterable[Finding],
    assessments: Mapping[str, Sequence[WorkloadAssessment]],
    revisions: Mapping[str, Revision],
    zone: str,
) -> list[Finding]:
    """Add to each finding how its workload came through its kills, with dates in ``zone``.

    ``revisions`` are the current ones: what three replicas survived proves nothing about one.
    """
    proofs = {
        workload: _proof(of_workload, revisions.get(workload, UNKNOWN), zone)
        for workload, of_workload in assessments.items()
    }
    return [
        structs.replace(finding, proof=proofs[finding.about])
        if proofs.get(finding.about) and finding.rule != CERTIFICATE
        else finding
        for finding in findings
    ]


def _proof(assessments: Sequence[WorkloadAssessment], revision: Revision, zone: str) -> str | None:
    counted = since_last_change(assessments, revision)
    counts = [tally.summary for tally in count_by_kind(counted, revision.release)]
    if not counts:
        was_tested = any(assessment.outcome.is_conclusive for assessment in assessments)
        return "not tested since it changed" if was_tested else None
    failures = [
        f"it {describe_failure(assessment, zone)}" for assessment in counted if assessment.failed
    ]
    return "; ".join([*counts, *failures[:1]])
