"""A stored object that lasts only as long as this process."""

from collections.abc import Mapping
from http import HTTPStatus
from threading import Lock

from chaosd.calls import Conflict
from chaosd.ledger.store import Document


class MemoryDocument:
    """A :class:`chaosd.ledger.store.Versioned` that threads can share."""

    def __init__(self) -> None:
        self._document: Document | None = None
        self._lock = Lock()

    def read(self) -> Document | None:
        return self._document

    def create(self, text: str, annotations: Mapping[str, str]) -> Document:
        """Create the object. Raises Conflict if it exists."""
        with self._lock:
            if self._document is not None:
                raise Conflict(HTTPStatus.CONFLICT)
            self._document = Document(text, "1", "memory", annotations)
            return self._document

    def swap(
        self, seen: Document, text: str, annotations: Mapping[str, str | None] | None = None
    ) -> Document:
        """Replace the text. Raises Conflict if the object has changed since ``seen``."""
        merged: dict[str, str | None] = {**seen.annotations, **(annotations or {})}
        kept = {key: value for key, value in merged.items() if value is not None}
        with self._lock:
            if self._document != seen:
                raise Conflict(HTTPStatus.CONFLICT)
            self._document = Document(text, str(int(seen.version) + 1), seen.uid, kept)
            return self._document

    def set_aside(self, seen: Document) -> str:
        """Keep nothing: nobody could repair it later."""
        return seen.uid
