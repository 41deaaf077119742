"""Tell an incident from a page's usual errors, by the requests before a kill. Pure.

If the page that an owner has named mostly answers 5xx, the kill is called off. Nothing else does
that. A request that can't connect may have met a NetworkPolicy, and one that hangs a slow page.
"""

from collections.abc import Sequence

from chaosd.measure.shutdown.stop_and_start import Sample

_WINDOW = 19
"""How many requests decide, which take two seconds. At 10% errors, most of them fail by chance in
one of 250,000 such windows."""


def describe_failing_page(
    tries: Sequence[Sample], *, in_mesh: bool, window: int = _WINDOW
) -> str | None:
    """Say so if more than half of a ``window`` of the latest requests got a 5xx; else None."""
    latest = tries[-window:]
    # A mesh's proxy also answers 503 if it merely can't connect.
    errors = [tried for tried in latest if _is_5xx(tried) and not (in_mesh and tried.is_from_proxy)]
    if 2 * len(errors) <= window:
        return None
    return (
        f"its page failed {len(errors)} of {len(latest)} requests, with status {errors[-1].status}"
    )


def needs_more_tries(tries: Sequence[Sample], window: int = _WINDOW) -> bool:
    """Whether the first 5xx is too recent to tell whether the page mostly fails."""
    return any(map(_is_5xx, tries)) and not any(map(_is_5xx, tries[: 1 - window]))


def _is_5xx(tried: Sample) -> bool:
    return (tried.status or 0) >= 500
