"""All that an intent has shown, in the form that the history stores and assessments read."""

from msgspec.structs import replace

from chaosd.ledger.action_state import Cut, Thaw
from chaosd.ledger.cut_shown import CutOff
from chaosd.ledger.ledger import Intent
from chaosd.ledger.partial_drain import PartialDrain
from chaosd.ledger.shown import Shown
from chaosd.ledger.witness_rules import awaited_workloads
from chaosd.ledger.witnessed import Witnessed


def shown_so_far(intent: Intent) -> Shown:
    """Add what its cut did, and an empty result for each witness that has yet to report."""
    shown = intent.shown
    if intent.cut:
        shown = replace(shown, cut=cut_off(intent, intent.cut))
    if intent.is_partial_drain and shown.partial_drain is None:  # a rollback stripped it
        shown = replace(shown, partial_drain=PartialDrain())
    if intent.is_without_drain:
        shown = replace(shown, without_drain=True)
    if intent.witnesses and (awaited := awaited_workloads(intent)):
        empty = dict.fromkeys(sorted(awaited), Witnessed())
        shown = replace(shown, witnesses=empty | shown.witnesses)
    return shown


def cut_off(intent: Intent, cut: Cut) -> CutOff:
    """What the intent's cut has done so far."""
    well_by = None
    if cut.thawed_at:
        well_by = round((cut.thawed_at - intent.reserved_at).total_seconds() + cut.tolerance, 1)
    return CutOff(cut.aim.dependency, cut.packets, cut.thaw is Thaw.HELD, well_by)
