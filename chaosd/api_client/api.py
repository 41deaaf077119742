"""Typed calls to the API server. Lists are paged, reads are retried, and writes are sent once.

The official client provides the connections (see :mod:`chaosd.api_client.transport`), but not the
models. Its generated classes build every field of every object, which is too slow and too large for
lists of many thousands of pods. Here msgspec decodes only the fields that :mod:`chaosd.k8s`
declares.
"""

import math
import re
from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from copy import copy
from email.utils import parsedate_to_datetime
from functools import lru_cache, partial
from operator import attrgetter
from threading import Lock
from typing import Any, Protocol, Self, cast

import msgspec
from msgspec import Struct, StructMeta, field

from chaosd.api_client.clock import ServerClock
from chaosd.api_client.errors import error_decoder, error_of
from chaosd.api_client.listing import Selectable
from chaosd.api_client.nesting import without_deep_values
from chaosd.api_client.resources import NAMESPACES, Resource
from chaosd.api_client.retries import RetryPolicy, with_retries
from chaosd.api_client.shared_lists import RawPage, SharedLists, Subject
from chaosd.calls import AnswerTooLarge, CallFailed, Expired, NotSent, Unanswered
from chaosd.http import UNREADABLE, Reply
from chaosd.k8s.meta import Object

type Body = Mapping[str, Any]
type Operations = Sequence[Mapping[str, Any]]
type Query = Sequence[tuple[str, str]]
type Observe = Callable[[str, str, str, float], None]
"""Called for each request with verb, resource, status (or ``notSent``, ``unanswered``), seconds."""

JSON = "application/json"
MERGE = "application/merge-patch+json"
STRATEGIC = "application/strategic-merge-patch+json"
OPERATIONS = "application/json-patch+json"
_META = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json"
_META_LIST = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"
PAGE_SIZE = 500
SMALL_PAGE_SIZE = 250
"""For long lists of full objects. 500 of them take 5 MiB, and several threads may read at once."""
_MAX_DELAY = 2.0  # seconds
_MAX_LIST_RESTARTS = 3
_PAGE_SHRINKAGE = 32  # so that the next page fits, even if each object has 1.5 MiB
_MAX_CACHED_OBJECTS = 2_000  # a workload takes 3.5 KB
_CACHED_APART = frozenset(
    {"services", "endpointslices", "networkpolicies", "ingresses", "httproutes"}
)
"""Lists that all workloads of a namespace need, and that come after the long list of workloads."""
_APART_FACTOR = 10  # these objects are small, and each workload has one
_RECENT_NAMESPACES = 4
_DISPLACING_OBJECTS = 250
"""A namespace's decoded objects are dropped once so many of other namespaces have been read."""
_SOCKET_MARGIN = 1.0
"""Seconds that the socket waits beyond the timeout that the server is given."""


class Transport(Protocol):
    """Sends HTTP requests to the API server, each once: no retries, no redirects."""

    def send(
        self,
        method: str,
        path: str,
        query: Query,
        headers: Mapping[str, str],
        body: bytes | None,
        timeout: float,
    ) -> Reply:
        """Send one request; the complete response may take ``timeout`` seconds.

        Raises NotSent if nothing left this process, and Unanswered if the request may have left and
        no complete response came.
        """
        ...


class _Call(Struct, frozen=True):
    """One request. ``verb`` and ``resource`` label its metrics; ``timeout`` is in seconds."""

    verb: str
    resource: str
    method: str
    path: str
    timeout: float
    query: Query = ()
    accept: str = JSON
    content_type: str = JSON
    body: Any = None
    subject: Subject | None = None


