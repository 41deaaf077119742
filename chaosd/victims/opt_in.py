"""Opt-in labels and vetoes, including pauses and a team's own windows."""

from collections.abc import Iterable
from datetime import datetime, timedelta
from functools import lru_cache
from zoneinfo import ZoneInfo

from msgspec import Struct
from msgspec.structs import replace

from chaosd import duration
from chaosd.config.model import OptIn
from chaosd.k8s.karpenter import DO_NOT_DISRUPT, FOREVER, parse_protection
from chaosd.k8s.meta import Object, Texts
from chaosd.k8s.owner_errors import OwnerError, errors_of, find_errors, is_plain, label_typos
from chaosd.k8s.owner_keys import (
    ACTIONS,
    ANNOTATIONS,
    ENABLED,
    MAX_LENGTH,
    PAUSED_UNTIL,
    TOO_LONG,
    WINDOWS,
    Written,
    read_each,
    written_on,
)
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import Workload
from chaosd.reasons import Code, Reason, Reasons
from chaosd.schedule.period import parse_instant
from chaosd.schedule.windows import Windows, parse_windows, strikeable
from chaosd.text import clipped
from chaosd.victims.accepted_actions import action_reasons, describe_bad_actions, parse_actions
from chaosd.victims.target import Scope

_MAX_ERRORS = 3
_MAY_EVICT: dict[str, str | None] = {
    DO_NOT_DISRUPT: "false",
    "cluster-autoscaler.kubernetes.io/safe-to-evict": "true",
    "descheduler.alpha.kubernetes.io/prefer-no-eviction": None,
}
"""Annotations against evictions, and the one value of each that allows them after all."""
NO_LABELS: Texts = frozendict()


class OptInState(Struct, frozen=True):
    """What an object's labels and annotations tell chaosd at one moment."""

    labels: Texts = NO_LABELS
    paused: str | None = None
    """Why it is paused now. Completes the sentence "the workload is ..."."""
    closed: str | None = None
    """Why its own windows allow no kill now. Completes the same sentence."""
    windows: str | None = None
    """Its windows annotation as written, whether they are open or not."""
    rate: Texts = NO_LABELS
    """Of a namespace: its settings for the kill rate of each of its workloads."""
    errors: tuple[str, ...] = ()
    """What is wrong with keys that guard or restrict. Each is a veto."""
    ignored: tuple[str, ...] = ()
    """What is wrong with the first few of its other keys."""
    actions: frozenset[str] | None = None
    """The only actions on pods that its owner accepts; None if the owner has listed none."""
    source: TemplateSource | None = None


class TemplateSource(Struct, frozen=True):
    """What a workload's ``workloadRef`` names. It can restrict the workload, but not opt it in."""

    subject: str
    vetoes: Reasons
    actions: frozenset[str] | None


UNMARKED = OptInState()
"""The state of an object that neither opts in nor vetoes."""


class OtherValueVeto(Reason, frozen=True):
    """A veto by another value of a custom opt-in label, which ``optIn.otherValues`` can turn off.

    It is a subclass, not a field, because the fields of Reason are public JSON. It is encoded like
    any Reason, but doesn't compare equal to one.
    """


class ErrorVeto(Reason, frozen=True):
    """A veto by an error in a key that guards or restricts. A subclass for the same reason."""


def opt_in_state(obj: Object, scope: Scope) -> OptInState:
    """Evaluate the labels and annotations of a workload with its template, a pod or a namespace."""
    state = _own_state(obj, scope)
    if not isinstance(obj, Workload) or (source := obj.template_source) is None:
        return state
    subject = f"{source.key.kind} {source.name} (workloadRef)"
    of_source = _own_state(source, scope)
    # A paused or aborted Rollout keeps its old pods, which lack the template's new labels.
    of_template = plain_label_state(source.template.metadata.labels or NO_LABELS, scope)
    opt_in = scope.configuration.opt_in
    reasons = vetoes(opt_in, subject, of_source) or vetoes(opt_in, subject, of_template)
    reasons += source.against
    return replace(state, source=TemplateSource(subject, reasons, of_source.actions))


def _own_state(obj: Object, scope: Scope) -> OptInState:
    meta = obj.metadata
    written = written_on(obj)
    if is_plain(written):
        return OptInState(meta.labels or NO_LABELS)
    state = plain_label_state(meta.labels or NO_LABELS, scope)
    if errors := find_errors(written, meta.namespace, (scope.configuration.opt_in.label,)):
        ignored = tuple(error.text for error in errors if not error.spares)[:_MAX_ERRORS]
        state = replace(state, errors=_sparing(errors), ignored=ignored)
    return _with_times(_with_actions(state, written), written, scope)


def _with_actions(state: OptInState, written: Written) -> OptInState:
    texts = read_each(written, ACTIONS, ANNOTATIONS)
    if not texts:
        return state
    if error := next(filter(None, map(describe_bad_actions, texts)), None):
        return replace(state, errors=(*state.errors, error))
    return replace(state, actions=parse_actions(texts))


