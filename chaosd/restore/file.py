"""Find the newest backup, copy it without its compression, and check that it is complete.

A snapshot is a bbolt database, followed by its SHA-256. The database begins with two meta pages,
which say how long it is. (etcd: etcdutl/snapshot/v3_snapshot.go; bbolt: internal/common/meta.go)
"""

import bz2
import gzip
import hashlib
import lzma
import os
import re
import stat
import struct
import zipfile
import zlib
from collections.abc import Iterator
from compression import zstd
from contextlib import ExitStack, contextmanager, suppress
from fnmatch import fnmatchcase
from io import BufferedIOBase
from pathlib import Path
from typing import IO

from chaosd.http import describe_os_error
from chaosd.probes.backup_age import is_backup_name
from chaosd.victims.etcd.drill.result import CheckFailed, Outcome

MAX_BYTES = 64 << 30
"""Eight times the largest database that etcd recommends."""
_CHUNK_BYTES = 1 << 20
_SECTOR = 512
_DIGEST_BYTES = 32
_PAGE_SIZES = (4096, 8192, 16384, 32768, 65536)
_PAGE_HEADER_BYTES = 16
_MAGIC = struct.pack("<I", 0xED0CDAED)
_META = struct.Struct("<8xI28xQQQ")  # page size, pages, transaction, checksum
_TAR_MAGIC = slice(257, 262)
_ZSTD_MAGIC = re.compile(rb"\x28\xb5\x2f\xfd|[\x50-\x5f]\x2a\x4d\x18")
"""A frame, or a skippable frame, with which pzstd begins (RFC 8878, section 3.1)."""


def find_newest(path: Path, pattern: str) -> Path:
    """``path`` itself, or the newest file in that folder whose name matches the glob.

    An empty file counts: it is a backup that failed.
    """
    with _reading(path):
        if not stat.S_ISDIR(path.stat().st_mode):
            return path
        newest = max(_list_backups(path, pattern), default=None)
    if newest is None:
        named = "" if pattern == "*" else f" named {pattern}"
        raise CheckFailed(Outcome.NO_BACKUP, f"There is no backup{named} in the folder {path}.")
    return newest[1]


def _list_backups(folder: Path, pattern: str) -> Iterator[tuple[float, Path]]:
    for path in folder.iterdir():
        if is_backup_name(path.name) and fnmatchcase(path.name, pattern):
            with suppress(FileNotFoundError):  # removed meanwhile, or a broken link
                info = path.stat()
                if stat.S_ISREG(info.st_mode):
                    yield info.st_mtime, path


def read_unpacked(path: Path) -> Iterator[bytes]:
    """The file's content in pieces, without gzip, bzip2, xz, zstd or zip. Raises CheckFailed."""
    with _reading(path), ExitStack() as stack:
        if not stat.S_ISREG(path.stat().st_mode):
            raise CheckFailed(Outcome.UNREADABLE, f"{path} is not a regular file.")
        file = stack.enter_context(path.open("rb"))
        before = os.fstat(file.fileno())
        _refuse_large(before.st_size)
        try:
            yield from _read_pieces(file, stack)
        except CheckFailed:
            _require_unchanged(file, before)
            raise
        _require_unchanged(file, before)


def _refuse_large(size: int) -> None:
    if size > MAX_BYTES:
        detail = f"It is larger than {MAX_BYTES >> 30} GiB, which no etcd database is."
        raise CheckFailed(Outcome.NOT_A_SNAPSHOT, detail)


def _require_unchanged(file: IO[bytes], before: os.stat_result) -> None:
    after = os.fstat(file.fileno())
    if (before.st_size, before.st_mtime_ns) != (after.st_size, after.st_mtime_ns):
        detail = "The file changed while it was read. Check it when the backup is done."
        raise CheckFailed(Outcome.UNREADABLE, detail)


def _read_pieces(file: IO[bytes], stack: ExitStack) -> Iterator[bytes]:
    damaged = CheckFailed(Outcome.CORRUPTED, "The compressed file is damaged.")
    size = 0
    try:
        source = _open_unpacked(file, stack)
        while piece := source.read(_CHUNK_BYTES):
            size += len(piece)
            _refuse_large(size)
            yield piece
    except EOFError:
        raise CheckFailed(Outcome.TRUNCATED, "The compressed file ends too early.") from None
    except zstd.ZstdError as error:
        # Like the zstd program, Python refuses a window of over 128 MiB. Such a file may be good.
        if "memory" in str(error):
            detail = "Unpacking it takes too much memory. Compress it with at most zstd --long=27."
            raise CheckFailed(Outcome.UNREADABLE, detail) from None
        raise damaged from None
    except zlib.error, lzma.LZMAError, zipfile.BadZipFile:
        raise damaged from None
    except OSError as error:
        if error.errno is None:  # from gzip or bz2, which may quote the data
            raise damaged from None
        raise


