"""What an intent and the history record about a partial drain."""

from collections.abc import Sequence
from typing import Annotated

from msgspec import Meta, Struct

MAX_CHOSEN = 20
"""Pods that one partial drain moves. A drain measures no more workloads than that."""
MAX_NAMED = 3
_Count = Annotated[int, Meta(ge=0, le=1_000_000_000)]


class SomeWorkloads(Struct, frozen=True, omit_defaults=True):
    """A number of workloads, with the keys of the first few."""

    count: _Count = 0
    names: tuple[str, ...] = ()

    @classmethod
    def of(cls, workloads: Sequence[str]) -> SomeWorkloads:
        """Count these workloads, and keep the first few keys."""
        return cls(len(workloads), tuple(sorted(workloads)[:MAX_NAMED]))


class PartialDrain(Struct, frozen=True, rename="camel", omit_defaults=True):
    """How a partial drain compares with a full one, as seen before the taint."""

    pods: _Count = 0
    """How many pods a full drain would evict; 0 if that wasn't recorded."""
    blocking: SomeWorkloads = SomeWorkloads()
    """The workloads whose disruption budget would block a full drain."""
    taken_down: SomeWorkloads = SomeWorkloads()
    """The workloads that a full drain would leave without a Ready pod."""
