"""Errors of calls to the outside world.

Each class tells the caller whether the request may have taken effect. After NotSent it has not.
After Unanswered or ServerFault it may have, or still may, so a kill must be fenced.
"""

from typing import Self


class CallFailed(Exception):
    """A call that failed, or whose outcome is unknown."""

    def __copy__(self) -> Self:
        """Copy the error without its traceback, which keeps every caller's locals alive."""
        clone = type(self).__new__(type(self), *self.args)
        clone.__dict__.update(self.__dict__)
        return clone


class NotSent(CallFailed):
    """The request never left this process, so it had no effect."""


class SignInFailed(NotSent):
    """No cluster is configured, or the credentials are unusable. The message has no secret.

    ``named`` is true if the user chose the kubeconfig or context, so the cause may be a typo.
    """

    def __init__(self, message: str, *, named: bool = False) -> None:
        super().__init__(message)
        self.named = named


class Unanswered(CallFailed):
    """The request may have been sent, and no response came. It may have taken effect."""


class AnswerTooLarge(Unanswered):
    """The response was larger than the caller allows, and was not read to its end."""


class Answered(CallFailed):
    """The server responded with an error status.

    ``reason`` and ``causes`` come from the Kubernetes Status, and ``fields`` are the field paths
    that its causes name. ``retry_after`` is in seconds.
    """

    def __init__(
        self,
        status: int,
        reason: str = "",
        message: str = "",
        causes: tuple[str, ...] = (),
        retry_after: float | None = None,
        *,
        fields: tuple[str, ...] = (),
    ) -> None:
        super().__init__(f"{status} {reason}: {message}" if reason else f"{status}: {message}")
        self.status = status
        self.reason = reason
        self.message = message
        self.causes = causes
        self.fields = fields
        self.retry_after = retry_after


class NotFound(Answered):
    """404: there is no such object."""


class Conflict(Answered):
    """409: a precondition does not hold, or the object exists already."""


class Forbidden(Answered):
    """401 or 403: not signed in, or not allowed."""


class Invalid(Answered):
    """400, 413, 415 or 422: the request itself is wrong or too large."""


class Expired(Answered):
    """410: a continue token or resourceVersion is too old."""


class TooManyRequests(Answered):
    """429: refused for now, by a disruption budget (see ``causes``) or by throttling."""


class ServerFault(Answered):
    """500 and above: as with no response at all, the request may have taken effect."""
