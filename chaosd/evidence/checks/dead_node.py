"""The main check of each workload on a *dead node*: one that was rebooted or terminated undrained.

It extends the Service check, which judges chaosd's *tries*: its test connections and requests to
the workload's Service. Some tries must fail until Kubernetes notices the dead node, and the stored
result has already left out that time. This module decides how much the rest proves.

For example, a frontend has no timeout for its calls to a backend. When the backend's node dies, the
frontend goes on accepting connections, but never answers half of their requests. So only requests
are proof here, as in a freeze. It also limits what a *witness*, the owner's own client, can excuse.
"""

from typing import override

from msgspec.structs import replace

from chaosd.evidence.checks.base import BesideWitness
from chaosd.evidence.checks.service import ServingCheck
from chaosd.evidence.coverage import Basis
from chaosd.evidence.limits import SETTLE_SECONDS
from chaosd.evidence.weakness_table import HANGS_ON_DEAD_PODS
from chaosd.ledger.shown import Served, Weakness
from chaosd.ledger.witnessed import Witnessed

_LAST_SECONDS = 3.0
"""A try that failed this close to the last one shows that the failures hadn't ended."""
_ADD_TIMEOUT = (
    "Give its calls to other services a timeout, and retry once on a new connection. It may be"
    " waiting on connections to dead pods. If it still fails, restart its pods."
)


class DeadNodeCheck(ServingCheck):
    """Judges whether a workload served again once Kubernetes had noticed its dead pods."""

    @property
    @override
    def could_have_failed(self) -> bool:
        # A pod that hangs on a dead one still accepts connections.
        return super().could_have_failed and self.basis is not Basis.CONNECTIONS

    @override
    def beside(self, witnessed: Witnessed) -> BesideWitness:
        usual = super().beside(witnessed)
        return replace(
            usual,
            # An outage whose end wasn't seen may be longer than the witness tolerates.
            is_replaced=usual.is_replaced and not self.has_failed_to_the_end,
            # A witness times only full outages, so half of its requests can hang without one.
            is_proof=self.keeps_data or not witnessed.has_failures,
        )

    @property
    def has_failed_to_the_end(self) -> bool:
        """Whether the tries still failed when chaosd stopped trying."""
        dead, last_try = self.result.dead, self.moments.tried
        if dead is None or self.result.served is not Served.NO:
            return False
        # Stuck: tries still failed long after the workload had its pods again.
        if dead.last_failure is None or last_try is None:
            return dead.is_stuck
        return dead.is_stuck or last_try - dead.last_failure <= _LAST_SECONDS

    @property
    @override
    def failure(self) -> Weakness | None:
        dead = self.result.dead
        # A pod that refuses connections isn't waiting for another one.
        if dead and dead.is_stuck and self.basis is not Basis.CONNECTIONS:
            when = f"{SETTLE_SECONDS:g} s after all the node's workloads were back"
            return Weakness(HANGS_ON_DEAD_PODS, f"it still failed {when}", _ADD_TIMEOUT)
        return super().failure
