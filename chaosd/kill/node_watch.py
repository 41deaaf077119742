"""Follow the pods of a node from the end of its evictions until the verdict."""

from collections.abc import Collection
from datetime import datetime
from typing import NamedTuple, Protocol, runtime_checkable

from msgspec.structs import replace

from chaosd.calls import CallFailed, Forbidden
from chaosd.kill.context import Context
from chaosd.kill.log_events import Operation
from chaosd.ledger.ledger import Intent
from chaosd.ledger.node_pods import NodePods
from chaosd.ledger.node_rules import note_node_pods, unsettled_workloads
from chaosd.ledger.store import LedgerUnusable

_READ_EVERY_SECONDS = 3.0
_MAX_WORKLOADS_AT_ONCE = 10
"""Each takes up to three requests, and the same thread has to thaw pods on time."""


@runtime_checkable
class PodWatcher(Protocol):
    """A Target whose victims run the pods of other workloads."""

    def read_fates(
        self, intent: Intent, now: datetime, workloads: Collection[str] | None
    ) -> NodePods:
        """Read what became of the victim's pods, and of these workloads. Raises CallFailed."""


class _Turn(NamedTuple):
    due: float
    """When to read again, on the boot clock."""
    last: str
    """The last workload that was read. Those after it come next."""


class NodeWatch:
    """Records in each open intent what became of its node's pods."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._turns: dict[str, _Turn] = {}

    def follow(self, intent: Intent, *, is_urgent: bool = False) -> Intent:
        """Read some of it if that is due, and return the updated intent.

        No failure is raised, and if it ``is_urgent`` no workload is read: the node must be
        returned to service all the same.
        """
        context = self._context
        boot = context.clock.boot()
        turn = self._turns.get(intent.id, _Turn(boot, ""))
        if not self._is_watched(intent) or boot < turn.due:
            return intent
        names = sorted(unsettled_workloads(intent), key=lambda name: (name <= turn.last, name))
        names = [] if is_urgent else names[:_MAX_WORKLOADS_AT_ONCE]
        still_open = context.store.newest().ledger.intents
        self._turns = {key: other for key, other in self._turns.items() if key in still_open}
        self._turns[intent.id] = _Turn(boot + _READ_EVERY_SECONDS, names[-1] if names else "")
        try:
            return self._update(intent, names)
        except (CallFailed, LedgerUnusable) as error:
            context.report.failed(Operation("follow intent", intent.id), error)
            return intent

    def catch_up(self, intent: Intent) -> Intent:
        """Read all of it, because the verdict is next. Raises like the store."""
        try:
            return self._update(intent, None) if self._is_watched(intent) else intent
        except Forbidden:  # waiting wouldn't help, and the verdict says so
            return intent

    def _is_watched(self, intent: Intent) -> bool:
        has_pods = isinstance(self._context.targets[intent.target], PodWatcher)
        return has_pods and intent.result is not None and not (intent.verdict or intent.placebo)

    def _update(self, intent: Intent, workloads: Collection[str] | None) -> Intent:
        context = self._context
        target = context.targets[intent.target]
        assert isinstance(target, PodWatcher)  # noqa: S101 - it is watched
        pods = target.read_fates(intent, context.clock.now(), workloads)
        if pods != intent.node_pods:
            context.change(lambda ledger: note_node_pods(ledger, intent.id, pods))
        return replace(intent, node_pods=pods)
