"""Bodies in Kubernetes' protobuf form, as far as kubectl sends them.

kubectl's typed commands (create namespace, create deployment, auth can-i) send no JSON.
The few messages below are read by their published field numbers (generated.proto of each group);
anything else is refused, never half read.
https://kubernetes.io/docs/reference/using-api/api-concepts/#protobuf-encoding
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Literal

from chaosd.sandbox.objects import Json

_MAGIC = b"k8s\x00"
MEDIA_TYPE = "application/vnd.kubernetes.protobuf"


@dataclass(frozen=True, slots=True)
class Field:
    """A field: its JSON name, and how to read it.

    `kind` is a message (its fields by number), or how to read a single value.
    """

    name: str
    kind: Message | Literal["text", "number", "flag", "map", "skip"]
    many: bool = False


type Message = dict[int, Field]

_SKIP = Field("", "skip")
_META: Message = {
    1: Field("name", "text"),
    2: Field("generateName", "text"),
    3: Field("namespace", "text"),
    4: _SKIP,
    5: Field("uid", "text"),
    6: Field("resourceVersion", "text"),
    7: Field("generation", "number"),
    8: _SKIP,
    11: Field("labels", "map"),
    12: Field("annotations", "map"),
    14: Field("finalizers", "text", many=True),
}
_DELETE_OPTIONS: Message = {
    1: Field("gracePeriodSeconds", "number"),
    2: Field("preconditions", {1: Field("uid", "text"), 2: Field("resourceVersion", "text")}),
    3: Field("orphanDependents", "flag"),
    4: Field("propagationPolicy", "text"),
    5: Field("dryRun", "text", many=True),
}
_SELECTOR: Message = {
    1: Field("matchLabels", "map"),
    2: Field(
        "matchExpressions",
        {
            1: Field("key", "text"),
            2: Field("operator", "text"),
            3: Field("values", "text", many=True),
        },
        many=True,
    ),
}
_INT_OR_STRING: Message = {
    1: Field("type", "number"),
    2: Field("int", "number"),
    3: Field("text", "text"),
}
_REVIEW: Message = {
    1: Field(
        "resourceAttributes",
        {
            number: Field(name, "text")
            for number, name in enumerate(
                ("namespace", "verb", "group", "version", "resource", "subresource", "name"), 1
            )
        },
    ),
    2: Field("nonResourceAttributes", {1: Field("path", "text"), 2: Field("verb", "text")}),
}
_CONTAINER: Message = {
    1: Field("name", "text"),
    2: Field("image", "text"),
    3: Field("command", "text", many=True),
    4: Field("args", "text", many=True),
    6: Field(
        "ports",
        {
            1: Field("name", "text"),
            3: Field("containerPort", "number"),
            4: Field("protocol", "text"),
        },
        many=True,
    ),
}
_TEMPLATE: Message = {
    1: Field("metadata", _META),
    2: Field(
        "spec", {2: Field("containers", _CONTAINER, many=True), 3: Field("restartPolicy", "text")}
    ),
}
_KINDS: dict[str, Message] = {
    "Namespace": {1: Field("metadata", _META), 2: _SKIP, 3: _SKIP},
    "ConfigMap": {
        1: Field("metadata", _META),
        2: Field("data", "map"),
        4: Field("immutable", "flag"),
    },
    "Eviction": {1: Field("metadata", _META), 2: Field("deleteOptions", _DELETE_OPTIONS)},
    "DeleteOptions": _DELETE_OPTIONS,
    "Deployment": {
        1: Field("metadata", _META),
        2: Field(
            "spec",
            {
                1: Field("replicas", "number"),
                2: Field("selector", _SELECTOR),
                3: Field("template", _TEMPLATE),
                4: Field("strategy", {1: Field("type", "text")}),
            },
        ),
        3: _SKIP,
    },
    "Job": {
        1: Field("metadata", _META),
        2: Field(
            "spec",
            {
                1: Field("parallelism", "number"),
                2: Field("completions", "number"),
                6: Field("template", _TEMPLATE),
                7: Field("backoffLimit", "number"),
            },
        ),
        3: _SKIP,
    },
    "PodDisruptionBudget": {
        1: Field("metadata", _META),
        2: Field(
            "spec",
            {
                1: Field("minAvailable", _INT_OR_STRING),
                2: Field("selector", _SELECTOR),
                3: Field("maxUnavailable", _INT_OR_STRING),
                4: Field("unhealthyPodEvictionPolicy", "text"),
            },
        ),
        3: _SKIP,
    },
    "SelfSubjectAccessReview": {
        1: Field("metadata", _META),
        2: Field("spec", _REVIEW),
        3: _SKIP,
    },
}


class ProtobufError(ValueError):
    """A body that can't be read."""


