"""The ConfigMaps and the Lease that chaosd keeps in its own namespace."""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any, override

import msgspec

from chaosd.api_client import resources
from chaosd.api_client.api import Api
from chaosd.calls import Conflict, Invalid, NotFound
from chaosd.history.store import NAMES as HISTORY_NAMES
from chaosd.k8s.meta import ObjectMeta, Record
from chaosd.ledger.store import Document

LEDGER_NAME = "chaosd-ledger"
LEDGER_KEY = "ledger.json"
HISTORY_KEY = "history.zlib"
LEASE_NAME = "chaosd"
RISKS_NAME = "chaosd-risks"
MESSAGES_NAME = "chaosd-messages"
TIMEOUT = 5.0
_LABELS = {"app.kubernetes.io/name": "chaosd", "app.kubernetes.io/managed-by": "chaosd"}


class _Stored(Record, frozen=True, gc=False):
    """A ConfigMap or a Lease."""

    metadata: ObjectMeta
    data: dict[str, str] | None = None
    binary_data: dict[str, str] | None = None
    spec: dict[str, Any] | None = None


class LedgerDocument:
    """The ledger's text, in one key of a ConfigMap (a :class:`chaosd.ledger.store.Versioned`)."""

    resource = resources.CONFIG_MAPS
    name = LEDGER_NAME
    key = LEDGER_KEY
    binary = False

    def __init__(self, api: Api, namespace: str, name: str = "") -> None:
        self._api = api
        self._where = self.resource, namespace, name or self.name

    def read(self) -> Document | None:
        try:
            return self._document(self._api.get(*self._where, _Stored, timeout=TIMEOUT))
        except NotFound:
            return None

    def create(self, text: str, annotations: Mapping[str, str]) -> Document:
        """Create the object. Raises Conflict if it exists."""
        resource, namespace, name = self._where
        metadata = {"name": name, "labels": _LABELS, "annotations": dict(annotations)}
        body = {
            "apiVersion": resource.api_version,
            "kind": resource.kind,
            "metadata": metadata,
            **self._content(text, ""),
        }
        created = self._api.create(resource, namespace, body, _Stored, timeout=TIMEOUT)
        return self._document(created)

    def swap(
        self, seen: Document, text: str, annotations: Mapping[str, str | None] | None = None
    ) -> Document:
        """Replace the text. Raises Conflict if the object has changed since ``seen``, or is
        gone."""
        metadata: dict[str, Any] = {"uid": seen.uid, "resourceVersion": seen.version}
        if annotations:
            metadata["annotations"] = dict(annotations)
        body = {"metadata": metadata, **self._content(text, seen.text)}
        try:
            return self._document(self._api.patch(*self._where, body, _Stored, timeout=TIMEOUT))
        except NotFound as error:
            raise Conflict(error.status, error.reason, error.message) from error
        except Invalid as error:
            # A patch treats the UID as an immutable field: 422 if only the UID differs.
            if "metadata.uid" not in error.fields:
                raise
            raise Conflict(error.status, error.reason, error.message) from error

    def set_aside(self, seen: Document) -> str:
        """Copy the text of ``seen`` to a new ConfigMap, and return that ConfigMap's name."""
        _, namespace, name = self._where
        aside = f"{name}-damaged-{seen.version}"
        with suppress(Conflict):  # it was set aside before
            LedgerDocument(self._api, namespace, aside).create(seen.text, {})
        return aside

    def _document(self, item: _Stored) -> Document:
        meta = item.metadata
        return Document(self._text(item), meta.resource_version, meta.uid, meta.annotations or {})

    def _content(self, text: str, _before: str) -> dict[str, Any]:
        field = "binaryData" if self.binary else "data"
        return {field: {self.key: text}}

    def _text(self, item: _Stored) -> str:
        return ((item.binary_data if self.binary else item.data) or {}).get(self.key, "")


class HistoryDocument(LedgerDocument):
    """A ConfigMap of the history: its text is base64."""

    key = HISTORY_KEY
    binary = True


def history_documents(api: Api, namespace: str) -> list[HistoryDocument]:
    """All ConfigMaps of the history in chaosd's ``namespace``."""
    return [HistoryDocument(api, namespace, name) for name in HISTORY_NAMES]


class LeaseDocument(LedgerDocument):
    """The lease: its text is the JSON of a Lease's spec."""

    resource = resources.LEASES
    name = LEASE_NAME

    @override
    def _content(self, text: str, before: str) -> dict[str, Any]:
        spec: dict[str, Any] = msgspec.json.decode(text, type=dict[str, Any])
        old: dict[str, Any] = msgspec.json.decode(before or "{}", type=dict[str, Any])
        # A merge patch removes only what it names with null.
        return {"spec": {**dict.fromkeys(old), **spec}}

    @override
    def _text(self, item: _Stored) -> str:
        return msgspec.json.encode(item.spec or {}).decode()
