"""Logs that are read while their pods write them, start or go away."""

import json
from collections.abc import Sequence

from tests.e2e.manifests import Json


def complete_lines(log: str) -> list[str]:
    return log.split("\n")[:-1]


def parse_events(logs: Sequence[str | None]) -> list[Json] | None:
    """The events of all logs. None if one is missing or cut off: the rest may hold a duplicate."""
    lines = []
    for log in logs:
        if log is None or (log and not log.endswith("\n")):
            return None
        lines += complete_lines(log)
    return [json.loads(line) for line in lines if line.startswith("{")]