class Api:
    """Sends all of chaosd's requests to the API server. Thread-safe.

    Each response updates ``clock``. ``retry`` applies to reads. ``timeout`` and ``list_timeout``
    (for each page) are in seconds.
    """

    def __init__(
        self,
        transport: Transport,
        clock: ServerClock,
        observe: Observe = lambda *_: None,
        retry: RetryPolicy = RetryPolicy(),  # noqa: B008 - frozen
        timeout: float = 10.0,
        list_timeout: float = 30.0,
    ) -> None:
        self._transport = transport
        self.clock = clock
        self._observe = observe
        self._retry = retry
        self._timeout = timeout
        self._list_timeout = list_timeout
        self._cache: _ReadCache | None = None
        self._lists: SharedLists | None = None
        self.forbidden_calls = set[tuple[str, str]]()
        """The verb and resource of each call that got a 403, here or in a copy. The check of
        permissions removes those that it has looked into."""

    def for_one_question(self, seconds: float = math.inf, most: int = _MAX_CACHED_OBJECTS) -> Self:
        """Return a copy that caches its reads, and fails them after ``seconds`` real seconds.

        It caches up to ``most`` objects, and more of each resource in ``_CACHED_APART``. Any
        others are read again each time.
        """
        api = copy(self)
        api._cache = _ReadCache(seconds, self.clock.boot(), most)
        return api

    def with_shared_lists(self, cheap: int, *, may_list_all: bool) -> Self:
        """Return a copy that answers many reads of a kind from one list.

        The arguments are those of ``SharedLists``. Use it only on a copy for one question.
        """
        reader = copy(self)
        if cache := self._cache:  # the same deadline, but its pages aren't kept twice
            reader._cache = _ReadCache(cache.seconds, cache.began, 0)
        api = copy(self)
        api._lists = SharedLists(reader._read_raw_pages, cheap, may_list_all=may_list_all)
        return api

    def seed(self) -> str:
        """Read the UID of the namespace kube-system, which is stable for the cluster's life."""
        return self.get(NAMESPACES, None, "kube-system", Object).uid

    def version(self) -> str:
        """The API server's version, such as ``v1.33.1+k3s1``. Every account may read it."""
        call = _Call("get", "version", "GET", "/version", self._timeout)
        return str(self._read(call, dict[str, Any]).get("gitVersion", ""))

    def discover[T](self, path: str, into: type[T], accept: str = JSON) -> T:
        """Read a discovery document, such as ``/apis``. Every account may."""
        return self._read(_Call("get", "discovery", "GET", path, self._timeout, (), accept), into)

    def get[T](
        self,
        resource: Resource,
        namespace: str | None,
        name: str,
        into: type[T],
        *,
        timeout: float | None = None,
        once: bool = False,
    ) -> T:
        """Read one object. Raises NotFound, or another CallFailed.

        With ``into=Object``, the server sends only the metadata. ``once`` skips retries and the
        cache.
        """
        seconds = self._timeout if timeout is None else timeout
        accept = _META if into is Object else JSON
        path = resource.path(namespace, name)
        # In a list, an object lacks its kind and API version, which no Struct here decodes.
        is_typed = isinstance(into, StructMeta)
        subject = Subject(resource, namespace, name, into is Object) if is_typed and name else None
        call = _Call("get", resource.plural, "GET", path, seconds, accept=accept, subject=subject)
        return self._send_and_decode(call, into) if once else self._read(call, into)

    def pages[T](
        self,
        resource: Resource,
        namespace: str | None,
        into: type[T],
        *,
        labels: str = "",
        fields: str = "",
        limit: int = PAGE_SIZE,
    ) -> Iterator[list[T]]:
        """List objects, and yield each page as it arrives.

        ``namespace`` None lists all namespaces. ``labels`` and ``fields`` select on the server.
        With ``into=Object``, the server sends only the metadata.

        If the list expires, it starts again, so objects can come twice. The fourth time, it raises
        Expired. Where objects are huge, pages have fewer than ``limit`` of them.
        """
        parameters = {"labelSelector": labels, "fieldSelector": fields}
        query = tuple((key, text) for key, text in parameters.items() if text)
        call = self._list_call(Subject(resource, namespace, is_metadata=into is Object), query)
        return filter(None, map(attrgetter("items"), self._iterate_pages(call, into, limit)))

    def _list_call(self, subject: Subject, query: Query = ()) -> _Call:
        resource = subject.resource
        accept = _META_LIST if subject.is_metadata else JSON
        path = resource.path(subject.namespace)
        timeout = self._list_timeout
        return _Call("list", resource.plural, "GET", path, timeout, query, accept, subject=subject)

    def _read_raw_pages(self, subject: Subject) -> Iterator[RawPage]:
        limit = PAGE_SIZE if subject.is_metadata else SMALL_PAGE_SIZE
        for page in self._iterate_pages(self._list_call(subject), msgspec.Raw, limit):
            bodies = map(bytes, page.items or ())
            objects = ((_decode_answer(body, Selectable, "a list"), body) for body in bodies)
            yield RawPage(objects, page.metadata.remaining or 0)

    def find[T](
        self, resource: Resource, namespace: str, name: str, into: type[T]
    ) -> tuple[str, T | None]:
        """Return a recent resourceVersion, and the object if it exists. Uses a list request."""
        query = (("fieldSelector", f"metadata.name={name}"),)
        call = self._list_call(Subject(resource, namespace), query)
        call = msgspec.structs.replace(call, timeout=self._timeout)
        page: _Page[T] = self._read(call, _Page[into])  # type: ignore[valid-type]
        return page.metadata.version, next(iter(page.items or ()), None)

    def changes[T](
        self, resource: Resource, namespace: str, name: str, since: str, into: type[T]
    ) -> list[T]:
        """Return each state of one object after the resourceVersion ``since``.

        Watches for one second. Raises Expired if the server no longer has these states.
        """
        query = (
            ("watch", "true"),
            ("fieldSelector", f"metadata.name={name}"),
            ("resourceVersion", since),
            ("timeoutSeconds", "1"),
        )
        call = _Call(
            "watch", resource.plural, "GET", resource.path(namespace), self._timeout, query
        )
        body = with_retries(lambda: self._send(call), self._retry, self.clock)
        try:
            events = decoder_of(_WatchEvent).decode_lines(body)
            if error := next((event for event in events if event.type == "ERROR"), None):
                status = error_decoder.decode(error.object)
                raise error_of(Reply(status.code, {}, bytes(error.object)))
            return [decode(bytes(event.object), into) for event in events]
        except UNREADABLE as unreadable:
            raise Unanswered(f"can't read a watch of {resource.plural}: {unreadable}") from None

    def ask[T](
        self,
        resource: Resource,
        body: Body,
        into: type[T],
        *,
        namespace: str | None = None,
        query: Query = (),
    ) -> T:
        """POST a request that changes nothing (an access review, a dry run), with retries."""
        path = resource.path(namespace)
        call = _Call("create", resource.plural, "POST", path, self._timeout, query, body=body)
        return self._read(call, into)

    @contextmanager
    def limit_delay(self) -> Iterator[None]:
        """Raise NotSent if the block takes long: this process may have been frozen.

        Use it for requests between an action's last checks and the action itself.
        """
        began = self.clock.boot()
        yield
        if (took := self.clock.boot() - began) > _MAX_DELAY:
            raise NotSent(f"the read just before it took {took:.0f} s")

    def create[T](
        self,
        resource: Resource,
        namespace: str | None,
        body: Body,
        into: type[T],
        *,
        of: str = "",
        subresource: str = "",
        timeout: float | None = None,
    ) -> T:
        """Create an object, or post to the ``subresource`` of the object named ``of``.

        Sent once. Raises Conflict if the object exists. ``timeout`` is in whole seconds, at least
        1.
        """
        where = resource, namespace, of, subresource
        return self._write("create", "POST", where, body, into, JSON, timeout)

    def patch[T](
        self,
        resource: Resource,
        namespace: str | None,
        name: str,
        body: Body | Operations,
        into: type[T],
        *,
        subresource: str = "",
        kind: str = MERGE,
        timeout: float | None = None,
    ) -> T:
        """Patch an object, once, and return the result. Only OPERATIONS takes a list."""
        where = resource, namespace, name, subresource
        return self._write("patch", "PATCH", where, body, into, kind, timeout)

    def delete(
        self,
        resource: Resource,
        namespace: str | None,
        name: str,
        options: Body,
        *,
        timeout: float | None = None,
    ) -> None:
        """Delete an object, once, under the preconditions in ``options`` (DeleteOptions)."""
        where = resource, namespace, name, ""
        self._write("delete", "DELETE", where, options, msgspec.Raw, JSON, timeout)

    def _iterate_pages[T](self, call: _Call, into: type[T], limit: int) -> Iterator[_Page[T]]:
        page_type: type[_Page[T]] = _Page[into]  # type: ignore[valid-type]
        token = ""
        expired = 0
        size = limit
        while True:
            query = (("limit", str(size)), *call.query, *([("continue", token)] if token else ()))
            try:
                page = self._read(msgspec.structs.replace(call, query=query), page_type)
            except AnswerTooLarge:
                if size <= 1:
                    raise
                size = math.ceil(size / _PAGE_SHRINKAGE)
                continue
            except Expired:
                token = ""
                expired += 1
                if expired > _MAX_LIST_RESTARTS:
                    raise
                continue
            size = min(limit, size * 2)
            yield page
            token = page.metadata.continue_token
            del page  # not needed while the next one arrives
            if not token:
                return

    def _read[T](self, call: _Call, into: type[T]) -> T:
        cache = self._cache
        retry = self._retry
        if cache is None or call.body is not None:
            return with_retries(lambda: self._send_and_decode(call, into), retry, self.clock)

        lists, subject = self._lists, call.subject

        def read_list_or(otherwise: Callable[[], T]) -> T:
            if lists and subject and (body := lists.answer(subject, dict(call.query))):
                return _decode_answer(body, into, f"{call.verb} {call.resource}")
            return otherwise()

        def ask_server() -> T:
            remaining = cache.seconds - (self.clock.boot() - cache.began) * retry.pace
            if remaining <= 0:
                raise Unanswered(f"the answer took longer than {cache.seconds:g} s")
            bounded_call = msgspec.structs.replace(call, timeout=min(call.timeout, remaining))
            bounded_retry = msgspec.structs.replace(retry, deadline=min(retry.deadline, remaining))
            return with_retries(
                lambda: self._send_and_decode(bounded_call, into), bounded_retry, self.clock
            )

        key = call.path, call.query, call.accept, cast(Hashable, into)
        if lists and subject and subject.namespace and lists.has(subject):
            # What the list can't answer, such as a name that it lacks, is kept for good.
            ask_once = partial(cache.get_or_read, call.resource, key, ask_server)
            recent = cache.of_namespace(subject.namespace)
            return recent.get_or_read(call.resource, key, partial(read_list_or, ask_once))
        return cache.get_or_read(call.resource, key, partial(read_list_or, ask_server))

    def _write[T](
        self,
        verb: str,
        method: str,
        where: tuple[Resource, str | None, str, str],
        body: Body | Operations,
        into: type[T],
        content_type: str,
        timeout: float | None,
    ) -> T:
        resource, namespace, name, subresource = where
        label = f"{resource.plural}/{subresource}" if subresource else resource.plural
        seconds = max(1, math.floor(self._timeout if timeout is None else timeout))
        query = (("timeout", f"{seconds}s"),)
        path = resource.path(namespace, name, subresource)
        call = _Call(
            verb=verb,
            resource=label,
            method=method,
            path=path,
            timeout=seconds + _SOCKET_MARGIN,
            query=query,
            content_type=content_type,
            body=body,
        )
        return self._send_and_decode(call, into)

    def _send_and_decode[T](self, call: _Call, into: type[T]) -> T:
        """Send a request once. A response that can't be decoded counts as Unanswered."""
        body = self._send(call)
        if into is msgspec.Raw:
            return cast(T, msgspec.Raw(body))
        return _decode_answer(body, into, f"{call.verb} {call.resource}")

    def _send(self, call: _Call) -> bytes:
        """Send a request, record its metrics, and return a 2xx body. Raises CallFailed."""
        headers = {"Accept": call.accept}
        body = None
        if call.body is not None:
            headers["Content-Type"] = call.content_type
            body = msgspec.json.encode(call.body)
        started = self.clock.boot()
        code = "unanswered"
        try:
            reply = self._transport.send(
                call.method, call.path, call.query, headers, body, call.timeout
            )
            code = str(reply.status)
        except NotSent:
            code = "notSent"
            raise
        finally:
            ended = self.clock.boot()
            self._observe(call.verb, call.resource, code, ended - started)
        if reply.status < 500:  # a gateway's own error page says nothing about the API server
            _synchronize_clock(self.clock, reply, started, ended)
        if reply.status == 403:
            self.forbidden_calls.add((call.verb, call.resource))
        if not 200 <= reply.status < 300:
            raise error_of(reply)
        return reply.body


