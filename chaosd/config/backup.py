"""The keys that tie kills of etcd members and nodes to the cluster's backups."""

from dataclasses import dataclass
from datetime import timedelta
from typing import Annotated, override

from chaosd.config import types
from chaosd.config.headers import Header, check_headers
from chaosd.config.types import Keys, Mistakes, one_of
from chaosd.duration import render

_MIN_SNAPSHOT_INTERVAL = timedelta(minutes=1)
_DURATION = types.duration()


def _read_snapshot_interval(written: object) -> object:
    interval = _DURATION.read(written)
    if isinstance(interval, timedelta) and interval < _MIN_SNAPSHOT_INTERVAL:
        advice = f"write {render(_MIN_SNAPSHOT_INTERVAL)} or more, such as 24h"
        raise ValueError(f"{render(interval)} is too often to read the entire database: {advice}")
    return interval


SnapshotInterval = Annotated[
    timedelta, types.Value(_DURATION.title, _read_snapshot_interval, _DURATION.schema)
]


@dataclass(frozen=True, slots=True)
class BackupTls(Keys):
    """How to verify the Prometheus that knows the age of the backup."""

    ca: types.FilePath = ""
    """A PEM file with the CA that signed its certificate. By default the system's CAs."""


@dataclass(frozen=True, slots=True)
class EtcdBackup(Keys):
    """No member is taken down while the [newest backup](etcd-backups.md#backup-age) is too old, or
    its age is unknown. Set either `prometheus` with `query`, or `file`. Only `prometheus` takes
    `tls` and `headers`."""

    __pydantic_config__ = one_of("prometheus query", "file")

    max_age: types.Duration
    """The maximum age of the newest backup."""
    prometheus: types.Url | None = None
    """The Prometheus that answers `query`."""
    query: types.Query | None = None
    """A PromQL query that returns one value, the backup's age in seconds, such as
    `time() - max(etcd_backup_last_success_timestamp)`."""
    tls: BackupTls | None = None
    """TLS settings for an `https` URL in `prometheus`. By default the system's CAs."""
    bearer_token_file: types.FilePath | None = None
    """With `prometheus`: a file with a bearer token, read for each query."""
    file: types.FilePath | None = None
    """A backup file in chaosd's container, or a folder of them. The newest modification time gives
    the age."""
    headers: tuple[Header, ...] = ()
    """With `prometheus`: more HTTP headers, such as `X-Scope-OrgID` for Mimir."""

    @override
    def mistakes(self) -> Mistakes:
        yield from check_headers(self.headers, self.bearer_token_file)
        keys = {"tls": self.tls, "bearerTokenFile": self.bearer_token_file, "headers": self.headers}
        for key, value in keys.items():
            if value and not (self.prometheus or self.query):
                yield (key,), "only works with prometheus: remove it"
        if self.tls and (self.prometheus or "").startswith("http:"):
            yield ("tls",), "only works with https: write https in place of http, or remove it"


@dataclass(frozen=True, slots=True)
class RestoreDrill(Keys):
    """Reads the result of the [restore drill](etcd-backups.md#restore-drill). The chart sets this
    with `restoreDrill.enabled`. A result that is missing, unreadable or too old counts as
    failed."""

    max_age: types.Duration = timedelta(hours=26)
    """How long a good result counts. Make it longer than the time between two drills."""
    gate: types.Flag = False
    """Policies for etcd and nodes kill nothing unless the drill passes."""
