"""Finds the owners of the workloads in a report, by the same labels as risks and messages."""

from collections.abc import Collection, Mapping
from functools import cached_property

from chaosd.api_client import resources
from chaosd.evidence.fleet.report import Owners
from chaosd.k8s.meta import Object, WorkloadKey
from chaosd.risks.scan import Reader


class WorkloadOwners:
    """Collects owners. ``reader`` is used for nothing else: what it can't read affects no count."""

    def __init__(self, reader: Reader) -> None:
        self._reader = reader
        self._owners: dict[str, str] = {}

    @cached_property
    def namespaces(self) -> Mapping[str, Object]:
        """Those that could be read, by name. Raises CallFailed."""
        self._reader.read_namespaces()
        return self._reader.cluster.namespaces

    def note(self, key: WorkloadKey, workload: Object) -> None:
        """Remember the owner that a workload names itself."""
        if labelled := self._reader.cluster.labelled(workload):
            self._owners[str(key)] = labelled[0]

    def find(self, workloads: Collection[str], noted_kinds: Collection[str]) -> Owners:
        """Find each workload's own owner, or else that of its namespace. Raises CallFailed."""
        cluster = self._reader.cluster
        unread_before = len(cluster.unread)
        other_kinds = {WorkloadKey.parse(name).kind for name in workloads}.difference(noted_kinds)
        for kind in sorted(other_kinds & resources.WORKLOADS.keys()):
            for page in self._reader.pages(resources.WORKLOADS[kind], Object):
                for workload in page:
                    self.note(WorkloadKey(workload.namespace, kind, workload.name), workload)
        is_complete = len(cluster.unread) == unread_before
        unlabelled = (WorkloadKey.parse(name) for name in workloads if name not in self._owners)
        for key in unlabelled:
            if namespace := self.namespaces.get(key.namespace):
                self.note(key, namespace)
            elif cluster.unread or key.kind in noted_kinds:  # if it runs, its namespace exists
                is_complete = False
        return Owners(self._owners, is_complete)
