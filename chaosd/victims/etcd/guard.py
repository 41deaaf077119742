"""How etcd answers at each stage of a kill, given which members an impact takes down."""

from abc import abstractmethod
from datetime import datetime
from typing import override

from msgspec import Struct
from msgspec.structs import replace

from chaosd.config.model import Configuration
from chaosd.ledger.ledger import Intent, Ledger, Step
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.guard import Guard, VictimCheck
from chaosd.victims.target import Examined, Impact, Scope


class Guarded(Struct, frozen=True):
    """The answer about an impact."""

    reasons: Reasons = ()
    """Every reason against the impact."""
    locks: tuple[str, ...] = ()
    """Locks that an intent with this impact must hold until what they protect is healthy again."""


class MemberGuard(Guard, VictimCheck):
    """A guard of etcd's members. A subclass implements ``object_to`` and ``healed``."""

    @abstractmethod
    def object_to(self, configuration: Configuration, impact: Impact, now: datetime) -> Guarded:
        """Return the reasons against this impact, and the locks that it needs."""

    @override
    def new_check(self) -> VictimCheck:
        return self

    @override
    def apply(self, scope: Scope, examined: Examined, ledger: Ledger) -> Examined:
        del ledger
        guarded = self.object_to(scope.configuration, examined.impact, scope.now)
        locks = tuple(dict.fromkeys((*examined.impact.locks, *guarded.locks)))
        reasons = examined.reasons + guarded.reasons
        if guarded.locks and not reasons and examined.group and examined.group.pods > 1:
            # The guard would refuse the second pod, after the first had gone for nothing.
            taken = f"the policy takes {examined.group.pods} pods"
            detail = f"{taken}, and {guarded.locks[0]} loses only one member at a time"
            reasons = (Reason(Code.ETCD_QUORUM, detail),)
        return replace(examined, reasons=reasons, impact=replace(examined.impact, locks=locks))

    @override
    def before_step(
        self,
        configuration: Configuration,
        intent: Intent,
        step: Step,
        impact: Impact,
        now: datetime,
    ) -> Reasons:
        del step
        guarded = self.object_to(configuration, impact, now)
        return guarded.reasons + tuple(
            Reason(Code.LOCKED, f"{lock} is not held by this action")
            for lock in guarded.locks
            if lock not in intent.locks
        )

    @override
    def under_way(self, configuration: Configuration, intent: Intent, now: datetime) -> Reasons:
        """A freeze or a cut ends if a second member is down. Other actions ask before each step."""
        etcd = self.healed(configuration, intent, now) if intent.fault else None
        # The victim itself is the one member that may be down.
        if etcd and not etcd.whole and not 0 < etcd.desired <= etcd.ready + 1:
            return (Reason(Code.ETCD_QUORUM, etcd.detail),)
        return ()