def _with_times(state: OptInState, written: Written, scope: Scope) -> OptInState:
    """Add the pauses and the windows that are written as annotations."""
    zone = scope.configuration.windows.zone
    windows = read_each(written, WINDOWS, ANNOTATIONS)
    pauses = (_pause_detail(text, scope) for text in read_each(written, PAUSED_UNTIL, ANNOTATIONS))
    closures = (_closed_detail(text, zone, scope.policy.deadline, scope.now) for text in windows)
    return replace(
        state,
        paused=next(filter(None, pauses), state.paused),
        closed=next(filter(None, closures), state.closed),
        windows=next(iter(windows), None),
    )


def _sparing(errors: Iterable[OwnerError]) -> tuple[str, ...]:
    return tuple(error.text for error in errors if error.spares)[:_MAX_ERRORS]


def ignored_keys(workload: Object, opt_in: OptIn) -> list[OwnerError]:
    """The errors that don't spare a workload. Those in keys that chaosd knows come first."""
    errors = (error for error in errors_of(workload, (opt_in.label,)) if not error.spares)
    return sorted(errors, key=lambda error: error.key is None)


def label_state(labels: Texts, scope: Scope) -> OptInState:
    """Evaluate labels alone, such as those of a pod or a node."""
    state = plain_label_state(labels, scope)
    errors = label_typos(labels, (scope.configuration.opt_in.label,))
    return replace(state, errors=_sparing(errors)) if errors else state


def plain_label_state(labels: Texts, scope: Scope) -> OptInState:
    """Evaluate labels that are searched for errors elsewhere.

    People also write a pause as a label, and it expires just like the annotation. Windows can't be
    a label, because label values have no colons.
    """
    if PAUSED_UNTIL not in labels and WINDOWS not in labels:
        return OptInState(labels)
    paused = None
    closed = None
    if PAUSED_UNTIL in labels:
        paused = _pause_detail(labels[PAUSED_UNTIL], scope)
    if WINDOWS in labels:
        closed = "closed, since its windows are a label: make them an annotation"
    return OptInState(labels, paused=paused, closed=closed)


def truncate_annotation(annotation: str) -> str:
    """Truncate an annotation, keeping one extra character so that it still counts as too long."""
    return annotation[: MAX_LENGTH + 1]


def _pause_detail(text: str, scope: Scope) -> str | None:
    """Why this value pauses an object now, or None. A bare date is in the configured time zone."""
    if len(text) > MAX_LENGTH:
        return f"paused by a value that is {TOO_LONG}"
    try:
        until = parse_instant(text.strip())
        written = clipped(text.strip())
        if len(written) == len("2026-12-24"):
            zone = scope.configuration.windows.zone
            until = until.replace(tzinfo=ZoneInfo(zone))
            written += f" 00:00 {zone}"
        return f"paused until {written}" if until > scope.now else None
    except ValueError, TypeError, OverflowError:  # invalid, ambiguous, or without a time zone
        return f"paused by {text[:60]!r}: write a date, or a time such as 2026-12-24T18:00:00Z"


# Many workloads may carry the same text, and each pod of a workload asks again.
@lru_cache(maxsize=256)
def _closed_detail(text: str, zone: str, deadline: timedelta, now: datetime) -> str | None:
    """Why these windows leave no time for a kill and its recovery now, or None."""
    windows = _read_windows(text, zone)
    if isinstance(windows, str):
        return f"closed, since its windows can't be read: {windows}"
    if strikeable(windows, deadline, now):
        return None
    written = clipped(text.strip(), 200)
    if not written.lower().endswith(windows.zone.lower()):
        written += f" {windows.zone}"
    return f"closed until its windows, {written}, are open for {duration.render(deadline)}"


@lru_cache(maxsize=256)
def _read_windows(text: str, zone: str) -> Windows | str:
    """The windows, or what is wrong with them. An exception would not be cached."""
    if len(text) > MAX_LENGTH:
        return TOO_LONG
    try:
        return parse_windows(text, zone)
    except ValueError as error:
        return clipped(str(error), 200)


def parse_own_windows(text: str, zone: str) -> Windows:
    """Parse the windows that a team has set. Invalid ones are never open."""
    windows = _read_windows(truncate_annotation(text), zone)
    return Windows(zone, ((),)) if isinstance(windows, str) else windows


