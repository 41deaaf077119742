"""For how long the configuration and the workloads need a last kill."""

from collections.abc import Mapping, Sequence
from datetime import timedelta

from chaosd.config.model import Configuration
from chaosd.ledger.last_kills import Needs
from chaosd.schedule.times import MeanTime, Rate
from chaosd.victims.rate import MAX_GAP

type Rates = Mapping[str, Sequence[Rate]]
"""The workloads of each mean-time policy that has been surveyed."""


def longest_retention(configuration: Configuration) -> timedelta:
    """Return how long a last kill could matter, whatever gap an annotation asks for."""
    usual = _usual_retention(configuration)
    return max(usual, MAX_GAP) if _mean_times(configuration) else usual


def are_all_surveyed(configuration: Configuration, rates: Rates) -> bool:
    """Whether the gaps of all workloads are known."""
    return _mean_times(configuration).keys() <= rates.keys()


def needs_of(configuration: Configuration, rates: Rates) -> Needs | None:
    """Return how long last kills are known to matter; None until all policies are surveyed."""
    if not are_all_surveyed(configuration, rates):
        return None
    usual = _usual_retention(configuration)
    gaps: dict[str, timedelta] = {}
    for policy in _mean_times(configuration):
        for rate in rates[policy]:
            if rate.min_gap > gaps.get(rate.workload, usual):
                gaps[rate.workload] = rate.min_gap
    return Needs(usual, gaps)


def _usual_retention(configuration: Configuration) -> timedelta:
    cooldowns = (policy.cooldown for policy in configuration.policies)
    gaps = (schedule.min_gap for schedule in _mean_times(configuration).values())
    return max((*cooldowns, *gaps), default=timedelta(0))


def _mean_times(configuration: Configuration) -> dict[str, MeanTime]:
    return {
        policy.name: policy.schedule
        for policy in configuration.policies
        if isinstance(policy.schedule, MeanTime)
    }
