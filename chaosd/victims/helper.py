"""Create helper pods, and find out what they did.

A helper pod acts once, as root on a node. It restarts the machine (``reboot``), kills the main
process of a container (``crash``), or kills the etcd that serves a port of the host
(``killProcess``). Creating the pod is the step's single request. The program inside
(``chaosd.helper``) then acts or refuses, and a later check finds out which. The helpers of a
freeze or a cut stay longer: see :mod:`chaosd.victims.pod.freeze_helpers`.

A helper may run more than once: a kubelet can start it again after a hard reset, and the request to
create it can arrive late. It still can't kill twice, because its victim exists only once. A
restarted machine has a new boot ID, a restarted container has a new ID, and a restarted process is
younger than the order. After ``--not-after`` the helper refuses, and before that time no step is
settled as having done nothing.

If a helper never reports and its victim isn't Ready, the victim counts as killed. The kill is
``unclear`` if the victim was deleted, restarted despite a refusal, or is a process of the host.
Exit code 4 means ``killed`` if the cluster shows the kill, and otherwise ``refused``. If a full
node rejects the helper of a reboot, that can take a minute to show.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Any, NamedTuple

from chaosd.actions import Need, facts_of_policy, facts_of_step, skips_drain
from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import (
    Answered,
    CallFailed,
    Conflict,
    Forbidden,
    Invalid,
    NotFound,
    NotSent,
    ServerFault,
)
from chaosd.config.model import Action, Configuration, Helper, TargetKind
from chaosd.k8s.mesh import OPT_OUT_ANNOTATIONS, OPT_OUT_LABELS
from chaosd.k8s.meta import NODE
from chaosd.k8s.pods import HELPER_LABEL, INTENT_LABEL, Phase, Pod, Terminated
from chaosd.ledger.ledger import NOT_STARTED, Intent, Step, StepAction, StepState
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import clipped
from chaosd.victims.helper_reach import REQUESTED_MEBIBYTES, REQUESTED_MILLICORES
from chaosd.victims.helper_steps import call_off_detail
from chaosd.victims.target import Scope, Struck
from chaosd.victims.timing import not_after

NAME = "chaosd-helper-"
MARGIN = timedelta(seconds=20)
"""How long to wait after ``GRACE``: for a node's clock that is behind, and a status that lags."""
MARGIN_ONCE_DELETED = timedelta(seconds=15)
"""The same for a helper that was called off, and has no pod. Only a request that is still on its
way could start it. With the full margin, a halt would not confirm within its default timeout."""

CAPABILITIES = {
    StepAction.REBOOT: ("SYS_BOOT",),
    StepAction.CRASH: ("KILL",),
    StepAction.FREEZE: ("KILL",),
    StepAction.THAW: ("KILL",),
    # It needs the last two only to open the pod's network namespace, and to enter it.
    StepAction.CUT: ("NET_ADMIN", "SYS_ADMIN", "SYS_PTRACE"),
    # To see who listens on a port, it reads another user's /proc/PID/ns/net and /proc/PID/fd.
    StepAction.KILL_PROCESS: ("KILL", "SYS_PTRACE", "DAC_READ_SEARCH"),
}
"""The steps that a helper pod carries out, and the Linux capabilities that each needs."""

_ONLY_CHAOSD = "only chaosd may create helper pods"
"""How the chart's admission policy refuses any other account."""
_MAX_MESSAGE_LENGTH = 300
_STATE_BY_EXIT_CODE = {0: StepState.KILLED, 2: StepState.FAILED, 3: StepState.REFUSED}
_EXIT_VICTIM_GONE = 4
"""The exit codes are documented in :mod:`chaosd.helper`."""


def helper_name(intent_id: str) -> str:
    """The name of an intent's helper pod."""
    return NAME + intent_id


def read_helper(reads: ClusterClient, intent: Intent) -> Pod | None:
    """Read an intent's helper pod. Another pod of that name is not ours to judge or to remove."""
    pod = reads.pod(intent.helper.namespace, helper_name(intent.id)) if intent.helper else None
    return pod if pod and pod.labels.get(INTENT_LABEL) == intent.id else None


def order_of(pod: Pod) -> str:
    """The kind of step that a helper pod carries out; empty for any other pod.

    Anyone can copy the labels, but only a privileged namespace admits ``hostPID``.
    """
    return pod.labels.get(HELPER_LABEL, "") if pod.spec.host_pid else ""


