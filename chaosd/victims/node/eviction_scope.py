"""The policy for pods by which a partial drain judges each pod. Pure."""

import dataclasses
from datetime import timedelta

from msgspec.structs import replace

from chaosd.config.model import Action, NodeRules, Select, TargetKind
from chaosd.schedule.times import Every
from chaosd.victims.target import Scope


def eviction_scope(drain: Scope) -> Scope:
    """Return the scope of a partial drain as if its policy evicted pods.

    The drain's ``select`` and schedule are about nodes. Only a ``minAge`` below the default carries
    over, since a young node has only young pods.
    """
    policy = dataclasses.replace(
        drain.policy,
        target=TargetKind.POD,
        action=Action.EVICT,
        select=Select(min_age=min(drain.policy.select.min_age, Select().min_age)),
        schedule=Every(timedelta(days=1)),
        node=NodeRules(),
    )
    return replace(drain, policy=policy)
