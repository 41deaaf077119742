"""What a survey yields in place of the objects that it could not list, or did not judge."""

from collections.abc import Mapping, Sequence

from chaosd.k8s.meta import WorkloadKey
from chaosd.reasons import Code
from chaosd.victims.target import Candidate


class UnlistedKind(Candidate, frozen=True):
    """Stands for all objects of a custom kind. Its reasons say why they were not listed."""


class Unselected(Candidate, frozen=True, kw_only=True):
    """Stands for workloads that a policy's selectors exclude, and that were judged no further."""

    counts: Mapping[Code, int]
    """How many they are, each under one selector that excludes it."""
    among: Sequence[WorkloadKey]
    """These workloads, and others that the survey found. All its policies share this list."""
