"""Follows the API server's audit log."""

import threading
from pathlib import Path
from typing import Any

import msgspec


class AuditLog:
    """The requests of one user from now on. Tests poll it, so it decodes each line only once."""

    def __init__(self, path: Path, user: str) -> None:
        self._path = path
        self._user = user
        self._offset = path.stat().st_size
        self._requests: list[dict[str, Any]] = []
        self._lock = threading.Lock()

    def read(self) -> list[dict[str, Any]]:
        """Return all requests so far with their answers, in the order of the answers."""
        name = f'"{self._user}"'.encode()
        with self._lock, self._path.open("rb") as log:
            log.seek(self._offset)
            for line in log:
                if not line.endswith(b"\n"):
                    break
                self._offset += len(line)
                # The first line may be the rest of one that was being written at the start.
                if name in line and line.startswith(b'{"kind":"Event"'):
                    request = msgspec.json.decode(line)
                    if request["user"]["username"] == self._user:
                        self._requests.append(request)
            return list(self._requests)