def time_text(at: datetime) -> str:
    """Format a time for a helper's arguments."""
    return at.astimezone(UTC).isoformat().replace("+00:00", "Z")


def helper_pod(intent: Intent, step: Step) -> dict[str, Any]:
    """Build the manifest of a step's helper pod.

    The victim's ``identity`` is the boot ID or the container ID. For a process, ``container`` has
    its name and port, like ``etcd:2380``. Raises ValueError if the step can't have a helper.
    """
    helper = intent.helper
    victim = step.victim
    node = victim.name if victim.kind == NODE else victim.node
    if helper is None or not node or not victim.identity:
        raise ValueError(f"no helper pod can {step.action} {victim}")
    times = {"--not-before": step.reserved_at, "--not-after": not_after(intent, step)}
    is_for_container = facts_of_step(step.action).keeps_pod
    arguments = ["--container-id" if is_for_container else "--boot-id", victim.identity]
    if step.action is StepAction.KILL_PROCESS:
        program, _, port = victim.container.rpartition(":")
        arguments += ["--program", program, "--port", port]
    for name, at in times.items():
        arguments += [name, time_text(at)]
    if step.action is StepAction.REBOOT and intent.is_without_drain:
        arguments.append("--no-sync")  # it rehearses a power cut
    labels = {HELPER_LABEL: str(step.action), INTENT_LABEL: intent.id}
    manifest = pod_manifest(helper, helper_name(intent.id), labels, step.action, arguments)
    manifest["spec"]["nodeName"] = node
    return manifest


def pod_manifest(
    helper: Helper,
    name: str,
    labels: Mapping[str, str],
    action: StepAction,
    arguments: Sequence[str] = (),
) -> dict[str, Any]:
    """Build the manifest of a helper pod for ``action``, not yet assigned to a node."""
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": name,
            "namespace": helper.namespace,
            # The admission policy would refuse it with a mesh's sidecar.
            "labels": {"app.kubernetes.io/name": "chaosd-helper", **OPT_OUT_LABELS, **labels},
            "annotations": {**OPT_OUT_ANNOTATIONS},
        },
        "spec": {
            "restartPolicy": "Never",
            "activeDeadlineSeconds": 60,
            "terminationGracePeriodSeconds": 1,
            "hostPID": True,
            "automountServiceAccountToken": False,
            "enableServiceLinks": False,
            "tolerations": [{"operator": "Exists"}],
            "containers": [_container(helper, action, arguments)],
        },
    }


def _container(helper: Helper, action: StepAction, arguments: Sequence[str]) -> dict[str, Any]:
    return {
        "name": "helper",
        "image": helper.image,
        "imagePullPolicy": "IfNotPresent",
        "command": ["python", "-m", "chaosd.helper"],
        "args": ["kill" if action is StepAction.KILL_PROCESS else str(action), *arguments],
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "securityContext": {
            "allowPrivilegeEscalation": False,
            "capabilities": {"drop": ["ALL"], "add": [*CAPABILITIES[action]]},
            # AppArmor and SELinux would keep it from signalling other containers and the host.
            "appArmorProfile": {"type": "Unconfined"},
            "seLinuxOptions": {"type": "spc_t"},
            "runAsUser": 0,
            "runAsGroup": 0,
            "runAsNonRoot": False,
            "readOnlyRootFilesystem": True,
        },
        "resources": {
            "requests": {"cpu": f"{REQUESTED_MILLICORES}m", "memory": f"{REQUESTED_MEBIBYTES}Mi"},
            "limits": {"memory": "64Mi"},
        },
    }


def strike(
    reads: ClusterClient,
    intent: Intent,
    step: Step,
    timeout: float,
    build: Callable[[Intent, Step], dict[str, Any]] = helper_pod,
) -> Struck:
    """Create the step's helper pod, once. On success the state is None until :func:`fence` knows.

    Raises Unanswered or ServerFault if the pod may have been created.
    """
    try:
        manifest = build(intent, step)
        reads.make_pod(manifest["metadata"]["namespace"], manifest, timeout)
    except Conflict:
        return Struck(None, f"helper pod {helper_name(intent.id)} already exists")
    except ServerFault:
        raise
    except (Answered, NotSent, ValueError) as error:
        return Struck(StepState.FAILED, f"no helper pod was created: {error}")
    return Struck(None, f"helper pod {helper_name(intent.id)} was created")


