"""Writes objects directly into etcd as JSON, which the API server accepts as a storage format.

Through the API the same objects would take an hour.
"""

import hashlib
from base64 import b64encode
from collections.abc import Callable, Iterable
from itertools import islice
from pathlib import Path
from typing import Any

import httpx
import msgspec

from tools.benchmarks import big_nodes, big_pods, stock
from tools.benchmarks.stock import Stock

_BATCH_SIZE = 200
"""Objects in a transaction, of some 10 KB each."""
_PREFIX = "/registry/"


def fingerprint(wanted: Stock) -> str:
    """Hash the stock and the code that builds it, to detect an outdated store."""
    sources = (Path(module.__file__ or "").read_bytes() for module in (stock, big_pods, big_nodes))
    return hashlib.sha256(b"".join([*sources, repr(wanted).encode()])).hexdigest()


def fill(etcd: str, wanted: Stock, progress: Callable[[str], None]) -> None:
    """Write every object to the etcd at this URL, and report progress."""
    written = 0
    objects = wanted.objects()
    with httpx.Client(base_url=etcd, timeout=120, trust_env=False) as client:
        while batch := list(islice(objects, _BATCH_SIZE)):
            puts = [{"requestPut": _put(key, item)} for key, item in batch]
            _post(client, "txn", {"success": puts})
            written += len(batch)
            progress(f"filling etcd once: {written:,} of {wanted.total:,} objects")


def delete_prefixes(etcd: str, prefixes: Iterable[str]) -> None:
    """Remove what lies below these prefixes of ``/registry/``."""
    with httpx.Client(base_url=etcd, timeout=120, trust_env=False) as client:
        for prefix in prefixes:
            begin = f"{_PREFIX}{prefix}".encode()
            _post(
                client,
                "deleterange",
                {"key": _base64(begin), "rangeEnd": _base64(_range_end(begin))},
            )


def _put(key: str, item: dict[str, Any]) -> dict[str, str]:
    return {"key": _base64(f"{_PREFIX}{key}".encode()), "value": _base64(msgspec.json.encode(item))}


def _post(client: httpx.Client, path: str, body: Any) -> None:
    client.post(f"/v3/kv/{path}", content=msgspec.json.encode(body)).raise_for_status()


def _base64(content: bytes) -> str:
    return b64encode(content).decode()


def _range_end(prefix: bytes) -> bytes:
    """The end of a range that holds everything with this prefix."""
    return prefix[:-1] + bytes([prefix[-1] + 1])
