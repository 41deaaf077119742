"""The witness against real PostgreSQL servers, with only the grants of postgresql.sql."""

import asyncio
import signal
import subprocess
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from chaosd.witness.credentials import Password
from chaosd.witness.link import Link
from chaosd.witness.postgresql import PostgreSQL
from chaosd.witness.store import Rejected, Status, StoreError, Unusable
from chaosd.witness.writes import Write
from tests.support.waiting import until
from tests.witness.running import QUICK, witnessing
from tests.witness.servers import PASSWORD, Postgres, Process, Servers, find_server, running_servers

pytestmark = pytest.mark.realtime

WAITING = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
SESSIONS = "SELECT count(*) FROM pg_stat_activity WHERE usename = 'chaosd_witness'"
BLOCKED = "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'"


@pytest.fixture(scope="module")
def template() -> Iterator[Postgres]:
    with running_servers() as servers:
        yield servers.primary()


@pytest.fixture
def primary(servers: Servers, template: Postgres) -> Postgres:
    return servers.copy(template, standby=False)


def store(*hosts: Process, query: str = "", password: Password | None = None) -> PostgreSQL:
    addresses = ",".join(f"127.0.0.1:{host.port}" for host in hosts)
    url = f"postgresql://chaosd_witness@{addresses}/chaosd_witness?{query}"
    return PostgreSQL(url, password or Password(default=PASSWORD), run=7)


def ask_status(database: PostgreSQL) -> Status:
    async def ask() -> Status:
        link = Link(database, timeout=30)
        status = await link.open()
        await link.close()
        return status

    return asyncio.run(ask())


def test_promoting_a_lagging_standby_loses_writes(servers: Servers, primary: Postgres) -> None:
    standby = servers.copy(primary, standby=True)
    with witnessing(store(primary, standby), replicas=1) as witness:
        assert witness.wait(lambda numbers: numbers.safe).synchronous is False
        standby.set("primary_conninfo", "")
        witness.wait(lambda numbers: not numbers.safe)
        witness.write(10)
        primary.kill()
        acknowledged = witness.fail().operations["ok"]
        assert witness.numbers.lost == 0, "a standby's answer is no check"
        kept = int(standby.sql("SELECT count(*) FROM chaosd_witness"))
        standby.sql("SELECT pg_promote()")
        assert witness.check().lost == acknowledged - kept >= 10
        assert witness.check().lost == acknowledged - kept
    assert len(witness.logged("witness.write_lost")) == acknowledged - kept


def test_a_synchronous_failover_loses_nothing(servers: Servers, primary: Postgres) -> None:
    standby = servers.copy(primary, standby=True)
    primary.set("synchronous_standby_names", "*")
    with witnessing(store(primary, standby), replicas=1) as witness:
        witness.wait(lambda numbers: numbers.safe and numbers.synchronous)
        primary.kill()
        standby.sql("SELECT pg_promote()")
        witness.write()
        numbers = witness.check()
    assert (numbers.lost, numbers.safe, numbers.synchronous) == (0, False, False)


def test_pgpool_neither_uses_up_its_connections_nor_sends_it_to_a_standby(
    servers: Servers, primary: Postgres
) -> None:
    async def reconnect(link: Link) -> None:
        for stamp in range(1, 13):  # more often than the role's CONNECTION LIMIT
            await link.open()
            await link.write(Write(1, stamp))
            assert await link.read([1]) == {1: stamp}
        await link.close()

    asyncio.run(reconnect(Link(store(servers.pgpool(primary)), timeout=30)))


def test_an_option_that_nobody_knows_ends_it(template: Postgres) -> None:
    with pytest.raises(Unusable, match="colour"):
        ask_status(store(template, query="colour=red"))


@pytest.mark.parametrize("pooler", [None, "pgbouncer", "pgpool"])
def test_a_commit_that_hangs_is_unknown_and_never_cancelled(
    servers: Servers, primary: Postgres, pooler: str | None
) -> None:
    with witnessing(store(getattr(servers, pooler)(primary) if pooler else primary)) as witness:
        before = witness.check()
        primary.set("synchronous_standby_names", "absent")
        until(lambda: primary.sql(WAITING) == "1")
        stuck = witness.wait(lambda numbers: numbers.operations["failed"] >= 3)
        assert stuck.operations["unknown"] > before.operations["unknown"]
        assert witness.wait(lambda numbers: numbers.outage_seconds > stuck.outage_seconds)
        assert primary.sql(WAITING) == "1", "it was cancelled"
        assert primary.sql(BLOCKED) == "0", "others have piled up behind it"
        primary.set("synchronous_standby_names", "")
        witness.write()
        assert witness.check().lost == 0
    assert "canceling" not in (primary.folder / "log").read_text()


