"""Which matchers can fit an alert of which rules."""

import pytest

from chaosd.probes.matchers import describe_labels, may_fit_a_rule, parse_matchers, rules_that_count

RULES = [
    {"alertname": "Watchdog"},
    {"alertname": "CheckoutDown", "severity": "page", "team": "shop"},
    {"alertname": "DiskFilling", "severity": "ticket", "namespace": "storage"},
]


@pytest.mark.parametrize(
    ("matchers", "fits"),
    [
        ('severity="page"', True),
        ('severity="critical"', False),
        ('severity="Page"', False),
        ('severity=~"critical|page"', True),
        ('severity=~"pag"', False),
        ('severity!~"page|ticket"', True),  # the watchdog
        ('severity!~"page|ticket|"', False),
        ('severity="page", team!="shop"', False),
        ('severity="page", team="search"', False),
        ('team="search"', False),
        ('alertname="CheckoutDwon"', False),
        # These labels may come from a rule's series.
        ('cluster="prod"', True),
        ('severity="page", namespace="shop"', True),
        ('severity="critical", cluster="prod"', False),
        # Go's syntax, which Python reads differently or not at all.
        ('severity=~"[[:alpha:]]+"', True),
        (r'severity=~"\\pL+"', True),
        (r'severity="p\x61ge"', True),
        (r'severity=~"\\w+"', True),
        (r'severity=~"\\d+"', False),
    ],
)
def test_matchers(matchers: str, fits: bool) -> None:
    assert may_fit_a_rule(parse_matchers(matchers), RULES) is fits


@pytest.mark.parametrize(
    ("labels", "fits"),
    [({"severity": "{{ $labels.level }}"}, True), ({"priority": "P1"}, False), ({}, False)],
)
def test_the_default_needs_a_severity(labels: dict[str, str], fits: bool) -> None:
    rules = [{"alertname": "Down", **labels}]
    assert may_fit_a_rule(parse_matchers('severity="critical"'), rules) is fits


def test_a_rule_without_a_severity_does_not_fit_by_its_other_labels() -> None:
    rules = [*RULES, {"alertname": "ShopHeartbeat", "team": "shop"}]
    assert not may_fit_a_rule(parse_matchers('severity="critical", team="shop"'), rules)


def test_the_list_of_labels_is_short_and_begins_with_those_that_were_asked_for() -> None:
    """Tenants can write rules too."""
    rules = [{"alertname": "A", "team": f"\x1b{n}" * 999} for n in range(99)]
    text = describe_labels(parse_matchers('severity="critical"'), [*rules, *RULES])
    assert text.startswith('severity="page", severity="ticket", ')
    assert text.endswith(" and 98 more")
    assert text.isprintable()
    assert len(text) < 400


@pytest.mark.parametrize(
    "text", ['severity="warning"', 'alertname="ChaosdKillFailed"', 'alertname=~".+Failed"']
)
def test_an_alert_that_stops_no_kill_is_no_fit(text: str) -> None:
    matchers = parse_matchers(text)
    rules = [*RULES, {"alertname": "ChaosdKillFailed", "severity": "warning"}]
    assert may_fit_a_rule(matchers, rules)
    assert not may_fit_a_rule(matchers, rules_that_count(matchers, rules))
