"""Ask for firing alerts, and tell "none is firing" from "none can be seen"."""

from contextlib import suppress
from datetime import datetime, timedelta
from typing import Annotated
from urllib.parse import urlencode

import msgspec
from msgspec import Meta, Struct

from chaosd.calls import Answered, AnswerTooLarge, CallFailed, Forbidden, Unanswered
from chaosd.config.model import Alertmanager, Prometheus
from chaosd.http import UNREADABLE, Client, Deadline, printable_line, url_origin
from chaosd.probes.judge import NOT_OF_A_TENANT, Series, State, evaluate_alerts
from chaosd.probes.matchers import (
    Labels,
    describe_labels,
    may_fit_a_rule,
    parse_matchers,
    rules_that_count,
)
from chaosd.probes.request import explain_refusal, get
from chaosd.text import local

_REFILL = timedelta(minutes=5)
"""How long a restarted Alertmanager may lack alerts. It stores none, and Prometheus repeats each at
the first evaluation after ``--rules.alert.resend-delay``: within two minutes by default."""
_NO_RULES = (
    "chaosd can't see alerts: Prometheus has no ALERTS series and {why}. Set alertmanager.url,"
    " or write prometheus.alerts: none and use a probe (docs/probes.md)"
)
_ONLY_OWN_RULES = (
    "chaosd can't see your alerts: Prometheus has no working alerting rules but chaosd's own. Set"
    " alertmanager.url, or write prometheus.alerts: none and use a probe (docs/probes.md)"
)
_NO_RULE_FITS = (
    "no alert could stop a kill: {matchers} fits none of your working rules in Prometheus. They"
    " have {labels}. Set prometheus.alerts to the labels of the alerts that should stop kills"
)
_JUST_STARTED = "Alertmanager has just started, and may not have all alerts until {until}"
_NO_ALERTS = (
    "chaosd can't see alerts: Alertmanager has none at all, so it may have just started, or nothing"
    " sends to it. Add an alert that always fires, such as Watchdog (docs/probes.md)"
)


class _Rule(Struct):
    type: str = ""
    name: str = ""
    health: str = ""
    labels: dict[str, str] | None = None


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
    starts_at: datetime


class _Status(Struct):
    """alertmanagerStatus in the same file. Despite its name, ``uptime`` is when it started."""

    uptime: Annotated[datetime, Meta(tz=True)] | None = None


def why_no_rule_fits(
    client: Client, server: Prometheus, deadline: Deadline, *, has_alerts: bool
) -> str | None:
    """Why no alert that counts could fire in a Prometheus; None if one can.

    If it ``has_alerts`` of any kind but doesn't list its rules, they are evaluated elsewhere, and
    the matchers can't be tested.
    """
    rules = _list_rules(client, server, deadline)
    if isinstance(rules, str):
        return None if has_alerts else _NO_RULES.format(why=rules)
    matchers = parse_matchers(server.alerts)
    rules = rules_that_count(matchers, rules)
    if not rules:
        return _ONLY_OWN_RULES
    if may_fit_a_rule(matchers, rules):
        return None
    return _NO_RULE_FITS.format(matchers=server.alerts, labels=describe_labels(matchers, rules))


def _list_rules(client: Client, server: Prometheus, deadline: Deadline) -> list[Labels] | str:
    """The alerting rules that work, or why there are none to go by."""
    where = f"Prometheus at {url_origin(server.url)}"
    path = "/api/v1/rules?type=alert&exclude_alerts=true"
    try:
        answer = _get(client, server, where, path, deadline, _Rules)
    except CallFailed as error:
        return f"doesn't list its rules ({printable_line(str(error))})"
    if answer.warnings:
        return "lists only a part of its rules"
    working: list[Labels] = [
        {**(rule.labels or {}), "alertname": rule.name}
        for group in answer.data.groups or ()
        for rule in group.rules or ()
        if rule.type == "alerting" and rule.health != "err"
    ]
    return working or "no alerting rule that works"


def ask_alertmanager(
    client: Client, server: Alertmanager, now: datetime, zone: str, deadline: Deadline
) -> tuple[State, str]:
    """Whether an alert that counts is firing, also a silenced one. Raises CallFailed."""
    where = f"Alertmanager at {url_origin(server.url)}"

    def alerts(*matchers: str) -> list[_Alert]:
        path = "/api/v2/alerts?" + urlencode({"filter": matchers}, doseq=True)
        return _get(client, server, where, path.rstrip("?"), deadline, list[_Alert])

    firing = alerts(NOT_OF_A_TENANT, *map(str, parse_matchers(server.alerts)))
    if not firing:
        with suppress(AnswerTooLarge):  # then it has plenty
            if not alerts():
                return State.UNKNOWN, _NO_ALERTS
        # Asked last, so that a restart between the requests shows too.
        started = _read_start(client, server, where, deadline)
        if started and now - started < _REFILL:
            return State.UNKNOWN, _JUST_STARTED.format(until=local(started + _REFILL, zone))
    series = [
        Series(
            {"alertname": printable_line(alert.labels.get("alertname", "without a name"))},
            alert.starts_at.timestamp(),
        )
        for alert in firing
    ]
    return evaluate_alerts(series, (), zone)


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
) -> T:
    reply = get(client, server, server.url.rstrip("/") + path, deadline).reply
    if reply.status in (401, 403):
        raise Forbidden(reply.status, "", f"{where}: {explain_refusal(server, reply)}")
    if reply.status != 200:
        raise Answered(reply.status, "", f"{where}: it answers {reply.status}")
    try:
        return msgspec.json.decode(reply.body, type=kind)
    except UNREADABLE:
        raise Unanswered(f"{where}: its answer can't be read: check url") from None
