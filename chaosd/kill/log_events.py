"""Typed names for what the engine reports, so that no reporter has to parse a sentence."""

from enum import StrEnum
from typing import override

from msgspec import Struct, to_builtins

from chaosd.ledger.shown import Shown


class IntentEvent(StrEnum):
    """The ``event`` of a log line about an intent. The texts are public: never change one."""

    RESERVED = "reserved"
    PLACEBO_RESERVED = "a placebo run: nothing is killed"
    NO_ANSWER = "no answer"
    UNDER_WAY = "under way"
    CALLED_OFF = "called off"
    FENCED = "fenced"
    SETTLED = "settled"
    NOT_SETTLED = "not settled"
    WAITING = "waiting"
    STEP_NOT_RESERVED = "step not reserved"
    PUT_BACK = "put back"
    PUT_BACK_UNWRITTEN = "put back, unwritten"
    CLEARED_UP = "cleared up"
    PROBE_FAILED = "a probe failed"
    OTHER_ALERT = "an alert of another namespace fired"
    SHOWED = "showed"
    TRAFFIC_NOT_COUNTED = "real traffic not counted"
    FAILOVER_MEASURED = "failover measured"
    API_MEASURED = "Kubernetes API measured"
    CALLERS_READ = "real callers read"
    BYSTANDERS_COMPARED = "other workloads compared"
    WITNESSED = "witnesses read"
    DATA_LOST = "data lost"
    CONCLUDED = "concluded"
    OBSERVED = "observed"
    PLACEBO_ENDED = "a placebo run has ended"
    NO_LONGER_WAITING = "no longer waiting for it"


def log_line_of(part: Shown) -> tuple[IntentEvent, dict[str, object]]:
    """The event and the fields with which one part of a kill's measurements is logged."""
    if part.failover:
        return IntentEvent.FAILOVER_MEASURED, {"failover": to_builtins(part.failover)}
    if part.kubernetes_api:
        return IntentEvent.API_MEASURED, {"kubernetesApi": to_builtins(part.kubernetes_api)}
    if part.callers:
        return IntentEvent.CALLERS_READ, {"callers": to_builtins(part.callers)}
    if part.bystanders:
        return IntentEvent.BYSTANDERS_COMPARED, {"bystanders": to_builtins(part.bystanders)}
    fields: dict[str, object] = {
        "weaknesses": [weakness.said for weakness in part.weaknesses],
        "passed": [*part.passed.values()],
        "blind": part.blind,
    }
    if part.freeze:
        fields["freeze"] = to_builtins(part.freeze)
    if part.front_door:
        fields["frontDoor"] = to_builtins(part.front_door)
    if part.changes:
        fields["changes"] = to_builtins(part.changes)
    if part.cut_pod:
        fields["cut"] = to_builtins(part.cut_pod)
    return IntentEvent.SHOWED, fields


class Operation(Struct, frozen=True):
    """What chaosd was doing to one named thing, such as ``Operation("fence intent", intent.id)``.

    The log shows all three parts. ``chaosd_failures_total`` gets them without ``subject``, so the
    other two must not contain a name or an ID.
    """

    before: str
    subject: str
    after: str = ""

    @property
    def label(self) -> str:
        """The text without the subject, for the metric."""
        return f"{self.before} {self.after}".rstrip()

    @override
    def __str__(self) -> str:
        return f"{self.before} {self.subject} {self.after}".rstrip()
