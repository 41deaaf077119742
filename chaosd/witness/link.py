"""A connection whose calls all end in time, and fail with one kind of error."""

import asyncio
from collections.abc import Coroutine, Sequence
from typing import Any

from chaosd.witness.store import Connection, Rejected, Status, Store, StoreError
from chaosd.witness.writes import Write

_MAX_SLOTS_PER_READ = 1000
"""Keeps each query short: Redis serves nobody else meanwhile."""


class Link:
    """Calls raise StoreError, and the connection is closed then."""

    def __init__(self, store: Store, timeout: float) -> None:
        self._store = store
        self._errors: tuple[type[Exception], ...] = (StoreError, OSError, UnicodeError)
        self._errors += store.errors
        self._timeout = timeout
        self._connection: Connection | None = None

    @property
    def is_open(self) -> bool:
        return self._connection is not None

    async def open(self) -> Status:
        """Connect again, and make sure that the server is a primary."""
        await self.close()
        await self._call(self._connect())
        return await self.status()

    async def _connect(self) -> None:
        self._connection = await self._store.connect()

    async def status(self) -> Status:
        return await self._call(self._opened().status())

    async def write(self, write: Write) -> None:
        await self._call(self._opened().write(write.slot, write.stamp))

    async def read(self, slots: Sequence[int]) -> dict[int, int]:
        stamps: dict[int, int] = {}
        for start in range(0, len(slots), _MAX_SLOTS_PER_READ):
            part = slots[start : start + _MAX_SLOTS_PER_READ]
            stamps |= await self._call(self._opened().read(part))
        return stamps

    async def close(self) -> None:
        connection, self._connection = self._connection, None
        if connection is not None:
            await connection.close()

    def _opened(self) -> Connection:
        if self._connection is None:
            raise Rejected("not connected")
        return self._connection

    async def _call[T](self, call: Coroutine[Any, Any, T]) -> T:
        task = asyncio.create_task(call)
        try:
            await asyncio.wait([task], timeout=self._timeout)
        finally:
            is_late = not task.done()
            if is_late:
                # In this order: a driver whose call is cancelled tells the server to cancel it too.
                await self.close()
                task.cancel()
                await asyncio.gather(task, return_exceptions=True)
        if is_late:
            await self.close()
            raise StoreError(f"no answer within {self._timeout:g} s")
        try:
            return task.result()
        except self._errors as error:
            await self.close()
            kind = Rejected if isinstance(error, Rejected) else StoreError
            raise kind(self._store.describe(error) or type(error).__name__) from None
