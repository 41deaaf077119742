"""End a freeze, and prove that it has ended.

There are three proofs: the first helper's exit code, a thaw helper's exit code, and the end of the
container. Until there is one, chaosd deletes the first helper, which resumes the processes on
SIGTERM, and sends thaw helpers. What to do next is read from the cluster, so that any process can
go on where another has stopped, even without the ledger.

If the node can't pull the helper's image, there is no such proof, but there was no freeze either.
A halt then confirms within a minute, once the thaw helper can't pull the image either.

The last resort is to evict the pod. It is skipped if the first helper was never seen running, or
was still alive when chaosd deleted it, because the pod may then not be frozen at all.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from enum import Enum, auto

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import CallFailed, Conflict
from chaosd.config.model import Helper
from chaosd.k8s.pods import Phase, Pod
from chaosd.ledger.action_state import Freeze, Thaw
from chaosd.ledger.ledger import Intent, StepState
from chaosd.text import local
from chaosd.victims.helper import MARGIN_ONCE_DELETED, rejection, termination
from chaosd.victims.helper_owners import HelperOwners
from chaosd.victims.pod.cut_end import is_kubelet_in_touch
from chaosd.victims.pod.freeze_helpers import (
    VICTIM,
    Exit,
    Frozen,
    Helpers,
    argument,
    exit_code,
    has_run,
    list_helpers,
    read_helpers,
    report_of,
    thaw_manifest,
    thaw_number,
    time_argument,
    with_start,
)
from chaosd.victims.target import Undone
from chaosd.victims.timing import not_after
from chaosd.victims.unready import PULL_ERRORS

_REPORT_WITHIN = timedelta(seconds=10)
"""How long after the end of its hold the first helper's exit may take to show."""
_IN_FLIGHT = timedelta(seconds=2)
_STUCK_AFTER = timedelta(seconds=90)
"""How long thaw helpers get before the last resort. One may wait 40 s for a late freeze."""
_QUICK_TRIES = 3
_QUICK_PAUSE = timedelta(seconds=10)
_LONG_PAUSE = timedelta(minutes=1)
_CREATE_TIMEOUT_SECONDS = 5.0
_THAW_BY_REPORT = {"hold": Thaw.HELD, "containerEnded": Thaw.GONE}
_DETAILS = {
    Thaw.HELD: "was thawed when its hold was over",
    Thaw.EARLY: "was thawed early",
    Thaw.SECOND_HELPER: "was thawed by a second helper",
    Thaw.UNSEEN: "was found running by a second helper",
    Thaw.GONE: "ended while it was frozen",
    Thaw.EVICTED: "ended with its pod, which was evicted because no helper could thaw it",
    Thaw.NOT_FROZEN: "was not frozen",
}


class _Container(Enum):
    """What the victim's pod says about the frozen container."""

    RUNNING = auto()
    DELETING = auto()
    RESTARTED = auto()
    GONE = auto()
    UNKNOWN = auto()

    @property
    def has_ended(self) -> bool:
        return self in (_Container.RESTARTED, _Container.GONE)


def thaw(
    reads: ClusterClient, intent: Intent, freeze: Freeze, now: datetime, *, early: bool
) -> Undone:
    """End the intent's freeze if that is due, or now if ``early``. Raises CallFailed.

    Once the ledger has the thaw, this removes the helper pods, which were its proof.
    """
    if intent.helper is None:
        return _thawed(intent, freeze, Thaw.NOT_FROZEN, now)
    try:
        helpers = read_helpers(reads, intent.helper.namespace, intent.id)
    except CallFailed:
        # The permission may have gone with the policy. Replacing the pod must still end this.
        if intent.owes_thaw and _read_container(reads, intent).has_ended:
            return _ended_with_container(intent, freeze, now)
        raise
    if not intent.owes_thaw:
        remove_helpers(reads, helpers)
        return Undone(done=True, detail=freeze.detail)
    freeze = with_start(intent, freeze, helpers.first, now)
    container = _read_container(reads, intent)
    ends_at = _hold_ends_at(intent, freeze)
    is_held = helpers.is_first_alive and now <= ends_at + _REPORT_WITHIN
    if is_held and not (early or freeze.ending_at) and container is _Container.RESTARTED:
        # The helper exits with the container, but its kubelet may say so later. Only its report
        # has the callers, and the time at which the container ended.
        return Undone(done=False, detail="the container restarted; waiting for the helper's report")
    if proven := _find_proof(intent, freeze, helpers, container, now):
        ended = termination(helpers.first)
        return replace(proven, report=ended.message if ended else "")
    if _has_never_started(reads, intent, freeze, helpers, now):
        return _thawed(intent, freeze, Thaw.NOT_FROZEN, now)
    step = intent.unsettled
    if step and step.number == 1 and not helpers.pods and now <= step.strike_by + _IN_FLIGHT:
        return Undone(done=False, detail="its helper may still be pending")
    # A pod that is being deleted must get the chance to shut down.
    if is_held and not (early or freeze.ending_at or container is _Container.DELETING):
        return Undone(done=False, detail=f"frozen until {local(ends_at, 'UTC')}")
    ending_at = freeze.ending_at or now
    victim = intent.victim
    frozen = Frozen(victim.path, victim.node, victim.identity, _late_until(intent, helpers))
    detail = _send_thaw(reads, intent.helper, helpers, frozen, now)
    _delete_first(reads, helpers)
    is_stuck = _is_left_frozen(freeze, helpers, container) and now > ending_at + _STUCK_AFTER
    if helpers.first and helpers.first.phase == Phase.PENDING:
        freeze = replace(freeze, was_pending=True)
    return Undone(False, detail, replace(freeze, ending_at=ending_at), is_stuck)


