"""Stop the helper pods that no intent owns, because the ledger that knew them was lost."""

from collections.abc import Callable, Sequence
from datetime import datetime, timedelta

from chaosd.actions import facts_of_step
from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Forbidden
from chaosd.config.model import Helper
from chaosd.k8s.pods import HELPER_LABEL, INTENT_LABEL, Pod
from chaosd.ledger.ledger import StepAction
from chaosd.text import one_line
from chaosd.victims import helper
from chaosd.victims.helper_owners import HelperOwners
from chaosd.victims.pod.freeze_helpers import argument, group_helpers, time_argument
from chaosd.victims.pod.thaw import frozen_by, thaw_stray
from chaosd.victims.rights import find_missing_permissions
from chaosd.victims.target import Right


def end_strays(
    reads: ClusterClient,
    settings: Helper | None,
    read_owners: Callable[[], HelperOwners],
    now: datetime,
) -> Sequence[str]:
    """Thaw and delete helpers that no intent owns. Raises CallFailed.

    Returns the freezes that aren't proven over, and the helpers that may still kill. Without
    ``settings``, all namespaces are searched.
    """
    pages = reads.pods(settings.namespace if settings else None, HELPER_LABEL)
    pods = [pod for page in pages for pod in page]
    # Read after the pods, because an intent is written before its helper is created.
    owners = read_owners() if pods else HelperOwners()
    strays = [pod for pod in pods if owners.is_stray(pod)]
    pending = [
        f"{pod.labels[INTENT_LABEL]} ({pod.labels[HELPER_LABEL]} on node {pod.node})"
        for pod in filter(_is_kill_helper, strays)
        if not _stop(reads, pod, now)
    ]
    for helpers in group_helpers(strays):
        frozen = frozen_by(helpers)
        if frozen and thaw_stray(reads, helpers, settings, now):
            pending.append(f"{helpers.intent_id} ({one_line(frozen.pod)})")
    return pending


def find_helper_namespaces(api: Api) -> tuple[str, ...]:
    """Find the namespaces with helper pods of this installation, without a configuration.

    Other installations have helpers too, but each may create pods only beside its own. Raises
    CallFailed.
    """
    try:
        pages = ClusterClient(api).pods(None, HELPER_LABEL)
        namespaces = {pod.namespace for page in pages for pod in page if helper.order_of(pod)}
    except Forbidden:
        return ()
    needed = [Right("pods", ("create",), "thawing pods", namespace=name) for name in namespaces]
    denied = {permission.namespace for permission in find_missing_permissions(api, needed)}
    return tuple(sorted(namespaces - denied))


def find_stray_cuts(
    reads: ClusterClient,
    namespace: str | None,
    read_owners: Callable[[], HelperOwners],
    now: datetime,
) -> Sequence[Pod]:
    """Find the helpers that no intent owns, and whose cut may be in effect or may still begin.

    A ``namespace`` of None means all namespaces. Raises CallFailed.
    """
    pages = reads.pods(namespace, f"{HELPER_LABEL}={StepAction.CUT}")
    pods = [pod for page in pages for pod in page if _is_kill_helper(pod)]
    # Read after the pods, because an intent is written before its helper is created.
    owners = read_owners() if pods else HelperOwners()
    return [pod for pod in pods if owners.is_stray(pod) and not _is_over(pod, now)]


def end_stray_cut(
    reads: ClusterClient, namespace: str, intent_id: str, now: datetime
) -> str | None:
    """End a cut that no intent owns. Returns what is being waited for, or None once it is over.

    Raises CallFailed.
    """
    pod = reads.pod(namespace, helper.helper_name(intent_id))
    if pod is None or not _is_kill_helper(pod) or _stop(reads, pod, now):
        return None
    return f"waiting for the helper on node {pod.node} to end"


def _is_kill_helper(pod: Pod) -> bool:
    intent_id = pod.labels.get(INTENT_LABEL, "")
    facts = facts_of_step(helper.order_of(pod))
    ends_with_pod = facts.may_need_helper and not facts.needs_thaw
    return ends_with_pod and pod.name == helper.helper_name(intent_id)


def _stop(reads: ClusterClient, pod: Pod, now: datetime) -> bool:
    """Delete a helper that kills or cuts. Returns whether it can't act any more."""
    if not pod.deleting:
        reads.remove_pod(pod.namespace, pod.name, pod.uid)
    return _is_over(pod, now)


def _is_over(pod: Pod, now: datetime) -> bool:
    # A node that is cut off doesn't learn of the deletion, but its helper refuses after this time.
    not_after = time_argument(pod, "--not-after")
    hold = argument(pod, "--hold") or "0"  # a cut that it has begun lasts so much longer
    seconds = int(hold) if hold.isdecimal() and len(hold) <= 3 else 0  # or else it refuses
    wait = helper.MARGIN + timedelta(seconds=seconds)
    return pod.finished or not_after is None or now - wait > not_after
