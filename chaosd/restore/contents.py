"""Ask the restored etcd whose data it holds, and from when. It is never asked for a Secret."""

import re
import time
from contextlib import suppress
from datetime import datetime

import msgspec
import urllib3
from msgspec import Struct

from chaosd.calls import CallFailed
from chaosd.http import MAX_BODY_BYTES, UNREADABLE, Deadline, exchange
from chaosd.restore.programs import POLL_SECONDS, Running, ScratchMember
from chaosd.restore.stored import is_encrypted, read_renew_time, read_uid
from chaosd.restore.unix_pool import open_unix_pool
from chaosd.victims.etcd.drill.result import CheckFailed, Outcome

_MAX_LEASES = 10
_MAX_LEASE_NAMES = 1000
_OWN_LEASE = re.compile(rb"kube-scheduler|kube-controller-manager|apiserver-[a-z2-7]{26}")
"""The control plane's. https://kubernetes.io/docs/concepts/architecture/leases/"""
_REQUEST_SECONDS = 30.0
_HEADERS = {"Content-Type": "application/json"}
_NEEDS_USER = b"user name is empty"


class Contents(Struct, frozen=True):
    """What a backup holds. ``has_namespace`` says whether kube-system is among its keys."""

    keys: int
    revision: int
    has_namespace: bool
    is_encrypted: bool
    cluster_uid: str | None
    data_at: datetime | None


class _Header(Struct):
    revision: int


class _Pair(Struct):
    key: bytes
    value: bytes = b""


class _Range(Struct):
    header: _Header
    kvs: tuple[_Pair, ...] = ()
    count: int = 0


def read_contents(
    member: ScratchMember, etcd: Running, prefix: str, deadline: Deadline
) -> Contents:
    """Wait until etcd answers, and read it. Raises CheckFailed."""
    with open_unix_pool(member.socket) as pool:
        while etcd.process.poll() is None:
            if deadline.left <= 0:
                detail = "The snapshot was restored, but etcd did not answer in time."
                raise CheckFailed(Outcome.TIMED_OUT, detail)
            with suppress(CallFailed, *UNREADABLE):
                return _Reader(pool, deadline).read(prefix.rstrip("/"))
            time.sleep(POLL_SECONDS)
    raise etcd.explain_exit(Outcome.START_FAILED, "start on the restored data")


class _Reader:
    def __init__(self, pool: urllib3.PoolManager, deadline: Deadline) -> None:
        self._pool = pool
        self._deadline = deadline

    def read(self, prefix: str) -> Contents:
        everything = self._range(key=b"\0", range_end=b"\0", count_only=True)
        namespace = self._range(key=f"{prefix}/namespaces/kube-system".encode())
        value = namespace.kvs[0].value if namespace.kvs else b""
        return Contents(
            keys=everything.count,
            revision=everything.header.revision,
            has_namespace=bool(namespace.kvs),
            is_encrypted=is_encrypted(value),
            cluster_uid=read_uid(value),
            data_at=self._read_data_time(prefix),
        )

    def _read_data_time(self, prefix: str) -> datetime | None:
        """When the control plane last renewed a Lease, which it does every few seconds.

        etcd's order picks the Lease, so that one wrong time from long ago can't win. Other Leases
        count only if the control plane has none: their holders may run on any node's clock.
        """
        folder = f"{prefix}/leases/kube-system".encode()
        newest_first = self._range(
            key=folder + b"/",
            range_end=folder + b"0",  # the character after the slash
            sort_target="MOD",
            sort_order="DESCEND",
            limit=_MAX_LEASE_NAMES,
            keys_only=True,  # a few large Leases would not fit one answer
        )
        keys = [pair.key for pair in newest_first.kvs]
        keys.sort(key=lambda key: not _OWN_LEASE.fullmatch(key.removeprefix(folder + b"/")))
        values = (pair.value for key in keys[:_MAX_LEASES] for pair in self._range(key=key).kvs)
        return next(filter(None, map(read_renew_time, values)), None)

    def _range(self, **request: object) -> _Range:
        answer = self._post("kv/range", **request)
        return msgspec.json.decode(answer, type=_Range, strict=False)  # numbers come as strings

    def _post(self, path: str, **request: object) -> bytes:
        url = f"http://localhost/v3/{path}"
        deadline = Deadline(min(self._deadline.left, _REQUEST_SECONDS))
        body = msgspec.json.encode(request)
        reply = exchange(self._pool, "POST", url, "etcd", deadline, _HEADERS, body, MAX_BODY_BYTES)
        if reply.status == 200:
            return reply.body
        if _NEEDS_USER in reply.body:
            detail = (
                "The backup restores and starts. etcd's authentication is on in it, so its cluster"
                " and its age are unknown."
            )
            raise CheckFailed(Outcome.UNVERIFIED, detail)
        raise CallFailed(f"status {reply.status}")