def _is_left_frozen(freeze: Freeze, helpers: Helpers, container: _Container) -> bool:
    """Whether the first helper has died without resuming the container's processes."""
    # Nothing is evicted on a guess, nor while the first helper may still end it by its own clock.
    was_seen = freeze.frozen_at is not None or has_run(helpers.first)
    is_lost = was_seen and not helpers.is_first_alive and container is _Container.RUNNING
    # A helper that chaosd deleted resumed the processes on SIGTERM. Only the proof is missing.
    was_deleted = helpers.first is None and bool(freeze.detail)
    return is_lost and not was_deleted


def _has_never_started(
    reads: ClusterClient, intent: Intent, freeze: Freeze, helpers: Helpers, now: datetime
) -> bool:
    """Whether the first helper was deleted while Pending, and its node still lacks the image.

    Pending alone may be a status that lags.
    """
    if not freeze.was_pending or freeze.frozen_at or helpers.first or not helpers.thaws:
        return False
    states = (status.state.waiting for status in helpers.thaws[-1].statuses)
    lacks_image = any(waiting and waiting.reason in PULL_ERRORS for waiting in states)
    is_too_late = now > not_after(intent, intent.steps[0]) + MARGIN_ONCE_DELETED
    return lacks_image and is_too_late and is_kubelet_in_touch(reads, intent)


def _hold_ends_at(intent: Intent, freeze: Freeze) -> datetime:
    return freeze.frozen_at + timedelta(seconds=intent.hold) if freeze.frozen_at else freeze.due_at


def _find_proof(
    intent: Intent, freeze: Freeze, helpers: Helpers, container: _Container, now: datetime
) -> Undone | None:
    """Return the finished undo if something proves that no process is stopped, or will be."""
    if exit_code(helpers.first) in (Exit.THAWED, Exit.GAVE_UP):
        report = report_of(helpers.first)
        if freeze.frozen_at and report.held_seconds is not None:
            now = min(now, freeze.frozen_at + timedelta(seconds=report.held_seconds))
        return _thawed(intent, freeze, _THAW_BY_REPORT.get(report.ended_by, Thaw.EARLY), now)
    # After a freeze was seen, a refusal is that of a second run. It says nothing about the first.
    if helpers.has_first_ended_well and freeze.frozen_at is None:
        return _thawed(intent, freeze, Thaw.NOT_FROZEN, now)
    if container.has_ended:
        return _ended_with_container(intent, freeze, now)
    if helpers.proof is None:
        return None
    is_unseen = freeze.frozen_at is None or now > _hold_ends_at(intent, freeze)
    if is_unseen and not report_of(helpers.proof).processes:
        return _thawed(intent, freeze, Thaw.UNSEEN, now)
    has_first_died = helpers.first is not None and not helpers.is_first_alive
    return _thawed(intent, freeze, Thaw.SECOND_HELPER if has_first_died else Thaw.EARLY, now)


def _read_container(reads: ClusterClient, intent: Intent) -> _Container:
    """Never raises: a thaw doesn't need the pod."""
    victim = intent.victim
    try:
        pod = reads.pod(victim.namespace, victim.name)
    except CallFailed:
        return _Container.UNKNOWN
    if pod is None or pod.uid != victim.uid or pod.finished:
        return _Container.GONE
    # No running container may also be a status that a restarted kubelet has not filled in yet.
    if pod.running_id(victim.container) not in ("", victim.identity):
        return _Container.RESTARTED
    return _Container.DELETING if pod.deleting else _Container.RUNNING


def _ended_with_container(intent: Intent, freeze: Freeze, now: datetime) -> Undone:
    was_evicted = any(step.state is StepState.KILLED for step in intent.steps[1:])
    return _thawed(intent, freeze, Thaw.EVICTED if was_evicted else Thaw.GONE, now)


def _thawed(intent: Intent, freeze: Freeze, how: Thaw, at: datetime) -> Undone:
    detail = f"container {intent.victim.container} of {intent.victim} {_DETAILS[how]}"
    if freeze.detail and how in (Thaw.EARLY, Thaw.UNSEEN):  # why it was called off
        detail += f" ({freeze.detail})"
    return Undone(True, detail, replace(freeze, thawed_at=at, thaw=how, detail=detail))


