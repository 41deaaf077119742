"""Find out how old the newest backup is, from Prometheus or from a file."""

import math
import stat
from collections.abc import Iterator
from datetime import datetime, timedelta
from pathlib import Path

from chaosd.calls import CallFailed, NotSent
from chaosd.config.backup import EtcdBackup
from chaosd.config.model import Prometheus, TlsFiles
from chaosd.http import Client, Deadline, describe_os_error, printable_line, url_origin
from chaosd.probes.ask import query

_TIMEOUT = 5.0
# A backup has such a name while it is being written (etcdctl snapshot save uses .part).
_UNFINISHED = (".part", ".partial", ".tmp")
_CLOCK_SLACK = 5.0
"""Seconds that a backup may seem to be in the future: another machine's clock gave it its time."""


def read_backup_age(client: Client, backup: EtcdBackup, now: datetime) -> timedelta:
    """The age of the newest backup. Raises CallFailed if it can't be known for sure.

    Prometheus has 5 seconds to answer. A file system that hangs blocks the caller.
    """
    if backup.prometheus and backup.query:
        tls = TlsFiles(ca=backup.tls.ca) if backup.tls else None
        token_file = backup.bearer_token_file or ""
        server = Prometheus(
            backup.prometheus, tls=tls, bearer_token_file=token_file, headers=backup.headers
        )
        return _ask_prometheus(client, server, backup.query)
    path = Path(backup.file or "")
    return _to_age(now.timestamp() - _read_modification_time(path), str(path))


def _ask_prometheus(client: Client, server: Prometheus, promql: str) -> timedelta:
    where = f"Prometheus at {url_origin(server.url)}"
    series = query(client, server, promql, Deadline(_TIMEOUT)).series
    if len(series) != 1:
        raise CallFailed(f"{where}: the query returns {len(series)} values, and must return one")
    return _to_age(series[0].value, where)


def _read_modification_time(path: Path) -> float:
    """Unix time at which the file, or the newest backup in the folder, was last written."""
    try:
        info = path.stat()
        if stat.S_ISDIR(info.st_mode):
            newest = max(_list_backup_times(path), default=None)
            if newest is None:
                raise CallFailed(f"there is no backup in the folder {path}")
            return newest
    except (OSError, ValueError) as error:
        raise NotSent(f"can't read {path}: {printable_line(describe_os_error(error))}") from None
    if not stat.S_ISREG(info.st_mode) or not info.st_size:
        raise CallFailed(f"{path} is empty, or is not a regular file")
    return info.st_mtime


def is_backup_name(name: str) -> bool:
    """Whether a file of this name may be a finished backup."""
    return not name.startswith(".") and not name.endswith(_UNFINISHED)


def _list_backup_times(folder: Path) -> Iterator[float]:
    for path in folder.iterdir():
        if not is_backup_name(path.name):
            continue
        try:
            info = path.stat()
        except FileNotFoundError:
            continue  # removed meanwhile, or a broken link
        if stat.S_ISREG(info.st_mode) and info.st_size:
            yield info.st_mtime


def _to_age(seconds: float, where: str) -> timedelta:
    if not math.isfinite(seconds) or seconds >= timedelta.max.total_seconds() / 2:
        raise CallFailed(f"{where}: {seconds:g} is not an age in seconds")
    if seconds < -_CLOCK_SLACK:
        raise CallFailed(f"{where}: the backup is {-seconds:.0f} s in the future")
    return timedelta(seconds=max(seconds, 0))
