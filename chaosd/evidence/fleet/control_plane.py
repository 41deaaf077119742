"""The report's lines about etcd and the control plane, which don't count as services."""

from __future__ import annotations

from collections.abc import Iterator

from chaosd.config.model import CONTROL_PLANE, ETCD
from chaosd.evidence.fleet.progress import Progress, ServiceStatus


def is_of_control_plane(workload: str) -> bool:
    """Whether a workload is a declared etcd cluster, or a component of the control plane."""
    return workload.startswith((f"{ETCD}/", f"{CONTROL_PLANE}/"))


def describe_failures(workload: str, progress: Progress, zone: str) -> Iterator[str]:
    """Yield a line if the workload has a failure that no kill has shown to be fixed."""
    details = f"Details: chaosd history {workload} --verbose"
    if newest := next(progress.weaknesses(zone), None):
        yield f"{workload} needs a fix: {newest.said.removesuffix('.')}. {details}"
    elif progress.status is ServiceStatus.CHANGED:
        yield f"{workload} awaits a retest. {details}"
