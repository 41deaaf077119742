"""What an action does to a pod. Harm is foreseen from that, and never from the action's name.

So a drain's eviction and a policy's eviction get the same answer in :mod:`chaosd.victims.consent`.
"""

from collections.abc import Sequence

from msgspec import Struct

from chaosd.actions import ActionFacts, Effect, cuts_grace_period
from chaosd.config.model import Policy
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import Workload


class Hit(Struct, frozen=True):
    """What a step would do to some pods of one workload."""

    workload: Workload
    pods: Sequence[Pod]
    """Those of its pods that were read."""
    victims: Sequence[Pod]
    effect: Effect
    is_replaced: bool
    """Whether new pods may take their places, without what the old ones have on their nodes."""
    dies_with_node: bool = False
    is_evicted: bool = False
    """Whether a drain moves those pods, so that none goes down with its machine."""
    container: str | None = None
    """The only container that is hit, if the others run on."""
    asks_witness: bool = True
    """Whether the action asks a witness first. Only then can one stand in for consent."""

    @classmethod
    def of(
        cls, facts: ActionFacts, policy: Policy, workload: Workload, victims: Sequence[Pod]
    ) -> Hit:
        """Describe what a step with these ``facts`` does to its victims, under a policy."""
        effect = facts.effect or Effect.STOPS_ABRUPTLY
        if facts.is_graceful and any(_is_hurried(policy, pod) for pod in victims):
            effect = Effect.STOPS_ABRUPTLY
        return cls(workload, victims, victims, effect, not facts.keeps_pod, facts.stops_machine)

    @property
    def is_abrupt(self) -> bool:
        """Whether the pods get no chance to save their data first."""
        return self.effect is not Effect.STOPS_GRACEFULLY

    @property
    def is_hurried(self) -> bool:
        """Whether only a lack of grace period makes it abrupt."""
        return self.is_abrupt and self.is_replaced and not self.dies_with_node


def _is_hurried(policy: Policy, pod: Pod) -> bool:
    """Whether an evicted pod gets less time to stop than it asks for, or none at all."""
    grace = policy.grace_period_seconds
    given = pod.grace_seconds if grace is None else grace
    return given <= 0 or cuts_grace_period(policy, pod.grace_seconds)
