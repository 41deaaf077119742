"""Check probes by querying Prometheus and HTTP servers, each within one deadline."""

import math
import socket
import ssl
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from functools import partial
from threading import Lock
from typing import Protocol
from urllib.parse import urlencode

import msgspec
from msgspec import Struct

from chaosd.calls import Answered, CallFailed, Forbidden, ServerFault, Unanswered
from chaosd.config.model import ALERTS, Alertmanager, Configuration, Probe, Prometheus
from chaosd.http import UNREADABLE, Client, Deadline, Reply, printable_line, url_origin
from chaosd.interfaces import Clock, Loaded
from chaosd.probes.alerts import RuleCheck, ask_alertmanager
from chaosd.probes.judge import (
    NO_ALERTS,
    AlertQuestion,
    Reading,
    Series,
    State,
    evaluate_alerts,
    evaluate_probe,
    next_answer,
    probes,
)
from chaosd.probes.request import explain_refusal, get
from chaosd.probes.state import ProbeState

EVERY = 10.0
"""Seconds between two checks of each probe."""
_TIMEOUT = 5.0
_GIVE_UP_AFTER = 60.0  # a name server may take longer than any timeout
_MAX_IDLE = 5.0  # a reload may add a probe at any time
_WORST_FIRST = (State.FAILS, State.UNRATED, State.UNKNOWN, State.HOLDS)
type _Question = tuple[tuple[Prometheus | None, Alertmanager | None], Probe]


class Result(Struct, frozen=True):
    """The series and warnings that a query returned."""

    series: tuple[Series, ...]
    warnings: tuple[str, ...] = ()
    at: float = 0.0
    """The Unix time that the server gave the series; 0 without any."""


class Curve(Struct, frozen=True):
    """One series over time. Each of its ``points`` has a Unix time and a value."""

    labels: Mapping[str, str]
    points: tuple[tuple[float, float], ...]


class Curves(Struct, frozen=True):
    """The series and warnings that a query for a range of time returned."""

    curves: tuple[Curve, ...]
    warnings: tuple[str, ...] = ()


class _Sample(Struct):
    value: tuple[float, str]
    metric: dict[str, str] = {}


class _Vector(Struct, tag_field="resultType", tag="vector"):
    result: list[_Sample]


class _Scalar(Struct, tag_field="resultType", tag="scalar"):
    result: tuple[float, str]


class _Samples(Struct):
    values: list[tuple[float, str]] = []
    metric: dict[str, str] = {}


class _Matrix(Struct, tag_field="resultType", tag="matrix"):
    result: list[_Samples]


class _QueryResponse(Struct, rename="camel"):
    """https://prometheus.io/docs/prometheus/latest/querying/api/#instant-queries"""

    status: str
    data: _Vector | _Scalar | _Matrix | None = None
    error_type: str = ""
    error: str = ""
    warnings: list[str] | None = None
    is_partial: bool = False  # how VictoriaMetrics says it


class _Answer(Struct, frozen=True):
    """A successful response. A server may echo ``secrets``, so all its texts are redacted."""

    data: _Vector | _Scalar | _Matrix
    warnings: tuple[str, ...]
    secrets: tuple[str, ...]

    def redact(self, labels: Mapping[str, str]) -> dict[str, str]:
        return {name: printable_line(text, *self.secrets) for name, text in labels.items()}


def query(
    client: Client, server: Prometheus, promql: str, deadline: Deadline, at: float | None = None
) -> Result:
    """Run an instant query, ``at`` a Unix time or now. Raises CallFailed.

    Secrets are read from their files each time, and appear in no error.
    """
    answer = _ask(client, server, promql, deadline, at)
    data = answer.data
    if isinstance(data, _Matrix):
        raise Unanswered(f"{_name(server)}: it answers 200, not with a vector or scalar")
    samples = data.result if isinstance(data, _Vector) else [_Sample(data.result)]
    series = (Series(answer.redact(each.metric), _parse_number(each.value[1])) for each in samples)
    return Result(tuple(series), answer.warnings, samples[0].value[0] if samples else 0.0)


def query_over_time(
    client: Client, server: Prometheus, promql: str, deadline: Deadline, at: float
) -> Curves:
    """Like :func:`query`, for an expression that ends in a range, such as ``up[5m]``."""
    answer = _ask(client, server, promql, deadline, at)
    if not isinstance(answer.data, _Matrix):
        raise Unanswered(f"{_name(server)}: it answers 200, not with a range of samples")
    curves = (
        Curve(
            answer.redact(each.metric),
            tuple((time, _parse_number(value)) for time, value in each.values),
        )
        for each in answer.data.result
    )
    return Curves(tuple(curves), answer.warnings)


