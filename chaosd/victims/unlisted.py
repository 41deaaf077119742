"""What a survey yields in place of the objects that it could not list."""

from chaosd.victims.target import Candidate


class UnlistedKind(Candidate, frozen=True):
    """Stands for all objects of a custom kind. Its reasons say why they were not listed."""
