"""Whether an action is to reboot or terminate a node's machine, and whether it has."""

from collections.abc import Iterator
from datetime import datetime, timedelta

from chaosd.config.model import Action
from chaosd.k8s.nodes import Node
from chaosd.ledger.ledger import Intent, Step, StepAction, StepState, Victim
from chaosd.text import listed
from chaosd.victims.target import hold_detail, node_victim

FINAL_ACTIONS = (StepAction.REBOOT, StepAction.TERMINATE)
_MAX_PLACEMENT_WAIT = timedelta(seconds=60)


def final_step(node: Node, action: Action) -> tuple[Victim, StepAction]:
    """The victim and action of the step that takes a node's machine down."""
    if action is Action.REBOOT:
        return node_victim(node, node.boot_id), StepAction.REBOOT
    return node_victim(node, node.spec.provider_id), StepAction.TERMINATE


def hold_reason(intent: Intent, node: Node, now: datetime) -> str | None:
    """Why the node's taint must stay for now, or None."""
    if was_terminated(intent):
        return f"node {node.name} is ending"
    if old_boot_id := boot_id_before_reboot(intent):
        is_back = node.ready and node.boot_id != old_boot_id
        return None if is_back else f"node {node.name} is rebooting"
    return hold_detail(intent, now) or _placement_wait(intent, now)


def _placement_wait(intent: Intent, now: datetime) -> str | None:
    """Keep a partial drain's taint until its new pods have nodes, or they would come back."""
    if not (intent.is_partial_drain and intent.settled_at and intent.node_pods) or intent.shortfall:
        return None
    hit = (name for name in intent.struck if name != intent.workload)
    unplaced = [name for name in hit if not intent.node_pods.fate_of(name).is_placed]
    if not unplaced or now >= intent.settled_at + _MAX_PLACEMENT_WAIT:
        return None
    return f"waiting until the new pods of {listed(unplaced)} have nodes"


def boot_id_before_reboot(intent: Intent) -> str | None:
    """The node's boot ID before its reboot; None if the drain ended without a reboot."""
    return next(
        (step.victim.identity for step in _completed_steps(intent, StepAction.REBOOT)), None
    )


def was_terminated(intent: Intent) -> bool:
    """Whether the node's machine was really terminated, not only drained."""
    return any(_completed_steps(intent, StepAction.TERMINATE))


def _completed_steps(intent: Intent, action: StepAction) -> Iterator[Step]:
    return (
        step for step in intent.steps if step.action is action and step.state is StepState.KILLED
    )
