"""The API's requests, responses and errors, independent of any socket."""

import re
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from functools import lru_cache
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit

import msgspec
from msgspec import Struct, field

from chaosd.sandbox import protobuf
from chaosd.sandbox.objects import Json, Resource


class Target(Struct, frozen=True):
    """What a path below /api or /apis names. The namespace "" is all of them."""

    resource: Resource
    namespace: str = ""
    name: str = ""
    subresource: str = ""


_PATH = re.compile(
    r"/api(?:s/([^/]+))?/v1"  # the group
    r"(?:/namespaces/([^/]+)(?=/.))?"
    r"/([^/]+)(?:/([^/]+))?(?:/([^/]+))?/?"  # the kind, a name and a subresource
)
_UNIT_SECONDS = {"ns": 1e-9, "us": 1e-6, "µs": 1e-6, "ms": 1e-3, "s": 1.0, "m": 60.0, "h": 3600.0}
_DURATION_PART = rf"([0-9]+(?:\.[0-9]*)?)({'|'.join(_UNIT_SECONDS)})"


@lru_cache(256)
def _split_path(path: str) -> tuple[str, ...] | None:
    match = _PATH.fullmatch(path)
    return match.groups("") if match else None


def find_target(path: str, resources: Mapping[str, Resource]) -> Target | None:
    """The target of a path, None when nothing is served there."""
    parts = _split_path(path)
    if parts is None:
        return None
    group, namespace, plural, name, subresource = parts
    resource = resources.get(f"{plural}.{group}" if group else plural)
    if resource is None or (name and bool(namespace) != resource.namespaced):
        return None
    return Target(resource, namespace, name, subresource)


class Request(Struct, frozen=True):
    """One HTTP request. `path` is percent-decoded."""

    method: str
    path: str
    query: Sequence[tuple[str, str]] = ()
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes = b""

    @classmethod
    def of(
        cls, method: str, url: str, body: Any = None, headers: Mapping[str, str] | None = None
    ) -> Request:
        """A request from a path with its query string. A body that isn't bytes becomes JSON."""
        parts = urlsplit(url)
        query = parse_qsl(parts.query, keep_blank_values=True)
        if not isinstance(body, bytes):
            body = b"" if body is None else msgspec.json.encode(body)
        return cls(method.upper(), unquote(parts.path), query, dict(headers or {}), body)

    def param(self, name: str) -> str:
        """The first value of a query parameter; "" where it is missing."""
        for key, value in self.query:
            if key == name:
                return value
        return ""

    def number(self, name: str) -> int:
        """A numeric parameter, or 0 if it is missing. Raises a 400 if it is invalid."""
        text = self.param(name) or "0"
        if not text.isdigit():
            raise bad_request(f'{name}: strconv.ParseUint: parsing "{text}": invalid syntax')
        return int(text)

    def header(self, name: str) -> str:
        """A header, whatever its case; "" where it is missing."""
        wanted = name.lower()
        for key, value in self.headers.items():
            if key.lower() == wanted:
                return value
        return ""

    @property
    def media_type(self) -> str:
        """The media type of the body."""
        return self.header("content-type").partition(";")[0].strip()

    @property
    def timeout(self) -> float | None:
        """`?timeout=` in seconds, such as `1m30s`; None where it is missing or can't be read."""
        text = self.param("timeout")
        if not re.fullmatch(f"(?:{_DURATION_PART})+", text):
            return None
        parts = re.findall(_DURATION_PART, text)
        return sum(float(number) * _UNIT_SECONDS[unit] for number, unit in parts)

    def json(self, form: Any = Json) -> Any:
        """Decode the body as the type `form`. Raises ApiError if that fails."""
        body = self.body
        if self.media_type == protobuf.MEDIA_TYPE:
            try:
                body = msgspec.json.encode(protobuf.decode(body))
            except protobuf.ProtobufError as error:
                raise ApiError(415, "UnsupportedMediaType", str(error)) from error
        elif self.media_type and not self.media_type.endswith("json"):
            message = f"application/json is accepted, and {self.media_type} is not"
            raise ApiError(415, "UnsupportedMediaType", message)
        try:
            return msgspec.json.decode(body, type=form)
        except (msgspec.DecodeError, RecursionError, UnicodeDecodeError) as error:
            raise bad_request(f"couldn't decode the request body: {error}") from error

    def verb(self, target: Target | None) -> str:
        """The request's verb, as RBAC and fault rules name it."""
        if target is None:
            return self.method.lower()
        if self.method in ("GET", "HEAD"):
            if target.name:
                return "get"
            return "watch" if self.param("watch").lower() in ("true", "1") else "list"
        if self.method == "DELETE" and not target.name:
            return "deletecollection"
        return {"POST": "create", "PUT": "update"}.get(self.method, self.method.lower())


type Stream = Callable[[Callable[[], bool]], AsyncIterator[bytes]]
"""Yields the chunks of a response until the function passed to it returns True."""


class Response(Struct, frozen=True):
    """One HTTP response.

    A watch has a `stream`. Its `body` is only the start of that, for clients that can't wait.
    """

    status: int
    headers: dict[str, str]
    body: bytes = b""
    stream: Stream | None = None

    def json(self) -> Any:
        """The decoded body."""
        return msgspec.json.decode(self.body)


class ApiError(Exception):
    """A refusal; `body` is the Status to send, worded as apimachinery words them."""

    def __init__(
        self,
        code: int,
        reason: str,
        message: str,
        details: Json | None = None,
        *,
        retry_after: int | None = None,
    ) -> None:
        super().__init__(message)
        self.code = code
        self.retry_after = retry_after
        self.body: Json = {
            "kind": "Status",
            "apiVersion": "v1",
            "metadata": {},
            "status": "Failure",
            "message": message,
            **({"reason": reason} if reason else {}),
            **({"details": details} if details else {}),
            "code": code,
        }


def details_of(resource: Resource, name: str, **more: Any) -> Json:
    """`details` of a Status about one object."""
    group = {"group": resource.group} if resource.group else {}
    return {"name": name, **group, "kind": resource.plural, **more}


def not_found(resource: Resource, name: str) -> ApiError:
    """404 about one object."""
    message = f'{resource.id} "{name}" not found'
    return ApiError(404, "NotFound", message, details_of(resource, name))


def no_such_path() -> ApiError:
    """404 about a URL."""
    return ApiError(404, "NotFound", "the server could not find the requested resource")


def method_not_allowed() -> ApiError:
    """405."""
    message = "the server does not allow this method on the requested resource"
    return ApiError(405, "MethodNotAllowed", message)


def conflict(resource: Resource, name: str, why: str, **details: str) -> ApiError:
    """409 for a write that lost a race; `details` replace those about the object."""
    kind = details.get("kind", resource.id)
    message = f'Operation cannot be fulfilled on {kind} "{name}": {why}'
    return ApiError(409, "Conflict", message, details_of(resource, name, **details))


def invalid(resource: Resource, name: str, field: str, why: str) -> ApiError:
    """422 about a field."""
    causes = [{"reason": "FieldValueInvalid", "message": why, "field": field}]
    details = details_of(resource, name, kind=resource.kind, causes=causes)
    message = f'{resource.kind} "{name}" is invalid: {field}: {why}'
    return ApiError(422, "Invalid", message, details)


def bad_request(message: str) -> ApiError:
    """400."""
    return ApiError(400, "BadRequest", message)
