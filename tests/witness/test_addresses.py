"""Addresses as other clients take them: they work on real servers, or are refused at the start."""

from collections.abc import Iterator
from pathlib import Path
from urllib.parse import parse_qsl

import pytest

from chaosd.witness.credentials import Password
from chaosd.witness.postgresql import PostgreSQL
from chaosd.witness.postgresql_url import to_driver_url
from chaosd.witness.redis import Redis, Server
from chaosd.witness.store import Unusable
from tests.support.tables import named_rows
from tests.witness.running import witnessing
from tests.witness.servers import PASSWORD, Postgres, Servers, running_servers

URL = "postgresql://chaosd_witness@127.0.0.1:PORT/chaosd_witness"
JDBC = "jdbc:postgresql://127.0.0.1:PORT/chaosd_witness?user=chaosd_witness"
KEYWORDS = "host=127.0.0.1 port=PORT dbname=chaosd_witness user=chaosd_witness"


@pytest.fixture(scope="module")
def primary() -> Iterator[Postgres]:
    with running_servers() as servers:
        yield servers.primary()


def store(address: str, server: Postgres) -> PostgreSQL:
    return PostgreSQL(address.replace("PORT", str(server.port)), Password(default=PASSWORD), run=7)


@named_rows(
    "address",
    {
        "connect timeout": f"{URL}?connect_timeout=10",
        "TCP and encoding options": (
            f"{URL}?keepalives=1&keepalives_idle=30&tcp_user_timeout=9&client_encoding=auto"
        ),
        "security options": f"{URL}?channel_binding=prefer&gssencmode=disable&sslsni=1",
        "surrounding whitespace": f" {URL}\n",
        "JDBC": JDBC,
        "JDBC with options": (
            f"{JDBC}&ssl=false&ApplicationName=shop&socketTimeout=5&targetServerType=primary"
        ),
        "keywords": KEYWORDS,
        "hostaddr": KEYWORDS.replace("host", "hostaddr"),
        "keywords with spaces and quotes": (
            f"{KEYWORDS} connect_timeout = 10 options='-c synchronous_commit=local'"
        ),
    },
)
def test_it_writes_to_postgresql(primary: Postgres, address: str) -> None:
    with witnessing(store(address, primary)) as witness:
        witness.write(1)


@pytest.mark.parametrize(
    "address", [f"{URL}?ssl=true", f"{JDBC}&sslmode=require", f"{KEYWORDS} requiressl=1"]
)
def test_it_does_not_fall_back_from_tls(primary: Postgres, address: str) -> None:
    with witnessing(store(address, primary)) as witness:
        assert witness.fail().operations["ok"] == 0
    assert "rejected SSL" in witness.logged("witness.write_failed")[0]["error"]


@named_rows(
    ("address", "name", "value"),
    {
        "JDBC ssl": (f"{JDBC}&ssl=true", "sslmode", "verify-full"),
        "JDBC bare ssl": (f"{JDBC}&ssl", "sslmode", "verify-full"),
        "JDBC sslmode wins": (f"{JDBC}&sslmode=verify-ca&ssl=true", "sslmode", "verify-ca"),
        "URL sslmode wins": (f"{URL}?sslmode=verify-full&ssl=true", "sslmode", "verify-full"),
        "server setting": (f"{URL}?synchronous_commit=local", "synchronous_commit", "local"),
        "sslpassword": (f"{URL}?sslpassword=released", "sslpassword", "released"),
        "quoted value": (r"host=db dbname='it\'s a&b'", "dbname", "it's a&b"),
        "several hosts": ("host=::1,db", "host", "[::1],db"),
    },
)
def test_an_option_keeps_its_meaning(address: str, name: str, value: str) -> None:
    url = to_driver_url(address.replace("PORT", "1"), {})
    assert dict(parse_qsl(url.partition("?")[2]))[name] == value


