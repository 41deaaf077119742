"""Copy finished kills from the ledger to the history, and then prune the ledger.

The ledger forgets a kill after a day. Both jobs are here so that the copy always comes first.
While the copy fails, the ledger says so, and forgets no kill.
"""

from datetime import datetime, timedelta

from chaosd.calls import CallFailed
from chaosd.evidence.cascades import may_traffic_come
from chaosd.evidence.completeness import (
    is_counting_traffic,
    may_api_reads_come,
    may_outcome_change,
    may_witness_report,
)
from chaosd.history.records import HistoryUnreadable
from chaosd.kill.context import Context
from chaosd.kill.probe_blame import probe_phase
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.rules import note_history_error, prune
from chaosd.ledger.store import LedgerUnusable, LedgerVersion, full_reasons
from chaosd.review.healed_pods import forget_healed_pods
from chaosd.review.retention import are_all_surveyed, longest_retention, needs_of

_PRUNE_EVERY_SECONDS = 600.0
_MAX_HISTORY_DELAY = timedelta(hours=12)


class Archive:
    """The leader's housekeeping of the ledger. Its pauses use the boot clock."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._pruned_at = float("-inf")
        self._pruned_by_survey = False

    def copy_and_prune(self, current: LedgerVersion) -> None:
        """Do both every ten minutes. Call this as often as you like."""
        context = self._context
        now = self._context.clock.now()
        configuration = context.loaded.configuration
        boot = context.clock.boot()
        is_due = boot >= self._pruned_at + _PRUNE_EVERY_SECONDS
        if configuration is None or context.clock.doubt():
            return
        # A ledger that is full of last kills shouldn't wait ten minutes more than for a survey.
        is_surveyed = are_all_surveyed(configuration, context.plan.rates)
        if not (
            is_due or (full_reasons(current.size) and is_surveyed and not self._pruned_by_survey)
        ):
            return
        error = self._write_history(now)
        forget_healed_pods(context)
        keep = longest_retention(configuration)
        needs = needs_of(configuration, context.plan.rates)

        def forget(ledger: Ledger) -> Ledger:
            ledger = note_history_error(ledger, error, now)
            # If this raises, a cut whose broken pod isn't listed yet stays in the ledger.
            return prune(context.reviewer.note_broken_pods(ledger), now, keep, needs)

        if context.try_change("prune the ledger", forget):
            self._pruned_at = boot
            self._pruned_by_survey = is_surveyed

    def _write_history(self, now: datetime) -> str | None:
        """Copy closed intents to the history before the ledger forgets them.

        An intent is copied once no probe can fail because of it any more, its real traffic is
        counted, and its witnesses are read. Returns the error, or None.
        """
        context = self._context
        try:
            long_ago = now - _MAX_HISTORY_DELAY
            ledger = context.store.newest().ledger
            configuration = context.loaded.configuration
            has_traffic = bool(configuration and configuration.prometheus)
            outcomes = [
                outcome
                for outcome in ledger.outcomes.values()
                if probe_phase(outcome, now) is None or (outcome.closed_at or now) < long_ago
                if not (has_traffic and may_traffic_come(outcome, now))
                if not is_counting_traffic(outcome, now)
                if not (may_witness_report(outcome, now) or may_api_reads_come(outcome, now))
                if not (outcome.shown.awaits_sampler and may_outcome_change(outcome, now))
            ]
            context.history.copy(
                ledger,
                outcomes,
                now,
                lambda why: context.report.noted("history is lost", why=why, problems=[why]),
                configuration.windows.zone if configuration else "UTC",
            )
        except (CallFailed, LedgerUnusable, HistoryUnreadable) as error:
            context.report.failed("write the history", error)
            return str(error)
        return None
