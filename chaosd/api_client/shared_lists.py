"""Answer a question's many small reads of one kind from a single list of that kind.

An attempt examines a few workloads, with about eight requests each. ``chaosd explain`` runs the
same code for hundreds. So the first reads of a kind go to the API server, and the rest are
answered here, once a list is the cheaper way. Nothing that kills may use this: it never rereads.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from copy import copy
from dataclasses import dataclass
from http import HTTPStatus
from threading import Lock
from typing import NamedTuple

import msgspec

from chaosd.api_client import resources
from chaosd.api_client.listing import Listing, Selectable, Selection, parse_selection
from chaosd.api_client.resources import Resource
from chaosd.calls import Answered, CallFailed

_SHARED = frozenset(
    {
        *resources.WORKLOADS.values(),
        resources.PODS,
        resources.NODES,
        resources.NAMESPACES,
        resources.BUDGETS,
        resources.SERVICES,
        resources.ENDPOINT_SLICES,
        resources.NETWORK_POLICIES,
        resources.INGRESSES,
        resources.HTTP_ROUTES,
    }
)
_SINGLE_READS = 4
"""So many reads of a kind always go to the API server."""
_OBJECTS_PER_READ = 25
"""A small read takes about 3 ms, as long as so many objects of a list."""
_OBJECTS_PER_SEARCH = 5_000
"""The same for a list of all namespaces, in which the API server tests every object's labels."""
_MAX_BYTES = 48 * 1024**2
"""Of all lists: a third of what a command may use in the pod. Other kinds are read singly."""
_FULL_PAGE_BYTES = 4 * 1024**2
"""A tenant's objects can have a megabyte each, and take next to nothing in a list."""
_OWN_TOKEN = "listed:"
"""Begins a ``continue`` token. The number of a listing follows, and then the position in it."""


class Subject(NamedTuple):
    """What a read asks for. A list has no ``name``."""

    resource: Resource
    namespace: str | None
    name: str = ""
    is_metadata: bool = False


class RawPage(NamedTuple):
    """A page of a list, and how many objects follow it as far as the API server says."""

    objects: Iterator[tuple[Selectable, bytes]]
    remaining: int


@dataclass
class _Demand:
    """What has been asked of one list. ``worth`` is in objects that could have been listed."""

    reads: int = 0
    worth: int = 0
    size: int = 0
    listing: Listing | None = None
    failure: CallFailed | None = None


class SharedLists:
    """The lists of one question. Thread-safe.

    A kind with up to ``cheap`` objects is listed after its first few reads. A larger one waits
    until the single reads have cost as much as its list. Without ``may_list_all``, and where that
    is refused, a list covers one namespace.
    """

    def __init__(
        self, read_pages: Callable[[Subject], Iterator[RawPage]], cheap: int, *, may_list_all: bool
    ) -> None:
        self._read_pages = read_pages
        self._cheap = cheap
        self._may_list_all = may_list_all
        self._demands: dict[Subject, _Demand] = {}
        self._listings: list[Listing] = []
        self._size = 0
        self._lock = Lock()
        self._last_selected: tuple[object, Sequence[int]] = None, ()

    def has(self, subject: Subject) -> bool:
        """Whether the whole objects of this kind and namespace have been listed."""
        places = (Subject(subject.resource, place) for place in (None, subject.namespace))
        return any(it and it.listing is not None for it in map(self._demands.get, places))

    def answer(self, subject: Subject, query: Mapping[str, str]) -> bytes | None:
        """The body that the API server would send; None if it has to be asked.

        Raises the API server's 404 for a kind that the cluster doesn't have.
        """
        selection = parse_selection(query.get("labelSelector", ""), query.get("fieldSelector", ""))
        if subject.resource not in _SHARED or selection is None:
            return None
        token = query.get("continue")
        if token and not token.startswith(_OWN_TOKEN):
            return None
        with self._lock:
            # Stay with the listing of the first page: in a newer one, the positions have shifted.
            if token:
                number, start = map(int, token.removeprefix(_OWN_TOKEN).split(":"))
                return self._page(self._listings[number], subject, selection, query, start)
            listing = self._find_listing(subject, selection)
            if listing is None:
                return None
            if subject.name:
                position = listing.find(subject.namespace, subject.name)
                return None if position is None else listing.body(position)  # it may be new
            return self._page(listing, subject, selection, query, 0)

    def _page(
        self,
        listing: Listing,
        subject: Subject,
        selection: Selection,
        query: Mapping[str, str],
        start: int,
    ) -> bytes:
        if self._last_selected[0] != (key := (listing, subject.namespace, selection)):
            self._last_selected = key, listing.select(subject.namespace, selection)
        positions = self._last_selected[1]
        items, size = [], 0
        for position in positions[start : start + int(query.get("limit", len(positions)))]:
            items.append(msgspec.Raw(listing.body(position)))
            size += len(items[-1])
            if size > _FULL_PAGE_BYTES:
                break
        end = start + len(items)
        metadata = {}
        if end < len(positions):
            metadata["continue"] = f"{_OWN_TOKEN}{self._listings.index(listing)}:{end}"
        return msgspec.json.encode({"metadata": metadata, "items": items})

    def _find_listing(self, subject: Subject, selection: Selection) -> Listing | None:
        """Count a read, and return the list that answers it, if there is one by now."""
        resource = subject.resource
        is_metadata = subject.is_metadata and not selection.needs_whole_objects
        is_search = subject.namespace is None and not (subject.name or selection.fields)
        places: list[str | None] = [None] if self._may_list_all else []
        places += [subject.namespace] if subject.namespace else []
        for place in places:
            whole = self._demands.get(Subject(resource, place))
            if whole and whole.listing is not None:
                return whole.listing
            wanted = Subject(resource, place, is_metadata=is_metadata)
            demand = self._demands.setdefault(wanted, _Demand())
            demand.reads += 1
            demand.worth += _OBJECTS_PER_SEARCH if is_search else _OBJECTS_PER_READ
            if demand.reads > _SINGLE_READS and demand.listing is None and not demand.failure:
                self._list_if_worth_it(wanted, demand)
            failure = demand.failure
            if failure is None:
                return demand.listing
            # Without the kind's API group, the 404 is plain text, and so no NotFound.
            is_unserved = isinstance(failure, Answered) and failure.status == HTTPStatus.NOT_FOUND
            if is_unserved and not subject.name:
                raise copy(failure)
        return None

    def _list_if_worth_it(self, subject: Subject, demand: _Demand) -> None:
        affordable = self._cheap + demand.worth
        if demand.size > affordable:
            return
        listing = Listing()
        try:
            for number, page in enumerate(self._read_pages(subject)):
                if number == 0 and page.remaining > affordable:
                    demand.size = page.remaining
                    return
                listing.add(page.objects)
                to_come = page.remaining * listing.size // max(1, len(listing))
                if self._size + listing.size + to_come > _MAX_BYTES:
                    demand.failure = CallFailed("too large to keep")
                    return
        except CallFailed as error:  # single reads may still work, or have their own error
            demand.failure = copy(error)
            return
        self._size += listing.size
        self._listings.append(listing)
        demand.listing = listing
