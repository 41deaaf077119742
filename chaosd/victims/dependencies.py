"""The dependencies that a workload's owner allows chaosd to cut it off from. Pure."""

import re
from contextlib import suppress
from ipaddress import ip_network

from msgspec import Struct

from chaosd.k8s.meta import Texts
from chaosd.k8s.owner_errors import errors_of
from chaosd.k8s.owner_keys import CUT, TABLE, read_keys
from chaosd.k8s.owner_values import ServicePort, parse_list, parse_service_port
from chaosd.k8s.workloads import Workload
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import clipped

MAX_DEPENDENCIES = 10
_MAX_LENGTH = TABLE[CUT].max_length
_ADDRESS = re.compile(r"(?:\*|([0-9./]{7,18})|\[([0-9a-f:./]{2,49})\]):([1-9][0-9]{0,4})")
_FORMS = "dns, apiserver, SERVICE:PORT, NAMESPACE/SERVICE:PORT, CIDR:PORT or *:PORT"


class Addresses(Struct, frozen=True):
    """A dependency that needs no lookup. ``peer`` is as the helper reads it."""

    peer: str


type Dependency = Addresses | ServicePort
_WELL_KNOWN: dict[str, Dependency] = {
    "dns": Addresses("dns"),
    "apiserver": ServicePort("default", "kubernetes", "https"),
}


def parse_dependencies(annotations: Texts) -> dict[str, Dependency] | Reason:
    """Return a workload's dependencies by their entries, or why none may be cut."""
    text = annotations.get(CUT, "")
    entries = parse_list(text[:_MAX_LENGTH])
    if len(text) > _MAX_LENGTH or len(entries) > MAX_DEPENDENCIES:
        limits = f"{MAX_DEPENDENCIES} entries and {_MAX_LENGTH:,} characters"
        return Reason(Code.BAD_ANNOTATION, f"{CUT} may have {limits} at most")
    if not entries:
        return Reason(Code.NO_DEPENDENCY, f"it lists no dependency in the annotation {CUT}")
    dependencies = {}
    for entry in entries:
        dependency = _parse_entry(entry)
        if dependency is None:
            advice = f"write {_FORMS}. Host names and loopback can't be cut"
            return Reason(Code.BAD_ANNOTATION, f"{CUT} has {clipped(entry, 60)!r}: {advice}")
        dependencies[_short_name(entry)] = dependency
    return dependencies


def _short_name(entry: str) -> str:
    """Evidence is kept by this name, so a Service's DNS name must not make a second one."""
    named = parse_service_port(entry)
    return f"{named.namespace}/{named.service}:{named.port}" if named and named.namespace else entry


def _parse_entry(entry: str) -> Dependency | None:
    if service := parse_service_port(entry):
        return service
    parts = _ADDRESS.fullmatch(entry)
    if parts is None or int(parts[3]) >= 1 << 16:
        return _WELL_KNOWN.get(entry)
    if entry.startswith("*"):
        return Addresses(entry)
    with suppress(ValueError):
        network = ip_network(parts[1] or parts[2], strict=False)
        return None if network.is_loopback else Addresses(f"{network}:{parts[3]}")
    return None


def dependency_reasons(workload: Workload) -> Reasons:
    """A reason unless the workload lists something to cut."""
    parsed = parse_dependencies(read_keys(workload))
    if not isinstance(parsed, Reason):
        return ()
    if parsed.code is Code.NO_DEPENDENCY:
        for error in errors_of(workload):
            if error.key == CUT:
                return (Reason(Code.NO_DEPENDENCY, error.text),)
    return (parsed,)
