"""PersistentVolumes and their attachments to nodes."""

from collections.abc import Iterable, Sequence
from typing import Any

from msgspec import field

from chaosd.k8s.meta import Object, Record
from chaosd.k8s.pods import NodeTerms
from chaosd.k8s.scheduling import NodeIndex, numbers_in

_HOST_KEYS = frozenset({"kubernetes.io/hostname", "metadata.name"})
_AREAS = ("zone", "region")
"""How the keys of zones and regions end, also those of drivers, like ``topology.gke.io/zone``."""


class VolumeAffinity(Record, frozen=True):
    required: NodeTerms | None = None


class PersistentVolumeSpec(Record, frozen=True):
    local: Record | None = None
    host_path: Record | None = None
    node_affinity: VolumeAffinity | None = None
    claim_ref: dict[str, Any] | None = None


class PersistentVolume(Object, frozen=True):
    """core/v1 PersistentVolume."""

    spec: PersistentVolumeSpec = PersistentVolumeSpec()

    @property
    def claim(self) -> str:
        """The claim (``namespace/name``) that it is bound to; "" for none."""
        claim = self.spec.claim_ref
        return f"{claim['namespace']}/{claim['name']}" if claim else ""

    @property
    def affinity(self) -> NodeTerms | None:
        """The nodes that can use it; None for all
        (https://kubernetes.io/docs/concepts/storage/persistent-volumes/#node-affinity)."""
        required = self.spec.node_affinity.required if self.spec.node_affinity else None
        return required if required and required.node_selector_terms else None

    @property
    def _keys(self) -> set[str]:
        terms = (self.affinity.node_selector_terms if self.affinity else None) or ()
        return {
            requirement.key
            for term in terms
            for requirement in (*(term.match_expressions or ()), *(term.match_fields or ()))
        }

    @property
    def local(self) -> bool:
        """Whether its own object shows that it lives on one node.

        Drivers such as TopoLVM and OpenEBS pin by their own keys. That shows only in the nodes
        that match its ``affinity``.
        """
        spec = self.spec
        is_pinned_to_host = not self._keys.isdisjoint(_HOST_KEYS)
        return is_pinned_to_host or spec.local is not None or spec.host_path is not None

    @property
    def is_zonal(self) -> bool:
        """Whether its affinity names only zones or regions, so that a new node could use it."""
        return all(key.endswith(_AREAS) for key in self._keys)


def has_several_nodes(affinity: NodeTerms, pages: Iterable[Sequence[Object]]) -> bool:
    """Whether two nodes meet an affinity. It keeps one page at a time, and stops at the second."""
    names: set[str] = set()
    for page in pages:
        index = NodeIndex()
        for node in page:
            index.add_node(node.name, node.labels, ())
        names.update(page[number].name for number in numbers_in(index.selected((), affinity)))
        if len(names) > 1:
            return True
    return False


class AttachmentSpec(Record, frozen=True):
    node_name: str = ""
    source: dict[str, Any] = field(default_factory=dict)


class VolumeAttachment(Object, frozen=True):
    """storage.k8s.io/v1 VolumeAttachment: it is there until the volume is detached."""

    spec: AttachmentSpec = AttachmentSpec()

    @property
    def volume(self) -> str:
        """The name of its PersistentVolume, or its own name for an inline volume."""
        return self.spec.source.get("persistentVolumeName") or self.name