def _name(server: Prometheus) -> str:
    return f"Prometheus at {url_origin(server.url)}"


def _ask(
    client: Client, server: Prometheus, promql: str, deadline: Deadline, at: float | None
) -> _Answer:
    where = _name(server)
    # Seconds: Prometheus refuses 5.000s.
    parameters = {"query": promql, "timeout": f"{max(deadline.left, 0.001):.3f}"}
    if at is not None:
        parameters["time"] = f"{at:.3f}"
    url = f"{server.url.rstrip('/')}/api/v1/query?{urlencode(parameters)}"
    answer = get(client, server, url, deadline)
    reply = answer.reply
    if reply.status in (401, 403):
        problem = explain_refusal(server, reply)
        raise Forbidden(reply.status, "", f"{where}: it answers {reply.status}: {problem}")
    return _parse_answer(reply, where, answer.secrets)


def _parse_answer(reply: Reply, where: str, secrets: tuple[str, ...]) -> _Answer:
    try:
        response = msgspec.json.decode(reply.body, type=_QueryResponse)
    except UNREADABLE:
        problem = f"it answers {reply.status}, not with a vector or scalar"
        raise Unanswered(f"{where}: {problem}") from None
    data = response.data
    if reply.status != 200 or response.status != "success" or data is None:
        error_class = ServerFault if reply.status >= 500 else Answered
        error = printable_line(response.error, *secrets)
        raise error_class(
            reply.status, printable_line(response.error_type, *secrets), f"{where}: {error}"
        )
    warnings = list(response.warnings or ())
    if response.is_partial:
        warnings.append("partial response")
    return _Answer(data, tuple(printable_line(text, *secrets) for text in warnings), secrets)


def _parse_number(text: str) -> float:
    try:
        return float(text)
    except ValueError:
        return math.nan


def _unknown(error: CallFailed) -> Reading:
    return Reading(State.UNKNOWN, printable_line(str(error)) or type(error).__name__)


class ProbeChecker:
    """Checks probes. Thread-safe."""

    def __init__(
        self, client: Client | None = None, now: Callable[[], datetime] = lambda: datetime.now(UTC)
    ) -> None:
        self._client = client or Client()
        self._now = now
        self._rules = RuleCheck(self._client)

    def ask(self, configuration: Configuration, probe: Probe) -> Reading:
        """Check a probe now. A failed call doesn't raise."""
        deadline = Deadline(_TIMEOUT)
        try:
            if probe.url:
                return self._check_url(probe, deadline)
            if probe.name == ALERTS:
                return self._ask_for_alerts(configuration, probe, deadline)
            if configuration.prometheus is None:
                return Reading(State.UNKNOWN, "the configuration doesn't say where Prometheus is")
            result = query(self._client, configuration.prometheus, probe.query, deadline)
        except CallFailed as error:
            return _unknown(error)
        return Reading(*evaluate_probe(probe, result.series, result.warnings))

    def close(self) -> None:
        """Close idle connections."""
        self._client.close()

    def _ask_for_alerts(
        self, configuration: Configuration, probe: Probe, deadline: Deadline
    ) -> Reading:
        """An alert in either Alertmanager or Prometheus counts. One of them must see alerts."""
        prometheus = configuration.prometheus
        alertmanager = configuration.alertmanager
        zone = configuration.windows.zone
        now, cluster_labels = self._now(), prometheus.cluster_labels if prometheus else ""
        asks = []
        if alertmanager and alertmanager.alerts != "none":
            question = AlertQuestion(
                "alertmanager.alerts", alertmanager.alerts, now, zone, cluster_labels
            )
            asks.append(partial(ask_alertmanager, self._client, alertmanager, question))
        # A shared Alertmanager stays busy if this cluster falls silent. Only the store shows that.
        if prometheus and (prometheus.alerts != "none" or cluster_labels):
            question = AlertQuestion(
                "prometheus.alerts", prometheus.alerts, now, zone, cluster_labels
            )
            ask_prometheus = self._ask_prometheus_for_alerts
            asks.append(partial(ask_prometheus, prometheus, probe, question, alone=not asks))
        verdicts = []
        for ask in asks:
            try:
                verdicts.append(ask(deadline))
            except CallFailed as error:
                verdicts.append(_unknown(error))
        worst = min(verdicts, key=lambda verdict: _WORST_FIRST.index(verdict.state))
        return worst._replace(alerts=tuple(alert for each in verdicts for alert in each.alerts))

    def _ask_prometheus_for_alerts(
        self,
        server: Prometheus,
        probe: Probe,
        question: AlertQuestion,
        deadline: Deadline,
        *,
        alone: bool,
    ) -> Reading:
        result = query(self._client, server, probe.query, deadline)
        series = [series for series in result.series if series != NO_ALERTS]
        now = question.now
        reading = evaluate_alerts(series, result.warnings, question)
        doubtful = alone and reading.state is State.HOLDS
        has_alerts = NO_ALERTS not in result.series
        if doubtful and (why := self._rules.find_problem(server, now, has_alerts=has_alerts)):
            return Reading(State.UNKNOWN, why)
        return reading

    def _check_url(self, probe: Probe, deadline: Deadline) -> Reading:
        """GET a probe's URL.

        A server that is down or hangs fails the probe. After a DNS or TLS error, the state is
        unknown: the server may be healthy.
        """
        try:
            reply = get(self._client, probe, probe.url, deadline).reply
        except CallFailed as error:
            cause = error.__cause__
            if cause is None or isinstance(cause, ssl.SSLError | socket.gaierror):
                raise
            return Reading(State.FAILS, printable_line(str(error)))
        detail = f"{url_origin(probe.url)} answers {reply.status}"
        if 300 <= reply.status < 400:
            return Reading(State.UNKNOWN, f"{detail}, a redirect, which isn't followed")
        if reply.status in (401, 403):
            return Reading(State.UNKNOWN, f"{detail}: {explain_refusal(probe, reply)}")
        return Reading(State.HOLDS if 200 <= reply.status < 300 else State.FAILS, detail)


