"""Which alerts count, as label matchers, and whether Prometheus' rules can fire one. Pure."""

import json
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple, override

from chaosd.config.model import DEFAULT_ALERTS
from chaosd.text import clipped

type Labels = Mapping[str, str]
"""The labels that an alerting rule sets, and its name as ``alertname``."""

TENANTS_ALERTS = (
    *("ChaosdNotRecovered", "ChaosdDataLost", "ChaosdKillFailed"),
    *("ChaosdSilent", "ChaosdNoCandidates", "ChaosdBudgetAlwaysRefuses"),
)
"""Any tenant can cause these alerts, so they stop no kills. chaosd counts unrecovered workloads
itself (`limits.unrecovered`), and spares those that lost data or failed (`spareFailed`). The
last three end only with a kill, so they would stop kills for ever."""
_NOT_OF_A_TENANT = f'alertname!~"{"|".join(TENANTS_ALERTS)}"'
_REGEX_SIGN = re.compile(r"\\\\|[][.+*?(){}|^$]")  # in a quoted value, a backslash is doubled
_MATCHER = re.compile(r'(\w++)([=!~]++)("(?:[^"\\]|\\.)*+")')
_NAME = "alertname"
_SEVERITY = "severity"
_OWN_PREFIX = "Chaosd"
_MAX_LISTED = 5
_MAX_LABEL_LENGTH = 60


class Matcher(NamedTuple):
    """One label matcher of PromQL. ``quoted`` is its value as written, with the quotes."""

    label: str
    operator: str
    quoted: str

    @override
    def __str__(self) -> str:
        return "".join(self)

    def may_fit(self, value: str) -> bool:
        """Whether it fits a rule's value. True if only Prometheus can tell, as for a template."""
        is_regex = self.operator.endswith("~")
        if "{{" in value or (is_regex and "[:" in self.quoted):  # Python lacks [[:alpha:]]
            return True
        try:
            wanted = json.loads(self.quoted)
            is_equal = bool(re.fullmatch(wanted, value, re.DOTALL)) if is_regex else wanted == value
        except ValueError, re.error:  # an escape that only Go has
            return True
        return is_equal != self.operator.startswith("!")


def parse_matchers(text: str) -> list[Matcher]:
    """Split a valid value of ``alerts``."""
    return [Matcher(*parts) for parts in _MATCHER.findall(text)]


def select_alerts(alerts: str, cluster_labels: str) -> list[str]:
    """List the matchers of the alerts that stop kills, for Prometheus or Alertmanager."""
    return [_NOT_OF_A_TENANT, *map(str, parse_matchers(alerts)), *select_cluster(cluster_labels)]


def select_cluster(cluster_labels: str) -> list[str]:
    """List matchers that leave out only the alerts in which one of these labels has another value.

    A rule that adds up all clusters drops their label, and its alert may be about this one.
    """
    selected = []
    for label, operator, quoted in parse_matchers(cluster_labels):
        if operator == "=":
            literal = _REGEX_SIGN.sub(r"\\\\\g<0>", quoted[1:-1])
            selected.append(f'{label}=~"|{literal}"')
        elif operator == "=~":
            selected.append(f'{label}=~"|{quoted[1:-1]}"')
        elif not Matcher(label, "=" if operator == "!=" else "=~", quoted).may_fit(""):
            selected.append(f"{label}{operator}{quoted}")
    return selected


def added_to_default(alerts: str) -> list[Matcher] | None:
    """Return the matchers after the default ones; None if ``alerts`` doesn't begin with those.

    The mild severities may differ, since people paste the default of their release.
    """
    mild, heartbeats = parse_matchers(DEFAULT_ALERTS)
    matchers = parse_matchers(alerts)
    is_default = matchers[1:2] == [heartbeats] and matchers[0][:2] == mild[:2]
    return matchers[2:] if is_default else None


def rules_that_count(matchers: Sequence[Matcher], rules: Sequence[Labels]) -> list[Labels]:
    """Leave out chaosd's own rules, unless a matcher asks for alerts by name.

    Some of them are critical, and would hide that a matcher fits none of the user's. Those that
    never stop a kill don't count even by name.
    """
    if any(matcher.label == _NAME and matcher.operator[0] == "=" for matcher in matchers):
        return [rule for rule in rules if rule[_NAME] not in TENANTS_ALERTS]
    return [rule for rule in rules if not rule[_NAME].startswith(_OWN_PREFIX)]


def may_fit_a_rule(matchers: Sequence[Matcher], rules: Sequence[Labels]) -> bool:
    """Whether an alert of one of these rules may fit all the matchers.

    An alert also has the labels of its series, which are unknown here. So only labels that some
    rule sets are tested, and ``severity``: if no rule has it, no alert will.
    """
    labels = {_SEVERITY}.union(*rules)
    tested = [matcher for matcher in matchers if matcher.label in labels]
    return any(_may_fit(tested, rule) for rule in rules)


def _may_fit(matchers: Sequence[Matcher], rule: Labels) -> bool:
    # One rule without these labels, such as a watchdog, must not make every matcher fit.
    decisive = [matcher for matcher in matchers if matcher.label in rule] or matchers
    severities = [matcher for matcher in matchers if matcher.label == _SEVERITY]
    return all(each.may_fit(rule.get(each.label, "")) for each in (*decisive, *severities))


def describe_labels(matchers: Sequence[Matcher], rules: Sequence[Labels]) -> str:
    """List the commonest labels of the rules, and first those that the matchers name."""
    named = {matcher.label for matcher in matchers}
    counts = Counter(
        pair for rule in rules for pair in rule.items() if pair[0] != _NAME or _NAME in named
    )
    pairs = sorted(counts, key=lambda pair: (pair[0] not in named, -counts[pair], pair))
    listed = [
        clipped(f'{label}="{value}"', _MAX_LABEL_LENGTH) for label, value in pairs[:_MAX_LISTED]
    ]
    more = f" and {len(pairs) - len(listed):,} more" if len(pairs) > len(listed) else ""
    return ", ".join(listed) + more if listed else "no labels"
