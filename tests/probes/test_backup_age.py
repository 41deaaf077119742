"""The age of the newest backup, from files and from Prometheus."""

import os
from contextlib import closing
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

import pytest

from chaosd.calls import CallFailed
from chaosd.config.backup import BackupTls, EtcdBackup
from chaosd.http import Client
from chaosd.probes.backup_age import read_backup_age
from tests.support.etcd_members.authority import Authority
from tests.victims.etcd.stub import Stub, http

NOW = datetime(2026, 3, 4, 10, tzinfo=UTC)
HOUR = timedelta(hours=1)


def read_age(**keys: Any) -> timedelta:
    with closing(Client()) as client:
        return read_backup_age(client, EtcdBackup(24 * HOUR, **keys), NOW)


def write_backup(path: Path, age: timedelta, content: bytes = b"db") -> Path:
    path.write_bytes(content)
    os.utime(path, ((NOW - age).timestamp(),) * 2)
    return path


def vector(*values: str) -> bytes:
    result = [{"metric": {}, "value": [0, value]} for value in values]
    return http({"status": "success", "data": {"resultType": "vector", "result": result}})


def test_the_age_of_a_file_is_that_of_its_last_change(tmp_path: Path) -> None:
    assert read_age(file=str(write_backup(tmp_path / "a.db", 3 * HOUR))) == 3 * HOUR


def test_in_a_folder_the_newest_finished_backup_counts(tmp_path: Path) -> None:
    write_backup(tmp_path / "old.db", 9 * HOUR)
    write_backup(tmp_path / "new.db", 5 * HOUR)
    for name in (".hidden", "a.db.part", "a.partial", "a.tmp"):
        write_backup(tmp_path / name, HOUR)
    write_backup(tmp_path / "empty.db", HOUR, b"")
    (tmp_path / "folder").mkdir()
    (tmp_path / "broken").symlink_to("nowhere")
    os.mkfifo(tmp_path / "pipe")
    assert read_age(file=str(tmp_path)) == 5 * HOUR


@pytest.mark.parametrize(
    ("name", "error"),
    [
        ("missing", "No such file"),
        ("empty", "is empty"),
        ("folder", "there is no backup in the folder"),
        ("future", "3600 s in the future"),
    ],
)
def test_a_path_without_an_age(tmp_path: Path, name: str, error: str) -> None:
    write_backup(tmp_path / "empty", HOUR, b"")
    write_backup(tmp_path / "future", -HOUR)
    (tmp_path / "folder").mkdir()
    with pytest.raises(CallFailed, match=error):
        read_age(file=str(tmp_path / name))


def test_a_backup_that_is_written_during_the_reading_is_new(tmp_path: Path) -> None:
    assert read_age(file=str(write_backup(tmp_path / "a", -timedelta(seconds=1)))) == timedelta(0)


def test_prometheus_is_asked_with_its_own_ca_and_token(tmp_path: Path) -> None:
    tls = Authority(tmp_path).issue("server")
    token = tmp_path / "token"
    token.write_text("s3cret\n")
    with Stub(vector("7200"), tls=tls) as stub:
        keys = {"prometheus": stub.url, "query": "age", "bearer_token_file": str(token)}
        assert read_age(**keys, tls=BackupTls(str(tls.ca))) == 2 * HOUR
        with pytest.raises(CallFailed, match="not trusted"):
            read_age(**keys)
    (request,) = stub.requests
    assert parse_qs(urlsplit(request.path).query)["query"] == ["age"]
    assert request.headers["authorization"] == "Bearer s3cret"


@pytest.mark.parametrize(
    ("answer", "error"),
    [
        (vector(), "returns 0 values"),
        (vector("1", "2"), "returns 2 values"),
        (vector("NaN"), "is not an age"),
        (vector("+Inf"), "is not an age"),
        (vector("1e300"), "is not an age"),
        (vector("-1e300"), "in the future"),
        (http(b"no", 401), "set bearerTokenFile"),
        (http(b"<html>"), "not with a vector"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_an_answer_without_an_age(answer: bytes, error: str) -> None:
    with Stub(answer) as stub, pytest.raises(CallFailed, match=error):
        read_age(prometheus=stub.url, query="age")
