"""Keep track of the witnesses that can't be read, also of workloads that no attempt draws."""

import math
from collections.abc import Mapping

from chaosd.calls import CallFailed
from chaosd.config.model import Configuration
from chaosd.kill.context import Context
from chaosd.kill.survey import share_survey, survey_witnessed
from chaosd.victims.witness.losses import store_counts
from chaosd.victims.witness.roll import Roll, call_roll
from chaosd.victims.witness.samples import Answer

_INTERVAL_SECONDS = 3600.0


class WitnessRoll:
    """Asks the witnesses once an hour. A new leader counts their silence from its own start."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self.roll: Roll = {}
        self._not_before = -math.inf  # on the boot clock

    def refresh(self, configuration: Configuration) -> None:
        """Call the roll if it is due. While workloads can't be listed, the last one stands."""
        context = self._context
        if context.clock.boot() < self._not_before:
            return
        self._not_before = context.clock.boot() + _INTERVAL_SECONDS
        now = context.clock.now()
        try:
            workloads = survey_witnessed(configuration, share_survey(context.targets), now)
        except CallFailed as error:
            context.report.failed("list the workloads that have a witness", error)
            return
        self.roll = call_roll(context.witnesses, workloads, now, self.roll, self._store)

    def _store(self, answers: Mapping[str, Answer]) -> None:
        """An owner should hear of a loss before the next kill, which may be weeks away."""
        if any(answer.counters.lost is not None for answer in answers.values()):
            store_counts(self._context, answers)

    def forget(self) -> None:
        """Another leader may see a witness answer meanwhile."""
        self.roll = {}
