"""Drain taints that the ledger doesn't know, because it was lost or another chaosd set them.

The leader removes those whose mark names its own installation. Like any undo, that waits for no
halt, window, dry run or valid configuration. All others stay until a person names their node.
"""

from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime
from typing import Protocol

from msgspec.structs import replace

from chaosd.calls import CallFailed, Conflict
from chaosd.k8s.nodes import Node
from chaosd.kill.context import Context
from chaosd.kill.log_events import Operation
from chaosd.kill.state import StrayTaint
from chaosd.ledger.ledger import Leader, Ledger
from chaosd.ledger.store import LedgerStore, LedgerUnusable
from chaosd.victims.kinds import kind_of

_MAX_UNTAINT_TRIES = 3
_MIN_SCAN_INTERVAL = 30.0
_RETRY_SECONDS = 30.0


class Nodes(Protocol):
    """Reads nodes, and removes chaosd's taint from them."""

    def drained_nodes(self) -> Mapping[str, str]:
        """The intent ID in each node's drain taint, by the node's name."""

    def node(self, name: str) -> Node | None:
        """One node; None when it does not exist."""

    def untaint(self, node: Node, value: str) -> None:
        """Remove chaosd's taint with that ``value``. After a Conflict, read the node again."""


def find_strays(
    nodes: Nodes, store: LedgerStore, namespace: str, now: datetime
) -> list[StrayTaint]:
    """Find the nodes with a chaosd taint that no open intent will remove. Raises CallFailed.

    ``namespace`` is this installation's. If its ledger is unusable, every such taint is a stray.
    """
    tainted = nodes.drained_nodes()
    if not tainted:
        return []
    owed: set[str] = set()
    with suppress(LedgerUnusable):
        # Read after the nodes, because an intent is written before its taint.
        owed = _owed_undos(store.read().ledger)
    strays = []
    for name, intent_id in tainted.items():
        if intent_id in owed:
            continue
        # It may have been put back between the two reads above.
        fresh = nodes.node(name)
        if fresh is not None and fresh.drained_by == intent_id:
            mark = fresh.drain_mark
            is_ours = mark is not None and mark.namespace == namespace
            strays.append(StrayTaint(name, intent_id, now, fresh.drain_taint_key, mark, is_ours))
    return strays


def _owed_undos(ledger: Ledger) -> set[str]:
    return {key for key, intent in ledger.intents.items() if intent.owes_undo}


class StrayWatch:
    """Scans for stray taints, keeps them in the context, and removes this installation's own.

    A scan reads all nodes, so the pause after it is a thousand times as long as it took, and at
    least 30 seconds. While no policy takes anything out of service, one clean scan is enough. A new
    term begins with a scan, since each loss of a ledger leads to one.
    """

    def __init__(self, context: Context, nodes: Nodes, namespace: str) -> None:
        self._context = context
        self._nodes = nodes
        self._namespace = namespace
        self._scan_at = float("-inf")
        self._remove_at = float("-inf")
        self._is_settled = False  # whether the last scan was clean, and nothing could taint
        self._term: Leader | None = None

    def step(self) -> None:
        """Scan if it is time, and return the nodes that are due. Raises CallFailed."""
        if self._context.current is not None:
            self._scan()
            self._remove_own()

    def _scan(self) -> None:
        context = self._context
        began = context.clock.boot()
        if context.leader.entry not in (None, self._term):
            self._term = context.leader.entry
            self._scan_at = began
            self._is_settled = False
        configuration = context.loaded.configuration
        is_harmless = configuration is not None and not any(
            kind_of(policy.target).returns for policy in configuration.policies
        )
        if began < self._scan_at or (is_harmless and self._is_settled):
            return
        self._scan_at = began + _MIN_SCAN_INTERVAL
        strays = find_strays(self._nodes, context.store, self._namespace, context.clock.now())
        known = {(stray.node, stray.value): stray.since for stray in context.preflight.strays}
        context.preflight.strays = tuple(
            replace(stray, since=known.get((stray.node, stray.value), stray.since))
            for stray in strays
        )
        self._is_settled = is_harmless and not strays
        for stray in strays:
            if (stray.node, stray.value) not in known:
                problem = f"{stray.description}; put it back: chaosd undo {stray.node}"
                context.report.noted(
                    "a node is out of service", node=stray.node, problems=[problem]
                )
        boot = context.clock.boot()
        self._scan_at = boot + max(_MIN_SCAN_INTERVAL, 1000 * (boot - began))

    def _remove_own(self) -> None:
        context = self._context
        clock = context.clock
        own = (stray for stray in context.preflight.strays if stray.is_ours)
        due = [stray for stray in own if not stray.kept_until(clock.now())]
        if not (due and context.leading) or clock.doubt() or clock.boot() < self._remove_at:
            return
        try:
            # Somebody may have restored the ledger since the scan, which then may have seen none.
            owed = _owed_undos(context.store.read().ledger)
        except LedgerUnusable:
            return
        done = [stray for stray in due if stray.value in owed or self._remove(stray)]
        strays = context.preflight.strays
        context.preflight.strays = tuple(stray for stray in strays if stray not in done)
        if done != due:
            self._remove_at = clock.boot() + _RETRY_SECONDS

    def _remove(self, stray: StrayTaint) -> bool:
        """Returns whether the taint is gone."""
        report = self._context.report
        try:
            if remove_stray(self._nodes, stray.node, stray.value):
                return False
        except CallFailed as error:
            report.failed(Operation("put back intent", stray.value), error)
            return False
        report.noted(
            "returned a node that the ledger had lost", node=stray.node, intent=stray.value
        )
        return True


def remove_stray(nodes: Nodes, name: str, value: str) -> str | None:
    """Remove a stray taint. Returns None once it is gone, or else why not. Raises CallFailed."""
    for _ in range(_MAX_UNTAINT_TRIES):
        node = nodes.node(name)
        if node is None or node.drained_by != value:
            return None
        try:
            nodes.untaint(node, value)
        except Conflict:
            continue
        return None
    return "the node kept changing: gave up after three tries"
