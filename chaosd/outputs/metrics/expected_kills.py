"""Choose the namespaces whose counters start at zero before their first kill.

Prometheus's ``increase`` misses the first event of a series that is born at 1. But tenants can
create namespaces, so the number of such series has a cap.
"""

from __future__ import annotations

from collections.abc import Iterable
from threading import Lock

from chaosd.config.model import Policy, TargetKind

MAX_COUNTED = 500
"""Pairs of a policy and a namespace. Each has four series of ``chaosd_kills_total``."""
MAX_TIMED = 50
"""Those of them that also get the 18 series of ``chaosd_recovery_seconds``."""


class ExpectedKills:
    """The policies and namespaces that have got their series. Thread-safe."""

    def __init__(self) -> None:
        self._pairs: dict[tuple[str, str], int] = {}  # with the number of earlier ones
        self._lock = Lock()

    def admit(self, policy: Policy, namespaces: Iterable[str]) -> dict[str, bool]:
        """Return the namespaces that the policy selects, as far as the cap allows.

        The value says whether that namespace also gets a histogram.
        """
        if policy.target is not TargetKind.POD:
            return {}
        selected = sorted(name for name in namespaces if name and policy.select.in_namespace(name))
        with self._lock:
            for name in selected:
                if len(self._pairs) < MAX_COUNTED:
                    self._pairs.setdefault((policy.name, name), len(self._pairs))
            ranks = {name: self._pairs.get((policy.name, name)) for name in selected}
        return {name: rank < MAX_TIMED for name, rank in ranks.items() if rank is not None}
