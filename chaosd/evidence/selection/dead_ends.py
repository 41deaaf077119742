"""Dead ends: crashes and freezes that can't get a verdict, however often they are repeated. Pure.

The first one still shows whether the workload recovers, and whether a frozen pod stays Ready.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping

from chaosd.actions import facts_of_policy
from chaosd.config.model import Policy
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.k8s.owner_keys import CHECK_PATH, CHECK_SERVICE, WITNESS
from chaosd.ledger.proxied import Reach
from chaosd.ledger.shown import CheckCause, Method, Served

_NOT_ITS_SETUP = (
    CheckCause.SERVICE_UNREAD,
    CheckCause.SERVICE_FORBIDDEN,
    CheckCause.NETWORK_POLICY,
    CheckCause.UNREACHABLE,
    CheckCause.NOT_OPTED_IN,
    CheckCause.SIBLING_REFUSES,
    CheckCause.TEMPORARY_ERROR,
)
"""These can end at any time, without a change to the workload."""


def hash_check_settings(policy: Policy, annotations: Mapping[str, str]) -> str | None:
    """Hash what decides a check besides the setup; None unless the policy crashes or freezes."""
    facts = facts_of_policy(policy)
    if not facts.keeps_pod or facts.isolates:
        return None
    of_owner = map(annotations.get, (CHECK_PATH, CHECK_SERVICE, WITNESS))
    settings = (policy.service_check, policy.container, *of_owner)
    return hashlib.sha256(ascii(settings).encode()).hexdigest()[:8]


def is_dead_end(assessed: WorkloadAssessment) -> bool:
    """Whether the same kill, with the same setup and settings, would again have no verdict."""
    if assessed.outcome not in (Outcome.RECOVERED, Outcome.UNMEASURED):
        return False
    if assessed.witnessed or assessed.kind.costs_an_outage:
        return False
    callers = assessed.shown.callers
    if callers and any(caller.is_judged and caller.has_opted_in for caller in callers.seen):
        return False  # such a caller can fail the next freeze
    main = assessed.checks.main
    check = main.result
    if check.was_slow or check.is_failover or check.cause in _NOT_ITS_SETUP:
        return False
    if check.proxied and check.proxied.reach is Reach.UNCLEAR:
        return False
    if check.served is Served.NOT_MEASURED:
        lacks_request = check.method is Method.ENDPOINTS and assessed.shown.freeze is not None
        return lacks_request or check.cause is CheckCause.UNPROBED
    return not (main.is_proof and assessed.aim.tested.can_survive)
