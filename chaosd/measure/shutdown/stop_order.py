"""When a pod stops its application and the proxy in front of it, and how to align the two. Pure.

Equal sleeps lose least. A proxy that sleeps longer answers with errors meanwhile, and one that
sleeps less cuts the same requests in flight.
"""

from msgspec import Struct

from chaosd.evidence.fixes.patches import with_note
from chaosd.k8s.roles import Role
from chaosd.measure.service.application import role_in
from chaosd.measure.service.containers import Container, Patchable, ServingPod
from chaosd.measure.service.serving import Serving
from chaosd.measure.shutdown.ending import sleep_seconds
from chaosd.measure.shutdown.sleep import (
    PRE_STOP_SLEEP,
    describe_cost,
    suggest_pod_sleep,
    suggest_sleeps,
)


class StopOrder(Struct, frozen=True):
    """An application, and the container in front of it.

    ``keeps_callers`` is false in a mesh, which takes its callers off a pod that has left its
    Service. ``is_native``: the proxy is a native sidecar, which stops after the application's exit.
    """

    application: Container
    proxy: Container
    grace: int
    keeps_callers: bool = True
    is_native: bool = False
    is_guess: bool = False
    """Whether the proxy may not need this application, so that their hooks prove nothing."""

    @property
    def application_sleep(self) -> int | None:
        """Seconds until it gets SIGTERM; None if its hook does more than sleep."""
        return self._sleep_of(self.application)

    @property
    def proxy_sleep(self) -> int | None:
        return self._sleep_of(self.proxy)

    def _sleep_of(self, container: Container) -> int | None:
        sleep = sleep_seconds(container.pre_stop) if container.pre_stop else 0
        return None if sleep is None else min(sleep, self.grace)


def stop_order_of(pod: ServingPod, serving: Serving) -> StopOrder | None:
    """None unless a container of the pod's owner passes requests on to the application."""
    native = {container.name: container for container in pod.spec.init_containers or ()}
    containers = native | {container.name: container for container in pod.own_containers}
    application = containers.get(serving.shape.application)
    proxy = containers.get(serving.shape.front or "")
    if application is None or proxy is None or role_in(pod, proxy) is Role.HELPER:
        return None
    return StopOrder(
        application,
        proxy,
        pod.spec.termination_grace_period_seconds,
        keeps_callers=not serving.blind,
        is_native=proxy.name in native,
        is_guess=serving.shape.is_guess,
    )


def suggest_same_sleep(
    pod: ServingPod, order: StopOrder, serving: Serving, patchable: Patchable
) -> str:
    """Suggest how the application and its proxy stop together. No sleep gets shorter."""
    application, proxy = order.application.name, order.proxy.name
    has_failed = application in patchable.failed_sleeps
    slept = 0 if has_failed else order.application_sleep
    sleep = max(PRE_STOP_SLEEP, order.application_sleep or 0, order.proxy_sleep or 0)
    drain = f"Make container {proxy} close its connections by the time {application} stops serving."
    if slept == sleep:
        return (
            f"{drain} A longer sleep won't help: have it drain and exit, as nginx does on SIGQUIT."
        )
    if has_failed and not patchable.has_sleep_action:
        return with_note(suggest_pod_sleep(pod, order.application, serving, patchable), drain)
    if slept is None or patchable.is_injected(application):
        advice = (
            f"Make the preStop hook of container {application} wait {sleep} s before anything stops"
            f" the server, and raise terminationGracePeriodSeconds to {order.grace + sleep}."
        )
        return with_note(advice, describe_cost(pod, sleep), drain)
    sleeps = {application: sleep}
    increase = sleep - slept
    if order.proxy_sleep is None or order.is_native or patchable.is_injected(proxy):
        note = f"Let container {proxy} serve for {sleep} s too, and then close its connections."
    else:
        note = f"Unless {proxy} drains when it stops, it still cuts requests in flight."
        if order.proxy_sleep < sleep:
            sleeps[proxy] = sleep
            increase = max(increase, sleep - order.proxy_sleep)
    return with_note(suggest_sleeps(pod, patchable, sleeps, increase, but=proxy), note)