def fence(reads: ClusterClient, intent: Intent, step: Step, now: datetime) -> Struck:
    """Find out what a step's helper pod did, and delete the pod when it is no longer needed.

    The victim's state counts first, then the helper's exit message or the kubelet's rejection. If
    none of them tells, the step stays open until the helper would refuse to act and its pod has
    been deleted; then nothing happened. To be safe, a victim that isn't Ready by then counts as
    killed. The pod of a step that was called off is deleted at once, but it may have acted just
    before, so the same rules apply. Raises CallFailed if something could not be read.
    """
    if intent.helper is None:
        return Struck(StepState.FAILED, "no helper pod was created: none is configured")
    pod = read_helper(reads, intent)
    called_off = call_off_detail(step)
    margin = MARGIN_ONCE_DELETED if called_off and pod is None else MARGIN
    late = now > not_after(intent, step) + margin
    if called_off and pod is not None and not (pod.deleting or pod.finished or termination(pod)):
        reads.remove_pod(pod.namespace, pod.name, pod.uid)  # even if the victim can't be read
    victim = _read_victim(reads, step)
    rejected = rejection(pod) if pod else None
    # A kubelet admits all pods again after a reboot, and may then reject the helper that caused it.
    not_rebooted = _ends_container(step) or now <= step.strike_by
    never_ran = rejected is not None and not_rebooted
    if step.action is StepAction.KILL_PROCESS:
        fenced = _judge_process_kill(pod, victim, late=late)
    elif victim.change:
        fenced = _judge_by_victim(victim, pod, never_ran=never_ran)
    elif rejected and (never_ran or (late and victim.ready)):
        fenced = Struck(StepState.FAILED, rejected)
    else:
        fenced = _judge_by_helper(pod, step, late, victim.ready)
    has_no_report = pod is None or (_has_ended_unstarted(pod) and not rejected)
    if called_off and fenced.state is StepState.FAILED:
        fenced = Struck(StepState.REFUSED, f"its helper was stopped: {called_off}")
    elif called_off and fenced.state is StepState.UNCLEAR:
        fenced = Struck(fenced.state, f"its helper was stopped: {called_off}; {fenced.detail}")
    elif has_no_report and late and not victim.change and fenced.state is not StepState.KILLED:
        fenced = with_start_failure(reads, intent.helper.namespace, intent, fenced)
    if pod is not None and (fenced.state or late):
        went_down = bool(victim.change) or fenced.state is StepState.KILLED
        _remove(reads, pod, was_reset=went_down and step.action is StepAction.REBOOT)
    # Only static pods are crashed for etcd and the control plane. Their containers outlive their
    # mirror pods, so the helper may still act until its kubelet hears of the deletion.
    is_static = _ends_container(step) and intent.target is not TargetKind.POD
    if is_static and victim.gone and fenced.state is StepState.UNCLEAR and not late:
        return Struck(None)
    return fenced


def _has_ended_unstarted(pod: Pod) -> bool:
    """Whether its deadline or its deletion ended a helper pod before it had a container."""
    return pod.finished and not any(status.container_id for status in pod.statuses)


def _remove(reads: ClusterClient, pod: Pod, *, was_reset: bool) -> None:
    """Delete a helper that has ended or will refuse, so nothing waits if that is forbidden.

    A reset without a sync loses the CNI state of a pod as young as the helper. containerd may then
    never remove its sandbox, and a graceful deletion would stay ``Terminating``.
    """
    if was_reset or not pod.deleting:
        with suppress(Forbidden):
            reads.remove_pod(pod.namespace, pod.name, pod.uid, force=was_reset)


def _ends_container(step: Step) -> bool:
    """Whether the victim is a container. Otherwise it is a node, or a process on one."""
    return facts_of_step(step.action).ends_container


class _VictimState(NamedTuple):
    """The victim as it is now. ``change`` is the evidence that it went down, if any."""

    change: str | None
    ready: bool = False
    gone: bool = False


