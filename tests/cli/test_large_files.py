"""A file past its limit is refused by its size, before any of it is read."""

import io
from pathlib import Path

import pytest

from chaosd.restore.file import MAX_BYTES as MAX_BACKUP_BYTES
from chaosd.restore.file import read_unpacked
from chaosd.risks.files.documents import MAX_BYTES, Unreadable, read_text
from chaosd.victims.etcd.drill.result import CheckFailed
from tests.cli.support import chaosd


def make_sparse(file: Path, size: int) -> Path:
    with file.open("wb") as stream:
        stream.truncate(size)
    return file


class NeverRead(io.FileIO):
    def readinto(self, _: object) -> int:
        pytest.fail("the file was read")


def test_manifests(tmp_path: Path) -> None:
    file = make_sparse(tmp_path / "dump.yaml", MAX_BYTES + 1)
    with NeverRead(file) as stream, pytest.raises(Unreadable):
        read_text(stream)
    for named in (file, tmp_path):
        answer = chaosd("risks", "--file", named)
        assert (answer.code, f"{file}: it is larger than 1 GiB" in answer.err) == (2, True)


def test_a_backup(tmp_path: Path) -> None:
    with pytest.raises(CheckFailed, match="larger than 64 GiB"):
        next(read_unpacked(make_sparse(tmp_path / "etcd.db", MAX_BACKUP_BYTES + 1)))
