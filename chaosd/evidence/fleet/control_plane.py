"""Keep failures of etcd and the control plane in the report, although they aren't services.

The report counts services, so a failed kill of etcd would otherwise appear nowhere in it. For
example, if a kill of etcd's leader stalled the Kubernetes API for too long, the report gets a line
that begins with "Etcd/main needs a fix". A cluster or component that passed gets no line.
"""

from collections.abc import Iterator

from msgspec import Struct

from chaosd.config.model import CONTROL_PLANE, ETCD
from chaosd.evidence.fleet.progress import Progress, ServiceStatus


class ControlPlaneFinding(Struct, frozen=True):
    """An etcd cluster or a component that needs a fix or a retest. ``summary`` is for people."""

    workload: str
    status: ServiceStatus
    summary: str


def is_of_control_plane(workload: str) -> bool:
    """Whether a workload is a declared etcd cluster, or a component of the control plane."""
    return workload.startswith((f"{ETCD}/", f"{CONTROL_PLANE}/"))


def describe_failures(
    workload: str, progress: Progress, zone: str
) -> Iterator[ControlPlaneFinding]:
    """Yield a finding if the workload has a failure that no kill has shown to be fixed."""
    details = f"Details: chaosd history {workload} --verbose"
    if newest := next(progress.weaknesses(zone), None):
        summary = f"{workload} needs a fix: {newest.said.removesuffix('.')}. {details}"
        yield ControlPlaneFinding(workload, ServiceStatus.NEEDS_FIX, summary)
    elif progress.status is ServiceStatus.CHANGED:
        summary = f"{workload} awaits a retest. {details}"
        yield ControlPlaneFinding(workload, progress.status, summary)
