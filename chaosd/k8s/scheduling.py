"""Decides on which nodes a pod may run."""

from __future__ import annotations

from collections.abc import Iterable

from chaosd.k8s.pods import Taint, Toleration

BLOCKING_EFFECTS = ("NoSchedule", "NoExecute")


def are_tolerated(taints: Iterable[Taint], tolerations: Iterable[Toleration]) -> bool:
    """Whether ``tolerations`` let a pod start on a node with ``taints``.

    A taint that only makes others preferred keeps nothing off; an operator that is neither Equal
    nor Exists is taken to tolerate nothing.
    Source: https://kubernetes.io/docs/concepts/scheduling-eviction/taint-and-toleration/
    """
    return all(
        taint.effect not in BLOCKING_EFFECTS
        or any(_tolerates(toleration, taint) for toleration in tolerations)
        for taint in taints
    )


def _tolerates(toleration: Toleration, taint: Taint) -> bool:
    if toleration.effect and toleration.effect != taint.effect:
        return False
    if toleration.operator == "Exists":
        return toleration.key in ("", taint.key)
    is_equal = toleration.operator in ("", "Equal")
    return is_equal and toleration.key == taint.key and toleration.value == taint.value
