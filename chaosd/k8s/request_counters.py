"""Describes the metric in which a gateway or a mesh counts the requests to a Service."""

from __future__ import annotations

from msgspec import Struct

GRPC_ERRORS = "2|4|12|13|14|15"
"""Unknown, DeadlineExceeded, Unimplemented, Internal, Unavailable and DataLoss: gRPC's 5xx."""


class Source(Struct, frozen=True):
    """Something that counts requests in ``metric``.

    A request went to the Service if it meets one of ``selectors``, and failed if it also meets any
    of ``errors``. Some leave out the requests for which there was no ready pod. ``unrouted`` is the
    counter in which those are, together with the ones for all other Services. If ``metric``
    leaves out the requests that their callers gave up on, ``started`` counts all that began.
    """

    name: str
    metric: str
    selectors: tuple[str, ...]
    errors: tuple[str, ...]
    who: str = "users"
    unrouted: str | None = None
    started: str | None = None
