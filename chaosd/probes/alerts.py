"""Ask for firing alerts, and tell "none is firing" from "none can be seen"."""

from collections.abc import Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from typing import Annotated
from urllib.parse import urlencode

import msgspec
from msgspec import Meta, Struct

from chaosd.calls import Answered, AnswerTooLarge, CallFailed, Forbidden, Unanswered
from chaosd.config.model import Alertmanager, Prometheus
from chaosd.http import MAX_BODY_BYTES, UNREADABLE, Client, Deadline, printable_line, url_origin
from chaosd.probes.judge import AlertQuestion, Reading, Series, State, evaluate_alerts
from chaosd.probes.matchers import (
    Labels,
    added_to_default,
    describe_labels,
    may_fit_a_rule,
    parse_matchers,
    rules_that_count,
    select_alerts,
    select_cluster,
)
from chaosd.probes.request import explain_refusal, get
from chaosd.text import local

_REFILL = timedelta(minutes=5)
"""How long a restarted Alertmanager may lack alerts. It stores none, and Prometheus repeats each at
the first evaluation after ``--rules.alert.resend-delay``: within two minutes by default."""
_LIST_RULES_EVERY = timedelta(minutes=3)
_RULES_TIMEOUT = 15.0  # seconds; the answer about alerts must still be fresh afterwards
_MAX_RULES_BYTES = 32 << 20  # about 25,000 rules
_NO_RULES = (
    "chaosd can't see alerts: Prometheus has no ALERTS series and lists no alerting rules. Set"
    " alertmanager.url, or write prometheus.alerts: none and use a probe (docs/probes.md)"
)
_RULES_UNREAD = (
    "chaosd can't see alerts until it has read the rules of Prometheus ({error}). Let it read"
    " /api/v1/rules, or set alertmanager.url"
)
_ONLY_OWN_RULES = (
    "chaosd can't see alerts: Prometheus has no working alerting rules but chaosd's own. Set"
    " alertmanager.url, or write prometheus.alerts: none and use a probe (docs/probes.md)"
)
_NO_RULE_FITS = (
    "no alert could stop a kill: {matchers} fits none of your working rules in Prometheus. They"
    " have {labels}. Set prometheus.alerts to the labels of the alerts that should stop kills"
)
_BROKEN_RULE = (
    "no alert could stop a kill: Prometheus can't evaluate the rule {name}, and no working rule is"
    " serious. Fix that rule"
)
_JUST_STARTED = "Alertmanager has just started, and may not have all alerts until {until}"
_NO_ALERTS = (
    "chaosd can't see alerts: Alertmanager has none {scope}, so it may have just started, or"
    " nothing sends to it. Add an alert that always fires, such as Watchdog (docs/probes.md)"
)


class _Rule(Struct):
    type: str = ""
    name: str = ""
    health: str = ""
    labels: dict[str, str] | None = None

    @property
    def all_labels(self) -> Labels:
        return {**(self.labels or {}), "alertname": self.name}


class _Group(Struct):
    rules: list[_Rule] | None = None


class _Groups(Struct):
    groups: list[_Group] | None = None


class _Rules(Struct):
    """https://prometheus.io/docs/prometheus/latest/querying/api/#rules"""

    data: _Groups
    warnings: list[str] | None = None


class _Alert(Struct, rename="camel"):
    """gettableAlert in api/v2/openapi.yaml of Alertmanager."""

    labels: dict[str, str]
    starts_at: Annotated[datetime, Meta(tz=True)]


class _Status(Struct):
    """alertmanagerStatus in the same file. Despite its name, ``uptime`` is when it started."""

    uptime: Annotated[datetime, Meta(tz=True)] | None = None


class _Listed(Struct, frozen=True):
    """What the rules of ``server`` showed, and when it was last asked for them."""

    server: Prometheus
    problem: str | None
    asked_at: datetime