def _read_victim(reads: ClusterClient, step: Step) -> _VictimState:
    victim = step.victim
    if not _ends_container(step):
        node = reads.node(victim.name)
        if node is None or node.uid != victim.uid:
            return _VictimState("the node is gone", gone=True)
        if node.boot_id != victim.identity:
            return _VictimState(f"the machine has restarted: boot ID {node.boot_id}", node.ready)
        return _VictimState(None, node.ready)
    pod = reads.pod(victim.namespace, victim.name)
    if pod is None or pod.uid != victim.uid:
        return _VictimState("the pod is gone", gone=True)
    running = pod.running_id(victim.container)
    if running != victim.identity:
        state = f"runs as {running} now" if running else "has ended"
        return _VictimState(f"container {victim.container} {state}", pod.ready)
    return _VictimState(None, pod.ready)


def termination(pod: Pod | None) -> Terminated | None:
    """How a helper's container ended; None if it hasn't."""
    statuses = pod.status.container_statuses if pod else None
    return next(filter(None, (status.state.terminated for status in statuses or ())), None)


def rejection(pod: Pod) -> str | None:
    """Why the kubelet failed the pod without running its program, if it did."""
    status = pod.status
    ended = termination(pod)
    if ended is not None and ended.reason == "StartError":
        return NOT_STARTED + clipped(ended.message, _MAX_MESSAGE_LENGTH)
    if status.phase != Phase.FAILED or status.reason in ("", "DeadlineExceeded"):
        return None
    if ended or any(container.container_id for container in status.container_statuses or ()):
        return None
    why = clipped(f"{status.reason}: {status.message}".removesuffix(": "), _MAX_MESSAGE_LENGTH)
    return f"the kubelet of {pod.node} rejected the helper pod: {why}"


def _judge_by_victim(victim: _VictimState, pod: Pod | None, *, never_ran: bool) -> Struck:
    """Whether the helper took the victim down, or somebody else may have.

    A helper that restarts its machine can't report that. One that finds its victim restarted may
    be the second run of the one that did it. No helper deletes a pod or a node.
    """
    ended = termination(pod)
    code = ended.exit_code if ended else None
    if code != 0 and (victim.gone or never_ran or code in _STATE_BY_EXIT_CODE):
        return Struck(StepState.UNCLEAR, f"{victim.change}, and the helper reported no kill")
    return Struck(StepState.KILLED, victim.change or "")


def _judge_process_kill(pod: Pod | None, node: _VictimState, *, late: bool) -> Struck:
    """The cluster shows no trace of a killed process, so silence leaves the result unclear."""
    ended = termination(pod)
    if ended and ended.exit_code in _STATE_BY_EXIT_CODE:
        return Struck(_STATE_BY_EXIT_CODE[ended.exit_code], ended.message.strip())
    if node.change:
        return Struck(StepState.UNCLEAR, f"{node.change}, and the helper reported no kill")
    if pod and (rejected := rejection(pod)):
        return Struck(StepState.FAILED, rejected)
    if late and ended and ended.exit_code == _EXIT_VICTIM_GONE:
        return Struck(StepState.REFUSED, ended.message.strip())
    if late and (pod is None or pod.finished or not node.ready):
        return Struck(StepState.UNCLEAR, "the helper did not report whether it killed the process")
    return Struck(None)


def with_start_failure(
    reads: ClusterClient, namespace: str, intent: Intent, fenced: Struck
) -> Struck:
    """Add why a helper pod never started, such as an image that can't be pulled."""
    with suppress(CallFailed):
        if events := reads.start_failures(namespace, helper_name(intent.id)):
            # The cause is in the longest: the others only say "Error: ImagePullBackOff".
            cause = clipped(max((event.message for event in events), key=len), _MAX_MESSAGE_LENGTH)
            return Struck(fenced.state, NOT_STARTED + cause)
    return fenced


def _judge_by_helper(pod: Pod | None, step: Step, late: bool, ready: bool) -> Struck:
    """Judge a step by the helper's exit, or by its silence.

    A helper that found its victim gone may be the second run of one that killed it. In that case
    the kill will show soon.
    """
    if pod is not None:
        ended = termination(pod)
        exit_message = ended.message.strip() if ended else ""
        report = exit_message or pod.status.message or f"the helper pod {pod.phase}"
        code = ended.exit_code if ended else None
        if code in _STATE_BY_EXIT_CODE:
            return Struck(_STATE_BY_EXIT_CODE[code], report)
        if late and code == _EXIT_VICTIM_GONE:
            return Struck(StepState.REFUSED, report)
        if late and pod.finished:
            return Struck(StepState.FAILED, f"{report}, and nothing was killed")
    if late and not ready and _ends_container(step) and call_off_detail(step):
        # That may be why it was called off, so the workload must not be blamed.
        return Struck(StepState.UNCLEAR, f"{step.victim} is not Ready, but has not restarted")
    if late and not ready:
        detail = f"{step.victim} is not Ready, and its helper did not report: assumed killed"
        return Struck(StepState.KILLED, detail)
    if late and pod is None:
        return Struck(StepState.FAILED, "no helper pod exists, and nothing was killed")
    return Struck(None)


