"""How long a taint must stay if the ledger is lost, as its mark on the node records it."""

from datetime import timedelta

from chaosd.config.model import Action
from chaosd.k8s.drain_mark import DrainMark
from chaosd.ledger.ledger import Intent
from chaosd.victims.helper import MARGIN
from chaosd.victims.timing import GRACE

_NOTICED_WITHIN = timedelta(seconds=60)
"""How soon Kubernetes itself keeps pods off a dead node: `node-monitor-grace-period` is 50 s."""


def drain_mark(intent: Intent, namespace: str, cloud_delay: timedelta) -> DrainMark:
    """What an intent of the installation in ``namespace`` records beside its taint.

    No step is reserved after the deadline. A helper may act a little later than its step, and the
    cloud up to ``cloud_delay``.
    """
    delay = {Action.REBOOT: GRACE + MARGIN, Action.TERMINATE: cloud_delay}.get(intent.action)
    if delay is None:
        return DrainMark(namespace, intent.id)
    time_to_send = intent.steps[0].strike_by - intent.steps[0].reserved_at
    keep_until = intent.recover_by + time_to_send + delay + _NOTICED_WITHIN
    return DrainMark(namespace, intent.id, keep_until.replace(microsecond=0))