def opt_in_reasons(
    opt_in: OptIn, workload: OptInState, pod: OptInState, namespace: OptInState | None
) -> Reasons:
    """Check the opt-in: any of the three can opt in, and any of them can veto.

    ``namespace`` is None if it could not be read. That is a reason too, since it may hold a veto.
    """
    reasons = vetoes(opt_in, "the workload", workload) + vetoes(opt_in, "the pod", pod)
    if namespace is None:
        detail = f"the namespace's labels could not be read, and one may be {ENABLED}=false"
        reasons += (Reason(Code.UNREADABLE, detail),)
    else:
        reasons += vetoes(opt_in, "the namespace", namespace)
    label = opt_in.label
    value = opt_in.value
    namespace_value = namespace.labels.get(label) if namespace else None
    has_label = value in (workload.labels.get(label), namespace_value)
    if not (has_label or opt_in.is_on_pod(pod.labels)) and opt_in.needs_label:
        detail = f"no {label}={value} on workload, pods or namespace"
        if pod.labels.get(label) == value:
            detail = f"{label} doesn't count on pods or their template: set it on the workload"
        reasons += (Reason(Code.NOT_OPTED_IN, detail),)
    return reasons


def unaccepted_reasons(
    scope: Scope, workload: OptInState, namespace: OptInState | None, pod: Pod | None = None
) -> Reasons:
    """A reason unless the workload, its namespace and ``pod`` all accept the policy's action."""
    has_no_list = workload.actions is None and (namespace or UNMARKED).actions is None
    if has_no_list and pod is None and workload.source is None:
        return ()  # the common case
    accepted = {
        "the workload": workload.actions,
        "the namespace": namespace.actions if namespace else None,
    }
    if workload.source:
        accepted[workload.source.subject] = workload.source.actions
    if pod:
        accepted["the pod"] = parse_actions(read_each(written_on(pod), ACTIONS, ANNOTATIONS))
    return action_reasons(scope.policy, accepted, pod)


def vetoes(opt_in: OptIn, subject: str, state: OptInState) -> Reasons:
    """Every veto of a pod, a workload, a namespace or a node.

    ``subject`` names it, as in "the workload says chaosd.io/enabled=disabled".
    """
    labels = state.labels
    label = opt_in.label
    is_held = state.paused or state.closed or state.errors or state.source
    if ENABLED not in labels and label not in labels and not is_held:
        return ()  # the common case
    enabled_value = "true"
    reasons = [*state.source.vetoes] if state.source else []
    if opt_in.other_values == "veto":
        if label == ENABLED:
            enabled_value = opt_in.value
        elif labels.get(label, opt_in.value) != opt_in.value:
            detail = f"{subject} says {label}={labels[label] or repr('')}"
            reasons.append(OtherValueVeto(Code.VETOED, detail))
    if labels.get(ENABLED, enabled_value) != enabled_value:
        detail = f"{subject} says {ENABLED}={labels[ENABLED] or repr('')}"
        reasons.append(Reason(Code.VETOED, detail))
    if state.paused:
        reasons.append(Reason(Code.VETOED, f"{subject} is {state.paused} ({PAUSED_UNTIL})"))
    if state.closed:
        reasons.append(Reason(Code.WINDOW_CLOSED, f"{subject} is {state.closed} ({WINDOWS})"))
    if state.errors:
        reasons += (
            ErrorVeto(Code.BAD_ANNOTATION, f"on {subject}, {text}") for text in state.errors
        )
    return tuple(reasons)


def is_vetoed_by_other_value(reasons: Reasons) -> bool:
    """Whether there are vetoes, and all of them are other values of a custom opt-in label."""
    all_vetoes = [reason for reason in reasons if reason.code is Code.VETOED]
    return bool(all_vetoes) and all(isinstance(veto, OtherValueVeto) for veto in all_vetoes)


def pod_opt_outs(pod: Pod, now: datetime | None) -> Reasons:
    """The :func:`eviction_opt_outs` of a pod. Without ``now``, none has run out."""
    started = pod.status.start_time
    age = now - started if now and started else timedelta(0)
    return eviction_opt_outs("the pod", pod.annotations, age)


def eviction_opt_outs(subject: str, annotations: Texts, age: timedelta = timedelta(0)) -> Reasons:
    """Honor the annotations by which a pod or a node asks other programs to leave it alone.

    A duration for Karpenter runs out at that ``age``. Any unknown value counts as an opt-out. The
    descheduler reads no value, not even ``false`` (``HaveNoEvictionAnnotation`` in its source).
    Sources: https://karpenter.sh/preview/reference/annotations/ and
    https://github.com/kubernetes/autoscaler/blob/master/cluster-autoscaler/FAQ.md
    """
    if not annotations or _MAY_EVICT.keys().isdisjoint(annotations):
        return ()
    protection = parse_protection(annotations.get(DO_NOT_DISRUPT, "")) or FOREVER
    if protection != FOREVER and age >= protection:
        annotations = {**annotations, DO_NOT_DISRUPT: "false"}
    return tuple(
        Reason(
            Code.DO_NOT_DISRUPT, f"{subject} says {name}: {clipped(annotations[name]) or repr('')}"
        )
        for name, allowing_value in _MAY_EVICT.items()
        if name in annotations and annotations[name].lower() != allowing_value
    )
