"""Reads which revision each workload has now: older kills count only if its setup is the same."""

from collections.abc import Callable

from chaosd.api_client import resources
from chaosd.calls import Forbidden
from chaosd.history.revision import FULL_WORKLOAD_TYPES, revision_of
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.workloads import Workload
from chaosd.ledger.ledger import UNKNOWN, Revision
from chaosd.risks.scan import Reader
from chaosd.victims.custom_revisions import CustomRevisions


def read_revisions(
    reader: Reader, kind: str, is_wanted: Callable[[Workload], bool]
) -> dict[str, Revision]:
    """The revisions of the wanted workloads of one kind, by key. Raises CallFailed."""
    pages = reader.pages(resources.WORKLOADS[kind], FULL_WORKLOAD_TYPES[kind])
    workloads = (workload for page in pages for workload in page if is_wanted(workload))
    return {str(workload.key): revision_of(workload) for workload in workloads}


def read_custom_revision(revisions: CustomRevisions, unread: list[str], workload: str) -> Revision:
    """The revision of a custom workload. A refusal is noted in ``unread``. Raises CallFailed."""
    try:
        return revisions.read(WorkloadKey.parse(workload))
    except Forbidden:
        problem = "ReplicaSets can't be listed, so results of custom kinds may be outdated"
        if problem not in unread:
            unread.append(problem)
        return UNKNOWN
