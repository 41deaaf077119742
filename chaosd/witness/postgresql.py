"""PostgreSQL, also behind Pgpool, or PgBouncer in transaction mode.

Each call is one statement, with no parameters, no name and no state in the session. Only integers
are put into SQL. deploy/witnesses/postgresql.sql creates the table.
"""

import json
import os
from collections.abc import Sequence
from typing import Any

import asyncpg

from chaosd.witness.credentials import Password
from chaosd.witness.postgresql_url import to_driver_url
from chaosd.witness.store import Rejected, Status, StoreError, Unusable

# A commit that waits for a standby keeps its backend after the client has left. It also keeps this
# lock, so later writes fail at once, instead of using up the server's connections.
_WRITE = """
INSERT INTO chaosd_witness AS old (slot, stamp)
SELECT {slot:d}, {stamp:d} WHERE pg_try_advisory_xact_lock({lock:d})
ON CONFLICT (slot) DO UPDATE SET stamp = greatest(old.stamp, excluded.stamp)
"""
# Without the comment at its very start, Pgpool may send a query to a standby.
_READ = """/*NO LOAD BALANCE*/
SELECT pg_is_in_recovery(), coalesce(json_object_agg(slot, stamp)::text, '{{}}')
FROM chaosd_witness WHERE slot = ANY ('{{{slots}}}'::integer[])
"""
# Backups and pg_receivewal replay nothing, and Debezium and subscribers have a logical slot.
_STATUS = """/*NO LOAD BALANCE*/
SELECT CASE WHEN NOT pg_is_in_recovery() THEN json_build_object(
  'started', pg_postmaster_start_time(),
  'position', pg_current_wal_flush_lsn() - '0/0',
  'waits', current_setting('synchronous_standby_names') <> ''
    AND current_setting('synchronous_commit') NOT IN ('off', 'local'),
  'senders', (
    SELECT coalesce(json_agg(json_build_object(
      'pid', pid,
      'position', replay_lsn - '0/0',
      'is_awaited', sync_state IN ('sync', 'quorum'),
      'is_replica', state = 'streaming' AND replay_lsn IS NOT NULL AND NOT EXISTS (
        SELECT FROM pg_replication_slots WHERE active_pid = pid AND slot_type = 'logical')
    )), '[]') FROM pg_stat_replication)
)::text END
"""
_NOT_PRIMARY = "the server is a standby"


class PostgreSQL:
    """Connects as asyncpg does: by the URL, and by variables such as PGHOST and PGSSLMODE."""

    errors = (
        asyncpg.PostgresError,
        asyncpg.InterfaceError,
        asyncpg.InternalClientError,
        asyncpg.exceptions.TargetServerAttributeNotMatched,
    )

    def __init__(self, url: str | None, password: Password, run: int) -> None:
        self._url = to_driver_url(url, os.environ)
        self._password = password
        self._run = run

    async def connect(self) -> _Connection:
        try:
            connection = await asyncpg.connect(
                self._url,
                password=self._password.read(),
                statement_cache_size=0,
                server_settings={"application_name": "chaosd-witness"},
            )
        except OSError:  # a certificate that can't be verified is a ValueError too
            raise
        except (ValueError, OverflowError, IndexError, asyncpg.UndefinedObjectError) as error:
            # The last is the server's answer to an option that nobody knows.
            raise Unusable(f"--url or a PG variable: {self._password.hide(str(error))}") from None
        return _Connection(connection, lock=self._run)

    def describe(self, error: Exception) -> str:
        return self._password.hide(str(error))


class _Connection:
    def __init__(self, connection: Any, lock: int) -> None:
        self._connection = connection
        self._lock = lock
        self._was_wait_cancelled = False
        connection.add_log_listener(self._note_warning)

    def _note_warning(self, _connection: object, message: Any) -> None:
        # Its text depends on the server's language, and its code is that of any warning.
        if message.severity_en == "WARNING" and message.server_source_filename == "syncrep.c":
            self._was_wait_cancelled = True

    async def write(self, slot: int, stamp: int) -> None:
        statement = _WRITE.format(slot=slot, stamp=stamp, lock=self._lock)
        try:
            tag = await self._connection.execute(statement)
        except asyncpg.PostgresError as error:
            # Class 08 is a broken connection, also that of a pooler to its server.
            if error.severity_en == "ERROR" and not error.sqlstate.startswith("08"):
                raise Rejected(str(error)) from error
            raise
        if self._was_wait_cancelled:
            raise StoreError("the commit's wait for a synchronous standby was cancelled")
        if tag != "INSERT 0 1":
            raise Rejected("an earlier write is still waiting to commit")

    async def read(self, slots: Sequence[int]) -> dict[int, int]:
        query = _READ.format(slots=",".join(f"{slot:d}" for slot in slots))
        is_standby, stamps = await self._connection.fetchrow(query)
        if is_standby:
            raise Rejected(_NOT_PRIMARY)
        return {int(slot): stamp for slot, stamp in json.loads(stamps).items()}

    async def status(self) -> Status:
        text = await self._connection.fetchval(_STATUS)
        if text is None:
            raise Rejected(_NOT_PRIMARY)
        answer = json.loads(text)
        senders = answer["senders"]
        awaits_only_replicas = all(row["is_replica"] for row in senders if row["is_awaited"])
        return Status(
            primary=answer["started"],
            position=answer["position"],
            replicas={str(row["pid"]): row["position"] for row in senders if row["is_replica"]},
            is_synchronous=answer["waits"] and awaits_only_replicas,
        )

    async def close(self) -> None:
        # After a goodbye, each of Pgpool's processes would keep its connection to the server, until
        # the role has none left. asyncpg has no public way to leave without one.
        if not self._connection.is_closed():
            self._connection._transport.close()
        # Its `close`, or a timeout of its own, would send a cancel request. The server would
        # then stop waiting for its standby, and show other clients a write that may yet be lost.
        self._connection.terminate()
