"""``chaosd witness`` as a process, and its errors."""

import json
import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from typer.testing import CliRunner

from chaosd.cli.main import app
from tests.support.ports import steady_ports
from tests.support.waiting import until
from tests.witness.running import COMMAND, program, scrape
from tests.witness.servers import PASSWORD, Servers

METRICS = {
    *(f'operations_total{{result="{result}"}}' for result in ("ok", "failed", "unknown")),
    *"outage_seconds_total lost_total checks_total safe synchronous tolerance_seconds".split(),
    "process_start_time_seconds",
}
REDIS = "redis --url redis://127.0.0.1:1"


@pytest.mark.realtime
@pytest.mark.parametrize("kind", ["postgresql", "redis"])
def test_it_serves_the_contract_until_sigterm(servers: Servers, tmp_path: Path, kind: str) -> None:
    (port,) = steady_ports(1)
    command = [*COMMAND, kind, f"--listen=127.0.0.1:{port}", "--tolerance=1m"]
    if kind == "redis":
        command.append(f"--url=redis://chaosd-witness@127.0.0.1:{servers.redis().port}")
        variables = {"REDISCLI_AUTH": PASSWORD}
    else:
        variables = {"PGHOST": "127.0.0.1", "PGPORT": str(servers.primary().port)}
        variables |= {"PGUSER": "chaosd_witness", "PGPASSWORD": PASSWORD}
    log = tmp_path / "log"
    with program(command, port, log, {**os.environ, **variables}) as process:
        samples = until(lambda: (now := scrape(port)).get("checks_total") and now, log.read_text)
        process.terminate()
        assert process.wait() == 0
    assert set(samples) == METRICS
    assert (samples["safe"], samples["lost_total"], samples["tolerance_seconds"]) == (0, 0, 60)
    assert next(map(json.loads, log.read_text().splitlines()))["event"] == "witness.started"
    assert PASSWORD not in log.read_text()


@pytest.mark.realtime
def test_cluster_mode_is_refused(servers: Servers) -> None:
    port, bus = steady_ports(2)
    server = servers.redis("cluster-enabled yes", f"cluster-port {bus}")
    flags = [f"--url=redis://127.0.0.1:{server.port}", f"--listen=127.0.0.1:{port}"]
    done = subprocess.run([*COMMAND, "redis", *flags], capture_output=True, text=True, check=False)
    assert done.returncode == 2
    assert "cluster mode isn't supported" in done.stderr


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        ("postgresql", "--url or PGHOST"),
        ("postgresql --url mysql://127.0.0.1", "--url: must begin with postgresql://"),
        ("postgresql --url postgresql://me:hunter2@127.0.0.1/db", "use a file"),
        ("postgresql --url postgresql://me:hunter2/x@127.0.0.1/db", "use a file"),
        ("postgresql --url postgresql://me:hunter2?x@127.0.0.1/db", "use a file"),
        ("postgresql --url postgresql://127.0.0.1/db?password=hunter2", "use a file"),
        ("postgresql --url postgresql://me@azure:hunter2@127.0.0.1/db", "use a file"),
        ("redis --url redis://:hunter2@127.0.0.1", "use a file"),
        ("redis --url redis://", "--url: has no host"),
        ("redis --url redis://[", "--url: not a URL"),
        ("redis --url redis://127.0.0.1:port", "--url: Port"),
        (f"{REDIS}?colour=red", "colour"),
        ("redis --url valkey://:hunter2@127.0.0.1", "use a file"),
        (f"{REDIS} --sentinel :hunter2@127.0.0.1:1", "--sentinel: must begin with redis://"),
        ("redis --url valkeys://main --sentinel 127.0.0.1:1", "--url has TLS"),
        (f"{REDIS} --password-file /nonexistent", "can't read the password file"),
        (f"{REDIS} --tolerance soon", "--tolerance: not a duration"),
        (f"{REDIS} --listen 127..1:9090", "--listen: can't listen"),
        (f"{REDIS} --listen 127.0.0.1:99999", "--listen: write [HOST]:PORT"),
    ],
)
def test_bad_input_is_explained(arguments: str, error: str) -> None:
    unset = {"PGHOST": None, "PGSERVICE": None}
    result = CliRunner().invoke(app, ["witness", *arguments.split()], env=unset)
    assert result.exit_code == 2
    assert error in " ".join(result.output.split())
    assert "hunter2" not in result.output


@pytest.mark.realtime
@pytest.mark.parametrize(
    ("query", "is_port_taken", "error"),
    [("sslmode=maybe", False, "sslmode"), ("", True, "--listen: can't listen")],
)
def test_settings_that_fail_later_end_it(query: str, is_port_taken: bool, error: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1] if is_port_taken else steady_ports(1)[0]
        command = [*COMMAND, "postgresql", f"--url=postgresql://127.0.0.1:1/db?{query}"]
        command.append(f"--listen=127.0.0.1:{port}")
        done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 2
    assert error in done.stderr


def test_a_missing_driver_is_explained() -> None:
    code = "import sys; sys.modules['asyncpg'] = None; from chaosd.cli.main import main; main()"
    command = [sys.executable, "-c", code, "witness", "postgresql", "--url=postgres://127.0.0.1:1"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert "install chaosd[witness]" in done.stderr
