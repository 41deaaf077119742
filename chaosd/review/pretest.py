"""Spare a workload whose named page already fails, so that no kill adds to an incident.

The sampler decides that right before each kill (:mod:`chaosd.measure.service.failing_page`),
whoever chose the victim. This module words the refusal, and remembers it for the report, for a
week.

A workload that is never killed would stay at the front of a queue. So ``draw: evidence`` gives it
its next turn a day later, and also if its check didn't start in time.
"""

from collections import Counter
from datetime import datetime

from msgspec.structs import replace

from chaosd.config.model import Policy, TargetKind
from chaosd.kill.context import Context
from chaosd.ledger.failing_checks import with_failure
from chaosd.ledger.ledger import Ledger
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.target import Candidate

_MAX_FAILURES_PER_NAMESPACE = 3
"""In one attempt. Each can take seconds, which must leave time for other tenants."""


def _has_queue(policy: Policy) -> bool:
    return policy.draw == "evidence" and policy.target is TargetKind.POD


def failing_check_reasons(ledger: Ledger, policy: Policy, workload: str, now: datetime) -> Reasons:
    """A reason if the policy's queue has passed the workload over, and its turn has yet to come."""
    check = ledger.failing_checks.get(workload)
    if not (check and check.holds_back(policy.name, now) and _has_queue(policy)):
        return ()
    if policy.dry_run or not policy.shutdown_probe:
        return ()
    detail = (
        f"the check of {workload} failed without a kill ({check.why}), so its next turn is a day"
        " later. To test it sooner, name it in chaosd attempt"
    )
    return (Reason(Code.CHECK_FAILS, detail),)


class Pretest:
    """The checks that fail during one attempt."""

    def __init__(self, context: Context, policy: Policy) -> None:
        self._context = context
        self._policy = policy
        self.failures = Counter[str]()
        """By namespace."""

    def has_time_for(self, workload: Candidate) -> bool:
        """Whether its namespace may still take up this attempt's time."""
        return self.failures[workload.workload.namespace] < _MAX_FAILURES_PER_NAMESPACE

    def note_late_start(self, workload: Candidate) -> None:
        """Let the queue move on, or a namespace that is slow to read would stay at its front."""
        if _has_queue(self._policy):
            self.note_failure(workload, "chaosd's own check started too late or had an error")

    def note_failure(self, workload: Candidate, why: str) -> Reason:
        """Remember a failed check, for later attempts and for the report."""
        self.failures[workload.workload.namespace] += 1
        name = str(workload.workload)
        now = self._context.clock.now()

        def note(ledger: Ledger) -> Ledger:
            checks = with_failure(ledger.failing_checks, name, self._policy.name, why, now)
            return replace(ledger, failing_checks=checks)

        if self._policy.target is TargetKind.POD:  # the report has no entry for a node
            self._context.try_change("write down a failing check", note)
        step = (
            "Kills go on once the page answers. If the path is wrong, correct chaosd.io/check-path"
        )
        return Reason(Code.CHECK_FAILS, f"a kill of {name} could add to an incident: {why}. {step}")
