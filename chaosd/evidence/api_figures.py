"""The clause for a stall of the Kubernetes API, which a result and its weakness share.

It claims only what was seen. If chaosd missed some reads, for example, a stall lasted "at least
4.0 s".
"""

from chaosd.evidence.figures import in_seconds
from chaosd.ledger.api_reads import NOTICEABLE_STALL, STALL_LIMIT, ApiReads, ServerReads

_MAX_UNSEEN = 2.0
"""By how many seconds a stall may have been longer than it was seen to be, without a mention."""


def describe_worst_stall(reads: ApiReads, *, is_of_etcd: bool) -> str:
    """Describe the longest stall among the servers that are judged. There must be one."""
    judged = reads.judged
    worst = max(judged, key=lambda server: server.stall)
    subject = "the Kubernetes API" if is_of_etcd else "the rest of the Kubernetes API"
    if stalled := [server for server in judged if server.stall >= STALL_LIMIT]:
        subject = str(stalled[0]) if len(stalled) == 1 < len(judged) else subject
        limit = f"after {STALL_LIMIT:g} s, controllers can lose their leader election"
        if reads.reads_namespace:  # their Leases are in another etcd
            limit = f"the limit is {STALL_LIMIT:g} s"
        return f"{describe_stall(subject, worst)} ({limit})"
    at_most = max(server.at_most for server in judged)
    if at_most - worst.stall > _MAX_UNSEEN:
        return f"reads from {subject} stalled for {at_most:.1f} s at most (chaosd missed some)"
    return describe_stall(subject, worst)


def describe_stall(subject: str, server: ServerReads) -> str:
    """Say for how long one server stalled, and call it ``subject``."""
    has_gaps = server.at_most - server.stall > _MAX_UNSEEN
    if server.stall < NOTICEABLE_STALL:
        if has_gaps:
            return f"reads from {subject} were not seen to stall"
        return f"{subject} kept answering reads"
    at_least = "at least " if has_gaps or server.is_unfinished else ""
    return f"reads from {subject} stalled for {at_least}{in_seconds(server.stall)}"