def _late_until(intent: Intent, helpers: Helpers) -> datetime | None:
    """Until when the first helper may still begin; None once it is known to have begun."""
    step = intent.steps[0]
    if step.state is StepState.KILLED or _has_begun(helpers.first):
        return None
    return not_after(intent, step)


def _has_begun(first: Pod | None) -> bool:
    return first is not None and (first.ready or exit_code(first) is not None)


def _delete_first(reads: ClusterClient, helpers: Helpers) -> None:
    """The first helper resumes the processes on SIGTERM, even if no other can be created."""
    first = helpers.first
    if first is not None and helpers.is_first_alive and not first.deleting:
        reads.remove_pod(first.namespace, first.name, first.uid)


def _send_thaw(
    reads: ClusterClient, settings: Helper, helpers: Helpers, frozen: Frozen, now: datetime
) -> str:
    """Create the next thaw helper, unless one is at work or has only just failed.

    Returns what is being waited for, or why there is no helper.
    """
    waiting = f"waiting for a helper on node {frozen.node} to confirm the thaw"
    number = 1
    if helpers.thaws:
        last = helpers.thaws[-1]
        if rejected := rejection(last):
            waiting += f" ({rejected})"
        number = thaw_number(last) + 1
        pause = _QUICK_PAUSE if number <= _QUICK_TRIES else _LONG_PAUSE
        if not last.finished or now < last.created + pause:
            return waiting
    images = (container.image for pod in helpers.pods for container in pod.containers)
    image = settings.image or next(images, None)
    if image is None:
        return "no helper can thaw it, because the configuration has none"
    manifest = thaw_manifest(Helper(settings.namespace, image), helpers.intent_id, number, frozen)
    try:
        reads.make_pod(settings.namespace, manifest, _CREATE_TIMEOUT_SECONDS)
    except Conflict:  # another process was quicker
        return waiting
    except CallFailed as error:
        return f"no helper could be created to thaw it ({error})"
    with suppress(CallFailed):  # they go with the others at the latest
        remove_helpers(reads, replace(helpers, first=None))
    return waiting


def remove_helpers(reads: ClusterClient, helpers: Helpers) -> None:
    """Delete the helper pods of a freeze that has ended."""
    for pod in helpers.pods:
        if not pod.deleting:
            reads.remove_pod(pod.namespace, pod.name, pod.uid)


def find_strays(
    reads: ClusterClient, namespace: str | None, read_owners: Callable[[], HelperOwners]
) -> Sequence[Helpers]:
    """Find the helper pods of freezes that no intent will end."""
    freezes = [helpers for helpers in list_helpers(reads, namespace) if frozen_by(helpers)]
    # Read after the pods, because an intent is written before its helper is created.
    owners = read_owners() if freezes else HelperOwners()
    return [helpers for helpers in freezes if any(map(owners.is_stray, helpers.pods))]


def frozen_by(helpers: Helpers) -> Frozen | None:
    """What helper pods say of their victim; None if they aren't chaosd's."""
    pod = helpers.pods[0]
    container_id = argument(pod, "--container-id")
    if container_id is None or not pod.node:
        return None
    late_until = time_argument(pod, "--not-after") or time_argument(pod, "--until")
    victim = pod.annotations.get(VICTIM, pod.name)
    return Frozen(victim, pod.node, container_id, None if _has_begun(helpers.first) else late_until)


def _has_container_ended(reads: ClusterClient, frozen: Frozen) -> bool:
    """Whether a stray's container is seen to be gone. On a dead node no helper can prove that."""
    namespace, _, name = frozen.pod.partition("/")
    if not name:
        return False
    try:
        pod = reads.pod(namespace, name)
    except CallFailed:
        return False
    if pod is None or pod.finished:
        return True
    ids = {status.container_id for status in pod.statuses}
    return bool(ids) and ids.isdisjoint(("", frozen.container_id))


def thaw_stray(
    reads: ClusterClient, helpers: Helpers, settings: Helper | None, now: datetime
) -> str | None:
    """End a freeze that no intent owns. Returns what is being waited for, or None once it is over.

    A first helper that has begun stays until then, as the record of it. ``settings`` are those of
    the configuration. Raises CallFailed.
    """
    frozen = frozen_by(helpers)
    if frozen is None or helpers.has_ended or _has_container_ended(reads, frozen):
        remove_helpers(reads, helpers)
        return None
    namespace = helpers.pods[0].namespace
    image = settings.image if settings and settings.namespace == namespace else ""
    waiting = _send_thaw(reads, Helper(namespace, image), helpers, frozen, now)
    if helpers.thaws and not _has_begun(helpers.first):  # a thaw helper has the same record
        _delete_first(reads, helpers)
    return waiting
