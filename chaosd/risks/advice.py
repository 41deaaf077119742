"""What a rule says about an object, and how a fix is written down."""

from datetime import timedelta
from typing import NamedTuple

from chaosd.findings import Finding, Manifest
from chaosd.k8s.meta import Object
from chaosd.text import several


class Field(NamedTuple):
    """A field of an object. In ``path``, an item of a list goes by its name."""

    item: Object
    path: tuple[str, ...]


class FieldPlace(NamedTuple):
    """A field of the object that begins at ``place``."""

    place: str
    path: tuple[str, ...]


class FieldFinding(Finding, frozen=True, kw_only=True):
    """A finding in files, with the field that causes it."""

    field: FieldPlace


class Advice(NamedTuple):
    """What is wrong with one object, and the fix: patches, new objects, or a command.

    ``check`` is for a person: what to find out or do where no fix is known to be safe.
    """

    what: str
    change: tuple[Manifest, ...] = ()
    create: tuple[Manifest, ...] = ()
    run: str = ""
    check: str = ""
    field: Field | None = None
    """The field that causes the risk. For a workload, None stands for its replicas."""


def header(api_version: str, kind: str, namespace: str, name: str) -> Manifest:
    """The part of a manifest that names its object."""
    metadata = {"name": name, "namespace": namespace} if namespace else {"name": name}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata}


def manifest(api_version: str, kind: str, item: Object, spec: Manifest) -> Manifest:
    """Build a manifest with the name and namespace of ``item``."""
    return {**header(api_version, kind, item.namespace, item.name), "spec": spec}


def kubectl(namespace: str, arguments: str) -> str:
    """A command for an object in this namespace, or in the current one."""
    return f"kubectl -n {namespace} {arguments}" if namespace else f"kubectl {arguments}"


def note_manager(advice: Advice, item: Object) -> Advice:
    """Say so if a controller would revert the patch of ``item``."""
    if not advice.change or (owner := item.owner) is None:
        return advice
    note = f"; {owner.kind} {owner.name} manages it, so change it there"
    return advice if advice.what.endswith(note) else advice._replace(what=advice.what + note)


def warn_of_lone_store(sign: str) -> str:
    """Say why a change of the pod template comes without a patch. ``sign`` is a clause."""
    return (
        f"There is no patch, because this change replaces its only pod, and {sign}. Plan for the"
        " downtime, and first make sure that its data survives."
    )


def format_span(span: timedelta) -> str:
    """A span of time in its largest unit: ``43 days``, ``5 hours``, ``20 minutes``."""
    minutes = int(span.total_seconds() // 60)
    if minutes >= 48 * 60:
        return several(minutes // (24 * 60), "day")
    return several(minutes // 60, "hour") if minutes >= 120 else several(minutes, "minute")
