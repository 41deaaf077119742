"""Recognize crashes and freezes that can't show whether a workload serves, even if repeated.

Such a kill is a *dead end*: it costs a pod and a turn in the queue, and shows nothing new. For
example, a workload has no Service, so chaosd can't send it test requests. Its first crash still
shows whether it recovers. After that, the queue skips it with ``nothingToShow``.

:func:`dead_end_of` judges one past kill. :func:`hash_check_settings` hashes the settings that could
change the answer, and each kill stores that hash. ``queue`` uses both, and ends a dead end when:

- that hash changes, or the workload's *setup* (its probes, hooks, resources and so on)
- there is a new release, if the fault may have hit a sidecar or the kills met a temporary error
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
"""Reasons for a missing result that can end at any time, without a change to the workload."""
MAX_TEMPORARY_ERRORS = 3
"""An error that this many kills met in a row is taken to last."""


class DeadEnd(Enum):
    """Whether the same kill, with the same setup and settings, would again show nothing."""

    NO = auto()
    YES = auto()
    IF_ERROR_LASTS = auto()
    """Only if ``MAX_TEMPORARY_ERRORS`` kills in a row have met a temporary error."""


def hash_check_settings(policy: Policy, annotations: Mapping[str, str]) -> str | None:
    """Hash the policy's settings and the workload's annotations that choose the test requests.

    Returns None unless the policy crashes or freezes, since no other kill is a dead end.
    """
    facts = facts_of_policy(policy)
    if not facts.keeps_pod or facts.isolates:
        return None
    of_owner = map(annotations.get, (CHECK_PATH, CHECK_SERVICE, WITNESS))
    settings = (policy.service_check, policy.container, *of_owner)
    return hashlib.sha256(ascii(settings).encode()).hexdigest()[:8]


def dead_end_of(assessed: WorkloadAssessment) -> DeadEnd:
    """Judge by one kill alone whether repeating it would show nothing."""
    # It survived or failed, or something interfered, so the next kill is worth its cost.
    if assessed.outcome not in (Outcome.RECOVERED, Outcome.UNMEASURED):
        return DeadEnd.NO
    # A witness (the owner's own client) or a failover is judged, whatever the test requests show.
    if assessed.witnessed or assessed.kind.costs_an_outage:
        return DeadEnd.NO
    # A real client that has opted in can fail the next freeze.
    callers = assessed.shown.callers
    if callers and any(caller.is_judged and caller.has_opted_in for caller in callers.seen):
        return DeadEnd.NO
    # These obstacles may be gone next time: chaosd was slow, it hit a primary by chance, the cause
    # lies outside the workload, or it was unclear whether requests got past a proxy.
    main = assessed.checks.main
    check = main.result
    if check.was_slow or check.is_failover or check.cause in _CAUSES_OUTSIDE_SETUP:
        return DeadEnd.NO
    if check.proxied is not None and check.proxied.reach is Reach.UNCLEAR:
        return DeadEnd.NO
    # Before the kill, the test request got 408, 429 or 5xx, or no answer outside a mesh.
    if check.cause is CheckCause.TEMPORARY_ERROR:
        return DeadEnd.IF_ERROR_LASTS
    # A missing result repeats if chaosd knows no request for the workload.
    if check.served is Served.NOT_MEASURED:
        lacks_request = check.method is Method.ENDPOINTS and assessed.shown.freeze is not None
        return DeadEnd.YES if lacks_request or check.cause is CheckCause.UNPROBED else DeadEnd.NO
    # The test is useless if it couldn't have failed, as when only a proxy answers, or if the fault
    # may have hit a sidecar.
    is_usable = main.could_have_failed and assessed.aim.tested.can_survive
    return DeadEnd.NO if is_usable else DeadEnd.YES
