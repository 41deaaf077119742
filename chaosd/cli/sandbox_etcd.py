"""The etcd program of ``chaosd sandbox --scenario etcd``: finding it, and when it doesn't start."""

import os
import shutil
import subprocess
import sys
from collections import deque
from collections.abc import Sequence
from pathlib import Path

from chaosd.cli.output import Failed, UsageError, print_error
from chaosd.sandbox.members import Members, NoFreeNetwork

_BUILT = Path(__file__).parents[2] / ".tools" / "bin"
"""Where `make tools` puts etcd in a checkout."""
_VERSION_SECONDS = 20.0
_LOG_LINES = 10


def find_etcd(given: Path | None, folders: Sequence[str] | None = None) -> Path:
    """The given program, else the etcd in ``folders`` (None: the PATH, then a checkout's tools).

    Raises Failed if there is none, and UsageError for another program.
    """
    if sys.platform != "linux":
        raise Failed("the scenario etcd needs Linux, where all of 127.0.0.0/8 is loopback")
    folders = folders or (*os.get_exec_path(), str(_BUILT))
    name = given or shutil.which("etcd", path=os.pathsep.join(folders))
    if name is None:
        raise Failed(
            "the scenario etcd runs real etcd processes, but etcd is not on the PATH.\n"
            "Install it (Debian, Ubuntu: apt-get install etcd-server), name it with --etcd PATH, "
            "or build it with `make tools` in a checkout of chaosd."
        )
    program = Path(name).absolute()
    if problem := _check_version(program):
        raise UsageError(f"{program} is not etcd: {problem}. Name the program with --etcd PATH")
    return program


def _check_version(program: Path) -> str | None:
    """Why this is not etcd; None if it is."""
    try:
        output = subprocess.run(
            [program, "--version"],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=_VERSION_SECONDS,
            check=False,
        ).stdout.decode(errors="replace")
    except OSError as error:
        return f"it doesn't start ({error.strerror})"
    except subprocess.TimeoutExpired:
        return f"--version doesn't exit within {_VERSION_SECONDS:g} s"
    if any(line.startswith("etcd Version: ") for line in output.splitlines()):
        return None
    first_line = output.strip().partition("\n")[0][:80]
    return f"--version prints {first_line!r}"


def make_members(program: Path, folder: Path) -> Members:
    """The members of the scenario, not started yet. Raises Failed."""
    try:
        return Members(program, folder, on_crash_loop=_report_crash_loop)
    except NoFreeNetwork as error:
        raise Failed(str(error)) from None


def _report_crash_loop(name: str, log: Path) -> None:
    try:
        with log.open(encoding="utf-8", errors="replace") as lines:
            tail = "".join(f"  {line}" for line in deque(lines, _LOG_LINES)).rstrip()
    except OSError as error:
        tail = f"  ({error.strerror})"
    print_error(
        f"the process of {name} keeps exiting before it is healthy. The end of {log}:\n{tail}"
    )
