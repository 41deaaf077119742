"""Decides how much a Service check proves after a reboot or termination without a drain.

For example, a frontend has no timeout for its calls to a backend. When the backend's node dies, the
frontend goes on accepting connections, but never answers half of their requests. So only requests
are proof here, as in a freeze.
"""

from typing import override

from msgspec.structs import replace

from chaosd.evidence.checks.base import BesideWitness
from chaosd.evidence.checks.service import ServingCheck
from chaosd.evidence.codes import HANGS_ON_DEAD_PODS
from chaosd.evidence.coverage import Basis
from chaosd.evidence.limits import SETTLE_SECONDS
from chaosd.ledger.shown import Served, Weakness
from chaosd.ledger.witnessed import Witnessed

_LAST_SECONDS = 3.0
"""A try that failed this close to the last one shows that the failures hadn't ended."""
_ADD_TIMEOUT = (
    "Give its calls to other services a timeout, and retry once on a new connection. It may be"
    " waiting on connections to dead pods. If it still fails, restart its pods."
)


class DeadNodeCheck(ServingCheck):
    """Judges by the Service check, whose sampler has left out the time that blames nobody."""

    @property
    @override
    def could_have_failed(self) -> bool:
        return super().could_have_failed and self.basis is not Basis.CONNECTIONS

    @override
    def beside(self, witnessed: Witnessed) -> BesideWitness:
        usual = super().beside(witnessed)
        return replace(
            usual,
            is_replaced=usual.is_replaced and not self.has_failed_to_the_end,
            # A witness times only full outages, so half of its requests can hang without one.
            is_proof=self.keeps_data or not witnessed.has_failures,
        )

    @property
    def has_failed_to_the_end(self) -> bool:
        """Whether its tries ended while they still failed, so that no tolerance can cover them."""
        dead, tried = self.result.dead, self.moments.tried
        if dead is None or self.result.served is not Served.NO:
            return False
        if dead.last_failure is None or tried is None:
            return dead.is_stuck
        return dead.is_stuck or tried - dead.last_failure <= _LAST_SECONDS

    @property
    @override
    def failure(self) -> Weakness | None:
        dead = self.result.dead
        # A pod that refuses connections isn't waiting for another one.
        if dead and dead.is_stuck and self.basis is not Basis.CONNECTIONS:
            seen = f"it still failed {SETTLE_SECONDS:g} s after all the node's workloads were back"
            return Weakness(HANGS_ON_DEAD_PODS, seen, _ADD_TIMEOUT)
        return super().failure
