"""The workload that a witness's pod names, in any of kubectl's spellings. Pure."""

import re

from msgspec import Struct

from chaosd.api_client.resources import resource_of
from chaosd.config.kinds import built_in_kind
from chaosd.k8s.meta import API_GROUPS, Owner, WorkloadKey
from chaosd.k8s.owner_keys import WITNESS_FOR, read_key
from chaosd.k8s.pods import Pod


class Served(Struct, frozen=True):
    """``KIND[.GROUP]/NAME`` in lower case, in the namespace of the witness."""

    namespace: str
    kind: str
    group: str
    name: str

    @property
    def built_in(self) -> WorkloadKey | None:
        """Its key, if it is of a built-in kind."""
        kind = built_in_kind(self.kind)
        if kind is None or self.group not in ("", API_GROUPS.get(kind)):
            return None
        return WorkloadKey(self.namespace, kind, self.name)

    def is_workload(self, key: WorkloadKey) -> bool:
        """Whether it names this workload. A key has its group only if its kind is ambiguous."""
        if self.built_in or key.kind in API_GROUPS:
            return self.built_in == key
        kind, _, group = key.kind.lower().partition(".")
        is_kind = self.kind in (kind, resource_of(kind).plural) and group in ("", self.group)
        return is_kind and (key.namespace, key.name) == (self.namespace, self.name)


def served_by(pod: Pod) -> Served | None:
    """Parse the pod's ``witness-for``; None if it has none, or one that names no workload."""
    parts = (read_key(pod, WITNESS_FOR) or "").lower().split("/")
    if len(parts) < 2 or parts[:-2] not in ([], [pod.namespace]):
        return None
    kind, _, group = parts[-2].partition(".")
    if not Owner(kind, parts[-1], "").can_exist:
        return None
    return Served(pod.namespace, kind, group.removeprefix("v1."), parts[-1])


def is_witness_for(pod: Pod, key: WorkloadKey) -> bool:
    """Whether the pod says that it is this workload's witness."""
    served = served_by(pod)
    return served is not None and served.is_workload(key)


def may_be_witness_for(pod: Pod, key: WorkloadKey) -> bool:
    """Whether the pod has the workload's name in ``witness-for``, even without its kind.

    People mix up an operator's object and a StatefulSet, and that must not drop the guard.
    """
    served = served_by(pod)
    if served is None:
        return key.name in re.split(r"[\s,/]+", (read_key(pod, WITNESS_FOR) or "").lower())
    if served.built_in and key.kind in API_GROUPS:
        return served.built_in == key
    return served.name == key.name
