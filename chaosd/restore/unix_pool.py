"""HTTP over a Unix socket, which urllib3 lacks."""

import os
import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import override

import urllib3
from urllib3.connection import HTTPConnection

from chaosd.http import enforce_deadlines

_OPEN_FILES = Path("/proc/self/fd")


@contextmanager
def open_unix_pool(path: Path) -> Iterator[urllib3.PoolManager]:
    """Yield a pool that sends each ``http`` request to the socket at ``path``."""
    with ExitStack() as stack:
        if _OPEN_FILES.is_dir():  # a socket's path may have only about 100 bytes
            folder = os.open(path.parent, os.O_RDONLY)
            stack.callback(os.close, folder)
            path = _OPEN_FILES / str(folder) / path.name

        class Connection(HTTPConnection):
            @override
            def connect(self) -> None:
                self.sock = socket.socket(socket.AF_UNIX)
                self.sock.settimeout(urllib3.Timeout.resolve_default_timeout(self.timeout))
                self.sock.connect(str(path))

        class Pool(urllib3.HTTPConnectionPool):
            ConnectionCls = Connection

        pool = stack.enter_context(urllib3.PoolManager())
        pool.pool_classes_by_scheme = {"http": Pool}
        yield enforce_deadlines(pool)
