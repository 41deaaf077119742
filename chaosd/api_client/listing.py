"""All objects of one kind in little memory, selected as the API server would select them."""

import re
import zlib
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import islice
from sys import intern

from msgspec import Struct

from chaosd.k8s.meta import Record, Texts
from chaosd.k8s.selector import Selector

_BLOCK = 16
"""How many objects are compressed together. Neighbors in a list are nearly the same."""
_OVERHEAD = 300
_LABEL_OVERHEAD = 80
"""Bytes that Python needs for each object, and for each of its labels."""
_MAX_INDEXES = 5_000
_FIELD = re.compile(r"(metadata\.name|spec\.nodeName|status\.phase)(!?)=([-.\w]*)")
_FIELD_PREFIX = " "
"""Sets a field apart from the labels, whose keys can't have a space."""


class _Meta(Record, frozen=True):
    name: str
    namespace: str = ""
    labels: dict[str, str] | None = None


class _Spec(Record, frozen=True):
    node_name: str = ""


class _Status(Record, frozen=True):
    phase: str = ""


class Selectable(Record, frozen=True):
    """What selectors can see of an object."""

    metadata: _Meta
    spec: _Spec | None = None
    status: _Status | None = None


class _Entry(Struct, frozen=True, gc=False):
    """A listed object: what selectors see, and where in which block its JSON is."""

    name: str
    labels: Texts
    node: str
    phase: str
    block: int
    start: int
    end: int

    def value_of(self, key: str) -> str | None:
        """The value of a label, or of a field with ``_FIELD_PREFIX``."""
        match key:
            case " metadata.name":
                return self.name
            case " spec.nodeName":
                return self.node
            case " status.phase":
                return self.phase
        return self.labels.get(key)


class Selection(Struct, frozen=True):
    """The selectors of a request. Each of ``fields`` has a key, a value, and whether they match."""

    labels: Selector
    fields: tuple[tuple[str, str, bool], ...]

    @property
    def needs_whole_objects(self) -> bool:
        """Whether it selects by more than the metadata."""
        return any(key != f"{_FIELD_PREFIX}metadata.name" for key, _, _ in self.fields)

    def matches(self, item: _Entry) -> bool:
        return self.labels.matches(item.labels) and all(
            (item.value_of(key) == value) is is_equal for key, value, is_equal in self.fields
        )

    def equalities(self) -> Iterator[tuple[str, str]]:
        """The keys that must have one certain value, each with that value."""
        yield from ((key, value) for key, value, is_equal in self.fields if is_equal)
        for wanted in self.labels.requirements:
            if len(wanted.values) == 1 and not (wanted.negated or wanted.order):
                yield wanted.key, wanted.values[0]


@lru_cache(maxsize=64)
def parse_selection(labels: str, fields: str) -> Selection | None:
    """None for selectors that only the API server can evaluate, or refuse."""
    terms = [_FIELD.fullmatch(part) for part in fields.split(",") if part]
    try:
        selector = Selector.parse(labels)
    except ValueError:
        return None
    known = tuple((_FIELD_PREFIX + term[1], term[3], not term[2]) for term in terms if term)
    return Selection(selector, known) if len(known) == len(terms) else None


class Listing:
    """The JSON of listed objects, compressed, with an index for each key that is asked for."""

    def __init__(self) -> None:
        self.size = 0
        """About how many bytes it holds."""
        self._items: list[_Entry] = []
        self._blocks: list[bytes] = []
        self._opened = -1, b""
        self._by_name: dict[str, dict[str, int]] = {}
        self._indexes: dict[tuple[str | None, str], dict[str, list[int]]] = {}

    def __len__(self) -> int:
        return len(self._items)

    def add(self, objects: Iterable[tuple[Selectable, bytes]]) -> None:
        """Add a page. An object that comes again, as after a restart, replaces the older one."""
        remaining = iter(objects)
        while block := list(islice(remaining, _BLOCK)):
            number, end = len(self._blocks), 0
            for item, body in block:
                meta = item.metadata
                node = intern(item.spec.node_name) if item.spec else ""
                phase = intern(item.status.phase) if item.status else ""
                labels = self._share_labels(meta.labels or {})
                start, end = end, end + len(body)
                self._by_name.setdefault(meta.namespace, {})[meta.name] = len(self._items)
                self._items.append(_Entry(meta.name, labels, node, phase, number, start, end))
            self._blocks.append(zlib.compress(b"".join(body for _, body in block), 1))
            self.size += len(self._blocks[-1]) + _OVERHEAD * len(block)

    def _share_labels(self, labels: Texts) -> Texts:
        """Replicas follow each other, and their labels are most of what is kept of them."""
        if self._items and self._items[-1].labels == labels:
            return self._items[-1].labels
        self.size += _LABEL_OVERHEAD * len(labels)
        return {intern(key): intern(value) for key, value in labels.items()}

    def find(self, namespace: str | None, name: str) -> int | None:
        """The position of an object; None if it wasn't listed."""
        return self._by_name.get(namespace or "", {}).get(name)

    def select(self, namespace: str | None, selection: Selection) -> Sequence[int]:
        """The positions of the selected objects, in the order of the list."""
        narrowed = (
            self._index(namespace, key).get(value, ()) for key, value in selection.equalities()
        )
        positions = min(narrowed, key=len, default=None)
        if positions is None:
            positions = self._positions(namespace)
        return [position for position in positions if selection.matches(self._items[position])]

    def body(self, position: int) -> bytes:
        """The JSON of the object at a position."""
        entry = self._items[position]
        if self._opened[0] != entry.block:
            self._opened = entry.block, zlib.decompress(self._blocks[entry.block])
        return self._opened[1][entry.start : entry.end]

    def _positions(self, namespace: str | None) -> list[int]:
        places = self._by_name if namespace is None else (namespace,)
        return sorted(at for place in places for at in self._by_name.get(place, {}).values())

    def _index(self, namespace: str | None, key: str) -> dict[str, list[int]]:
        if (namespace, key) not in self._indexes:
            if len(self._indexes) >= _MAX_INDEXES:  # a tenant chooses the keys
                self._indexes.clear()
            index = self._indexes[namespace, key] = {}
            for position in self._positions(namespace):
                if (value := self._items[position].value_of(key)) is not None:
                    index.setdefault(value, []).append(position)
        return self._indexes[namespace, key]
