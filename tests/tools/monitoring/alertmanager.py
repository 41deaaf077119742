"""Runs a real Alertmanager on loopback."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import httpx

from tests.support import plain_http
from tests.support.ports import steady_ports
from tests.support.waiting import until
from tests.tools.monitoring.prometheus import program


@contextmanager
def alertmanager(folder: Path) -> Iterator[str]:
    """A real one with the settings in a folder, alone; gives its address."""
    [port] = steady_ports(1)
    command = [
        program("prometheus-alertmanager"),
        f"--config.file={folder / 'alertmanager.yaml'}",
        f"--storage.path={folder / 'data'}",
        f"--web.listen-address=127.0.0.1:{port}",
        "--cluster.listen-address=",
    ]
    with (folder / "log").open("w") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log)
    url = f"http://127.0.0.1:{port}"

    def ready() -> bool:
        assert process.poll() is None, (folder / "log").read_text()
        with suppress(httpx.TransportError):
            return plain_http.get(f"{url}/-/ready").status_code == 200
        return False

    try:
        until(ready)
        yield url
    finally:
        process.kill()
        process.wait()
