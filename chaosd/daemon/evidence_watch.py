"""Keep the gauges of workloads and weeks up to date, so that a scrape reads nothing."""

import math
from collections.abc import Mapping
from datetime import datetime

from chaosd.config.model import Configuration, OptIn
from chaosd.daemon.wiring import Connection
from chaosd.evidence.completeness import kills_being_measured
from chaosd.evidence.fleet.weekly_kills import count_weeks
from chaosd.history.answer import Place, read_known
from chaosd.k8s.meta import Object
from chaosd.k8s.workloads import Workload
from chaosd.kill.context import Context
from chaosd.ledger.ledger import Ledger
from chaosd.outputs.metrics.evidence_series import EvidenceSeries, list_evidence
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.reasons import Code
from chaosd.risks.evidence import read_evidence
from chaosd.risks.next_tests import Inquiry
from chaosd.risks.scan import Reader
from chaosd.victims.opt_in import NO_LABELS, OptInState, opt_in_reasons

MAX_AGE_SECONDS = 1800.0
"""Workloads come, go and change without any kill, so they are read at least this often."""
MIN_PAUSE_SECONDS = 10.0
RETRY_SECONDS = 300.0
_PAUSE_PER_SECOND_READ = 100
"""In a large cluster, reading takes at most a hundredth of the time."""
_POLL_SECONDS = 3.0
_TIMEOUT_SECONDS = 300.0


class EvidenceWatch:
    """Reads the evidence in the leader, when a kill has shown something new.

    It only begins after the first scrape, so it costs nothing where no Prometheus asks.
    """

    def __init__(self, context: Context, connection: Connection, metrics: Metrics) -> None:
        self._context = context
        self._connection = connection
        self._metrics = metrics
        self._inputs: Mapping[str, object] = {}  # of the last read
        # Boot times, because the clock can be set back.
        self._not_before = -math.inf
        self._expires = -math.inf

    def step(self) -> datetime:
        """Read the evidence if that is due, and return when to run again.

        Raises CallFailed. The gauges then keep their values, and their time shows how old they are.
        """
        context = self._context
        configuration = context.loaded.configuration
        current = context.current
        if not context.leading:
            self._metrics.record_evidence(None)
            self._expires = -math.inf
        elif configuration and current and self._metrics.was_scraped:
            self._read_if_due(configuration, current.ledger)
        return context.after(_POLL_SECONDS)

    def _read_if_due(self, configuration: Configuration, ledger: Ledger) -> None:
        clock = self._context.clock
        began = clock.boot()
        if began < self._not_before:
            return
        inputs = self._inputs_of(ledger)
        # A kill that the ledger has dropped is no news, because the history has it.
        has_news = any(self._inputs.get(key) != value for key, value in inputs.items())
        if not has_news and began < self._expires:
            return
        self._not_before = began + RETRY_SECONDS
        self._metrics.record_evidence(self._read(configuration, ledger))
        ended = clock.boot()
        pause = max((ended - began) * _PAUSE_PER_SECOND_READ, MIN_PAUSE_SECONDS)
        self._inputs = inputs
        self._not_before = ended + min(pause, MAX_AGE_SECONDS)
        self._expires = ended + MAX_AGE_SECONDS

    def _inputs_of(self, ledger: Ledger) -> Mapping[str, object]:
        """What the evidence depends on, of what this process knows without a request."""
        # A result that was pending can also arise from the end of the wait.
        measuring = kills_being_measured(ledger, self._context.clock.now())
        judged = (intent for intent in ledger.all_intents() if intent.verdict)
        return {
            "configuration": self._context.loaded.fingerprint,
            "forgiven": ledger.forgiven,
            "nightly scan": self._context.night.risks.at,
            **{it.id: (it.verdict, it.shown, it.id in measuring) for it in judged},
        }

    def _read(self, configuration: Configuration, ledger: Ledger) -> EvidenceSeries:
        connection = self._connection
        reader = Reader(connection.api, configuration.namespaces)
        reader.read_namespaces()
        opt_ins = _OptIns(configuration.opt_in, reader.cluster.namespaces)
        zone = configuration.windows.zone
        now = connection.clock.now()
        weeks = count_weeks(read_known(connection.history, ledger, now, zone).all(), now, zone)
        guards = connection.for_one_question(_TIMEOUT_SECONDS).guards
        evidence = read_evidence(
            connection.api,
            connection.namespace,
            connection.history,
            ledger,
            configuration,
            Place(),
            Inquiry(_TIMEOUT_SECONDS, guards, self._context.preflight.forbidden_namespaces),
            on_service=opt_ins.note,
        )
        self._metrics.expect_kills_in(opt_ins.opted_in_namespaces)
        return list_evidence(evidence, weeks, opt_ins.by_workload.get)


class _OptIns:
    """Which workloads have opted in, by their labels, their pod template's and their namespace's.

    A pause or closed windows don't count, since they pass.
    """

    def __init__(self, opt_in: OptIn, namespaces: Mapping[str, Object]) -> None:
        self._opt_in = opt_in
        self._namespaces = namespaces
        self.by_workload: dict[str, bool | None] = {}
        self.opted_in_namespaces: set[str] = set()

    def note(self, workload: Workload) -> None:
        namespace = self._namespaces.get(workload.namespace)
        reasons = opt_in_reasons(
            self._opt_in,
            OptInState(workload.labels),
            OptInState(workload.template.metadata.labels or NO_LABELS),
            OptInState(namespace.labels) if namespace else None,
        )
        codes = {reason.code for reason in reasons}
        is_unknown = Code.UNREADABLE in codes and Code.VETOED not in codes
        self.by_workload[str(workload.key)] = None if is_unknown else not codes
        if not codes:
            self.opted_in_namespaces.add(workload.namespace)