@pytest.mark.parametrize(
    "address",
    [
        f"{URL}?channel_binding=require",
        f"{URL}?sslcrldir=/etc/crl",
        f"{KEYWORDS} require_auth=scram-sha-256",
        f"{JDBC}&channelBinding=require",
        f"{JDBC}&gssEncMode=require",
        f"{JDBC}&sslfactory=com.example.Pinned",
        f"{JDBC}&sslMode=verify-full",
    ],
)
def test_a_protection_is_never_dropped(address: str) -> None:
    with pytest.raises(Unusable, match="can't enforce"):
        to_driver_url(address.replace("PORT", "1"), {})


def test_nor_is_one_in_a_variable_or_a_service_file(tmp_path: Path) -> None:
    with pytest.raises(Unusable, match="PGCHANNELBINDING"):
        to_driver_url(None, {"PGCHANNELBINDING": "require"})
    file = tmp_path / "services"
    file.write_text("[db]\nchannel_binding=require\n")
    with pytest.raises(Unusable, match="service file: channel_binding"):
        to_driver_url(None, {"PGSERVICE": "db", "PGSERVICEFILE": str(file)})


@named_rows(
    ("address", "error"),
    {
        "JDBC password": (f"{JDBC}&password=hunter2", "use a file"),
        "after a semicolon": (f"{JDBC};Password=hunter2", "use a file"),
        "JDBC sslpassword": (f"{JDBC}&sslpassword=hunter2", "use a file"),
        "encoded name": (f"{URL}?pass%77ord=hunter2", "use a file"),
        "SCRAM key": (f"{URL}?scram_client_key=hunter2", "use a file"),
        "at sign in the user": ("jdbc:postgresql://me@azure:hunter2@db/db", "use a file"),
        "slash in the password": ("jdbc:postgresql://me:hunter2/x@db/db", "use a file"),
        "question mark in the password": (" postgresql://me:hunter2?x@db/db", "use a file"),
        "quoted keyword": ("host=db password = 'hunter2'", "use a file"),
        "ampersand in the password": ("host=db password=&hunter2", "use a file"),
        "URL as dbname": ("dbname=postgresql://me:hunter2@db", "use a file"),
        "password in the host": ("host=me:hunter2@db", "a name or an address"),
        "bare keyword": ("host=db hunter2", "NAME=VALUE"),
        "open quote": ("host=db user= 'hunter2", "NAME=VALUE"),
        "bare URL option": (f"{URL}?hunter2", "NAME=VALUE"),
        "fragment": (f"{URL}#?sslmode=require", "%23"),
        "host and hostaddr": (f"{URL}?hostaddr=127.0.0.1", "either a host or hostaddr"),
        "system CA without verification": (
            f"{URL}?sslrootcert=system&sslmode=require",
            "needs sslmode=verify-full",
        ),
    },
)
def test_a_refusal_repeats_no_password(address: str, error: str) -> None:
    with pytest.raises(Unusable, match=error) as refusal:
        to_driver_url(address.replace("PORT", "1"), {})
    assert "hunter2" not in str(refusal.value)


@pytest.mark.parametrize("scheme", ["valkey", " redis"])
def test_it_writes_to_redis(servers: Servers, scheme: str) -> None:
    url = f"{scheme}://chaosd-witness@127.0.0.1:{servers.redis().port}"
    with witnessing(Redis(Server(url, Password(default=PASSWORD), "--url"))) as witness:
        witness.write(1)


def test_a_sentinel_may_be_a_host_and_a_port(servers: Servers) -> None:
    address = f"127.0.0.1:{servers.sentinel(servers.redis()).port}"
    master = Server("redis://chaosd-witness@MyMaster", Password(default=PASSWORD), "--url")
    with witnessing(Redis(master, [master.sentinel_at(address, Password())])) as witness:
        witness.write(1)


def test_asking_for_tls_keeps_the_verification_that_a_variable_asks_for() -> None:
    url = to_driver_url("postgresql://db?ssl=true", {"PGSSLMODE": "verify-full"})
    assert url.endswith("?sslmode=verify-full")
