"""Compares when a pod stops its application and the proxy in front of it, and aligns the two. Pure.

Some pods have a container, such as nginx, that passes requests on to the application. Each of the
two gets SIGTERM when its own preStop hook ends. :func:`stop_order_of` reads these sleeps from the
manifest, for the check that looks for the weakness ``stopsBeforeProxy``. :func:`suggest_same_sleep`
writes its fix: a YAML patch, or a sentence where no patch is safe.

Equal sleeps lose least. A proxy that sleeps longer answers with errors meanwhile, and one that
sleeps less cuts the same requests in flight.
"""

from msgspec import Struct

from chaosd.evidence.fixes.patches import with_note
from chaosd.k8s.roles import Role
from chaosd.measure.service.application import role_in
from chaosd.measure.service.containers import Container, Patchable, ServingPod
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.shutdown.pod_exit import sleep_seconds
from chaosd.measure.shutdown.sleep_fix import (
    PRE_STOP_SLEEP,
    describe_cost,
    suggest_pod_sleep,
    suggest_sleeps,
)


class StopOrder(Struct, frozen=True):
    """An application's container, and the proxy container in front of it."""

    application: Container
    proxy: Container
    grace: int
    """The pod's grace period in seconds."""
    keeps_callers: bool = True
    """Whether clients stay connected to a pod that has left its Service. A mesh moves them away."""
    is_native: bool = False
    """Whether the proxy is a native sidecar, which stops only after the application's exit."""
    is_guess: bool = False
    """Whether the proxy may not need this application, so that their hooks prove nothing."""

    @property
    def application_sleep(self) -> int | None:
        """Seconds until the application gets SIGTERM; None if its hook does more than sleep."""
        return self._sleep_of(self.application)

    @property
    def proxy_sleep(self) -> int | None:
        """Seconds until the proxy gets SIGTERM; None if its hook does more than sleep."""
        return self._sleep_of(self.proxy)

    def _sleep_of(self, container: Container) -> int | None:
        sleep = sleep_seconds(container.pre_stop) if container.pre_stop else 0
        return None if sleep is None else min(sleep, self.grace)


def stop_order_of(pod: ServingPod, serving: Serving) -> StopOrder | None:
    """Find the pod's application and its proxy; None without a proxy, or with only a mesh's."""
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
        keeps_callers=not serving.why_blind,
        is_native=proxy.name in native,
        is_guess=serving.shape.is_guess,
    )


def suggest_same_sleep(
    pod: ServingPod, order: StopOrder, serving: Serving, patchable: Patchable
) -> str:
    """Suggest how the application and its proxy stop together. No sleep gets shorter."""
    application, proxy = order.application.name, order.proxy.name
    has_failed = application in patchable.failed_sleeps
    # A sleep command that failed, as in an image without ``sleep``, didn't wait at all.
    old_sleep = 0 if has_failed else order.application_sleep
    sleep = max(PRE_STOP_SLEEP, order.application_sleep or 0, order.proxy_sleep or 0)
    drain = f"Make container {proxy} close its connections by the time {application} stops serving."
    # The application sleeps long enough, and no shorter than the proxy.
    if old_sleep == sleep:
        return (
            f"{drain} A longer sleep won't help: have it drain and exit, as nginx does on SIGQUIT."
        )
    if has_failed and not patchable.has_sleep_action:
        return with_note(suggest_pod_sleep(pod, order.application, serving, patchable), drain)
    # A patch would replace a hook that does more than sleep, and can't reach an injected container.
    if old_sleep is None or patchable.is_injected(application):
        advice = (
            f"Make the preStop hook of container {application} wait {sleep} s before anything stops"
            f" the server, and raise terminationGracePeriodSeconds to {order.grace + sleep}."
        )
        return with_note(advice, describe_cost(pod, sleep), drain)
    sleeps = {application: sleep}
    increase = sleep - old_sleep
    # The same holds for the proxy's hook, and a native sidecar is left alone too.
    if order.proxy_sleep is None or order.is_native or patchable.is_injected(proxy):
        note = f"Let container {proxy} serve for {sleep} s too, and then close its connections."
    else:
        note = f"Unless {proxy} drains when it stops, it still cuts requests in flight."
        if order.proxy_sleep < sleep:
            sleeps[proxy] = sleep
            increase = max(increase, sleep - order.proxy_sleep)
    return with_note(suggest_sleeps(pod, patchable, sleeps, increase, but=proxy), note)
