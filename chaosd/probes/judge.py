"""Evaluate probes: may a policy kill now, and did a kill do harm?

:mod:`chaosd.probes.ask` checks each probe every 10 seconds, so nothing here waits.
"""

import json
import math
import operator
from collections.abc import Container, Iterator, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from enum import StrEnum
from itertools import islice
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from chaosd.config.model import ALERTS, Configuration, Probe, ProbeTime, Prometheus
from chaosd.probes.matchers import added_to_default, select_alerts, select_cluster
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import local, several

FRESH = timedelta(seconds=30)
"""An older answer counts as unknown."""
_MAX_CLOCK_CORRECTION = timedelta(seconds=5)  # the API server's time is corrected now and then
_COMPARE = {
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
    "==": operator.eq,
    "!=": operator.ne,
}
_UNIX_TIMES = range(1_000_000_000, 10_000_000_000)  # in Unix seconds; ALERTS itself is 1
_STANDING = timedelta(days=1)
"""An alert that has fired for longer is probably no incident."""
_MAX_LEFT_OUT = 5
_NAMESPACE_ENDINGS = ("namespace", "namespace_name")
"""How the labels end that name one, such as ``exported_namespace`` and ``k8s_namespace_name``."""


class State(StrEnum):
    """A probe's state: as expected, not as expected, or unknown."""

    HOLDS = "holds"
    FAILS = "fails"
    UNRATED = "unrated"
    """Only alerts without a severity are firing. They may be serious, so they stop kills. They may
    be trivial, so no kill is blamed for them."""
    UNKNOWN = "unknown"


class Series(Struct, frozen=True):
    """One result of a query."""

    labels: Mapping[str, str]
    value: float


NO_ALERTS = Series({"absent": "ALERTS"}, 1)
"""What the query for alerts gives when there is none at all, not even a pending one."""


class Alert(Struct, frozen=True):
    """A serious alert that is firing. Without ``namespaces``, it is about the whole cluster."""

    name: str
    namespaces: tuple[str, ...]
    """All that its labels name. That of the exporter, such as a gateway, tends to come last."""
    began: datetime
    """By its server, or else when chaosd first saw it."""
    detail: str

    def concerns(self, namespace: str) -> bool:
        """Whether it is about this namespace, or about the whole cluster."""
        return not self.namespaces or namespace in self.namespaces


class Reading(NamedTuple):
    """What one check of a probe showed."""

    state: State
    detail: str
    alerts: tuple[Alert, ...] = ()


class Answer(Struct, frozen=True, omit_defaults=True):
    """A probe's newest result. It was checked ``at`` that time, and has had this state
    ``since``."""

    state: State
    detail: str
    at: datetime
    since: datetime
    alerts: tuple[Alert, ...] = ()
    """Oldest first. Only the probe for alerts has any."""


def probes(configuration: Configuration) -> tuple[Probe, ...]:
    """List the configured probes, after the one for alerts if a server is configured for them."""
    servers = (configuration.prometheus, configuration.alertmanager)
    if not any(server and server.alerts != "none" for server in servers):
        return configuration.probes
    query = _alerts_query(configuration.prometheus)
    when: tuple[ProbeTime, ...] = ("before", "during")
    return (Probe(name=ALERTS, query=query, expect="empty", when=when), *configuration.probes)


def _alerts_query(server: Prometheus | None) -> str:
    """Write what Prometheus is asked about alerts, and about this cluster's samples."""
    # Without fresh samples, none of this cluster's alerts can fire. And a Prometheus that has just
    # started hasn't evaluated all rules yet. So it must also have samples from 5 minutes ago.
    up = _select_up(server.cluster_labels if server else "")
    silent = f"absent({up}) or absent({up} offset 5m)"
    if server is None or server.alerts == "none":
        return silent
    matchers = ",".join(select_alerts(server.alerts, server.cluster_labels))
    firing = f'ALERTS{{alertstate="firing",{matchers}}}'
    any_alert = f"ALERTS{{{','.join(select_cluster(server.cluster_labels))}}}"
    # ALERTS_FOR_STATE says since when.
    return (
        f"ALERTS_FOR_STATE and ignoring(alertstate) {firing}"
        f" or ignoring(alertstate) {firing} or {silent}"
        f' or label_replace(absent({any_alert}), "absent", "ALERTS", "", "")'
    )


