"""Choose the namespaces whose counters start at zero before their first kill.

Prometheus's ``increase`` misses the first event of a series that is born at 1. But tenants can
create namespaces, so the number of such series has a cap.
"""

from collections.abc import Iterable
from threading import Lock

from chaosd.config.model import Policy, TargetKind

MAX_COUNTED = 500
"""Pairs of a policy and a namespace. Each has four series of ``chaosd_kills_total``, and the
three failures of ``chaosd_results_total``.

Dry runs have as many pairs again, with one series each, so that they take none from live policies.
"""
MAX_TIMED = 50
"""Those of them, dry runs aside, that also get the other six results, and the 18 series of
``chaosd_recovery_seconds``."""


class ExpectedKills:
    """The policies and namespaces that have got their series. Thread-safe."""

    def __init__(self) -> None:
        self._live: set[tuple[str, str]] = set()
        self._dry: set[tuple[str, str]] = set()
        self._timed: set[tuple[str, str]] = set()
        self._lock = Lock()

    def admit(self, policy: Policy, namespaces: Iterable[str]) -> dict[str, bool]:
        """Return the namespaces that the policy selects, as far as the cap allows.

        The value says whether that namespace also gets a histogram.
        """
        if policy.target is not TargetKind.POD:
            return {}
        selected = sorted(name for name in namespaces if name and policy.select.in_namespace(name))
        pairs = [(policy.name, name) for name in selected]
        counted = self._dry if policy.dry_run else self._live
        with self._lock:
            for pair in pairs:
                if len(counted) < MAX_COUNTED:
                    counted.add(pair)
                if pair in counted and not policy.dry_run and len(self._timed) < MAX_TIMED:
                    self._timed.add(pair)
            return {pair[1]: pair in self._timed for pair in pairs if pair in counted}
