"""Reads the annotations that say how a simulated pod behaves (docs/sandbox.md)."""

from chaosd.sandbox.objects import Json, annotations_of

PREFIX = "sandbox.chaosd.io/"
_MAX_SECONDS = 1e9


def seconds_of(item: Json, annotation: str) -> float | None:
    """The number in an annotation, or None if missing or invalid: a typo must stop nothing."""
    try:
        return min(max(0.0, float(annotations_of(item)[annotation])), _MAX_SECONDS)
    except KeyError, ValueError:
        return None
