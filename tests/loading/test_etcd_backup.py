"""The keys ``backup`` and ``snapshotCheck`` of an etcd cluster."""

from datetime import UTC, datetime, timedelta

import pytest

from chaosd.config.backup import BackupTls, EtcdBackup
from chaosd.loading.load import load_text

NOW = datetime(2026, 11, 21, tzinfo=UTC)
DAY = timedelta(days=1)
ASKED = "maxAge: 1d, prometheus: 'https://127.0.0.1:9090', query: age"


def to_file(keys: str) -> str:
    return f"{{etcd: [{{name: a, endpoints: ['http://127.0.0.1:2379'], {keys}}}], policies: []}}"


def test_every_key_is_read() -> None:
    keys = f"backup: {{{ASKED}, tls: {{ca: /ca}}, bearerTokenFile: /t}}, snapshotCheck: 1m"
    configuration = load_text(to_file(keys), {}, NOW).configuration
    assert configuration is not None
    (cluster,) = configuration.etcd
    assert cluster.backup == EtcdBackup(
        DAY, "https://127.0.0.1:9090", "age", BackupTls("/ca"), "/t"
    )
    assert cluster.snapshot_check == timedelta(minutes=1)


@pytest.mark.parametrize(
    ("keys", "place", "error"),
    [
        ("backup: {file: /b}", "backup.maxAge", "missing"),
        ("backup: {maxAge: 1d}", "backup", "exactly one of prometheus with query and file"),
        ("backup: {maxAge: 1d, file: ''}", "backup", "exactly one of"),
        ("backup: {maxAge: 1d, query: age}", "backup", "exactly one of"),
        (f"backup: {{{ASKED}, file: /b}}", "backup", "exactly one of"),
        ("backup: {maxAge: 1d, file: b}", "backup.file", "absolute path"),
        ("backup: {maxAge: 1d, file: /b, tls: {}}", "backup.tls", "only works with prometheus"),
        (f"backup: {{{ASKED.replace('https', 'http')}, tls: {{}}}}", "backup.tls", "https"),
        ("snapshotCheck: 59s", "snapshotCheck", "too often"),
        ("snapshotCheck: true", "snapshotCheck", "duration"),
    ],
)
def test_an_error_names_its_place(keys: str, place: str, error: str) -> None:
    (problem,) = load_text(to_file(keys), {}, NOW).problems
    assert f"etcd[0].{place}" in str(problem)
    assert error in str(problem)
