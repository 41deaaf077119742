"""Puts into words for how long the Kubernetes API stalled when etcd or an API server was killed.

During such a kill, chaosd sends test reads to each API server. A *stall* is the longest time in
which a server answered none. The kill's result and the weakness ``apiStalls`` both quote these
clauses, so they agree. Whether the kill passed is decided elsewhere.

A clause claims only what was seen. If chaosd missed some reads, for example, a stall lasted "at
least 4.0 s".
"""

from chaosd.evidence.service_figures import in_seconds
from chaosd.ledger.api_reads import NOTICEABLE_STALL, STALL_LIMIT, ApiReads, ServerReads

_MAX_UNSEEN_SECONDS = 2.0
"""By how many seconds a stall may have been longer than it was seen to be, without a mention."""


def describe_worst_stall(reads: ApiReads, *, is_of_etcd: bool) -> str:
    """Describe the longest stall among the judged API servers. There must be one such server.

    A server is judged unless it is the victim or on the victim's node. ``is_of_etcd`` says whether
    the victim was a member of etcd, and not an API server.
    """
    judged = reads.judged
    worst = max(judged, key=lambda server: server.stall)
    subject = "the Kubernetes API" if is_of_etcd else "the rest of the Kubernetes API"
    over_limit = [server for server in judged if server.stall >= STALL_LIMIT]
    if over_limit:
        # One stalled server among several isn't the whole API, so name that server.
        if len(over_limit) == 1 and len(judged) > 1:
            subject = str(over_limit[0])
        limit = f"after {STALL_LIMIT:g} s, controllers can lose their leader election"
        # In this cluster another etcd has the Leases, so that warning would be wrong.
        if reads.reads_namespace:
            limit = f"the limit is {STALL_LIMIT:g} s"
        return f"{describe_stall(subject, worst)} ({limit})"
    # ``at_most`` adds the time in which chaosd couldn't send. If that is much, give the bound.
    at_most = max(server.at_most for server in judged)
    if at_most - worst.stall > _MAX_UNSEEN_SECONDS:
        return f"reads from {subject} stalled for {at_most:.1f} s at most (chaosd missed some)"
    return describe_stall(subject, worst)


def describe_stall(subject: str, server: ServerReads) -> str:
    """Say for how long one API server stalled. ``subject`` is its name in the clause."""
    has_gaps = server.at_most - server.stall > _MAX_UNSEEN_SECONDS
    # So short a wait is ordinary latency.
    if server.stall < NOTICEABLE_STALL:
        if has_gaps:
            return f"reads from {subject} were not seen to stall"
        return f"{subject} kept answering reads"
    # After missed reads, or if the server never answered again, the figure is a lower bound.
    at_least = "at least " if has_gaps or server.is_unfinished else ""
    return f"reads from {subject} stalled for {at_least}{in_seconds(server.stall)}"