_parse_date = lru_cache(1)(parsedate_to_datetime)  # answers within a second have the same date


def _synchronize_clock(clock: ServerClock, reply: Reply, sent: float, received: float) -> None:
    try:
        date = _parse_date(reply.headers.get("date", ""))
    except ValueError:
        return
    if date.tzinfo is not None:
        clock.synchronize(date, sent, received)


class _ListMeta(Struct):
    continue_token: str = field(default="", name="continue")
    version: str = field(default="", name="resourceVersion")
    remaining: int | None = field(default=None, name="remainingItemCount")


class _WatchEvent(Struct):
    type: str
    object: msgspec.Raw


class _Page[T](Struct):
    metadata: _ListMeta
    items: list[T] | None = None


_DECODER_LOCK = Lock()
_TIME_OUT_OF_RANGE = re.compile(rb'": ?"(?:(0000|-0001)|10000)-[-0-9T:.]{1,30}Z"')
"""The API server takes the year 0, and a time zone can move a time to the year -1 or 10000."""


def decode[T](body: bytes, into: type[T]) -> T:
    """Decode an answer of the API server. Raises MsgspecError.

    A time that Python can't hold becomes the nearest one that it can, and what is nested too deeply
    becomes null. Leaving the object out of a list is no alternative: it may be a veto or a budget.
    """
    decoder = decoder_of(cast(Hashable, into))
    try:
        try:
            return cast(T, _decode_any_time(decoder, body))
        except RecursionError:
            return cast(T, _decode_any_time(decoder, without_deep_values(body)))
    except (RecursionError, UnicodeError) as error:
        raise msgspec.ValidationError(str(error)) from None


