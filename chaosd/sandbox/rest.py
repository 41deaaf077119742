"""What the API answers when nothing goes wrong: verbs, lists and watches.

https://kubernetes.io/docs/reference/using-api/api-concepts/ (chunking, watches, response forms).
"""

import asyncio
import math
import re
from bisect import bisect_right
from collections.abc import AsyncIterator, Callable, Mapping
from email.utils import format_datetime
from functools import lru_cache, partial
from itertools import islice
from typing import Any

import msgspec

from chaosd.k8s.selector import Selector
from chaosd.sandbox.cluster import Change, Cluster
from chaosd.sandbox.discovery import SCALED, document
from chaosd.sandbox.evictions import Eviction, evict
from chaosd.sandbox.objects import Json, Resource, field, key_of, labels_of
from chaosd.sandbox.requests import (
    ApiError,
    Request,
    Response,
    Target,
    bad_request,
    method_not_allowed,
    no_such_path,
)
from chaosd.sandbox.tables import META, table
from chaosd.sandbox.writes import (
    DeleteOptions,
    create,
    delete,
    patch,
    read,
    scale,
    update,
    with_kind,
)

REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"

# A simulation sends the same requests again and again, and many at the same instant.
_format_date = lru_cache(1)(partial(format_datetime, usegmt=True))
_parse_selector = lru_cache(256)(Selector.parse)


