"""Writes the usual fix for a pod that stops serving too soon: a preStop sleep. Pure.

For a moment after a pod is told to stop, nodes and load balancers still send it new connections. A
sleep before SIGTERM lets it serve those. When a kill has shown such a weakness, these functions get
the pod's manifest, and return the fix that users read: a YAML patch with comments, or a sentence
where no patch is safe. ``Patchable`` says which containers are in the workload's template, whether
the cluster has the ``sleep`` action, and which sleep commands were seen to fail.

Each container gets SIGTERM when its own hook ends. If only the server slept, it would serve for
that long without its SQL proxy, so the sidecars sleep too. Native sidecars need nothing: the
kubelet stops them last.

After a failed liveness probe, the kubelet also runs the hook and waits for the grace period: the
probe's own, or else the pod's (``killContainer`` in pkg/kubelet/kuberuntime). So the patch gives
that probe the old grace period. With a sleep of 10 s, a container that is frozen or ignores SIGTERM
then restarts no later, or up to 2 s later if the old grace period was under 12 s. One that hangs
but exits on SIGTERM restarts up to 10 s later. So does a native or injected sidecar, and a
container that fails its startup probe.
"""

from collections.abc import Mapping

from chaosd.evidence.fixes.patches import with_note, write_patch
from chaosd.k8s.mesh import find_mesh
from chaosd.k8s.patches import Settings, change_containers, change_pod
from chaosd.measure.service.containers import Container, Patchable, ServingPod
from chaosd.measure.service.service_choice import Serving
from chaosd.text import listed

PRE_STOP_SLEEP = 10  # seconds of sleep in the suggested fix
_GRACE = "terminationGracePeriodSeconds"
_MAX_PATCHED_CONTAINERS = 5
"""A longer patch could be too long to store."""
_NEEDS_COMMAND = "Before Kubernetes 1.30, the image needs a sleep command."


def suggest_sleep(serving: Serving) -> str:
    """Write the patch for a plain pod: one container, without a hook or a liveness probe."""
    name = serving.container
    sleep = change_containers([name], {name: _sleep_hook(PRE_STOP_SLEEP, as_action=True)})
    return write_patch(change_pod({_GRACE: round(serving.grace_seconds) + PRE_STOP_SLEEP, **sleep}))


def suggest_pod_sleep(
    pod: ServingPod,
    server: Container,
    serving: Serving,
    patchable: Patchable,
    increase: int = PRE_STOP_SLEEP,
) -> str:
    """Suggest that the container ``server`` and its sidecars sleep ``increase`` seconds longer."""
    sidecars = [other.name for other in pod.spec.containers or () if other.name != server.name]
    failed = patchable.failed_sleeps  # by container, the seconds that a hook should have slept
    increase = max(increase, failed.get(server.name, 0))
    # The grace period grows with the sleep, or the program would have less time for its requests.
    grace = round(serving.grace_seconds) + increase
    server_sleep = 0 if server.name in failed else plain_sleep(server)
    is_injected = patchable.is_injected(server.name)  # by a webhook, so no patch reaches it
    # The hook's command failed, and no patch can replace it with a sleep action.
    if server.name in failed and (is_injected or not patchable.has_sleep_action):
        advice = (
            f"Add the command of its preStop hook to the image of container {server.name}. Let it"
            f" sleep for {increase} s, and raise {_GRACE} to {grace}."
        )
        return with_note(advice, describe_cost(pod, increase), _advise_sidecars(sidecars, None))
    # A hook has only one action, so a patch would replace whatever else the server's hook does.
    if server_sleep is None or is_injected:
        advice = (
            f"Make the preStop hook of container {server.name} wait {increase} s longer before"
            f" anything stops the server, and raise {_GRACE} to {grace}. First look for a"
            " FailedPreStopHook Event: a hook ends at once if the image lacks its command."
        )
        return with_note(advice, describe_cost(pod, increase), _advise_sidecars(sidecars, None))
    sleeps = {server.name: server_sleep + increase}
    application = serving.shape.application  # first, since a patch has room for only a few
    for container in sorted(_list_patchable(pod, patchable), key=lambda c: c.name != application):
        sleep = plain_sleep(container)
        if len(sleeps) >= _MAX_PATCHED_CONTAINERS:
            break
        if container.name in failed and patchable.has_sleep_action:
            sleeps[container.name] = max(failed[container.name], server_sleep + increase)
        elif sleep is not None:
            # One that outlived the server still does, by as much.
            sleeps[container.name] = max(sleep, server_sleep) + increase
    unpatched = [name for name in sidecars if name not in sleeps]
    patch = write_shutdown_patch(pod, patchable, grace, sleeps)
    return with_note(patch, _advise_sidecars(unpatched, server_sleep + increase))


