"""The rates that a planner would find."""

from collections.abc import Mapping, Sequence
from datetime import datetime

from chaosd.config.model import Configuration, TargetKind
from chaosd.kill.survey import survey
from chaosd.schedule.times import MeanTime, Rate
from chaosd.victims.target import Scope, Target


def survey_rates(
    configuration: Configuration, targets: Mapping[TargetKind, Target], now: datetime
) -> dict[str, Sequence[Rate]]:
    """The workloads of each mean-time policy with their own rates."""
    return {
        policy.name: survey(Scope(configuration, policy, now), targets[policy.target]).rates
        for policy in configuration.policies
        if isinstance(policy.schedule, MeanTime)
    }
