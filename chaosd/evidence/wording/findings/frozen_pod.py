"""Sentences for the weakness that a freeze can show: a pod that hangs stays in its Service.

In a freeze, chaosd stops the processes of one container. Its readiness probe should then fail, and
take the pod out of the Service within the policy's tolerance.
:mod:`chaosd.measure.freeze.time_in_service` decides whether it did. A weakness has a code, what was
seen, and a suggested fix.
"""

from chaosd.evidence.service_figures import in_seconds
from chaosd.evidence.weakness_table import STAYS_IN_SERVICE
from chaosd.ledger.shown import FrozenPod, Weakness


def describe_published_unready(service: str) -> Weakness:
    """Word the weakness of a Service that sends requests even to pods that aren't Ready."""
    return Weakness(
        STAYS_IN_SERVICE,
        f"a frozen pod was no longer Ready, but stayed in Service {service}, which has"
        " publishNotReadyAddresses",
        f"Remove publishNotReadyAddresses from Service {service}. If the pods need it to find each"
        " other, give them a second, headless Service with it.",
    )


def describe_stay(
    pod: FrozenPod, service: str, container: str, *, has_probe: bool, is_blind: bool
) -> str:
    """Say for how long a frozen pod stayed in its Service, and what its readiness probe did.

    ``is_blind``: the probe can't notice a freeze, or took longer than its settings promise.
    """
    if not has_probe:
        cause = f"container {container} has no readiness probe"
    elif pod.promised is None:
        cause = f"the readiness probe of container {container} only connects"
    elif is_blind:
        cause = f"its readiness probe should have noticed within {pod.promised:g} s"
    else:
        cause = f"its readiness probe may take {pod.promised:g} s to notice"
    seconds = pod.held if pod.left_service is None else pod.left_service
    duration = f"{'all ' if pod.stayed else ''}{in_seconds(seconds)}"
    return f"a frozen pod stayed in Service {service} for {duration}, and {cause}"
