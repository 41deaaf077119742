"""Parse times given on the command line."""

from datetime import UTC, datetime

from chaosd.cli.output import UsageError
from chaosd.schedule.typed_time import read_time

TIME_HELP = "Such as 2026-12-18 10:00. Default: now."


def parse_time(option: str, text: str | None, zone: str) -> datetime:
    """Parse an option's time into UTC. Raises UsageError.

    A time without an offset is in ``zone``. None means now, in whole seconds.
    """
    now = datetime.now(UTC).replace(microsecond=0)
    try:
        return now if text is None else read_time(text, now, zone).first
    except ValueError as error:
        raise UsageError(f"{option} {text!r} {error}") from None
