"""The interface of a guard. :mod:`chaosd.kill.guards` lists the guards, and asks them."""

from datetime import datetime
from typing import Protocol

from chaosd.config.model import Configuration
from chaosd.ledger.ledger import Intent, Ledger, Step
from chaosd.reasons import Reasons
from chaosd.victims.recorder import Recorder
from chaosd.victims.target import Examined, Impact, Recovery, Scope


class VictimCheck(Protocol):
    """One guard's check of the possible victims of one attempt, or of one explanation."""

    def apply(self, scope: Scope, examined: Examined, ledger: Ledger) -> Examined:
        """Add the reasons against a victim, or what its intent needs: locks and baselines."""

    def store_findings(self, recorder: Recorder) -> None:
        """Store what must outlast the attempt even if nothing is killed, such as a lost write."""
        del recorder

    def with_findings(self, ledger: Ledger) -> Ledger:
        """Add what the check has read to the ledger in which the kill is reserved."""
        return ledger


class Guard(Protocol):
    """Can veto what an action takes down, whichever policy it comes from.

    It never raises: whatever it can't read becomes a reason.
    """

    def new_check(self) -> VictimCheck:
        """Begin to check possible victims. Sends no request."""

    def before_step(
        self,
        configuration: Configuration,
        intent: Intent,
        step: Step,
        impact: Impact,
        now: datetime,
    ) -> Reasons:
        """Why a reserved step, which takes down ``impact``, must not be sent."""

    def under_way(self, configuration: Configuration, intent: Intent, now: datetime) -> Reasons:
        """Why an action that has begun must end."""

    def healed(
        self,
        configuration: Configuration | None,  # noqa: ARG002
        intent: Intent,  # noqa: ARG002
        now: datetime,  # noqa: ARG002
    ) -> Recovery | None:
        """Check whether what this guard's locks on ``intent`` protect is healthy again.

        None if the intent holds none of them. Without a valid ``configuration``, nothing counts as
        healthy.
        """
        return None
