"""What became of the sampler of a kill, which explains a missing result."""

from chaosd.text import OpenEnum


class Sampling(OpenEnum):
    """Whether a kill was sampled, or why not."""

    STARTED = "started"
    """Its sampler ran before the kill. This stays when the result is stored."""
    LOST = "lost"
    """The leader has no sampler for it any more, and no result was stored."""
    OFF_IN_POLICY = "offInPolicy"
    OFF_BY_OWNER = "offByOwner"
    NO_SUBJECT = "noSubject"
    """A drain took no pod from any workload that was sampled."""
