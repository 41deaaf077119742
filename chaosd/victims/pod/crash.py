"""The action ``crash``: a helper pod kills the main process of one container."""

from datetime import datetime
from typing import override

from chaosd.ledger.ledger import Intent, Step, StepAction
from chaosd.victims import helper
from chaosd.victims.pod.base import Chosen, PodAction, plan_kill
from chaosd.victims.target import Examined, Struck


class Crash(PodAction):
    """Ends a container without warning. The kubelet starts it again in the same pod."""

    @override
    def plan(self, chosen: Chosen) -> Examined:
        return plan_kill(chosen, StepAction.CRASH)

    @override
    def strike(self, intent: Intent, step: Step, timeout: float) -> Struck:
        return helper.strike(self._reads, intent, step, timeout)

    @override
    def fence(self, intent: Intent, step: Step, now: datetime) -> Struck:
        return helper.fence(self._reads, intent, step, now)