def suggest_sleeps(
    pod: ServingPod, patchable: Patchable, sleeps: Mapping[str, int], increase: int, *, but: str
) -> str:
    """Write a patch that sets ``sleeps`` (seconds by container), and keeps the others running.

    Every other container, except the one named ``but``, then sleeps at least as long as the longest
    of these. A note names those that can't be patched. The grace period grows by ``increase``
    seconds.
    """
    longest = max(sleeps.values())
    sleeps = dict(sleeps)
    in_template = {container.name for container in _list_patchable(pod, patchable)}
    unpatched = []
    for container in pod.spec.containers or ():
        name, sleep = container.name, plain_sleep(container)
        if name in sleeps or name == but or (sleep or 0) >= longest:
            continue
        if sleep is not None and name in in_template and len(sleeps) < _MAX_PATCHED_CONTAINERS:
            sleeps[name] = longest
        else:
            unpatched.append(name)
    grace = pod.spec.termination_grace_period_seconds + increase
    patch = write_shutdown_patch(pod, patchable, grace, sleeps)
    return with_note(patch, _advise_sidecars(unpatched, longest))


def suggest_mesh_delay(sidecar: str, seconds: int | None) -> str | None:
    """Name the setting that keeps a mesh's classic sidecar running; None for other containers."""
    mesh = find_mesh(sidecar)
    if mesh is None or mesh.exit_delay is None:
        return None
    return (
        f"If {sidecar} stops sooner, make it a native sidecar, or set the pod annotation"
        f" {mesh.exit_delay.format(seconds or 'SECONDS')}."
    )


def write_shutdown_patch(
    pod: ServingPod, patchable: Patchable, grace: int, sleeps: Mapping[str, int]
) -> str:
    """Write a patch that raises the grace period and sets ``sleeps``, and say what it costs.

    ``sleeps`` has seconds by container, at most ``grace``. It replaces their hooks, which
    must do nothing but sleep. Liveness probes keep the old grace period.
    """
    containers = pod.spec.containers or ()
    # A pod that has a sleep action already proves that the cluster supports it.
    hooks = (container.pre_stop for container in containers)
    as_action = patchable.has_sleep_action or any(hook and hook.sleep for hook in hooks)
    changes = {name: _sleep_hook(sleep, as_action=as_action) for name, sleep in sleeps.items()}
    commands = {each.name for each in containers if each.pre_stop and each.pre_stop.exec}
    if as_action:
        # A patch is merged, and the API server refuses a hook with two actions: remove the command.
        for name in sleeps.keys() & commands:
            pre_stop = {"exec": None, "sleep": {"seconds": sleeps[name]}}
            changes[name] = {"lifecycle": {"preStop": pre_stop}}
    old_grace = pod.spec.termination_grace_period_seconds
    names = {container.name for container in _list_patchable(pod, patchable)}
    delay = 0  # the most seconds by which the patch delays a restart after a failed liveness probe
    for container in (*containers, *(pod.spec.init_containers or ())):
        name, probe = container.name, container.liveness_probe
        if probe is None:
            continue
        delay = max(delay, sleeps.get(name, 0) - (plain_sleep(container) or 0))
        if probe.termination_grace_period_seconds is not None:
            continue
        if name in changes or (name in names and len(changes) < _MAX_PATCHED_CONTAINERS):
            # A probe's grace period can't be 0.
            changes[name] = {**changes.get(name, {}), "livenessProbe": {_GRACE: max(1, old_grace)}}
        else:
            # This probe can't be patched, so it gets the pod's longer grace period.
            delay = max(delay, grace - old_grace)
    # List the containers in the template's order, so that ``kubectl patch`` keeps that order.
    order = patchable.containers or [container.name for container in containers]
    patch = write_patch(change_pod({_GRACE: grace, **change_containers(order, changes)}))
    needs_command = _NEEDS_COMMAND if sleeps and not as_action else None
    return with_note(patch, needs_command, describe_cost(pod, delay))


def describe_cost(pod: ServingPod, delay: int) -> str | None:
    """Say that a shutdown that takes ``delay`` seconds longer also slows liveness restarts."""
    containers = (*(pod.spec.containers or ()), *(pod.spec.init_containers or ()))
    if delay > 0 and any(container.liveness_probe for container in containers):
        return f"This can delay a liveness restart by up to {delay} s."
    return None


def plain_sleep(container: Container) -> int | None:
    """Return a container's preStop sleep action in seconds: 0 without a hook, None for others."""
    hook = container.pre_stop
    if hook is None:
        return 0
    return hook.sleep.seconds if hook.sleep else None


def _list_patchable(pod: ServingPod, patchable: Patchable) -> list[Container]:
    """List the containers that a patch of the template may change.

    A mesh's proxy is left out, because it has settings of its own for its shutdown.
    """
    in_template = set(patchable.containers)
    return [container for container in pod.own_containers if container.name in in_template]


def _sleep_hook(seconds: int, *, as_action: bool) -> Settings:
    """Build a preStop hook: Kubernetes' own sleep action, or else the ``sleep`` command."""
    if as_action:
        return {"lifecycle": {"preStop": {"sleep": {"seconds": seconds}}}}
    return {"lifecycle": {"preStop": {"exec": {"command": ["sleep", str(seconds)]}}}}


def _advise_sidecars(sidecars: list[str], seconds: int | None) -> str | None:
    """Say that the sidecars which no patch covers must keep running too; None without any."""
    if not sidecars:
        return None
    duration = "as long" if seconds is None else f"{seconds} s"
    settings = filter(None, (suggest_mesh_delay(name, seconds) for name in sidecars))
    advice = f"Also keep {listed(sidecars)} running for at least {duration}."
    return with_note(advice, next(settings, None))
