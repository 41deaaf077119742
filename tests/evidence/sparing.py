"""What ``spareFailed`` makes of some kills."""

from chaosd.evidence.selection.known_failures import find_open_failures
from chaosd.evidence.selection.past_kills import summarize_for_sparing, summarize_kills


def open_failures(kills):
    """The open failures, which must be the same whether or not the cache keeps every kill."""
    failures = find_open_failures(summarize_kills(kills))
    assert find_open_failures(summarize_for_sparing(kills)) == failures
    return failures