def test_a_commit_that_somebody_else_cancels_is_not_acknowledged(primary: Postgres) -> None:
    primary.set("synchronous_standby_names", "absent")
    with witnessing(store(primary), timing=replace(QUICK, timeout=60)) as witness:
        until(lambda: primary.sql(WAITING) == "1")
        before = witness.numbers.operations["ok"]
        primary.sql(WAITING.replace("count(*)", "pg_cancel_backend(pid)"))
        numbers = witness.wait(lambda numbers: numbers.operations["unknown"])
    assert numbers.operations["ok"] == before


def test_a_smart_shutdown_is_an_outage_and_is_not_held_up(primary: Postgres) -> None:
    with witnessing(store(primary)) as witness:
        witness.write()
        primary.kill(signal.SIGTERM)  # returns when the last client has left
        witness.wait(lambda numbers: numbers.outage_seconds > 1)
        primary.start()
        witness.write()
        assert witness.check().lost == 0


def test_backups_and_logical_clients_are_no_replicas(servers: Servers, primary: Postgres) -> None:
    source = ["-h127.0.0.1", f"-p{primary.port}", "-Upostgres"]
    primary.sql("SELECT pg_create_logical_replication_slot('changes', 'test_decoding')")
    archive = ["pg_receivewal", "--synchronous", f"-D{servers.folder()}"]
    changes = ["pg_recvlogical", "-dchaosd_witness", "-Schanges", "--start", "-f/dev/null"]
    clients = [
        subprocess.Popen([find_server(name, "postgresql"), *flags, *source])
        for name, *flags in (archive, changes)
    ]
    try:
        primary.set("synchronous_standby_names", "pg_receivewal")
        states = "SELECT sync_state FROM pg_stat_replication WHERE state = 'streaming' ORDER BY 1"
        until(lambda: primary.sql(states).split() == ["async", "sync"])
        status = ask_status(store(primary))
    finally:
        for client in clients:
            client.kill()
            client.wait()
    assert (status.replicas, status.is_synchronous) == ({}, False)


def test_a_late_write_cannot_undo_a_newer_one(template: Postgres) -> None:
    async def write_twice() -> dict[int, int]:
        link = Link(store(template), timeout=30)
        await link.open()
        await link.write(Write(3, 2**51))
        await link.write(Write(3, 10))
        stamps = await link.read(range(2500))
        await link.close()
        return stamps

    assert asyncio.run(write_twice()) == {3: 2**51}
    template.sql("DELETE FROM chaosd_witness")


def test_a_standby_is_rejected(servers: Servers, template: Postgres) -> None:
    async def read(database: PostgreSQL) -> None:
        connection = await database.connect()
        try:
            await connection.read([1])
        finally:
            await connection.close()

    database = store(servers.copy(template, standby=True))
    with pytest.raises(Rejected, match="standby"):
        ask_status(database)
    with pytest.raises(Rejected, match="standby"):
        asyncio.run(read(database))


def test_a_wrong_password_fails_until_the_file_is_fixed(primary: Postgres, tmp_path: Path) -> None:
    file = tmp_path / "password"
    file.write_text("battery-staple\n")
    with witnessing(store(primary, password=Password(file))) as witness:
        assert witness.wait(lambda numbers: numbers.operations["failed"] > 1).operations["ok"] == 0
        file.write_text(f"{PASSWORD}\n")
        witness.check()
    line, *_ = witness.logged("witness.write_failed")
    assert "password authentication failed" in line["error"]


def test_tls_is_verified_as_the_url_says(servers: Servers, primary: Postgres) -> None:
    folder = servers.certificates()
    primary.set("ssl_cert_file", f"{folder}/ca")
    primary.set("ssl_key_file", f"{folder}/ca.key")
    primary.set("ssl", "on")
    until(lambda: primary.sql("SHOW ssl") == "on")
    assert ask_status(store(primary, query=f"sslmode=verify-full&sslrootcert={folder}/ca"))
    until(lambda: primary.sql(SESSIONS) == "0")
    assert "from client" not in (primary.folder / "log").read_text(), "leaving fills the log"
    with pytest.raises((StoreError, Unusable), match=r"certificate verify failed|no file of CAs"):
        ask_status(store(primary, query="sslrootcert=system"))
    with pytest.raises(StoreError, match="certificate verify failed"):
        ask_status(store(primary, query=f"sslmode=verify-full&sslrootcert={folder}/other"))