class Rest:
    """The verbs on a cluster's objects. Thread-safe: requests take effect one at a time."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster

    def _respond(self, request: Request, verb: str, target: Target | None) -> Response:
        """Answer a request, or refuse it."""
        try:
            with self.cluster.lock:
                status, body = self._answer(request, verb, target)
        except ApiError as error:
            return self._refuse(error)
        return self._finish(status, body)

    def _answer(self, request: Request, verb: str, target: Target | None) -> tuple[int, Any]:
        if target is None:
            if request.method == "POST" and request.path == REVIEWS:
                return 201, self._review(request)
            return 200, document(self.cluster, request.path)
        match verb, target.subresource:
            case "list", "":
                page, metadata = list_page(self.cluster, target, request)
                return 200, self._render_list(request, target.resource, page, metadata)
            case "watch", "":
                show = partial(self._render_item, request, target.resource)
                return 200, Watch(self.cluster, target, request, show)
            case "get", "" | "status":
                return 200, self._render_item(request, target.resource, read(self.cluster, target))
            case "create", "" if not target.name:
                dry_run = is_dry_run(request, verb, target)
                item = create(self.cluster, target, request.json(), dry_run=dry_run)
                return 201, self._render_item(request, target.resource, item)
        return self._change(request, verb, target)

    def _change(self, request: Request, verb: str, target: Target) -> tuple[int, Any]:
        """Answer a request that changes or removes existing objects."""
        cluster = self.cluster.copy() if is_dry_run(request, verb, target) else self.cluster
        match verb, target.subresource:
            case "patch", "" | "status":
                item = patch(cluster, target, request.media_type, request.json(Any))
            case "update", "" | "status" if target.name:
                item = update(cluster, target, request.json())
            case "delete", "":
                return 200, delete(cluster, target, _delete_options(request))
            case "deletecollection", "" if bool(target.namespace) == target.resource.namespaced:
                page, metadata = list_page(cluster, target, request)
                for item in page:
                    delete(
                        cluster, Target(target.resource, *key_of(item)), _delete_options(request)
                    )
                return 200, self._render_list(request, target.resource, page, metadata)
            case "create", "eviction":
                return 201, evict(cluster, target, request.json(Eviction))
            case "get" | "patch" | "update", "scale" if target.resource.plural in SCALED:
                wanted = request.json() if request.body else None
                return 200, scale(cluster, target, wanted)
            case _, "" | "status":
                raise method_not_allowed()
            case _:
                raise no_such_path()
        return 200, self._render_item(request, target.resource, item)

    def _review(self, request: Request) -> Json:
        """The answer to a SelfSubjectAccessReview: in the sandbox everybody may do everything."""
        return {**request.json(), "status": {"allowed": True}}

    def _render_item(self, request: Request, resource: Resource, item: Json) -> Json:
        """One object in the form that was asked for."""
        form = _form_of(request)
        if form == "Table":
            return table(resource, [item], {}, self.cluster.now())
        return metadata_of(item) if form else with_kind(resource, item)

    def _render_list(
        self, request: Request, resource: Resource, items: list[Json], metadata: Json
    ) -> Json:
        form = _form_of(request)
        if form == "Table":
            return table(resource, items, metadata, self.cluster.now())
        kind = f"{resource.kind}List"
        version = resource.api_version
        if form:
            kind = f"{form}List"
            version = META
            items = [metadata_of(item) for item in items]
        return {"kind": kind, "apiVersion": version, "metadata": metadata, "items": items}

    def _refuse(self, error: ApiError) -> Response:
        extra = {"Retry-After": str(error.retry_after)} if error.retry_after else {}
        return self._finish(error.code, error.body, extra)

    def _finish(self, status: int, body: Any, extra: Mapping[str, str] = {}) -> Response:
        date = _format_date(self.cluster.now())
        headers = {"Content-Type": "application/json", "Date": date, **extra}
        if isinstance(body, Watch):
            return Response(status, headers, body.replay, body.lines)
        return Response(status, headers, msgspec.json.encode(body))


def is_dry_run(request: Request, verb: str, target: Target) -> bool:
    """Whether the query, or the options of a deletion or eviction, ask for a dry run."""
    if request.param("dryRun"):
        return True
    if verb in ("delete", "deletecollection"):
        return bool(_delete_options(request).dry_run)
    if verb == "create" and target.subresource == "eviction":
        options = request.json(Eviction).delete_options
        return options is not None and bool(options.dry_run)
    return False


def _delete_options(request: Request) -> DeleteOptions:
    options: DeleteOptions = request.json(DeleteOptions) if request.body else DeleteOptions()
    return options


def selected_by(request: Request) -> Callable[[Json], bool]:
    """Build a predicate from the label and field selectors. Raises a 400 if one is invalid."""
    terms = []
    for part in filter(None, request.param("fieldSelector").split(",")):
        match = re.fullmatch(r"([^=!]+)(!?)==?(.*)", part)
        if match is None:
            raise bad_request(f"invalid field selector: can't understand '{part}'")
        terms.append((match[1], match[3], not match[2]))
    try:
        labels = _parse_selector(request.param("labelSelector"))
    except ValueError as error:
        raise bad_request(str(error)) from error

    def matches(item: Json) -> bool:
        return labels.matches(labels_of(item)) and all(
            (str(field(item, path) or "") == value) is equal for path, value, equal in terms
        )

    return matches if labels or terms else lambda _: True


def list_page(cluster: Cluster, target: Target, request: Request) -> tuple[list[Json], Json]:
    """Return the requested page of the current objects, and the list's metadata.

    The continue token is the key of the page's last object.
    """
    kind = target.resource.id
    limit = request.number("limit")
    namespace, slash, name = request.param("continue").partition("/")
    if namespace and not slash:
        raise bad_request("continue key is not valid")
    keys = cluster.keys(kind, target.namespace)
    remaining = (cluster.get(kind, *key) for key in keys[bisect_right(keys, (namespace, name)) :])
    matches = selected_by(request)
    matching = (item for item in remaining if item and matches(item))
    page = [*islice(matching, limit + 1 if limit else None)]
    metadata: Json = {"resourceVersion": str(cluster.revision)}
    if limit and len(page) > limit:
        page.pop()
        metadata["continue"] = "/".join(key_of(page[-1]))
        if not (request.param("labelSelector") or request.param("fieldSelector")):
            metadata["remainingItemCount"] = len(keys) - bisect_right(keys, key_of(page[-1]))
    return page, metadata


class Watch:
    """Streams the changes after the requested version, or all objects and then their changes.

    `show(item)` renders an object in the form that the client asked for. `replay` has the events
    that were due when the watch was opened. Create it while the cluster is locked.
    """

    def __init__(
        self, cluster: Cluster, target: Target, request: Request, show: Callable[[Json], Json]
    ) -> None:
        self._cluster = cluster
        self._show = show
        self._kind = target.resource.id
        self._namespace = target.namespace
        self._matches = selected_by(request)
        self._since = request.number("resourceVersion")
        self._seconds = request.number("timeoutSeconds") or math.inf
        if request.param("sendInitialEvents"):
            # Clients that would stream their first list take the refusal as a sign to list.
            raise ApiError(422, "Invalid", "sendInitialEvents is forbidden for watch")
        oldest = cluster.oldest_watchable(self._kind)
        self._expired = 0 < self._since < oldest
        if self._expired:
            # The answer itself is a 200: the refusal is its only event.
            error = ApiError(410, "Expired", f"too old resource version: {self._since} ({oldest})")
            self.replay = msgspec.json.encode({"type": "ERROR", "object": error.body}) + b"\n"
        else:
            self.replay = self._encode_changes()

    async def lines(self, over: Callable[[], bool]) -> AsyncIterator[bytes]:
        """Stream until `over()` is true or the time is up. Runs on the server's event loop."""
        time = asyncio.get_running_loop().time
        end = time() + self._seconds
        yield self.replay
        while not (self._expired or over() or time() >= end):
            await asyncio.sleep(0.1)  # real seconds between two polls
            yield self._encode_changes()

    def _encode_changes(self) -> bytes:
        events = filter(None, map(self._event, self._take_changes()))
        return b"".join(msgspec.json.encode(event) + b"\n" for event in events)

    def _take_changes(self) -> list[Change]:
        """The changes since the last call."""
        with self._cluster.lock:
            since = self._since
            self._since = self._cluster.revision
            if since:
                return self._cluster.changes(since)
            kind = self._kind
            now = self._cluster.now()
            return [
                Change(int(new["metadata"]["resourceVersion"]), kind, key_of(new), None, new, now)
                for new in self._cluster.all(kind, self._namespace)
            ]

    def _event(self, change: Change) -> Json | None:
        """The event of a change; entering and leaving a selector add and delete."""
        if change.resource != self._kind or self._namespace not in ("", change.key[0]):
            return None
        matched_before = change.old is not None and self._matches(change.old)
        matches_now = change.new is not None and self._matches(change.new)
        last = change.new or change.old
        if last is None or not (matched_before or matches_now):
            return None
        if not matches_now:
            kind = "DELETED"
        elif matched_before:
            kind = "MODIFIED"
        else:
            kind = "ADDED"
        meta = {**last["metadata"], "resourceVersion": str(change.revision)}
        return {"type": kind, "object": self._show({**last, "metadata": meta})}


def _form_of(request: Request) -> str:
    """The form that the Accept header asks for: `Table`, `PartialObjectMetadata` or "" for full."""
    match = re.search(r"as=(Table|PartialObjectMetadata)", request.header("accept"))
    return match[1] if match else ""


def metadata_of(item: Json) -> Json:
    """A PartialObjectMetadata."""
    return {"kind": "PartialObjectMetadata", "apiVersion": META, "metadata": item["metadata"]}
