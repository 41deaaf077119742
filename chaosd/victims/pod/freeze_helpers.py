"""The helper pods of one freeze: how they are made, and what they have reported.

The first helper stops a container's processes, and resumes them by its own clock or when its pod is
deleted. A thaw helper only resumes, which is always safe. ``chaosd.helper`` has the exit codes.
The helper of a cut is made like the first one, and reports like it.
"""

import math
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from datetime import datetime
from enum import IntEnum
from itertools import pairwise
from typing import Annotated, Any

import msgspec
from msgspec import Meta, Struct
from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import MAX_FREEZE, Helper
from chaosd.http import UNREADABLE
from chaosd.k8s.pods import HELPER_LABEL, INTENT_LABEL, Pod
from chaosd.ledger.action_state import Freeze
from chaosd.ledger.ledger import Intent, Step, StepAction
from chaosd.victims import helper

VICTIM = "chaosd.io/victim"
"""The annotation of a helper pod that names the frozen pod, as ``namespace/name``."""
_READY_PORT = 8077
"""The first helper listens there while all processes are stopped."""
_START_SECONDS = 60
_THAW_SECONDS = 120
_Time = Annotated[datetime, Meta(tz=True)]


class Exit(IntEnum):
    """The exit codes after which the first helper has left nothing stopped."""

    THAWED = 0
    BAD_ARGUMENTS = 2
    REFUSED = 3
    NO_CONTAINER = 4
    GAVE_UP = 5


class Report(Struct, frozen=True, rename="camel"):
    """A helper's termination message. Its times are by the node's clock."""

    processes: int = 0
    stopped_at: _Time | None = None
    resumed_at: _Time | None = None
    held_seconds: Annotated[float, Meta(ge=0, le=1_000_000)] | None = None
    ended_by: str = ""
    message: str = ""
    packets: Annotated[int, Meta(ge=0, le=10**15)] | None = None


def report_of(pod: Pod | None) -> Report:
    """Parse a helper's termination message. Other text becomes the report's ``message``."""
    ended = helper.termination(pod)
    text = ended.message.strip() if ended else ""
    try:
        return msgspec.json.decode(text, type=Report)
    except UNREADABLE:
        # Messages are stored, and a report has the addresses of callers.
        return Report(message="the helper's report is damaged" if '"address"' in text else text)


def with_start(intent: Intent, freeze: Freeze, first: Pod | None, now: datetime) -> Freeze:
    """Correct the start by the first helper's report, as far as the node's clock can be right."""
    stopped_at = report_of(first).stopped_at
    if first is not None and first.ready and freeze.frozen_at is None:
        stopped_at = stopped_at or first.ready_since
    if stopped_at is None:
        return freeze
    return replace(freeze, frozen_at=min(max(stopped_at, intent.reserved_at), now))


def exit_code(pod: Pod | None) -> int | None:
    """A helper's exit code; None while it has none."""
    ended = helper.termination(pod)
    return ended.exit_code if ended else None


def has_run(pod: Pod | None) -> bool:
    """Whether a helper is known to have run and ended. One that never ran has an exit code too."""
    ended = helper.termination(pod)
    return ended is not None and ended.reason != "ContainerStatusUnknown"


def is_second_refusal(pod: Pod) -> bool:
    """Whether a helper refused when it was run again, which says nothing about its first run."""
    return exit_code(pod) == Exit.REFUSED and pod.restarts > 0


class Helpers(Struct, frozen=True):
    """The helper pods of one intent, as they are in the cluster."""

    intent_id: str
    first: Pod | None = None
    thaws: tuple[Pod, ...] = ()
    """Oldest first."""

    @property
    def pods(self) -> tuple[Pod, ...]:
        return (self.first, *self.thaws) if self.first else self.thaws

    @property
    def has_first_ended_well(self) -> bool:
        """Whether the first helper has ended and left nothing stopped, or never ran."""
        first = self.first
        if first is None or is_second_refusal(first):
            return False
        return exit_code(first) in [*Exit] or bool(helper.rejection(first))

    @property
    def is_first_alive(self) -> bool:
        """Whether the first helper runs, or may still start."""
        first = self.first
        return first is not None and not first.finished and exit_code(first) is None

    @property
    def has_ended(self) -> bool:
        """Whether they prove that nothing is frozen, without help from the ledger.

        A refusal may be that of a second run. If it wasn't, chaosd has deleted the pod.
        """
        first = self.first
        is_doubtful = first is not None and exit_code(first) == Exit.REFUSED and not first.deleting
        return (self.has_first_ended_well and not is_doubtful) or self.proof is not None

    @property
    def proof(self) -> Pod | None:
        """A thaw helper that has seen no process stopped any more."""
        return next((pod for pod in self.thaws if exit_code(pod) == 0), None)


