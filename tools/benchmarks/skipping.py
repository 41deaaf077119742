"""A clock that runs in real time but can skip ahead, and a daemon process that runs on it."""

import argparse
import mmap
import sys
from datetime import UTC, datetime, timedelta
from importlib import import_module
from pathlib import Path

from chaosd.api_client.clock import ServerClock, boot_time
lazy from chaosd.daemon.run import run_daemon


class SkippingClock:
    """All processes that open the same ``file`` share one time.

    To a daemon, a skip looks as if its machine had been suspended.
    """

    def __init__(self, file: Path) -> None:
        self.file = file
        if not file.exists():
            file.write_bytes(bytes(8))
        with file.open("r+b") as opened:
            self._skipped_seconds = memoryview(mmap.mmap(opened.fileno(), 0)).cast("q")

    def now(self) -> datetime:
        return datetime.now(UTC) + timedelta(seconds=self._skipped_seconds[0])

    def boot(self) -> float:
        return boot_time() + self._skipped_seconds[0]

    def skip(self, span: timedelta) -> None:
        self._skipped_seconds[0] += round(span.total_seconds())

    @property
    def run_command(self) -> tuple[str, ...]:
        """Python's arguments for ``chaosd run`` on this clock."""
        return ("-m", __name__, str(self.file))


def _main() -> int:
    import_module("chaosd.cli.main")  # the real command has this in its memory, too
    parser = argparse.ArgumentParser()
    for name in ("clock", "file", "--listen", "--page-port", "--kubeconfig", "--namespace"):
        parser.add_argument(name)
    options = parser.parse_args()
    shared = SkippingClock(Path(options.clock))
    where = (options.kubeconfig, None, options.namespace)
    clock = ServerClock(shared.now, shared.boot)
    port = int(options.page_port)
    return run_daemon(Path(options.file), where, options.listen, port, (), clock=clock)


if __name__ == "__main__":
    sys.exit(_main())