def _select_up(cluster_labels: str) -> str:
    return f"up{{{cluster_labels}}}" if cluster_labels else "up"


def evaluate_probe(
    probe: Probe, results: Sequence[Series], warnings: Sequence[str]
) -> tuple[State, str]:
    """Compare a query's result with what the probe expects."""
    if probe.expect == "empty":
        if results:
            return State.FAILS, f"the query gives {_describe_series(results)}, expected none"
        return _unknown_if_warned(warnings) or (State.HOLDS, "the query gives nothing, as expected")
    # A number that was computed from a part of the data is neither good nor bad.
    if unknown := _unknown_if_warned(warnings):
        return unknown
    if len(results) != 1:
        number = several(len(results), "value") if results else "no data"
        return State.UNKNOWN, f"the query gives {number}: it must give one value"
    value = results[0].value
    if math.isnan(value):
        return State.UNKNOWN, "the query gives NaN, such as 0/0 without any traffic"
    sign = probe.expect.rstrip("0123456789.e- ")
    holds = _COMPARE[sign](value, float(probe.expect.removeprefix(sign)))
    return State.HOLDS if holds else State.FAILS, f"{value:g}, expected {probe.expect}"


def _unknown_if_warned(warnings: Sequence[str]) -> tuple[State, str] | None:
    """Return UNKNOWN and a detail if a warning says that data may be missing."""
    warning = data_warning(warnings)
    return None if warning is None else (State.UNKNOWN, f"Prometheus warns: {warning}")


def data_warning(warnings: Sequence[str]) -> str | None:
    """Find the first warning that data may be missing or wrong.

    Thanos reports an unreachable store with arbitrary error text, so only warnings known to be
    harmless are skipped. These are the hints that Thanos, and Prometheus before it had ``infos``,
    send as warnings. Their prefix is all that identifies them. Source: util/annotations of
    Prometheus, pkg/extannotations of Thanos.
    """
    return next((text for text in warnings if not text.startswith("PromQL info")), None)


def _describe_series(results: Sequence[Series]) -> str:
    labels = ", ".join(f'{name}="{value}"' for name, value in sorted(results[0].labels.items()))
    return f"{several(len(results), 'result')}, such as {{{labels[:200]}}} {results[0].value:g}"


class AlertQuestion(Struct, frozen=True):
    """Which alerts were asked for, and when. ``key`` is where ``matchers`` are configured."""

    key: str
    matchers: str
    now: datetime
    zone: str
    cluster_labels: str = ""


def evaluate_alerts(
    results: Sequence[Series], warnings: Sequence[str], question: AlertQuestion
) -> Reading:
    """Whether one of these series is an alert. The value of each is the time when it began."""
    alerts = sorted((series for series in results if "alertname" in series.labels), key=_by_age)
    if not alerts:
        if results:
            return Reading(State.UNKNOWN, _explain_silence(question.cluster_labels))
        return Reading(*_unknown_if_warned(warnings) or (State.HOLDS, "no serious alert is firing"))
    # An alert that the user's own matchers select is serious, with or without a severity.
    is_chosen = added_to_default(question.matchers) is None
    serious = [alert for alert in alerts if is_chosen or alert.labels.get("severity")]
    detail = _read_alert((serious or alerts)[0], question).detail
    if others := len({alert.labels["alertname"] for alert in alerts}) - 1:
        detail += f" (and {several(others, 'more alert')})"
    detail += _advise_on_standing(alerts, question)
    firing = tuple(_read_alert(series, question) for series in serious)
    return Reading(State.FAILS if serious else State.UNRATED, detail, firing)


def _read_alert(series: Series, question: AlertQuestion) -> Alert:
    since, name = _by_age(series)
    began, detail = question.now, f"the alert {name} is firing"
    if not math.isinf(since):
        began = datetime.fromtimestamp(since, UTC)
        detail += f" since {local(began, question.zone)}"
    labels = sorted(series.labels.items())
    namespaces = (value for label, value in labels if value and label.endswith(_NAMESPACE_ENDINGS))
    return Alert(name, tuple(dict.fromkeys(namespaces)), began, detail)


def _explain_silence(cluster_labels: str) -> str:
    why = (
        f"Prometheus has no samples of {_select_up(cluster_labels)} from now, or none from 5"
        " minutes ago: it may have just started, or this cluster has stopped sending"
    )
    return f"{why}. If neither is so, correct prometheus.clusterLabels" if cluster_labels else why


