"""The action ``evict``: remove one pod, or several for a ``take`` or a budget drill.

Drains and etcd kills send the same requests, so those are in :mod:`chaosd.victims.pod.eviction`.
"""

from datetime import datetime
from typing import override

from msgspec.structs import replace

from chaosd.config.model import BudgetMode
from chaosd.ledger.ledger import Intent, Step
from chaosd.reasons import Reason
from chaosd.victims.pod.base import Chosen, PodAction, plan_kill
from chaosd.victims.pod.eviction import fence_step, removal_action, send_step
from chaosd.victims.pod.take import choose_drill, choose_group
from chaosd.victims.target import Examined, Struck


class Evict(PodAction):
    """Evicts pods, or deletes them under ``pdb: bypass``."""

    @override
    def plan(self, chosen: Chosen) -> Examined:
        drawn = chosen.drawn
        policy = drawn.rules.policy
        first = removal_action(policy.pdb)
        if policy.pdb is BudgetMode.EXERCISE:
            drilled = choose_drill(self._reads, drawn, chosen.pod, chosen.budgets)
            if isinstance(drilled, Reason):
                return Examined((drilled,))
            return replace(plan_kill(chosen, first, drilled), drill=len(drilled))
        if policy.take:
            taken = choose_group(self._reads, drawn, chosen.pod, policy.take)
            if isinstance(taken, Reason):
                return Examined((taken,))
            pods, group = taken
            return replace(plan_kill(chosen, first, pods), group=group)
        return plan_kill(chosen, first)

    @override
    def strike(self, intent: Intent, step: Step, timeout: float) -> Struck:
        return send_step(self._reads, intent, step, timeout)

    @override
    def fence(self, intent: Intent, step: Step, now: datetime) -> Struck:
        return fence_step(self._reads, intent, step, now)
