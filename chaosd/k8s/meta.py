"""What every Kubernetes object has: metadata, owners and conditions."""

import re
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime
from typing import Any, override

from msgspec import Struct

Texts = Mapping[str, str]
LONG_AGO = datetime(1970, 1, 1, tzinfo=UTC)

SYSTEM_NAMESPACE = "kube-system"
NODE = "Node"
ETCD = "Etcd"
CONTROL_PLANE = "ControlPlane"
PARTS = frozenset({"ReplicaSet", "Job"})
"""Kinds that are a part of what controls them, whatever that is; all others are workloads."""
API_GROUPS = {
    **dict.fromkeys(("Deployment", "ReplicaSet", "StatefulSet", "DaemonSet"), "apps"),
    **dict.fromkeys(("Job", "CronJob"), "batch"),
}

# What the kind and the name of an object that exists can be. The API server doesn't check this in a
# reference to one: any text that isn't empty passes.
_KIND = r"[A-Za-z][A-Za-z0-9-]{0,62}"
_GROUP = r"[A-Za-z0-9.-]{0,253}"
_NAME = r"[!-$&-.0-~]{1,253}"  # printable ASCII, without " ", "%" and "/"
_OWNER = re.compile(rf"(?:{_GROUP}/)?[A-Za-z0-9-]{{0,63}} {_KIND} {_NAME} [!-~]{{0,128}}")
_MAX_KEY_LENGTH = 63 + 1 + (63 + 1 + 253) + 1 + 253  # namespace/Kind.group/name


def plural_of(kind: str) -> str:
    """A kind's English plural in lower case, which by convention names its resource."""
    stem = re.sub(r"(s|x|z|ch|sh)$", r"\1e", kind.lower())
    return re.sub(r"([^aeiou])y$", r"\1ie", stem) + "s"


def without_null(value: Any) -> Any:
    """Drop keys whose value is null, recursively. The API server treats them as absent."""
    if isinstance(value, dict):
        return {key: without_null(item) for key, item in value.items() if item is not None}
    return [without_null(item) for item in value] if isinstance(value, list) else value


class WorkloadKey(Struct, frozen=True, order=True):
    """A workload's name in every schedule, limit, lock and report: ``namespace/Kind/name``.

    A node stands for itself, in no namespace: ``Node/name``. So does a declared etcd cluster:
    ``Etcd/name``.
    """

    namespace: str
    kind: str
    name: str

    @override
    def __str__(self) -> str:
        if not self.namespace:
            return f"{self.kind}/{self.name}"
        return f"{self.namespace}/{self.kind}/{self.name}"

    @classmethod
    def parse(cls, text: str) -> WorkloadKey:
        """Parse ``namespace/Kind/name`` or ``Kind/name``. Raises ValueError."""
        parts = text.strip().split("/")
        if len(parts) == 2 and all(parts) and parts[0][0].isupper():
            return cls("", *parts)
        if len(parts) != 3 or not all(parts):
            raise ValueError(
                f"{text!r} is not namespace/Kind/name, like shop/Deployment/web, nor Kind/name,"
                " like Node/worker-1"
            )
        return cls(*parts)


def is_workload_key(text: str) -> bool:
    """Whether a workload, also a plug-in's, can have this key: short, printable, and parsable."""
    try:
        is_plain = len(text) <= _MAX_KEY_LENGTH and text.isprintable()
        return is_plain and str(WorkloadKey.parse(text)) == text
    except ValueError:
        return False


class Record(Struct, rename="camel", frozen=True, gc=False):
    """A part of an API object as it is sent. Used by itself where only its presence matters."""


class Owner(Record, frozen=True):
    """Who owns an object; at most one owner is the ``controller``."""

    kind: str
    name: str
    uid: str
    api_version: str = ""
    controller: bool | None = None

    @property
    def can_exist(self) -> bool:
        """Whether an object can have this API version, kind, name and UID."""
        text = f"{self.api_version} {self.kind} {self.name} {self.uid}"
        # "." and ".." lead elsewhere in a URL once a ReplicaSet's hash is cut off.
        return _OWNER.fullmatch(text) is not None and not self.name.startswith(".")

    def key(self, namespace: str) -> WorkloadKey:
        """The owner as a workload key.

        A custom kind with the same name as a built-in one gets its group as a suffix:
        ``StatefulSet.apps.kruise.io``.
        """
        group = self.api_version.rpartition("/")[0]
        is_ambiguous = API_GROUPS.get(self.kind, group) != group
        return WorkloadKey(
            namespace, f"{self.kind}.{group}" if is_ambiguous else self.kind, self.name
        )


class ObjectMeta(Record, frozen=True):
    """The metadata of a stored object."""

    name: str
    creation_timestamp: datetime
    namespace: str = ""
    uid: str = ""
    resource_version: str = ""
    generation: int = 0
    deletion_timestamp: datetime | None = None
    finalizers: tuple[str, ...] | None = None
    labels: dict[str, str] | None = None
    annotations: dict[str, str] | None = None
    owner_references: tuple[Owner, ...] | None = None


class Object(Record, frozen=True):
    """Any object, with only its metadata."""

    metadata: ObjectMeta

    @property
    def name(self) -> str:
        return self.metadata.name

    @property
    def namespace(self) -> str:
        return self.metadata.namespace

    @property
    def uid(self) -> str:
        return self.metadata.uid

    @property
    def resource_version(self) -> str:
        return self.metadata.resource_version

    @property
    def generation(self) -> int:
        return self.metadata.generation

    @property
    def created(self) -> datetime:
        return self.metadata.creation_timestamp

    @property
    def deleting(self) -> bool:
        return self.metadata.deletion_timestamp is not None

    @property
    def labels(self) -> Texts:
        return self.metadata.labels or {}

    @property
    def annotations(self) -> Texts:
        return self.metadata.annotations or {}

    @property
    def owner(self) -> Owner | None:
        """Its controller. One that can't exist controls nothing, and is never made a key."""
        for owner in self.metadata.owner_references or ():
            if owner.controller:
                return owner if owner.can_exist else None
        return None

    @property
    def has_odd_owner(self) -> bool:
        """Whether it names a controller that can't exist."""
        owners = self.metadata.owner_references or ()
        return any(owner.controller and not owner.can_exist for owner in owners)


class Condition(Record, frozen=True):
    """One condition of a status; ``status`` is ``True``, ``False`` or ``Unknown``."""

    type: str
    status: str = ""
    last_transition_time: datetime | None = None
    reason: str = ""
    message: str = ""


class Event(Object, frozen=True):
    """core/v1 Event."""

    message: str = ""
    last_timestamp: datetime | None = None
    count: int = 0


def find_condition(conditions: Sequence[Condition] | None, kind: str) -> Condition:
    """The condition of that type, or an empty one if there is none."""
    for condition in conditions or ():
        if condition.type == kind:
            return condition
    return Condition(kind)


def unique_addresses(addresses: Iterable[str]) -> tuple[str, ...]:
    """Drop duplicates and empty addresses, which a node may list."""
    return tuple(dict.fromkeys(address for address in addresses if address))
