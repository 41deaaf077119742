"""Keep failures of etcd and the control plane in the report, although they aren't services.

The report counts services, so a failed kill of etcd would otherwise appear nowhere in it. While it
is built, each etcd cluster or component that was killed gets a ``Progress``, which replays its
kills and knows which failures are still open. This module turns that into at most one line.

For example, if a kill of etcd's leader stalled the Kubernetes API for too long, the line begins
with "Etcd/main needs a fix". A cluster or component that passed gets no line.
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
    """Yield a finding if a cluster or component needs a fix or a retest. Dates are in ``zone``."""
    details = f"Details: chaosd history {workload} --verbose"
    # The worst open problem comes first, and the command shows the rest.
    if worst := next(progress.weaknesses(zone), None):
        summary = f"{workload} needs a fix: {worst.said.removesuffix('.')}. {details}"
        yield ControlPlaneFinding(workload, ServiceStatus.NEEDS_FIX, summary)
    elif progress.status is ServiceStatus.CHANGED:
        # Its failure was forgiven or its setup has changed, and no kill has tested it since.
        summary = f"{workload} awaits a retest. {details}"
        yield ControlPlaneFinding(workload, progress.status, summary)
