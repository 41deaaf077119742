"""How often a witness acts, and how long it waits."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Timing:
    """All times are in seconds. Only tests and benchmarks change them."""

    write_every: float = 0.2
    slots: int = 18_000
    """With five writes a second, each write is kept for at least an hour."""
    retry_after: float = 0.5
    max_retry_after: float = 5.0
    timeout: float = 2.0
    """For one connect, write or query."""
    renew_after: float = 10.0
    """A server that shuts down gently refuses new clients, and waits for the old ones to leave."""
    status_every: float = 1.0
    read_back_every: float = 5.0
    confirm_after: float = 15.0
    """How long a write must stay missing. A thawed primary takes about 10 s to step down."""
    max_lag: float = 2.0
    """A replica may be this far behind. Those of Redis report only once a second."""
    caught_up_for: float = 60.0
    distrust_for: float = 60.0
    """How long read-backs don't count after another witness has overwritten a write."""
    heartbeat: float = 0.25
    max_pause: float = 5.0
    """A witness that didn't run for longer has missed too much, and counts as restarted."""