def _decode_answer[T](body: bytes, into: type[T], request: str) -> T:
    try:
        return decode(body, into)
    except msgspec.MsgspecError as error:
        raise Unanswered(f"can't read the answer to {request}: {error}") from error


def _decode_any_time(decoder: msgspec.json.Decoder[Any], body: bytes) -> Any:
    try:
        return decoder.decode(body)
    except msgspec.ValidationError:
        return decoder.decode(_TIME_OUT_OF_RANGE.sub(_nearest_time, body))


def _nearest_time(match: re.Match[bytes]) -> bytes:
    if not match.string.endswith((b"Time", b"Timestamp", b"At"), 0, match.start()):
        return match[0]  # such as an annotation, which is only text
    return b'":"0001-01-01T00:00:00Z"' if match[1] else b'":"9999-12-31T23:59:59Z"'


def decoder_of(into: Hashable) -> msgspec.json.Decoder[Any]:
    """Return the JSON decoder for a type. Thread-safe."""
    # msgspec inspects a type on first use. If two threads make it inspect the same type at once
    # (Pod and Node share their metadata), the process may crash.
    with _DECODER_LOCK:
        return _cached_decoder(into)


@lru_cache(maxsize=128)
def _cached_decoder(into: Hashable) -> msgspec.json.Decoder[Any]:
    return msgspec.json.Decoder(into)


