"""Redis and Valkey, directly or through Sentinel.

The slots are the members of one sorted set, because ``ZADD GT`` (Redis 6.2) can't lower a stamp.
The driver's plain connections are used: its clients would retry, and so hide failures.
"""

import asyncio
import re
from collections.abc import Sequence
from typing import Any

from redis import exceptions
from redis.asyncio import connection as driver

from chaosd.witness.credentials import Password, check_url
from chaosd.witness.store import Rejected, Status, Unusable
from chaosd.witness.writes import MAX_STAMP

KEY = "chaosd:witness"
_ASK_FOR_MASTER = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME")
_HOST_AND_PORT = re.compile(r"([\w.-]+|\[[0-9a-fA-F:.]+\]):\d+")
_REPLICA_LINE = re.compile(r"ip=(?P<name>.+,port=\d+),state=online,offset=(?P<offset>\d+)")


class Server:
    """A URL as redis-py reads it, and a password. Raises Unusable for a wrong URL."""

    def __init__(self, url: str, password: Password, flag: str) -> None:
        url = url.strip()
        check_url(url, flag, ("redis", "rediss", "valkey", "valkeys"))
        url = re.sub(r"^valkey", "redis", url)
        self._has_tls = url.startswith("rediss:")
        self.password = password
        # Unlike the driver's host, this keeps its case, as the name of a master must.
        self.name = re.split(r"[/?]", url.partition("://")[2])[0].rpartition("@")[2]
        if not self.name:
            raise Unusable(f"{flag}: has no host")
        try:
            self._settings: dict[str, Any] = dict(driver.parse_url(url))
            self._build()
        except (TypeError, ValueError, exceptions.RedisError) as error:
            raise Unusable(f"{flag}: {error}") from None

    def sentinel_at(self, address: str, password: Password) -> Server:
        """Return a Sentinel of this master, from a URL or ``HOST:PORT``. Raises Unusable."""
        if _HOST_AND_PORT.fullmatch(address := address.strip()):
            if self._has_tls:  # a guess could send the Sentinel's password in the clear
                raise Unusable("--sentinel: --url has TLS, so write rediss:// or redis:// here")
            address = f"redis://{address}"
        return Server(address, password, "--sentinel")

    def _build(self, **address: Any) -> Any:
        settings = {**self._settings, **address, "password": self.password.read()}
        settings |= {"protocol": 2, "decode_responses": True, "encoding_errors": "replace"}
        # Without the driver's name, which takes a command that the ACL needn't allow.
        settings |= {"driver_info": None, "socket_timeout": None, "socket_connect_timeout": None}
        return settings.pop("connection_class", driver.Connection)(**settings)

    async def connect(self, **address: Any) -> _Connection:
        connection = self._build(**address)
        await connection.connect()
        return _Connection(connection)


class Redis:
    """With ``sentinels``, the host in the server's URL is the name of the master."""

    errors = (exceptions.RedisError,)

    def __init__(self, server: Server, sentinels: Sequence[Server] = ()) -> None:
        self._server = server
        self._sentinels = sentinels

    async def connect(self) -> _Connection:
        if not self._sentinels:
            return await self._server.connect()
        host, port = await self._find_master()
        return await self._server.connect(host=host, port=port)

    async def _find_master(self) -> tuple[str, int]:
        """Take the first answer, so that a Sentinel that hangs doesn't look like an outage."""
        asks = [asyncio.create_task(self._ask(sentinel)) for sentinel in self._sentinels]
        try:
            pending = set(asks)
            while pending:
                done, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
                for ask in done:
                    if ask.exception() is None:
                        return ask.result()
            return asks[0].result()  # all have failed, so this raises
        finally:
            for ask in asks:
                ask.cancel()
            await asyncio.gather(*asks, return_exceptions=True)

    async def _ask(self, sentinel: Server) -> tuple[str, int]:
        try:
            connection = await sentinel.connect()
            try:
                address = await connection.call(*_ASK_FOR_MASTER, self._server.name)
            finally:
                await connection.close()
        except (Rejected, exceptions.RedisError) as error:  # or it would read like the master's
            raise Rejected(f"Sentinel {sentinel.name}: {error}") from error
        if not address:
            raise Rejected(f"Sentinel knows no master called {self._server.name}")
        return address[0], int(address[1])

    def describe(self, error: Exception) -> str:
        text = str(error)
        for server in (self._server, *self._sentinels):
            text = server.password.hide(text)
        return text


class _Connection:
    def __init__(self, connection: Any) -> None:
        self._connection = connection

    async def call(self, *command: str | int) -> Any:
        await self._connection.send_command(*command)
        try:
            return await self._connection.read_response()
        except (exceptions.ResponseError, exceptions.BusyLoadingError) as error:
            raise Rejected(str(error)) from error

    async def write(self, slot: int, stamp: int) -> None:
        await self.call("ZADD", KEY, "GT", stamp, slot)

    async def read(self, slots: Sequence[int]) -> dict[int, int]:
        scores = await self.call("ZMSCORE", KEY, *slots)
        await self.status()  # it may have become a replica meanwhile
        return {
            slot: int(max(0, min(float(score), MAX_STAMP)))
            for slot, score in zip(slots, scores, strict=True)
            if score is not None
        }

    async def status(self) -> Status:
        lines = (await self.call("INFO")).splitlines()
        return parse_info(dict(line.split(":", 1) for line in lines if ":" in line))

    async def close(self) -> None:
        await self._connection.disconnect(nowait=True)


def parse_info(info: dict[str, str]) -> Status:
    """Read the fields of INFO. Raises Rejected or Unusable unless they are a master's."""
    if info.get("cluster_enabled") == "1":
        raise Unusable("cluster mode isn't supported: one key would check only one shard")
    if "sentinel_masters" in info:
        raise Unusable("--url names a Sentinel: give it as --sentinel, and the master's name here")
    if info.get("role") != "master":
        raise Rejected("the server is a replica")
    if info.get("loading") == "1":
        raise Rejected("the server is loading its data")
    replicas = (_REPLICA_LINE.match(value) for key, value in info.items() if key[:5] == "slave")
    # The volatile policies evict only keys that have a TTL.
    evicts_any_key = info.get("maxmemory_policy", "").startswith("allkeys")
    return Status(
        primary=info.get("master_replid", ""),
        position=int(info.get("master_repl_offset", 0)),
        replicas={match["name"]: int(match["offset"]) for match in replicas if match},
        may_evict=evicts_any_key and info.get("maxmemory") != "0",
    )
