"""Records each service's status once a night, beside the findings of the scan for risks."""

from datetime import datetime

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.documents import RISKS_NAME, HistoryDocument
from chaosd.config.model import Configuration
from chaosd.history.answer import Place
from chaosd.history.store import write_document
from chaosd.kill.context import Context
from chaosd.ledger.ledger import Ledger
from chaosd.on_demand import LOADING
from chaosd.risks.night import MAX_LATENESS, Night, last_scan_due
lazy from chaosd.risks.evidence import read_evidence
lazy from chaosd.risks.next_tests import Inquiry

_STEP_SECONDS = 60.0
_TIMEOUT_SECONDS = 120.0


class StatusRecorder:
    """Records each service's status nightly.

    It needs none of the scan's permissions. ``namespace`` is chaosd's own.
    """

    def __init__(self, context: Context, api: Api, namespace: str) -> None:
        self._context = context
        self._api = api
        self._namespace = namespace
        self._tried: datetime | None = None

    def step(self) -> datetime:
        """Record if it is time, and return when to run again.

        Raises CallFailed. There is no retry: the next night makes up for its kills.
        """
        context = self._context
        configuration = context.loaded.configuration
        current = context.current
        if configuration and current and context.leading:
            is_live = any(not policy.dry_run for policy in configuration.policies)
            now = context.clock.now()
            due = last_scan_due(context.seed(configuration), configuration.windows.zone, now)
            if is_live and due != self._tried and now - due < MAX_LATENESS:
                self._tried = due
                self.record(configuration, current.ledger)
        return context.after(_STEP_SECONDS)

    def record(self, configuration: Configuration, ledger: Ledger) -> None:
        """Record now, unless workloads or kills are missing. Raises CallFailed."""
        with LOADING:
            read = read_evidence  # this first use imports the whole report
            inquiry = Inquiry(_TIMEOUT_SECONDS, has_next_tests=False)
        store = HistoryDocument(self._api, self._namespace, RISKS_NAME)
        document = store.read()  # first, so that a leader that stalls can't replace a newer one
        history = self._context.history
        evidence = read(
            self._api, self._namespace, history, ledger, configuration, Place(), inquiry
        )
        night = Night.read(document.text) if document else Night()
        statuses = night.statuses.updated(evidence.workloads, evidence.now, evidence.timezone)
        if statuses != night.statuses and not evidence.unread:
            write_document(store, document, replace(night, statuses=statuses).encode())
