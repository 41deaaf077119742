"""What a witness needs from a database."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol


class StoreError(Exception):
    """A call failed. If it was a write, the store may have kept it."""


class Rejected(StoreError):
    """The store answered, and didn't do what was asked."""


class Unusable(Exception):
    """The witness can't work with these settings or this store, and trying again won't help."""


@dataclass(frozen=True, slots=True)
class Status:
    """What a primary says about itself."""

    primary: str
    """Changes when it restarts, or when another server takes over."""
    position: int
    """How far its log goes, in bytes."""
    replicas: Mapping[str, int]
    """The position of each replica that could take over."""
    is_synchronous: bool = False
    may_evict: bool = False


class Connection(Protocol):
    """One connection. Its calls have no timeouts, and raise one of `Store.errors`."""

    async def write(self, slot: int, stamp: int) -> None:
        """Raise a slot's stamp to at least ``stamp``."""

    async def read(self, slots: Sequence[int]) -> dict[int, int]:
        """Return the stamps of the slots that have one. Only a primary may answer."""

    async def status(self) -> Status:
        """Raises Rejected unless the server is a primary."""

    async def close(self) -> None:
        """Close at once, also during a call, and without asking the server to cancel it."""


class Store(Protocol):
    @property
    def errors(self) -> tuple[type[Exception], ...]:
        """What its driver raises."""

    async def connect(self) -> Connection:
        """Find the primary again, and open a new connection to it."""

    def describe(self, error: Exception) -> str:
        """Return an error's text, without any password."""
