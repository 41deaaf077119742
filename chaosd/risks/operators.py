"""Operators that keep a budget closed on purpose, and make way for a drain themselves."""

from enum import StrEnum

from chaosd.risks.objects import Budget


class Operator(StrEnum):
    """An operator, by the name that messages give it."""

    CLOUDNATIVE_PG = "CloudNativePG"
    ZALANDO = "postgres-operator"
    STRIMZI = "Strimzi's Drain Cleaner"
    LONGHORN = "Longhorn"
    ROOK = "Rook"


_BY_LABEL = {
    "cnpg.io/cluster": Operator.CLOUDNATIVE_PG,
    "spilo-role": Operator.ZALANDO,
    "strimzi.io/cluster": Operator.STRIMZI,
    "longhorn.io/component": Operator.LONGHORN,
}
_ROOK_FAILURE_DOMAIN = "topology-location-"
"""https://github.com/rook/rook/blob/master/design/ceph/ceph-managed-disruptionbudgets.md"""


def operator_of(budget: Budget) -> Operator | None:
    """The operator that lifts a budget or moves its pods, by the labels in its selector."""
    keys = {requirement.key for requirement in getattr(budget.selector, "requirements", ())}
    is_of_ceph = budget.owner is not None and budget.owner.kind == "CephCluster"
    if is_of_ceph and any(key.startswith(_ROOK_FAILURE_DOMAIN) for key in keys):
        return Operator.ROOK
    return next((operator for label, operator in _BY_LABEL.items() if label in keys), None)
