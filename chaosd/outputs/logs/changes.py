"""The parts of log lines that are written when something changes."""

from collections.abc import Hashable, Mapping
from typing import Any, NamedTuple

from chaosd.reasons import Reasons


class LoggedState(NamedTuple):
    """The state of one thing, and the line to log when that state changes.

    A ``state`` of False is the normal one, which is not logged at the start.
    """

    key: Hashable
    state: object
    level: str
    event: str
    fields: Mapping[str, Any]


def reason_fields(reasons: Reasons) -> list[dict[str, str]]:
    """Convert reasons to their form in a log line."""
    return [{"code": str(reason.code), "detail": reason.detail} for reason in reasons]