def decode(body: bytes) -> Json:
    """The object in a protobuf body. Raises ProtobufError for kinds and fields not known here."""
    if not body.startswith(_MAGIC):
        raise ProtobufError("the body does not start as Kubernetes' protobuf does")
    envelope = dict(_read_fields(body[len(_MAGIC) :]))
    type_meta = {
        number: _as_text(raw) for number, raw in _read_fields(_as_bytes(envelope.get(1, b"")))
    }
    api_version = type_meta.get(1, "")
    kind = type_meta.get(2, "")
    if kind not in _KINDS:
        raise ProtobufError(f"{kind} is read as JSON only; in protobuf: {', '.join(_KINDS)}")
    decoded = _read_message(_as_bytes(envelope.get(2, b"")), _KINDS[kind], kind)
    return {"kind": kind, "apiVersion": api_version, **decoded}


def _read_message(raw: bytes, message: Message, path: str) -> Json:
    decoded: Json = {}
    for number, value in _read_fields(raw):
        field = message.get(number)
        if field is None:
            if value in (0, b""):
                continue  # Go writes most fields that were never set
            raise ProtobufError(f"field {number} of {path} is not known here; send JSON")
        if field.kind == "skip":
            continue
        if field.kind == "map":
            entry = dict(_read_fields(_as_bytes(value)))
            decoded.setdefault(field.name, {})[_as_text(entry.get(1, b""))] = _as_text(
                entry.get(2, b"")
            )
            continue
        read = _read_value(value, field, f"{path}.{field.name}")
        if read in ("", {}) and not field.many:
            continue  # never set either
        if field.many:
            decoded.setdefault(field.name, []).append(read)
        else:
            decoded[field.name] = read
    return decoded


def _read_value(value: int | bytes, field: Field, path: str) -> Any:
    if field.kind is _INT_OR_STRING:
        either = _read_message(_as_bytes(value), _INT_OR_STRING, path)
        return either.get("text", "") if either.get("type") else either.get("int", 0)
    if isinstance(field.kind, dict):
        return _read_message(_as_bytes(value), field.kind, path)
    if field.kind == "text":
        return _as_text(value)
    if not isinstance(value, int):
        raise ProtobufError(f"{path} must be a number")
    if field.kind == "flag":
        return bool(value)
    return value - (1 << 64) if value >> 63 else value


def _as_bytes(value: int | bytes) -> bytes:
    if isinstance(value, int):
        raise ProtobufError("a number stands where a message is expected")
    return value


def _as_text(value: int | bytes) -> str:
    try:
        return _as_bytes(value).decode()
    except UnicodeDecodeError as error:
        raise ProtobufError("a text is not UTF-8") from error


def _read_fields(raw: bytes) -> Iterator[tuple[int, int | bytes]]:
    offset = 0
    while offset < len(raw):
        tag, offset = _read_varint(raw, offset)
        number = tag >> 3
        wire = tag & 7
        if wire == 0:
            value, offset = _read_varint(raw, offset)
            yield number, value
        elif wire == 2:
            size, offset = _read_varint(raw, offset)
            if offset + size > len(raw):
                raise ProtobufError("the body is cut off")
            yield number, raw[offset : offset + size]
            offset += size
        else:
            raise ProtobufError(f"wire type {wire} is not known here")


def _read_varint(raw: bytes, offset: int) -> tuple[int, int]:
    number = 0
    shift = 0
    while True:
        if offset >= len(raw) or shift > 63:
            raise ProtobufError("the body is cut off")
        byte = raw[offset]
        number |= (byte & 0x7F) << shift
        offset += 1
        shift += 7
        if not byte & 0x80:
            return number, offset
