"""Fit an explanation into a screen or two."""

from collections import Counter
from collections.abc import Iterator, Sequence
from datetime import datetime

from chaosd.cli.fitting import Fields, choose_fitting
from chaosd.daemon.explain import Explanation, PolicyExplained
from chaosd.kill.survey import ELIGIBLE
from chaosd.text import MAX_LINES

_ENTRIES = (MAX_LINES, 10, 5, 3, 1)
"""How many workloads or pods each list may have, tried in this order."""
_FEW_POLICIES = (10, 5, 2, 1)
_TABLE_ROWS = (20, 5)


def choose_fields(explanation: Explanation, now: datetime, zone: str, *, is_whole: bool) -> Fields:
    """The fields for ``explain.txt`` that show everything, or else as much as fits."""
    whole = {"explanation": explanation, "etcd": explanation.etcd}
    if is_whole:
        return whole
    variants = ({**whole, **limits} for limits in _list_limits(explanation))
    return choose_fitting("explain.txt", now, zone, variants)


def _list_limits(explanation: Explanation) -> Iterator[Fields]:
    """Yield fields for the template that leave out more and more."""
    policies = explanation.policies
    if len(policies) < MAX_LINES // 2:
        yield {"most": MAX_LINES}
    if explanation.target:
        selecting = [policy for policy in policies if not _is_unselected(policy)]
        others = [policy.policy for policy in policies if _is_unselected(policy)]
        if not selecting:  # then its reader wants to see why
            selecting, others = list(policies), []
        selecting.sort(key=lambda policy: ELIGIBLE not in policy.counts)
        limits = [(most, _FEW_POLICIES[0]) for most in _ENTRIES[:-1]]
        for most, count in (*limits, *((_ENTRIES[-2], count) for count in _FEW_POLICIES[1:])):
            yield {"most": most, "policies": selecting[:count], "not_selecting": others}
        return
    if len(policies) <= _FEW_POLICIES[0]:
        yield from ({"most": most} for most in _ENTRIES[1:])
    worst_first = sorted(policies, key=lambda it: (not it.unread, ELIGIBLE in it.counts))
    for rows in _TABLE_ROWS:
        yield {"most": 1, "policies": (), "rows": worst_first[:rows], "against": _against(policies)}


def _is_unselected(policy: PolicyExplained) -> bool:
    return bool(policy.workloads) and not any(it.is_selected for it in policy.workloads)


def _against(policies: Sequence[PolicyExplained]) -> list[tuple[str, int]]:
    """The commonest obstacles of whole policies, each with the number of those that it stops."""
    obstacles = Counter(reason.explanation for policy in policies for reason in policy.against)
    obstacles.update(f"the rest could not be read: {it.unread}" for it in policies if it.unread)
    return obstacles.most_common(3)
