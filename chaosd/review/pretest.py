"""With ``draw: evidence``, spend no kill on a workload whose check fails beforehand.

The policy picks another workload, and retries this one a day later. So it does if the check didn't
start in time. The report shows the error for a week.

This doesn't apply to a workload that has a witness or that ``chaosd attempt`` names, or to a kill
of a leader or of all pods. A cut doesn't wait for a path that hangs.
"""

from collections import Counter
from datetime import datetime

from msgspec.structs import replace

from chaosd.config.model import Policy, TargetKind
from chaosd.history.kinds import planned_kind
from chaosd.kill.context import Context
from chaosd.ledger.failing_checks import with_failure
from chaosd.ledger.ledger import Ledger
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.target import Candidate, Examined

_MAX_FAILURES_PER_NAMESPACE = 3
"""In one attempt. Each can take seconds, which must leave time for other tenants."""


def _is_pretested(policy: Policy) -> bool:
    return policy.draw == "evidence" and policy.target is TargetKind.POD


def failing_check_reasons(ledger: Ledger, policy: Policy, workload: str, now: datetime) -> Reasons:
    """A reason if the policy has passed the workload over, and it is too early to try again."""
    check = ledger.failing_checks.get(workload)
    if not (check and check.holds_back(policy.name, now) and _is_pretested(policy)):
        return ()
    if policy.dry_run or not policy.shutdown_probe:
        return ()
    return (_reason(workload, check.why),)


def _reason(workload: str, why: str) -> Reason:
    detail = f"the check of {workload} fails without a kill ({why}), so it waits for up to a day"
    return Reason(Code.CHECK_FAILS, detail)


class Pretest:
    """The checks that fail during one attempt. ``is_drawn``: nobody has named the workload."""

    def __init__(self, context: Context, policy: Policy, *, is_drawn: bool) -> None:
        self._context = context
        self._policy = policy
        self.is_on = is_drawn and _is_pretested(policy)
        self.failures = Counter[str]()
        """By namespace."""

    def applies_to(self, examined: Examined) -> bool:
        """Whether the check decides the result: not with a witness, or an expected outage."""
        costs_an_outage = planned_kind(self._policy, examined.group).costs_an_outage
        return self.is_on and not (examined.witnesses or costs_an_outage)

    def has_time_for(self, workload: Candidate) -> bool:
        """Whether its namespace may still take up this attempt's time."""
        return self.failures[workload.workload.namespace] < _MAX_FAILURES_PER_NAMESPACE

    def note_late_start(self, workload: Candidate) -> None:
        """Let the queue move on, or a namespace that is slow to read would stay at its front."""
        if self.is_on:
            self.note_failure(workload, "chaosd's own check started too late or had an error")

    def note_failure(self, workload: Candidate, why: str) -> Reason:
        """Remember a failed check, for later attempts and for the report."""
        self.failures[workload.workload.namespace] += 1
        name = str(workload.workload)
        now = self._context.clock.now()

        def note(ledger: Ledger) -> Ledger:
            checks = with_failure(ledger.failing_checks, name, self._policy.name, why, now)
            return replace(ledger, failing_checks=checks)

        self._context.try_change("write down a failing check", note)
        return _reason(name, why)