def read_helpers(reads: ClusterClient, namespace: str, intent_id: str) -> Helpers:
    """Read the helper pods of one intent."""
    listed = list_helpers(reads, namespace)
    return next(
        (helpers for helpers in listed if helpers.intent_id == intent_id),
        Helpers(intent_id),
    )


def list_helpers(reads: ClusterClient, namespace: str | None) -> Iterator[Helpers]:
    """Read the helper pods of all freezes. A ``namespace`` of None means all namespaces."""
    selector = f"{HELPER_LABEL} in ({StepAction.FREEZE},{StepAction.THAW})"
    return group_helpers(pod for page in reads.pods(namespace, selector) for pod in page)


def group_helpers(helper_pods: Iterable[Pod]) -> Iterator[Helpers]:
    """Group the helper pods of freezes by namespace and intent. Other pods are left out."""
    by_intent: dict[tuple[str, str], dict[str, Pod]] = {}
    for pod in helper_pods:
        if helper.order_of(pod) in (StepAction.FREEZE, StepAction.THAW):
            key = (pod.namespace, pod.labels.get(INTENT_LABEL, ""))
            by_intent.setdefault(key, {})[pod.name] = pod
    for (_, intent_id), pods in by_intent.items():
        first = pods.pop(helper.helper_name(intent_id), None)
        thaws = sorted(filter(thaw_number, pods.values()), key=thaw_number)
        if first or thaws:
            yield Helpers(intent_id, first, tuple(thaws))


def thaw_number(pod: Pod) -> int:
    """Which try a thaw helper is, from 1; 0 for any other pod."""
    _, separator, number = pod.name.rpartition("-thaw-")
    return int(number) if separator and number.isdecimal() else 0


def argument(pod: Pod, name: str) -> str | None:
    """The value of one of a helper's arguments."""
    words = pod.containers[0].command_line if pod.containers else ()
    return next((value for key, value in pairwise(words) if key == name), None)


def time_argument(pod: Pod, name: str) -> datetime | None:
    """The value of a helper's argument that is a time."""
    with suppress(msgspec.ValidationError):
        at: datetime = msgspec.convert(argument(pod, name), _Time)
        return at
    return None


def holding_manifest(intent: Intent, step: Step) -> dict[str, Any]:
    """Build the manifest of the first helper. Raises ValueError if the step can't have one."""
    seconds = math.ceil(min(intent.hold, MAX_FREEZE.total_seconds()))
    manifest = helper.helper_pod(intent, step)
    manifest["metadata"]["annotations"][VICTIM] = step.victim.path
    spec = manifest["spec"]
    spec["activeDeadlineSeconds"] = _START_SECONDS + seconds
    spec["terminationGracePeriodSeconds"] = 5  # time to resume the processes on SIGTERM
    container = spec["containers"][0]
    container["args"] += ["--hold", str(seconds)]
    container["readinessProbe"] = {
        "tcpSocket": {"port": _READY_PORT},
        "periodSeconds": 1,
        "failureThreshold": 1,
    }
    return manifest


class Frozen(Struct, frozen=True):
    """A container that may be frozen."""

    pod: str
    """Its pod, as ``namespace/name``."""
    node: str
    container_id: str
    late_until: datetime | None = None
    """Until when the first helper may still begin; None if it can't any more."""


def thaw_manifest(settings: Helper, intent_id: str, number: int, frozen: Frozen) -> dict[str, Any]:
    """Build the manifest of a thaw helper. It keeps resuming until no late freeze can begin."""
    arguments: Sequence[str] = ["--container-id", frozen.container_id]
    if frozen.late_until:
        arguments = [*arguments, "--until", helper.time_text(frozen.late_until)]
    name = f"{helper.helper_name(intent_id)}-thaw-{number}"
    labels = {HELPER_LABEL: str(StepAction.THAW), INTENT_LABEL: intent_id}
    manifest = helper.pod_manifest(settings, name, labels, StepAction.THAW, arguments)
    manifest["metadata"]["annotations"][VICTIM] = frozen.pod
    spec = manifest["spec"]
    spec["nodeName"] = frozen.node
    spec["activeDeadlineSeconds"] = _THAW_SECONDS
    # A node without free CPU or memory must not reject it.
    spec["containers"][0]["resources"]["requests"] = {"cpu": "0", "memory": "0"}
    return manifest
