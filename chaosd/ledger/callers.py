"""Who sent to a frozen pod, as the ledger and the history store it. It has no addresses."""

from msgspec import Struct

from chaosd.text import OpenEnum

MAX_CALLERS = 5
"""How many callers the record of one freeze has."""


class Conduct(OpenEnum):
    """What a caller did with its connections to a frozen pod, worst first."""

    KEPT_SENDING = "keptSending"
    """It still sent after the freeze's limit."""
    WAITED = "waited"
    """At the limit its connection was open, with a request unread. It may be stuck."""
    UNCLEAR = "unclear"
    """It closed its connection, but may have stopped. Or the reads ended before the limit."""
    LET_GO = "letGo"
    """It sent, and closed its connection in time."""


class Protocol(OpenEnum):
    """What the manifests say that a frozen pod's port speaks."""

    GRPC = "grpc"
    HTTP2 = "http2"
    HTTP = "http"
    """Any version, with or without TLS, or a WebSocket."""


class Caller(Struct, frozen=True, rename="camel", omit_defaults=True):
    """One workload that sent to a frozen pod. Times are seconds since the pod froze."""

    conduct: Conduct
    """That of its worst connection."""
    workload: str | None = None
    """``namespace/Kind/name``; None for an unknown caller."""
    owner: str | None = None
    """Its owner by label, or else its namespace."""
    release: str = ""
    """Its release at the time; empty if that is unknown."""
    has_opted_in: bool = False
    is_judged: bool = False
    """Whether it is another workload, whose calls to an HTTP or gRPC port share a connection.

    Other callers can only prevent a pass.
    """
    port: int = 0
    """The frozen pod's port."""
    first: float = 0.0
    """When it was first seen to have sent."""
    last: float = 0.0
    """When it was last seen to send."""
    closed: float | None = None
    """When its connections were seen closed; None if one stayed open."""
    queued_until: float | None = None
    """Until when a new connection from it waited to be accepted."""
    protocol: Protocol | None = None
    """None for any other port."""
    is_multiplexed: bool = False
    """Whether it sent again on a connection that had no answer yet, as HTTP/1.1 never does."""
    is_fix_presumed: bool = False
    """Whether letting go counts as a fix until a redial. Set on reading, never stored."""
    template_hash: str = ""
    """The ``Revision.template_hash`` that goes with ``release``."""

    @property
    def has_channel(self) -> bool:
        """Whether the port speaks only HTTP/2, so that one connection carries all calls."""
        return self.protocol not in (None, Protocol.HTTP)

    @property
    def is_grpc(self) -> bool:
        """Whether the port is known to speak gRPC."""
        return self.protocol is Protocol.GRPC

    def has_redialed(self, limit: float) -> bool:
        """Whether the caller closed its connection, but had a new one waiting beyond the limit."""
        return self.closed is not None and (self.queued_until or 0) > limit

    def shows_harm(self, limit: float) -> bool:
        """Whether the caller may still have been hurt beyond the limit.

        The one excuse is a lone request on a connection, such as a scrape or a probe. It may wait
        for long, but holds up no other request.
        """
        if self.conduct is Conduct.KEPT_SENDING:
            return True
        if self.conduct is Conduct.WAITED:
            return self.is_multiplexed or self.has_channel
        # gRPC probes connect again and again, from an address that belongs to no workload.
        is_shared = self.is_multiplexed or (self.has_channel and self.workload is not None)
        return is_shared and self.has_redialed(limit)

    @property
    def is_stuck(self) -> bool:
        """Whether the caller is judged, and stayed on the frozen pod beyond the limit."""
        has_waited = self.conduct is Conduct.WAITED and self.has_channel
        return self.is_judged and (self.conduct is Conduct.KEPT_SENDING or has_waited)

    @property
    def is_at_fault(self) -> bool:
        """Whether it can fail the frozen pod's workload."""
        return self.is_judged and self.conduct is Conduct.KEPT_SENDING and self.has_opted_in

    @property
    def has_let_go(self) -> bool:
        """Whether the caller is judged, sent, and closed in time. It may have redialed."""
        return self.is_judged and self.conduct is Conduct.LET_GO


class RealCallers(Struct, frozen=True, rename="camel", omit_defaults=True):
    """What the sockets of a frozen pod showed."""

    seen: tuple[Caller, ...] = ()
    """At most :data:`MAX_CALLERS`, those that decide first. Each workload appears once."""
    more: int = 0
    """How many more there were."""
    is_judged: bool | None = None
    """Whether the pod serves a gRPC port that no proxy fronts; None if that is unknown."""
    limit: float = 0.0
    """By when callers had to let go; 0 if the pod could not be read."""
    were_freed: bool = False
    """Whether the container ended by the limit, which frees all callers. None is then judged."""
    why: str | None = None
    """In a few words, why a stuck caller may be missing."""
    has_channels: bool = False
    """Whether the Service check's port speaks only HTTP/2, and no mesh balances the calls."""
    is_behind_proxy: bool = False
    """Whether those channels end at the pod's own proxy, whose sockets show nothing of a freeze."""
