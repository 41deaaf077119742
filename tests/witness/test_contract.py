"""Both sides of the contract: real servers, a witness, and chaosd's own reading of it."""

import asyncio
import os
import shutil
import sys
from dataclasses import replace
from pathlib import Path

import nats
import pytest

from chaosd.witness.credentials import Password
from chaosd.witness.metrics import serve_metrics
from chaosd.witness.redis import Redis, Server
from tests.support.ports import steady_ports
from tests.witness.reading import Reader
from tests.witness.running import QUICK, program, witnessing
from tests.witness.servers import DEPLOY, Servers

pytestmark = pytest.mark.realtime


def test_chaosd_waits_for_a_loss_that_takes_many_read_backs_to_confirm(servers: Servers) -> None:
    master = servers.redis()
    store = Redis(Server(f"redis://127.0.0.1:{master.port}", Password(), "--url"))
    (port,) = steady_ports(1)
    reader = Reader(port)
    with (
        witnessing(store, timing=replace(QUICK, confirm_after=2.0)) as running,
        serve_metrics("127.0.0.1", port, running.witness.numbers),
        reader.kill(),
    ):
        master.kill()
        acknowledged = reader.wait_for_failure()
        master.start()
    shown = reader.shown
    assert (shown.lost, shown.is_read_back, shown.fault) == (acknowledged, True, None)


async def create_stream(url: str) -> None:
    client = await nats.connect(url)
    await client.jetstream().add_stream(name="WITNESS", subjects=["witness"])
    await client.close()


def test_the_nats_example_tells_a_restart_from_a_loss(servers: Servers, tmp_path: Path) -> None:
    server = servers.nats()
    url = f"nats://127.0.0.1:{server.port}"
    asyncio.run(create_stream(url))
    (port,) = steady_ports(1)
    environ = {**os.environ, "NATS_URL": url, "HOST": "127.0.0.1", "PORT": str(port)}
    reader = Reader(port)
    with program(
        [sys.executable, str(DEPLOY / "nats_witness.py")], port, tmp_path / "log", environ
    ):
        with reader.kill():
            server.kill()
            reader.wait_for_failure()
            server.start()
        assert (reader.shown.lost, reader.shown.is_read_back) == (0, True)
        assert reader.shown.outage > 1
        with reader.kill():
            server.kill()
            acknowledged = reader.wait_for_failure()
            shutil.rmtree(server.folder / "data")
            server.start()
            asyncio.run(create_stream(url))
        assert (reader.shown.lost, reader.shown.is_read_back) == (acknowledged, True)
