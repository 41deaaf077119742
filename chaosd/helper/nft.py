"""Holds an nftables table through a child process, which ends when this one does."""

import os
import re
import select
import shutil
import signal
import subprocess
import time
from contextlib import suppress
from functools import partial

from chaosd.helper.network import call_libc
from chaosd.helper.processes import Refused
from chaosd.helper.rules import COUNTER

_PR_SET_PDEATHSIG = 1
_MAX_SECONDS = 5.0
_CHECK_SECONDS = 0.05
_MAX_LINE_BYTES = 200
_READ_BYTES = 4096
_REJECTION = re.compile(rb"(?:\bError: |Unable to initialize Netlink).*\n")
"""An interactive nft has no exit code for a command. Any other output may be only a warning."""
_ENVIRONMENT = {"HOME": "/nonexistent"}  # where nft would keep a history


class Table:
    """A table in the current network namespace. The constructor raises Refused and OSError."""

    def __init__(self) -> None:
        program = shutil.which("nft", path=f"{os.environ.get('PATH', '')}:/usr/sbin")
        if program is None:
            raise Refused("the helper's image has no nft")
        self._program = program
        # A helper that was stopped keeps its table, although that drops nothing any more.
        self.name = f"chaosd_{os.urandom(4).hex()}"
        self._owner = subprocess.Popen(
            [program, "--interactive"],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            env=_ENVIRONMENT,
            preexec_fn=partial(call_libc, "prctl", _PR_SET_PDEATHSIG, int(signal.SIGKILL)),  # noqa: PLW1509 - no threads
        )

    def create(self, rules: str) -> None:
        """Apply the rules, and wait until the kernel has them.

        After Refused nothing was applied. After OSError that is unknown.
        """
        commands = self._owner.stdin
        errors = self._owner.stderr
        assert commands and errors  # noqa: S101, PT018 - both are pipes
        commands.write(f"{rules}\n".encode())
        commands.flush()
        deadline = time.monotonic() + _MAX_SECONDS
        output = b""
        while time.monotonic() <= deadline:
            if select.select([errors], [], [], _CHECK_SECONDS)[0]:
                chunk = os.read(errors.fileno(), _READ_BYTES)
                if not chunk:
                    raise ChildProcessError(_with_last_line("nft has ended", output))
                output = output[-_READ_BYTES:] + chunk
                if rejection := _REJECTION.search(output):
                    why = _with_last_line("nft rejected the rules", rejection[0])
                    raise Refused(f"{why} (a cut needs NET_ADMIN, and nftables of Linux 5.12+)")
            elif self.count_dropped() is not None:
                return
        why = f"nft did not confirm its rules within {_MAX_SECONDS:g} s"
        raise TimeoutError(_with_last_line(why, output))

    @property
    def is_held(self) -> bool:
        """Whether the process that owns the table still runs."""
        return self._owner.poll() is None

    def count_dropped(self) -> int | None:
        """How many packets were dropped; None if the table can't be read."""
        command = [self._program, "list", "counter", "inet", self.name, COUNTER]
        with suppress(OSError, subprocess.SubprocessError):
            listed = subprocess.run(
                command, capture_output=True, env=_ENVIRONMENT, timeout=_MAX_SECONDS, check=True
            )
            if packets := re.search(rb"packets (\d+)", listed.stdout):
                return int(packets[1])
        return None

    def close(self) -> None:
        """Have the kernel remove the table."""
        self._owner.kill()
        self._owner.wait()


def _with_last_line(message: str, output: bytes) -> str:
    line = output.strip().rpartition(b"\n")[2][:_MAX_LINE_BYTES].decode(errors="replace")
    return f"{message}: {line}" if line else message
