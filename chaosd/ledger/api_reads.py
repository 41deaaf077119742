"""What chaosd's test reads saw of the Kubernetes API, during a kill of its etcd or of a server."""

from typing import override

from msgspec import Struct

MAX_SERVERS = 9
"""How many API servers are read during one kill."""
STALL_LIMIT = 10.0
"""Seconds without an answer after which controllers give up their Leases. It is the default of
``--leader-elect-renew-deadline``."""
NOTICEABLE_STALL = 0.5
"""A shorter wait, in seconds, is ordinary latency."""


class ServerReads(Struct, frozen=True, rename="camel", omit_defaults=True):
    """The test reads of one API server. Times are in seconds."""

    address: str
    """``IP:PORT``, from the endpoints of the Service ``default/kubernetes``."""
    node: str | None = None
    is_excused: bool = False
    """Whether the server is the victim, or on its node. Its stall is then only reported."""
    error: str | None = None
    """Why the read before the kill failed. Such a server gets no more reads."""
    reads: int = 0
    failed: int = 0
    stall: float = 0.0
    """The longest time for which the server was seen to answer no new read."""
    stalled_at: float = 0.0
    """When that stall began, counted from the start of the kill."""
    at_most: float = 0.0
    """The longest possible stall. It includes times when chaosd couldn't send or connect."""
    is_unfinished: bool = False
    """Whether the server answered no read after that stall began."""

    @override
    def __str__(self) -> str:
        return f"the API server {f'on {self.node}' if self.node else f'at {self.address}'}"


class ApiReads(Struct, frozen=True, rename="camel", omit_defaults=True):
    """The test reads of all API servers.

    The record is first stored with the intent, so that any later leader knows that a result is due.
    """

    servers: tuple[ServerReads, ...] = ()
    is_final: bool = False
    """Whether the reads are over, and their figures stored."""
    why: str | None = None
    """Why the reads can't show a pass, unless the reason lies with one server."""
    role: str | None = None
    """The role of the etcd member that was hit. None if the victim is an API server."""
    reads_namespace: bool = False
    """Whether chaosd reads its Namespace instead of its Lease, because another etcd has Leases."""

    @property
    def judged(self) -> list[ServerReads]:
        """The servers whose stall counts."""
        return [server for server in self.servers if not server.is_excused]
