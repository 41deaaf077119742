"""Keeps the objects of a large cluster compressed, so that a scan unpacks one namespace at a time.

A list for each namespace would need no shelf, but thousands of requests.
"""

import zlib
from collections.abc import Iterable, Iterator
from itertools import islice

import msgspec

from chaosd.api_client.api import decoder_of
from chaosd.k8s.meta import Object
from chaosd.k8s.seen import Seen

_BOX_SIZE = 250
"""Objects that are compressed together, whatever their namespaces."""


class Shelf[Item: Object]:
    """Objects of one kind, which come back as ``into``. Fastest if they are sorted by namespace."""

    def __init__(self, into: type[Item], items: Iterable[Object]) -> None:
        self._into = into
        self._boxes: list[bytes] = []
        self._boxes_by_namespace: dict[str, list[int]] = {}
        self._open_box: tuple[int, list[Item]] | None = None
        remaining = iter(items)
        while box := list(islice(remaining, _BOX_SIZE)):
            for namespace in {item.namespace for item in box}:
                self._boxes_by_namespace.setdefault(namespace, []).append(len(self._boxes))
            self._boxes.append(zlib.compress(msgspec.json.encode(box), 1))

    @property
    def namespaces(self) -> Iterable[str]:
        """The namespaces that have an object."""
        return self._boxes_by_namespace.keys()

    def items(self, namespaces: Iterable[str]) -> Iterator[Item]:
        """Yield the objects of each of these namespaces, in the order in which they came."""
        for namespace in namespaces:
            for number in self._boxes_by_namespace.get(namespace, ()):
                yield from (item for item in self._open(number) if item.namespace == namespace)

    def _open(self, number: int) -> list[Item]:
        if self._open_box is None or self._open_box[0] != number:
            decoder = decoder_of(list[self._into])  # type: ignore[name-defined]
            self._open_box = (number, decoder.decode(zlib.decompress(self._boxes[number])))
        return self._open_box[1]


def without_repeats[Item: Object](items: Iterable[Item]) -> Iterator[Item]:
    """Yield each object once. A list that had to restart repeats some of them."""
    seen = Seen()
    return (item for item in items if seen.add((item.metadata.namespace, item.metadata.name)))