class RuleCheck:
    """Finds out whether the rules of a Prometheus can fire an alert that counts. Thread-safe."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._last: _Listed | None = None

    def find_problem(self, server: Prometheus, now: datetime, *, has_alerts: bool) -> str | None:
        """Say why no such alert could fire; None if one can. It asks every few minutes.

        If the server ``has_alerts`` of any kind but no list of rules, they are evaluated elsewhere,
        and the matchers can't be tested.
        """
        last = self._last
        if last and last.server != server:
            last = None
        if last is None or abs(now - last.asked_at) >= _LIST_RULES_EVERY:
            try:
                problem = _judge_rules(server.alerts, _list_rules(self._client, server))
            except CallFailed as error:
                if last is None:
                    return _RULES_UNREAD.format(error=printable_line(str(error)))
                problem = last.problem  # an error says nothing about the rules
            self._last = last = _Listed(server, problem, now)
        return None if has_alerts and last.problem is _NO_RULES else last.problem


def _judge_rules(alerts: str, rules: Sequence[_Rule]) -> str | None:
    """Say why none of these rules can fire an alert that fits ``alerts``; None if one can."""
    if not rules:
        return _NO_RULES
    matchers = parse_matchers(alerts)
    working = rules_that_count(
        matchers, [rule.all_labels for rule in rules if rule.health != "err"]
    )
    if not working:
        return _ONLY_OWN_RULES
    if may_fit_a_rule(matchers, working):
        return None
    broken = rules_that_count(matchers, [rule.all_labels for rule in rules if rule.health == "err"])
    serious = next((rule for rule in broken if may_fit_a_rule(matchers, [*working, rule])), None)
    if serious:
        return _BROKEN_RULE.format(name=printable_line(serious["alertname"]))
    # The default can't be misspelled, also with standing alerts left out by name. If it fits no
    # rule, all of them are known to be mild.
    added = added_to_default(alerts)
    if added is not None and all((it.label, it.operator) == ("alertname", "!=") for it in added):
        return None
    return _NO_RULE_FITS.format(matchers=alerts, labels=describe_labels(matchers, working))


def _list_rules(client: Client, server: Prometheus) -> list[_Rule]:
    """List the alerting rules; none if the server has no such list. Raises CallFailed."""
    where = f"Prometheus at {url_origin(server.url)}"
    path = "/api/v1/rules?type=alert&exclude_alerts=true"
    try:
        deadline = Deadline(_RULES_TIMEOUT)
        answer = _get(client, server, where, path, deadline, _Rules, max_bytes=_MAX_RULES_BYTES)
    except Answered as error:
        if error.status in (404, 501):
            return []
        raise
    if answer.warnings:
        raise Unanswered(f"{where}: it lists only a part of its rules")
    groups = answer.data.groups or ()
    return [rule for group in groups for rule in group.rules or () if rule.type == "alerting"]


def ask_alertmanager(
    client: Client, server: Alertmanager, question: AlertQuestion, deadline: Deadline
) -> Reading:
    """Whether an alert that counts is firing, also a silenced one. Raises CallFailed."""
    where = f"Alertmanager at {url_origin(server.url)}"

    def alerts(*matchers: str) -> list[_Alert]:
        path = "/api/v2/alerts?" + urlencode({"filter": matchers}, doseq=True)
        return _get(client, server, where, path.rstrip("?"), deadline, list[_Alert])

    firing = alerts(*select_alerts(server.alerts, question.cluster_labels))
    if not firing:
        with suppress(AnswerTooLarge):  # then it has plenty
            if not alerts(*select_cluster(question.cluster_labels)):
                scope = f"with {question.cluster_labels}" if question.cluster_labels else "at all"
                return Reading(State.UNKNOWN, _NO_ALERTS.format(scope=scope))
        # Asked last, so that a restart between the requests shows too.
        started = _read_start(client, server, where, deadline)
        if started and question.now - started < _REFILL:
            until = local(started + _REFILL, question.zone)
            return Reading(State.UNKNOWN, _JUST_STARTED.format(until=until))
    series = [
        Series(
            {"alertname": "without a name"}
            | {label: printable_line(value) for label, value in alert.labels.items()},
            alert.starts_at.timestamp(),
        )
        for alert in firing
    ]
    return evaluate_alerts(series, (), question)


def _read_start(
    client: Client, server: Alertmanager, where: str, deadline: Deadline
) -> datetime | None:
    """When Alertmanager started; None if it doesn't tell this account. Raises CallFailed.

    A proxy, or a role in Grafana, may give access to alerts alone.
    """
    try:
        return _get(client, server, where, "/api/v2/status", deadline, _Status).uptime
    except Answered as error:
        if error.status in (401, 403, 404):
            return None
        raise


def _get[T](
    client: Client,
    server: Prometheus | Alertmanager,
    where: str,
    path: str,
    deadline: Deadline,
    kind: type[T],
    *,
    max_bytes: int = MAX_BODY_BYTES,
) -> T:
    body = bytearray()

    def collect(chunk: bytes) -> None:
        body.extend(chunk)
        if len(body) > max_bytes:
            raise AnswerTooLarge(f"{where}: the answer has more than {max_bytes} bytes")

    reply = get(client, server, server.url.rstrip("/") + path, deadline, collect).reply
    if reply.status in (401, 403):
        raise Forbidden(reply.status, "", f"{where}: {explain_refusal(server, reply)}")
    if reply.status != 200:
        raise Answered(reply.status, "", f"{where}: it answers {reply.status}")
    try:
        return msgspec.json.decode(body, type=kind)
    except UNREADABLE:
        raise Unanswered(f"{where}: its answer can't be read: check url") from None
