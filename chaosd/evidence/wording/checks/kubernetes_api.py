"""Tells a platform team whether the Kubernetes API stalled when etcd or an API server was hit.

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

    measures = "the Kubernetes API was"

    @override
    def outcome(self, *, is_proof: bool) -> str:
        kept = "kept" if self.check.result.served is Served.YES else "did not keep"
        return f"{kept} the Kubernetes API readable"

    @override
    def cost(self, *, in_full: bool = False) -> str:
        stall = describe_worst_stall(self.check.reads, is_of_etcd=self.check.is_of_etcd)
        if in_full:  # the details have every server, and the caveat
            return stall
        longest = max(server.stall for server in self.check.reads.judged)
        if NOTICEABLE_STALL <= longest < STALL_LIMIT:
            stall += f" (the limit is {STALL_LIMIT:g} s)"
        return f"{stall}{self._describe_excused()}. {_READS_ONLY}"

    def _describe_excused(self) -> str:
        """Name a stall that doesn't count: "kept answering" alone would deny what chaosd saw."""
        check = self.check
        if not (check.is_of_etcd and check.result.served is Served.YES):
            return ""
        has_stalled = any(server.stall >= NOTICEABLE_STALL for server in check.reads.judged)
        worth_naming = STALL_LIMIT if has_stalled else NOTICEABLE_STALL
        for server in check.reads.servers:
            if server.is_excused and server.stall >= worth_naming:
                stall = describe_stall(str(server), server)
                return f", but {stall}, which doesn't count because it shares the member's node"
        return ""

    @override
    def details(self) -> Iterator[str]:
        for server in self.check.reads.servers:
            if server.reads:
                yield f"{describe_stall(str(server), server)} ({_describe_reads(server)})"
        if self.check.is_measured:
            yield _READS_ONLY

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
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
        if self.check.kind is FailureKind.MOVE_LEADER:
            return f"all members were healthy after {seconds}"
        if self.check.is_of_etcd:
            return f"the member was healthy again in {seconds}"
        return f"the crashed server was Ready again in {seconds}"

    @property
    @override
    def step_to_measure(self) -> str | None:
        reads = self.check.reads
        if any(server.error for server in reads.judged):
            return "run `chaosd check --cluster` in chaosd's pod, and fix what it reports"
        if reads.why or not reads.judged:
            return None
        return "check chaosd's restarts, CPU request and network, and repeat the test"


def _describe_reads(server: ServerReads) -> str:
    excuse = ", not counted because it is on the victim's node" if server.is_excused else ""
    return f"{server.failed:,} of {several(server.reads, 'test read')} failed{excuse}"