def _by_age(alert: Series) -> tuple[float, str]:
    """Return when an alert began, or infinity if that is unknown, and its name."""
    is_time = _UNIX_TIMES.start <= alert.value < _UNIX_TIMES.stop
    return alert.value if is_time else math.inf, alert.labels["alertname"]


def _advise_on_standing(alerts: Sequence[Series], question: AlertQuestion) -> str:
    """Give the setting that leaves out the alerts which have fired for over a day, if any have."""
    long_ago = (question.now - _STANDING).timestamp()
    standing = dict.fromkeys(name for since, name in map(_by_age, alerts) if since < long_ago)
    if not standing:
        return ""
    left_out = (f"alertname!={json.dumps(name, ensure_ascii=False)}" for name in standing)
    matchers = ", ".join([question.matchers, *islice(left_out, _MAX_LEFT_OUT)])
    in_yaml = matchers.replace("'", "''")
    return f". To leave out what has fired for over a day, set {question.key}: '{in_yaml}'"


def next_answer(
    previous: Answer | None, state: State, detail: str, at: datetime, alerts: Sequence[Alert] = ()
) -> Answer:
    """Build the next answer. It keeps since when the state has held, and each alert has fired."""
    since = previous.since if previous and previous.state is state else at
    known = {(it.name, it.namespaces): it.began for it in previous.alerts} if previous else {}
    distinct: dict[tuple[str, tuple[str, ...]], Alert] = {}
    for alert in sorted(alerts, key=lambda alert: alert.began):
        key = (alert.name, alert.namespaces)
        distinct.setdefault(key, replace(alert, began=min(alert.began, known.get(key, at))))
    oldest_first = sorted(distinct.values(), key=lambda alert: alert.began)
    return Answer(state, detail, at, since, tuple(oldest_first))


def against_kill(
    configuration: Configuration, policy: str, answers: Mapping[str, Answer] | None, now: datetime
) -> Reasons:
    """List the probes that forbid a policy to kill now, because they fail or are unknown.

    ``answers`` is None in a process that checks no probes, such as a command.
    """
    if answers is None:
        return ()
    reasons = []
    for probe in probes_of_policy(configuration, policy):
        state, detail = _current_state(answers.get(probe.name), now)
        if state is not State.HOLDS:
            message = detail if probe.name == ALERTS else f"{probe.name}: {detail}"
            reasons.append(Reason(_reason_code(probe, state), message))
    return tuple(reasons)


def failures(
    configuration: Configuration,
    policy: str,
    answers: Mapping[str, Answer],
    now: datetime,
    when: ProbeTime = "during",
    states: Container[State] = (State.FAILS,),
) -> Iterator[tuple[Probe, str]]:
    """Yield the probes that a kill has apparently made fail, each with its detail.

    All of them held before the kill. A single failure doesn't count, since one request may hit a
    pod that is just stopping. Neither does a probe without an answer. ``states`` are those that
    count as a failure.
    """
    for probe in probes_of_policy(configuration, policy):
        answer = answers.get(probe.name)
        if when not in probe.when or answer is None or answer.since == answer.at:
            continue
        if _current_state(answer, now)[0] in states:
            yield probe, answer.detail


def is_none_failing(answers: Mapping[str, Answer]) -> bool:
    """Whether no probe fails."""
    return all(answer.state is not State.FAILS for answer in answers.values())


def probes_of_policy(configuration: Configuration, policy: str) -> Iterator[Probe]:
    """Yield the probes that apply to a policy. The one for alerts applies to all."""
    settings = configuration.policy(policy)
    names = settings.probes if settings else ()
    for probe in probes(configuration):
        if not names or probe.name == ALERTS or probe.name in names:
            yield probe


def _current_state(answer: Answer | None, now: datetime) -> tuple[State, str]:
    """Return an answer's state and detail; UNKNOWN if it is missing or stale."""
    if answer is None:
        return State.UNKNOWN, "not checked yet"
    if not -_MAX_CLOCK_CORRECTION <= now - answer.at <= FRESH:
        return State.UNKNOWN, f"no answer for {(now - answer.at).total_seconds():.0f} s"
    return answer.state, answer.detail


def _reason_code(probe: Probe, state: State) -> Code:
    if state is State.UNKNOWN:
        return Code.PROBE_NO_DATA
    return Code.ALERT_FIRING if probe.name == ALERTS else Code.PROBE_FAILING
