"""The sentences on whether the Kubernetes API stalled when etcd or an API server was hit.

During such a kill, chaosd sends test reads to each API server. A *stall* is a time in which a
server answers none. ``KubernetesApiCheck`` fails the kill for a stall of ``STALL_LIMIT`` seconds,
after which controllers give up their Leases. A server on the victim's own node is *excused*, and
the others are *judged*. This class words that for results, the report and the timeline on a kill's
page.

For example: "reads from the Kubernetes API stalled for 1.0 s". chaosd only reads, so each result
also says that writes weren't tested.
"""

from collections.abc import Iterator
from typing import override

from chaosd.evidence.api_figures import describe_stall, describe_worst_stall
from chaosd.evidence.checks.kubernetes_api import KubernetesApiCheck
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry, Mark, Row, Shape, Tone, Unmeasured, time_span
from chaosd.evidence.wording.checks.base import CheckWording
from chaosd.ledger.api_reads import NOTICEABLE_STALL, STALL_LIMIT, ServerReads
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.shown import Served
from chaosd.text import several

_READS_ONLY = "chaosd sent only reads: writes weren't tested, and can hang for longer"
"""A write that was on its way to a killed leader waits for etcd's timeout, 7 seconds by default."""


class KubernetesApiWording(CheckWording[KubernetesApiCheck]):
    """The words for test reads from each API server."""

    measures = "the Kubernetes API was"  # "not measured" follows

    @override
    def outcome(self, *, is_proof: bool) -> str:
        """Give the result in a phrase that follows the name of the cluster or component."""
        kept = "kept" if self.check.result.served is Served.YES else "did not keep"
        return f"{kept} the Kubernetes API readable"

    @override
    def cost(self, *, in_full: bool = False) -> str:
        """Describe the longest stall that counts. ``in_full`` is the report's form."""
        check = self.check
        cost = describe_worst_stall(check.reads, is_of_etcd=check.is_of_etcd)
        if in_full:  # the details have every server, and the caveat
            return cost
        longest = max(server.stall for server in check.reads.judged)
        if NOTICEABLE_STALL <= longest < STALL_LIMIT:
            cost += f" (the limit is {STALL_LIMIT:g} s)"
        if check.is_of_etcd and check.result.served is Served.YES:
            # "Kept answering" alone would deny a stall that chaosd saw at an excused server. If a
            # judged one stalled too, only a stall that would have failed the kill is news.
            worth_naming = STALL_LIMIT if longest >= NOTICEABLE_STALL else NOTICEABLE_STALL
            for server in check.reads.servers:
                if server.is_excused and server.stall >= worth_naming:
                    stall = describe_stall(str(server), server)
                    cost += (
                        f", but {stall}, which doesn't count because it shares the member's node"
                    )
                    break
        return f"{cost}. {_READS_ONLY}"

    @override
    def details(self) -> Iterator[str]:
        """Yield the report's clause for each API server that got reads."""
        for server in self.check.reads.servers:
            if server.reads:
                yield f"{describe_stall(str(server), server)} ({_describe_reads(server)})"
        if self.check.is_measured:
            yield _READS_ONLY

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        """Yield a row for each server that stalled, and a note if the check has no result."""
        for server in self.check.reads.servers:
            if server.stall >= NOTICEABLE_STALL:
                start, end = server.stalled_at, server.stalled_at + server.stall
                has_failed = server.stall >= STALL_LIMIT and not server.is_excused
                yield Row(
                    "apiStall",
                    f"Reads from {server} stalled",
                    time_span(start, end),
                    (Mark(Shape.FAILING if has_failed else Shape.WAITING, start, end),),
                    Tone.BAD if has_failed else Tone.NEUTRAL,
                    _describe_reads(server),
                )
        if not self.check.is_measured:
            why = self.why_unmeasured if self.check.reads.is_final else context.no_result
            yield Unmeasured("The Kubernetes API", why)

    @override
    def describe_recovery(self, seconds: str) -> str:
        """Say when the victim was healthy again. "It" would read as the Kubernetes API."""
        if self.check.kind is FailureKind.MOVE_LEADER:
            return f"all members were healthy after {seconds}"
        if self.check.is_of_etcd:
            return f"the member was healthy again in {seconds}"
        return f"the crashed server was Ready again in {seconds}"

    @property
    @override
    def step_to_measure(self) -> str | None:
        """What to do about a check that neither passed nor failed; None to repeat the test."""
        reads = self.check.reads
        # chaosd couldn't read from a server even before the kill.
        if any(server.error for server in reads.judged):
            return "run `chaosd check --cluster` in chaosd's pod, and fix what it reports"
        if reads.why or not reads.judged:
            return None
        # The result is missing or has a gap, which may be chaosd's own.
        return "check chaosd's restarts, CPU request and network, and repeat the test"


def _describe_reads(server: ServerReads) -> str:
    excuse = ", not counted because it is on the victim's node" if server.is_excused else ""
    return f"{server.failed:,} of {several(server.reads, 'test read')} failed{excuse}"