def describe_helper_readiness(
    reads: ClusterClient, configuration: Configuration, *, is_chaosd: bool = True
) -> tuple[str, ...]:
    """Describe which live policies need helper pods, and whether one could be created.

    This sends a dry run, which is subject to quotas and admission
    (https://kubernetes.io/docs/reference/using-api/api-concepts/#dry-run).
    ``is_chaosd``: the requests come from chaosd's own account, and not from a person's.
    """
    helper = configuration.helper
    policies = [
        policy
        for policy in configuration.policies
        if facts_of_policy(policy).may_need_helper and not policy.dry_run
    ]
    if helper is None or not policies:
        return ()
    place = f"in namespace {helper.namespace}"
    names = ", ".join(policy.name for policy in policies)
    clusters = {name for policy in policies for name in policy.clusters}
    on_hosts = any(cluster.endpoints for cluster in configuration.etcd if cluster.name in clusters)
    # The chart's admission policy admits only the orders that live policies need.
    # An etcd member in a static pod is crashed.
    for_etcd = StepAction.KILL_PROCESS if on_hosts else StepAction.CRASH
    orders = {
        StepAction(facts.steps[0]) if facts.helper is Need.ALWAYS else for_etcd
        for facts in (facts_of_policy(policy) for policy in policies)
    }
    summary = f"Helper pods run for {names}: as root of the node, from image {helper.image}."
    try:
        for order in sorted(orders):
            _try_helper(reads, helper, order)
    except CallFailed as error:
        if not is_chaosd and _ONLY_CHAOSD in str(error):
            unchecked = (
                f"Helper pods were not checked, because only chaosd may create them {place}."
                " To check them, run `chaosd check --cluster` in chaosd's pod."
            )
            return (summary, unchecked)
        fix = _suggest_fix(error, helper.namespace)
        return (
            summary,
            f"NO HELPER POD can be created {place} now, so those policies can't act: {error}{fix}",
        )
    return (summary, f"A helper pod could be created {place} now.")


def read_admission_reasons(reads: ClusterClient, helper: Helper, order: StepAction) -> Reasons:
    """A reason if the API server would reject this account's helper pod. Raises CallFailed."""
    try:
        _try_helper(reads, helper, order)
    except (Forbidden, Invalid, NotFound) as error:
        why = clipped(str(error), _MAX_MESSAGE_LENGTH) + _suggest_fix(error, helper.namespace)
        return (Reason(Code.NO_HELPER, f"no helper pod can be created: {why}"),)
    return ()


def _try_helper(reads: ClusterClient, helper: Helper, order: StepAction) -> None:
    trial = pod_manifest(helper, NAME + "trial", {HELPER_LABEL: "trial"}, order)
    reads.try_pod(helper.namespace, trial)


def _suggest_fix(error: CallFailed, namespace: str) -> str:
    if isinstance(error, NotFound):
        return f"; create it with: kubectl create namespace {namespace}"
    if isinstance(error, Forbidden) and "PodSecurity" in error.message:
        label = "pod-security.kubernetes.io/enforce=privileged"
        return f"; allow it with: kubectl label namespace {namespace} {label}"
    if isinstance(error, Forbidden) and "security context constraint" in error.message:
        command = f"oc adm policy add-scc-to-user privileged -z default -n {namespace}"
        return f"; allow it with: {command}"
    return ""


def failed_reboot_reasons(scope: Scope) -> Reasons:
    """A reason not to drain a node for a reboot, if the last one failed with the same helper."""
    failed, policy = scope.failed_reboot, scope.policy
    # Without a drain, another try costs nothing.
    drains_first = policy.action is Action.REBOOT and not skips_drain(policy)
    if not (drains_first and failed and failed.helper == scope.configuration.helper):
        return ()
    detail = (
        f"the last reboot failed: {failed.steps[-1].detail}. Correct helper.image, or fix the cause"
        f" and run: chaosd forgive {failed.workload}"
    )
    return (Reason(Code.NO_HELPER, detail),)