def _open_unpacked(file: IO[bytes], stack: ExitStack) -> IO[bytes] | BufferedIOBase:
    start = file.read(6)
    file.seek(0)
    if start.startswith(b"\x1f\x8b"):
        return stack.enter_context(gzip.GzipFile(fileobj=file))
    if start.startswith(b"BZh"):
        return stack.enter_context(bz2.BZ2File(file))
    if start.startswith(b"\xfd7zXZ"):
        return stack.enter_context(lzma.LZMAFile(file))
    if start.startswith(b"PK\x03\x04"):
        return _open_zip_member(file, stack)
    if _ZSTD_MAGIC.match(start):
        return stack.enter_context(zstd.ZstdFile(file))
    if start.startswith(b"\x04\x22\x4d\x18"):
        detail = "It is compressed with lz4. chaosd unpacks only gzip, bzip2, xz, zstd and zip."
        raise CheckFailed(Outcome.UNREADABLE, detail)
    return file


def _open_zip_member(file: IO[bytes], stack: ExitStack) -> IO[bytes]:
    if not zipfile.is_zipfile(file):  # the list of members comes last
        raise CheckFailed(Outcome.TRUNCATED, "The compressed file ends too early.")
    try:
        archive = stack.enter_context(zipfile.ZipFile(file))
        members = [member for member in archive.infolist() if not member.is_dir()]
        if len(members) != 1:
            detail = f"The zip file holds {len(members)} files, and must hold only the snapshot."
            raise CheckFailed(Outcome.UNREADABLE, detail)
        return stack.enter_context(archive.open(members[0]))
    except RuntimeError, ValueError:
        detail = "The zip file is encrypted, or has a format that chaosd can't read."
        raise CheckFailed(Outcome.UNREADABLE, detail) from None


@contextmanager
def _reading(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        detail = f"{path} can't be read ({describe_os_error(error)})."
        raise CheckFailed(Outcome.UNREADABLE, detail) from None


class SnapshotInspector:
    """Takes a snapshot piece by piece. Its memory doesn't grow with the snapshot."""

    def __init__(self) -> None:
        self.size = 0
        self._hash = hashlib.sha256()
        self._head = b""
        self._tail = b""  # the last bytes so far: the digest, if nothing follows

    def feed(self, piece: bytes) -> None:
        """Take the next piece. Raises CheckFailed as soon as it can't be a snapshot."""
        self.size += len(piece)
        data = self._tail + piece
        self._hash.update(data[:-_DIGEST_BYTES])
        self._tail = data[-_DIGEST_BYTES:]
        if len(self._head) < _CHUNK_BYTES:
            self._head += piece
            if len(self._head) >= _CHUNK_BYTES:
                self._require_database()

    def finish(self) -> None:
        """Raise CheckFailed unless it was a database with its digest."""
        size = self.size
        if size == 0:
            raise CheckFailed(Outcome.EMPTY, "The file is empty.")
        self._require_database()
        if size % _SECTOR == _DIGEST_BYTES and self._hash.digest() == self._tail:
            return
        length = _read_database_length(self._head)
        if size < _PAGE_SIZES[0] or (length and size != length and size < length + _DIGEST_BYTES):
            of = f" of {length + _DIGEST_BYTES}" if length else ""
            raise CheckFailed(Outcome.TRUNCATED, f"The snapshot ends after {size}{of} bytes.")
        if length and size % _SECTOR == 0:
            detail = (
                "The file has no SHA-256 digest, so a restore refuses it. It looks like a copy of"
                " etcd's data directory. Take backups with `etcdctl snapshot save`."
            )
            raise CheckFailed(Outcome.NO_DIGEST, detail)
        raise CheckFailed(Outcome.CORRUPTED, "The snapshot doesn't match its SHA-256 digest.")

    def _require_database(self) -> None:
        if self._head[_TAR_MAGIC] == b"ustar":
            detail = "It is a tar archive. Unpack the snapshot, or choose other files by name."
            raise CheckFailed(Outcome.UNREADABLE, detail)
        if not any(_find_metas(self._head)):
            detail = "The file is not an etcd snapshot. If it is encrypted, decrypt it first."
            raise CheckFailed(Outcome.NOT_A_SNAPSHOT, detail)


def _find_metas(head: bytes) -> Iterator[bytes]:
    """The content of the first page and of the second, whose place depends on the page size."""
    for page in (0, *_PAGE_SIZES):
        start = page + _PAGE_HEADER_BYTES
        if head.startswith(_MAGIC, start):
            yield head[start : start + _META.size]


def _read_database_length(head: bytes) -> int | None:
    """Its length in bytes, by the newest meta page that is intact."""
    lengths: dict[int, int] = {}
    for meta in _find_metas(head):
        if len(meta) == _META.size:
            page_size, pages, transaction, checksum = _META.unpack(meta)
            if checksum == _hash_fnv1a(meta[:-8]):
                lengths[transaction] = page_size * pages
    return lengths[max(lengths)] if lengths else None


def _hash_fnv1a(data: bytes) -> int:
    value = 0xCBF29CE484222325
    for byte in data:
        value = (value ^ byte) * 0x100000001B3 % 2**64
    return value
