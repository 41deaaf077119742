"""The record with which the intent of a freeze or a cut is reserved. Pure."""

from collections.abc import Sequence

from msgspec.structs import replace

from chaosd.config.model import Policy
from chaosd.ledger.action_state import Cut, CutAim, Freeze
from chaosd.ledger.ledger import Intent
from chaosd.victims.draw import rank
from chaosd.victims.timing import not_after

_RECONNECT_SECONDS = 20.0
"""A pod gets this long to come back from a cut, plus the hold: TCP's backoff can take as long."""


def with_lasting_fault(intent: Intent, policy: Policy, aims: Sequence[CutAim], seed: str) -> Intent:
    """Make the intent owe the end of its fault from now on. One of the ``aims`` is drawn."""
    due_at = not_after(intent, intent.steps[0]) + policy.hold
    held = replace(intent, hold=policy.hold.total_seconds())
    if not aims:
        return held.with_fault(Freeze(policy.tolerance.total_seconds(), due_at))
    aim = min(aims, key=lambda aim: rank(seed, intent.action_id, aim.dependency))
    return held.with_fault(Cut(held.hold + _RECONNECT_SECONDS, due_at, aim=aim))
