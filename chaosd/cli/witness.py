"""``chaosd witness``: run a ready-made witness beside a database."""

import os
import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated

import typer

from chaosd import duration
from chaosd.cli.output import Failed, UsageError
from chaosd.outputs.logs.log import configure
from chaosd.witness.credentials import Password
from chaosd.witness.metrics import serve_metrics
from chaosd.witness.run import Witness, run_until_signal
from chaosd.witness.store import Store, Unusable
from chaosd.witness.tally import Options
from chaosd.witness.timing import Timing
from chaosd.witness.writes import RUNS
lazy from chaosd.witness.postgresql import PostgreSQL  # its driver is an extra
lazy from chaosd.witness.redis import Redis, Server  # its driver is an extra

_DRIVERS = ("asyncpg", "redis")
_LISTEN = ":9090"
_TOLERANCE = "45s"

PasswordFileOption = Annotated[
    Path | None,
    typer.Option(metavar="FILE", help="A file with the password. It is read at each connect."),
]
ReplicasOption = Annotated[
    int,
    typer.Option(
        min=0,
        metavar="N",
        help="A kill is safe when this many replicas have been caught up for a minute. "
        "0 turns the check off.",
    ),
]
ToleranceOption = Annotated[
    str, typer.Option(metavar="DURATION", help="How long writes may fail during a kill.")
]
ListenOption = Annotated[
    str, typer.Option(metavar="[HOST]:PORT", help="Where to serve the metrics.")
]


def postgresql(
    *,
    url: Annotated[
        str | None,
        typer.Option(
            help="The primary, as postgresql://USER@HOST/DATABASE, a JDBC URL, "
            "or 'host=HOST dbname=DATABASE'. "
            "Variables such as PGHOST, PGPASSWORD and PGSSLMODE fill in the rest."
        ),
    ] = None,
    password_file: PasswordFileOption = None,
    replicas: ReplicasOption = 1,
    tolerance: ToleranceOption = _TOLERANCE,
    listen: ListenOption = _LISTEN,
) -> None:
    """Write to PostgreSQL, and count outages and lost writes.

    It needs the table chaosd_witness, in a database of its own.
    """
    if url is None and not {"PGHOST", "PGSERVICE"} & os.environ.keys():
        raise UsageError("name the server with --url or PGHOST")
    options = Options(replicas, _parse_tolerance(tolerance))
    run = secrets.randbelow(RUNS)
    with _explained():
        _run(PostgreSQL(url, Password(password_file), run), options, run, listen)


def redis(
    *,
    url: Annotated[
        str,
        typer.Option(
            help="The master, as redis://USER@HOST:PORT, or rediss:// for TLS. "
            "With --sentinel, HOST is the master's name."
        ),
    ],
    password_file: PasswordFileOption = None,
    sentinel: Annotated[
        list[str] | None,
        typer.Option(metavar="URL", help="A Sentinel, as HOST:26379 or a URL. Repeat it for each."),
    ] = None,
    sentinel_password_file: PasswordFileOption = None,
    cache: Annotated[
        bool, typer.Option("--cache", help="Losing data is fine: measure only outages.")
    ] = False,
    replicas: ReplicasOption = 1,
    tolerance: ToleranceOption = _TOLERANCE,
    listen: ListenOption = _LISTEN,
) -> None:
    """Write to Redis or Valkey, and count outages and lost writes.

    It uses the key chaosd:witness. Without a file, the password comes from REDISCLI_AUTH.
    """
    options = Options(replicas, _parse_tolerance(tolerance), is_cache=cache)
    with _explained():
        server = Server(url, Password(password_file, os.environ.get("REDISCLI_AUTH")), "--url")
        password = Password(sentinel_password_file)
        sentinels = [server.sentinel_at(address, password) for address in sentinel or ()]
        _run(Redis(server, sentinels), options, secrets.randbelow(RUNS), listen)


def _run(store: Store, options: Options, run: int, listen: str) -> None:
    host, port = _parse_listen(listen)
    witness = Witness(store, options, Timing(), run, configure(lambda: datetime.now(UTC)))
    with serve_metrics(host, port, witness.numbers):
        run_until_signal(witness)


@contextmanager
def _explained() -> Iterator[None]:
    try:
        yield
    except Unusable as error:
        raise UsageError(str(error)) from None
    except ModuleNotFoundError as error:
        if error.name not in _DRIVERS:
            raise
        raise Failed(
            f"the driver {error.name} is missing: install chaosd[witness], or use chaosd's image"
        ) from None


def _parse_tolerance(text: str) -> float:
    try:
        return duration.parse(text).total_seconds()
    except ValueError as error:
        raise UsageError(f"--tolerance: {error}") from None


def _parse_listen(text: str) -> tuple[str | None, int]:
    host, _, port = text.rpartition(":")
    if not (port.isdecimal() and len(port) <= 5 and 0 < int(port) < 65_536):
        raise UsageError(f"--listen: write [HOST]:PORT, such as {_LISTEN}")
    return host.strip("[]") or None, int(port)
