"""Parse times given on the command line."""

from datetime import UTC, datetime
from zoneinfo import ZoneInfo

from chaosd.cli.output import UsageError
from chaosd.schedule.period import parse_instant

TIME_HELP = "Such as 2026-12-18 10:00. Default: now."


def parse_time(option: str, text: str | None, zone: str) -> datetime:
    """Parse an option's time into UTC. Raises UsageError.

    A time without an offset is in ``zone``. None means now, in whole seconds.
    """
    if text is None:
        return datetime.now(UTC).replace(microsecond=0)
    try:
        at = parse_instant(text.strip().upper())
        at = at if at.tzinfo else at.replace(tzinfo=ZoneInfo(zone))
        if not 1970 < at.year < 2199:
            raise UsageError(f"{option} {text!r} is out of range: write a year from 1971 to 2198")
    except ValueError:
        raise UsageError(
            f"{option} {text!r} is not a time: write one like 2026-12-18 10:00"
        ) from None
    return at.astimezone(UTC)
