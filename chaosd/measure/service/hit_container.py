"""Records which container a kill hit, and whether that was the application. Pure.

:mod:`chaosd.evidence.tested_container` judges the record.
"""

from msgspec.structs import replace

from chaosd.evidence.limits import PROXY_STOP_LIMIT_SECONDS
from chaosd.ledger.proxied import Alternative, HitContainer, HitRole
from chaosd.ledger.shown import Shown
from chaosd.measure.service.application import is_annotated
from chaosd.measure.service.containers import ServingPod
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.shutdown.stop_order import StopOrder


def with_hit(
    shown: Shown, pod: ServingPod, serving: Serving, container: str | None, *, is_named: bool
) -> Shown:
    """Add what a kill hit: the crashed or frozen ``container``, or else the whole pod.

    ``is_named``: the policy chose that container.
    """
    if len(pod.containers) <= 1:
        return shown
    application = serving.shape.application
    if container and container != application:
        role = HitRole.NAMED_SIDECAR if is_named else HitRole.SIDECAR
        return replace(shown, container=HitContainer(container, application, role))
    return replace(
        shown,
        container=HitContainer(container, application, HitRole.APPLICATION) if container else None,
        alternative=_describe_alternative(pod, serving, stops_pod=not container),
    )


def _describe_alternative(
    pod: ServingPod, serving: Serving, *, stops_pod: bool
) -> Alternative | None:
    shape = serving.shape
    if shape.alternative is None or not serving.port:
        return None
    # Behind a known proxy, the victim's own answers show what requests need.
    is_untested = shape.front is None and not is_annotated(pod, shape.application)
    if is_untested and stops_pod:
        is_untested = _may_outlive(pod, shape.application, shape.alternative)
    return Alternative(shape.alternative, shape.application, is_untested)


def _may_outlive(pod: ServingPod, listener: str, other: str) -> bool:
    """Whether the hooks may keep the ``listener`` answering after the ``other`` has stopped."""
    containers = {container.name: container for container in pod.own_containers}
    order = StopOrder(
        containers[other], containers[listener], pod.spec.termination_grace_period_seconds
    )
    if order.proxy_sleep is None or order.application_sleep is None:
        return order.application_sleep == 0
    return order.proxy_sleep - order.application_sleep > PROXY_STOP_LIMIT_SECONDS
