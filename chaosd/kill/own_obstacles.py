"""What stops this process from killing, for the status that others show of it."""

from collections.abc import Container, Iterator

from msgspec.structs import replace

from chaosd.config.model import Configuration, TargetKind
from chaosd.kill.context import Context
from chaosd.kill.state import Obstacles
from chaosd.reasons import Code, Reason
from chaosd.text import clipped

FORBIDDEN_EVERYWHERE = Reason(
    Code.FORBIDDEN,
    "a permission is missing in each of the policy's namespaces: run chaosd check --cluster",
)
_MAX_REASONS = 3
_MAX_DETAIL_LENGTH = 1000
"""Enough for the whole command that grants a permission."""
_MAX_POLICIES = 100


def find_obstacles(context: Context) -> Obstacles:
    """Collect the obstacles of this process, in few enough words for the Lease."""
    conditions = context.conditions()
    reasons = [Reason(Code.CONFIGURATION_INVALID, text) for text in conditions.problems[:1]]
    reasons += [Reason(Code.CLOCK_UNKNOWN, conditions.doubt)] if conditions.doubt else []
    reasons += conditions.lacking
    configuration = context.loaded.configuration
    forbidden = context.preflight.forbidden_namespaces
    policies = (
        list(_find_forbidden(configuration, forbidden)) if configuration and forbidden else []
    )
    shortened = (
        replace(reason, detail=clipped(reason.detail, _MAX_DETAIL_LENGTH))
        for reason in reasons[:_MAX_REASONS]
    )
    return Obstacles(tuple(shortened), tuple(policies[:_MAX_POLICIES]))


def _find_forbidden(configuration: Configuration, forbidden: Container[str]) -> Iterator[str]:
    """Name the policies for pods whose namespaces are all known, and all ``forbidden``."""
    for policy in configuration.policies:
        listed = policy.select.named or configuration.namespaces or ()
        names = [name for name in listed if policy.select.in_namespace(name)]
        if policy.target is TargetKind.POD and names and all(name in forbidden for name in names):
            yield policy.name
