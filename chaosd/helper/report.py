"""The report of a freeze, thaw or cut: a line of JSON, which chaosd reads in the pod's status."""

import json
from contextlib import suppress
from datetime import UTC, datetime

from chaosd.helper.world import World


def write_report(world: World, **fields: object) -> str:
    """Replace the pod's termination message, and return it. Fields that are None are left out."""
    text = json.dumps(
        {name: value for name, value in fields.items() if value is not None}, default=_rfc3339
    )
    # The kubelet provides the file. A full disk must not get in the way of a thaw.
    with suppress(OSError), world.report.open("r+") as file:
        file.write(text)
        file.truncate()
    return text


def count_processes(count: int) -> str:
    """`1 process`, `2 processes`."""
    return f"{count} process" if count == 1 else f"{count} processes"


def _rfc3339(at: datetime) -> str:
    return at.astimezone(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
