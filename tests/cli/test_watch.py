"""``chaosd status --watch``, in a process of its own. A hang ends by the timeout of the test."""

import json
import os
import pty
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import IO, Any

import pytest

from chaosd.ledger.ledger import Ledger
from tests.cli.shop import FILE, Shop
from tests.support.waiting import PATIENCE

pytestmark = [pytest.mark.realtime, pytest.mark.usefixtures("_hears_the_terminal")]


@contextmanager
def watching(shop: Shop, stdout: int, *options: str) -> Iterator[subprocess.Popen[str]]:
    command = [sys.executable, "-m", "chaosd.cli.main", "status", "-f", str(shop.file), *options]
    environ = {"KUBECONFIG": str(shop.kubeconfig), "TERM": "xterm", "COLUMNS": "200"}
    with subprocess.Popen(command, stdout=stdout, env=environ, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def read_document(stream: IO[str] | None) -> Any:
    assert stream is not None
    lines = []
    while (line := stream.readline()) not in ("}\n", ""):
        lines.append(line)
    return json.loads("".join(lines) + line)


def test_a_program_gets_a_document_for_each_change(shop: Shop) -> None:
    shop.write(Ledger())
    with watching(shop, subprocess.PIPE, "--watch", "-o", "json") as process:
        assert read_document(process.stdout)["halts"] == []
        changed = shop.folder / "changed.yaml"
        changed.write_text(f"{FILE}halted: true\n")
        changed.replace(shop.file)
        assert read_document(process.stdout)["halts"][0]["source"] == "configuration"
        process.send_signal(signal.SIGINT)
        assert process.wait(PATIENCE) == 130


def test_a_terminal_shows_a_failure_and_goes_on(shop: Shop) -> None:
    ours, theirs = pty.openpty()
    with open(ours, "rb", buffering=0) as terminal, watching(shop, theirs, "-w") as process:
        os.close(theirs)

        def wait_for(words: bytes) -> None:
            screen = b""
            while words not in screen:
                screen += terminal.read(4096)

        wait_for(b"chaosd has not started")
        shop.write(Ledger())
        shop.annotate("a release")
        wait_for(b"a release")
        assert process.poll() is None
