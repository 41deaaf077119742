"""Recognize crashes and freezes that can't get a verdict, however often they are repeated.

Such a kill is a *dead end*: it costs a pod and a turn in the queue, and shows nothing new. For
example, a workload has no Service, so chaosd can't test whether it keeps serving. Its first crash
still shows whether it recovers. After that, the queue skips it with ``nothingToShow``.

This module judges one kill, and hashes the settings that could change the answer. ``queue`` decides
for how long a dead end lasts.

A kill is also a dead end if chaosd knows no request for the workload, if only its proxy answers, or
if the fault may have hit a sidecar. It isn't one if it saw a real caller that can fail the
workload. An error before the kill that may not last (408, 429, 5xx, or no answer outside a mesh)
makes a dead end only after ``MAX_TEMPORARY_ERRORS`` kills in a row.

A dead end lasts until one of these:

- the setup changes, or a setting of ``hash_check_settings``
- there is a new release, if the fault may have hit a sidecar or the kills met such an error
- a finding is due for a retest, or the result is 90 days old

A fix in a Service or in a proxy's configuration isn't noticed.
"""

import hashlib
from collections.abc import Mapping
from enum import Enum, auto

from chaosd.actions import facts_of_policy
from chaosd.config.model import Policy
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.k8s.owner_keys import CHECK_PATH, CHECK_SERVICE, WITNESS
from chaosd.ledger.proxied import Reach
from chaosd.ledger.shown import CheckCause, Method, Served

_CAUSES_OUTSIDE_SETUP = (
    CheckCause.SERVICE_UNREAD,
    CheckCause.SERVICE_FORBIDDEN,
    CheckCause.NETWORK_POLICY,
    CheckCause.UNREACHABLE,
    CheckCause.NOT_OPTED_IN,
    CheckCause.SIBLING_REFUSES,
)
"""These can end at any time, without a change to the workload."""
MAX_TEMPORARY_ERRORS = 3
"""An error that this many kills met in a row is taken to last."""


class DeadEnd(Enum):
    """Whether the same kill, with the same setup and settings, would again have no verdict."""

    NO = auto()
    YES = auto()
    IF_ERROR_LASTS = auto()


def hash_check_settings(policy: Policy, annotations: Mapping[str, str]) -> str | None:
    """Hash what decides a check besides the setup; None unless the policy crashes or freezes."""
    facts = facts_of_policy(policy)
    if not facts.keeps_pod or facts.isolates:
        return None
    of_owner = map(annotations.get, (CHECK_PATH, CHECK_SERVICE, WITNESS))
    settings = (policy.service_check, policy.container, *of_owner)
    return hashlib.sha256(ascii(settings).encode()).hexdigest()[:8]


def dead_end_of(assessed: WorkloadAssessment) -> DeadEnd:
    """Judge one kill alone."""
    if _may_show_more(assessed):
        return DeadEnd.NO
    if assessed.checks.main.result.cause is CheckCause.TEMPORARY_ERROR:
        return DeadEnd.IF_ERROR_LASTS
    return DeadEnd.YES if _lacks_usable_check(assessed) else DeadEnd.NO


def _may_show_more(assessed: WorkloadAssessment) -> bool:
    if assessed.outcome not in (Outcome.RECOVERED, Outcome.UNMEASURED):
        return True
    if assessed.witnessed or assessed.kind.costs_an_outage:
        return True
    callers = assessed.shown.callers
    if callers and any(caller.is_judged and caller.has_opted_in for caller in callers.seen):
        return True  # such a caller can fail the next freeze
    check = assessed.checks.main.result
    if check.was_slow or check.is_failover or check.cause in _CAUSES_OUTSIDE_SETUP:
        return True
    return check.proxied is not None and check.proxied.reach is Reach.UNCLEAR


def _lacks_usable_check(assessed: WorkloadAssessment) -> bool:
    main = assessed.checks.main
    check = main.result
    if check.served is Served.NOT_MEASURED:
        lacks_request = check.method is Method.ENDPOINTS and assessed.shown.freeze is not None
        return lacks_request or check.cause is CheckCause.UNPROBED
    return not (main.could_have_failed and assessed.aim.tested.can_survive)
