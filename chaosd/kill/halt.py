"""Halt, resume and undo, as people request them. None of it needs a leader.

A halt is confirmed once nothing in progress can still act. docs/operations.md has the usual times.
These are the finer ones:

- A helper that hasn't started: about 45 s for a freeze, 30 s for etcd and the control plane, and
  60 s otherwise. A freeze on a node that can't pull the helper's image also takes about 60 s.
- An unanswered transfer of etcd's leadership: about 40 s, if etcd has a leader.
- A cut on an unreachable node or, in namespaced mode, of a pod that isn't Ready: 10 s after its
  ``hold`` ends, or up to 60 s if its start was never reported.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from chaosd.calls import CallFailed, Forbidden
from chaosd.config.model import Configuration, TargetKind
from chaosd.interfaces import Clock
from chaosd.kill.admission import for_undo
from chaosd.kill.call_offs import call_off_helper, pending_helper_step
from chaosd.kill.executor import settle_without_leader
from chaosd.kill.stray_helpers import end_stray_helpers
from chaosd.ledger.ledger import Halt, Intent
from chaosd.ledger.rules import Refusal, call_off, halt, note_freeze, record_undo, resume
from chaosd.ledger.store import LedgerStore
from chaosd.victims.target import Target


@dataclass
class Halting:
    """Writes a halt, or the pause of one ``policy``, and waits until it has taken effect.

    The halt is acknowledged once no intent (of that policy) is unsettled or may be frozen. From
    then on no action starts until somebody resumes. If no leader settles a step by its
    ``strikeBy``, it is fenced from here. A freeze is ended from here at once, and a helper pod
    that has yet to start is deleted. So are those that a lost ledger knew, whatever their policy.
    """

    store: LedgerStore
    clock: Clock
    targets: Mapping[TargetKind, Target]
    stop: Halt
    policy: str = ""
    written: bool = False
    read_configuration: Callable[[], Configuration | None] = lambda: None
    """Only called once the halt is written, which must not depend on the configuration."""
    _freezes: set[str] = field(default_factory=set)

    def step(self) -> tuple[str, ...]:
        """Return what the halt is still waiting for; nothing once it is acknowledged.

        Raises CallFailed or LedgerUnusable.
        """
        if not self.written:
            changed = self.store.change(lambda ledger: halt(ledger, self.stop, self.policy))
            if isinstance(changed, Refusal):
                return ("the ledger to be written",)
            self.written = True
        self._freezes |= {intent.id for intent in self._pending() if intent.owes_thaw}
        if self._freezes:
            configuration = self.read_configuration()
            who = self.stop.who
            put_back(self.store, self.clock, self.targets, who, self._freezes, configuration)
        for intent in filter(pending_helper_step, self._pending()):
            why = f"called off by {self.stop.who}"
            self.store.change(partial(call_off_helper, intent_id=intent.id, why=why))
        for intent in self._pending():
            # After a failure the intent stays unsettled, and the next step tries again.
            with suppress(CallFailed):
                target = self.targets[intent.target]
                settle_without_leader(self.store, self.clock, target, intent)
        pending = tuple(f"{intent.id} ({intent.victim.path})" for intent in self._pending())
        return (*pending, *self._end_strays())

    def _end_strays(self) -> Sequence[str]:
        """Stop the helper pods that the ledger doesn't know. Returns those that may still act."""
        configuration = self.read_configuration()
        settings = configuration.helper if configuration else None
        was_lost = self.store.newest().follows_loss
        if configuration is not None and settings is None and not was_lost:
            return ()
        try:
            return end_stray_helpers(self.targets, self.store, settings, self.clock.now())
        except CallFailed as error:
            # Without a sign of a loss, the permission to write to the ledger is enough for a halt.
            is_denied = isinstance(error, Forbidden) and not was_lost
            return () if is_denied else (f"helper pods that the ledger may have lost ({error})",)

    def _pending(self) -> list[Intent]:
        """Return the intents that this halt applies to, and that are unsettled or may be frozen."""
        return [
            intent
            for intent in self.store.read().ledger.intents.values()
            if self.policy in ("", intent.policy) and (intent.unsettled or intent.owes_thaw)
        ]


def resume_now(store: LedgerStore, policy: str = "") -> None:
    """End a halt by command or annotation, or the pause of one policy. Raises CallFailed."""
    changed = store.change(lambda ledger: resume(ledger, policy), unhalt=not policy)
    if isinstance(changed, Refusal):
        raise CallFailed(f"nothing was resumed: {changed.reasons[0].detail}")


def put_back(
    store: LedgerStore,
    clock: Clock,
    targets: Mapping[TargetKind, Target],
    who: str,
    intents: Collection[str],
    configuration: Configuration | None = None,
) -> Mapping[str, str]:
    """Call off these intents, and undo them. Returns why, by id, for those that aren't undone yet.

    The leader does the same. That is harmless, and helps a person who may only write to the ledger.
    ``configuration`` has the image for a helper that thaws. Raises CallFailed or LedgerUnusable if
    the ledger can't be read or written.
    """
    pending = {}
    for intent in store.read().ledger.all_intents():
        if intent.id not in intents or not (intent.owes_undo or intent.fault):
            continue
        if intent.owes_undo:
            # Prevents further steps, and ends the hold.
            store.change(partial(call_off, intent_id=intent.id, who=who))
        newest = store.newest().ledger.find(intent.id) or intent  # with steps that came since
        target = targets[intent.target]
        if newest.fault and not newest.undo:
            why = _thaw(store, clock, target, for_undo(newest, configuration))
        else:
            why = _put_back(store, clock, target, newest)
        if why:
            pending[intent.id] = why
    return pending


def _thaw(store: LedgerStore, clock: Clock, target: Target, intent: Intent) -> str | None:
    """End one freeze or cut. Returns why its end isn't proven yet, or None if it is.

    This doesn't wait for an unsettled step: the helper that thaws also stops a late freeze.
    """
    now = clock.now()
    try:
        if intent.owes_thaw:
            undo = target.undo(intent, now, early=True)
            if undo.freeze is not None and undo.freeze != intent.fault:
                store.change(partial(note_freeze, intent_id=intent.id, fault=undo.freeze))
            stored = store.newest().ledger.find(intent.id)
            intent = intent.with_fault(stored.fault) if stored and stored.fault else intent
            if intent.owes_thaw:
                return undo.detail
    except CallFailed as error:
        return str(error)
    with suppress(CallFailed):  # the leader removes helper pods that are left over
        target.undo(intent, now, early=True)
    return None


def _put_back(store: LedgerStore, clock: Clock, target: Target, intent: Intent) -> str | None:
    """Undo one intent. Returns why it isn't undone yet, or None if it is.

    An unsettled step on the node itself is fenced first: its taint must not arrive late, and a
    machine that is about to reboot must get no pods.
    """
    step = intent.unsettled
    now = clock.now()
    try:
        is_on_node = step is not None and step.victim.uid == intent.victim.uid
        if is_on_node and (why := settle_without_leader(store, clock, target, intent)):
            return why
        undo = target.undo(intent, now, early=True)
        if undo.done:
            store.change(lambda ledger: record_undo(ledger, intent.id, undo.detail, now))
            return None
    except CallFailed as error:
        return str(error)
    return undo.detail or "it isn't back yet"
