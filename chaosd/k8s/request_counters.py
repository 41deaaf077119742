"""Describes the metric in which a gateway or a mesh counts the requests to a Service."""

from msgspec import Struct

GRPC_ERRORS = "2|4|12|13|14|15"
"""Unknown, DeadlineExceeded, Unimplemented, Internal, Unavailable and DataLoss: gRPC's 5xx."""


class Source(Struct, frozen=True):
    """Something that counts requests in ``metric``.

    A request went to the Service if it meets one of ``selectors``, and failed if it also meets any
    of ``errors``. If ``metric`` leaves out the requests that their callers gave up on, ``started``
    counts all that began.
    """

    name: str
    metric: str
    selectors: tuple[str, ...]
    errors: tuple[str, ...]
    who: str = "users"
    started: str | None = None
    other_errors: tuple[tuple[str, str], ...] = ()
    """The metrics and matchers of errors that ``metric`` can't tell from successes."""
    lacks_unrouted: bool = False
    """Whether it leaves out the requests for which there was no Ready pod."""
    is_fallback: bool = False
    """Whether it also counts attempts that were retried. An earlier source of its name wins."""

    @property
    def error_series(self) -> tuple[tuple[str, str], ...]:
        """The metric and the matcher of each kind of error."""
        return (*((self.metric, matcher) for matcher in self.errors), *self.other_errors)
