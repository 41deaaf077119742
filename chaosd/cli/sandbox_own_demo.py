"""``chaosd sandbox --demo --file``: print what a user's policies do, until five recoveries."""

import io
from datetime import timedelta
from threading import Event
from typing import override

from chaosd.cli.output import Failed, say
from chaosd.cli.sandbox import SPEED, Stage
from chaosd.cli.sandbox_output import print_report
from chaosd.evidence.wording.account import tell_intent
from chaosd.kill.attempt import SKIPPED
from chaosd.kill.log_events import IntentEvent
from chaosd.ledger.ledger import Intent, Result, Verdict
from chaosd.ledger.verbs import describe_victim, verb
from chaosd.outputs.logs.log import configure
from chaosd.outputs.logs.reporter import Reporter
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.reasons import Reasons
from chaosd.refusals import describe_refusal
from chaosd.sandbox.server import AcceleratedClock

_RECOVERIES = 5
_MAX_TIME = timedelta(minutes=25)
"""In the cluster's time. Above the default speed, the limit stays the same in real time."""


class Commentary(Reporter):
    """A reporter that prints short lines instead of a log, and counts recoveries."""

    def __init__(self, metrics: Metrics, clock: AcceleratedClock) -> None:
        super().__init__(metrics, configure(clock.now, stream=io.StringIO()), clock.now)
        self.recoveries = 0
        self.is_over = False
        self._told = set[str]()

    @override
    def attempted(
        self, policy: str, target: str, action_id: str, result: str, reasons: Reasons
    ) -> None:
        """Print why an attempt was skipped."""
        super().attempted(policy, target, action_id, result, reasons)
        if result == SKIPPED:
            self._print(f"{policy}: {next(iter(describe_refusal(reasons)), 'nothing killed')}")

    @override
    def settled(self, intent: Intent) -> None:
        """Print the result of a kill."""
        super().settled(intent)
        words = verb(intent.performed)
        victim = describe_victim(intent)
        if intent.result is Result.KILLED:
            self._print(f"{intent.policy}: {words.past.upper()} {victim}")
        elif intent.result is Result.DRY_RUN:
            self._print(f"{intent.policy}: dry run, would have {words.did} {victim}")
        else:
            self._print(f"{intent.policy}: {intent.result} {victim}: {intent.detail}")

    @override
    def judged(self, intent: Intent) -> None:
        """Print the verdict."""
        super().judged(intent)
        if (seconds := intent.recovery_seconds) is not None:
            self._print(f"{intent.workload} RECOVERED after {seconds:.0f} s")
            self._print_account(intent)
        elif intent.verdict:
            self._print(f"{intent.workload}: {intent.verdict.word}: {intent.cause or intent.seen}")
        self.recoveries += intent.verdict is Verdict.RECOVERED  # last: this may end the demo

    @override
    def stepped(self, intent: Intent, what: str, **fields: object) -> None:
        """Print what was measured."""
        super().stepped(intent, what, **fields)
        if what == IntentEvent.DATA_LOST:
            self._print(tell_intent(intent).summary)
        elif what == IntentEvent.SHOWED:
            self._print_account(intent)

    def _print_account(self, intent: Intent) -> None:
        """The verdict and the Service check come in either order."""
        is_known = intent.verdict is Verdict.RECOVERED and intent.shown.checks
        if is_known and not intent.witnesses and intent.id not in self._told:
            self._told.add(intent.id)
            self._print(tell_intent(intent).summary)

    def _print(self, line: str) -> None:
        if not self.is_over:
            say(f"{self._now():%H:%M:%S}  {line}")


def run_own_demo(stage: Stage, commentary: Commentary, ended: Event) -> None:
    """Wait for the recoveries, and print the report. Raises Failed, KeyboardInterrupt."""
    clock = stage.clock
    deadline = clock.now() + _MAX_TIME * max(1.0, clock.speed / SPEED)
    while (recoveries := commentary.recoveries) < _RECOVERIES and clock.now() < deadline:
        if ended.wait(0.2):
            raise KeyboardInterrupt
    commentary.is_over = True
    print_report(stage)
    if recoveries < _RECOVERIES:
        raise Failed(f"the demo timed out after {recoveries} of {_RECOVERIES} recoveries")