class ProbeHost(Protocol):
    """What ProbeWatch needs from the process that runs it."""

    @property
    def probes(self) -> ProbeState:
        """Where the answers go."""
        ...

    @property
    def clock(self) -> Clock:
        """Its clocks."""
        ...

    @property
    def loaded(self) -> Loaded:
        """The configuration as it is now."""
        ...

    def after(self, seconds: float) -> datetime:
        """The instant some seconds from now."""
        ...


class ProbeWatch:
    """Checks each probe every 10 seconds.

    Each check runs on a thread that ``start`` creates, so one that hangs delays nothing else.
    Decisions in the meantime use the latest answers.
    """

    def __init__(
        self, host: ProbeHost, asker: ProbeChecker, start: Callable[[Callable[[], None]], object]
    ) -> None:
        self._host = host
        self._asker = asker
        self._start = start
        self._lock = Lock()
        self._due: dict[_Question, float] = {}  # when to ask again, on the boot clock

    def step(self) -> datetime:
        """Start the checks that are due, and return when to call this again."""
        host = self._host
        configuration = host.loaded.configuration
        if configuration is None:
            return host.after(_MAX_IDLE)
        servers = (configuration.prometheus, configuration.alertmanager)
        questions = [(servers, probe) for probe in probes(configuration)]
        boot = host.clock.boot()
        with self._lock:
            # Forget the answers of probes that were changed or removed.
            gone = {probe.name for _, probe in self._due.keys() - set(questions)}
            host.probes.answers = {
                name: answer
                for name, answer in (host.probes.answers or {}).items()
                if name not in gone
            }
            self._due = {question: self._due.get(question, boot) for question in questions}
            due = [question for question, at in self._due.items() if at <= boot]
            self._due |= dict.fromkeys(due, boot + _GIVE_UP_AFTER)
        for question in due:
            self._start(partial(self._ask, configuration, question))
        return host.after(min([_MAX_IDLE, *(at - boot for at in self._due.values())]))

    def _ask(self, configuration: Configuration, question: _Question) -> None:
        host = self._host
        probe = question[1]
        at = host.clock.now()
        boot = host.clock.boot()
        state, detail, alerts = self._asker.ask(configuration, probe)
        with self._lock:
            if question in self._due:
                answers = host.probes.answers or {}
                answer = next_answer(answers.get(probe.name), state, detail, at, alerts)
                host.probes.answers = {**answers, probe.name: answer}
                self._due[question] = boot + EVERY
