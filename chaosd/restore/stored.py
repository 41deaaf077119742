"""Two fields of Kubernetes objects, as the API server stores them in etcd: protobuf or JSON.

https://kubernetes.io/docs/reference/using-api/api-concepts/#protobuf-encoding
The numbers of fields are from generated.proto in k8s.io/apimachinery and k8s.io/api.
"""

import json
import re
from datetime import UTC, datetime

_PROTOBUF = b"k8s\0"
_ENCRYPTED = b"k8s:enc:"
_UID_FIELDS = (2, 1, 5)  # Unknown.raw, Namespace.metadata, ObjectMeta.uid
_RENEW_TIME_FIELDS = (2, 2, 4, 1)  # Unknown.raw, Lease.spec, LeaseSpec.renewTime, seconds
_VARINT = 0
_WITH_LENGTH = 2
_MAX_VARINT_BYTES = 10
_MALFORMED = (ValueError, LookupError, TypeError, OverflowError, OSError, RecursionError)
UID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


def is_encrypted(value: bytes) -> bool:
    """Whether the API server has encrypted it at rest."""
    return value.startswith(_ENCRYPTED)


def read_uid(value: bytes) -> str | None:
    """An object's UID. Nothing else can come out, whatever the value holds."""
    try:
        if value.startswith(_PROTOBUF):
            field = _follow(value, _UID_FIELDS)
            uid = field.decode() if isinstance(field, bytes) else ""
        else:
            uid = json.loads(value)["metadata"]["uid"]
        return str(uid) if UID.fullmatch(uid) else None
    except _MALFORMED:
        return None


def read_renew_time(value: bytes) -> datetime | None:
    """When a Lease was last renewed, by its holder's clock, in whole seconds."""
    try:
        if value.startswith(_PROTOBUF):
            seconds = _follow(value, _RENEW_TIME_FIELDS)
            return datetime.fromtimestamp(seconds, UTC) if isinstance(seconds, int) else None
        renewed = datetime.fromisoformat(json.loads(value)["spec"]["renewTime"])
        return renewed.astimezone(UTC).replace(microsecond=0)
    except _MALFORMED:
        return None


def _follow(value: bytes, numbers: tuple[int, ...]) -> bytes | int | None:
    """The field at this path through nested messages."""
    field: bytes | int | None = value.removeprefix(_PROTOBUF)
    for number in numbers:
        field = _find_field(field, number) if isinstance(field, bytes) else None
    return field


def _find_field(message: bytes, number: int) -> bytes | int | None:
    offset = 0
    while offset < len(message):
        tag, offset = _read_varint(message, offset)
        value, offset = _read_varint(message, offset)
        field: bytes | int = value
        if tag & 7 == _WITH_LENGTH:
            field = message[offset : offset + value]
            offset += value
        elif tag & 7 != _VARINT:
            raise ValueError("these messages have no other types")
        if tag >> 3 == number:
            return field
    return None


def _read_varint(message: bytes, offset: int) -> tuple[int, int]:
    """The number at this offset, and the offset after it."""
    value = 0
    for index, byte in enumerate(message[offset : offset + _MAX_VARINT_BYTES]):
        value |= (byte & 0x7F) << 7 * index
        if byte < 0x80:
            return value, offset + index + 1
    raise ValueError("a number doesn't end")
