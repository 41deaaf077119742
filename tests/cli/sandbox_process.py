"""Runs ``chaosd sandbox`` in a separate process."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path


@contextmanager
def started(
    folder: Path, *options: str, opening: list[str] | None = None
) -> Iterator[subprocess.Popen[str]]:
    """The sandbox in a process of its own, with its temporary files in ``folder``; it runs.

    ``opening`` gets the lines that were read meanwhile.
    The proxy that doesn't answer is no matter, since loopback is never reached through one.
    """
    process = subprocess.Popen(
        [sys.executable, "-m", "chaosd.cli.main", "sandbox", *options],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        env={
            **os.environ,
            "TMPDIR": str(folder),
            "PYTHONUNBUFFERED": "1",
            "http_proxy": "http://127.0.0.1:9",
        },
    )
    assert process.stdout is not None
    try:
        lines = [] if opening is None else opening
        while not (lines and "kubeconfig " in lines[-1]):
            lines.append(process.stdout.readline())
            assert lines[-1], lines
        assert [*folder.iterdir()] != []
        yield process
    finally:
        process.kill()
        process.communicate()