class _ReadCache:
    """The results of reads, including errors, for up to ``max_objects`` objects in each part."""

    def __init__(self, seconds: float, began: float, max_objects: int) -> None:
        self._max_objects = max_objects
        self.seconds = seconds
        self.began = began
        self._results: dict[Hashable, object] = {}
        self._objects = Counter[str | None]()
        self._recent: dict[str, _ReadCache] = {}  # by namespace, the latest first

    def of_namespace(self, namespace: str) -> _ReadCache:
        """A cache that lasts until other namespaces need the room.

        It is for what a shared list can answer again. Decoded, that takes ten times the memory.
        It outlasts a few reads elsewhere, such as of chaosd's own pod or a gateway's Service.
        """
        earlier = self._recent
        cache = earlier.get(namespace) or _ReadCache(self.seconds, self.began, self._max_objects)
        recent = {namespace: cache}
        for name, other in earlier.items():
            objects = sum(it._count for it in recent.values())
            if len(recent) == _RECENT_NAMESPACES or objects >= _DISPLACING_OBJECTS:
                break
            recent[name] = other
        self._recent = recent  # replaced as a whole, because another thread may be reading it
        return cache

    @property
    def _count(self) -> int:
        return self._objects.total()

    def get_or_read[T](self, resource: str, key: Hashable, read: Callable[[], T]) -> T:
        """Return or raise the cached result for ``key``; call ``read`` if there is none."""
        result = self._results.get(key)
        if result is None:
            try:
                result = read()
            except Expired:
                self._results.clear()  # the list begins again, with the newest state
                raise
            except CallFailed as error:
                result = copy(error)
            part = resource if resource in _CACHED_APART else None
            self._objects[part] += len(result.items or ()) if isinstance(result, _Page) else 1
            if self._objects[part] <= self._max_objects * (_APART_FACTOR if part else 1):
                self._results[key] = result
        if isinstance(result, CallFailed):
            raise copy(result)
        return cast(T, result)
