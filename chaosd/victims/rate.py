"""The annotations, and kube-monkey's label, by which a workload or a namespace lowers a kill rate.

If both set one, the lower rate counts: as with vetoes, neither can undo the other's caution.
"""

import re
from datetime import timedelta
from functools import lru_cache

from chaosd import duration
from chaosd.config.model import Policy
from chaosd.k8s.meta import Object, Texts
from chaosd.k8s.owner_keys import (
    MAX_LENGTH,
    MEAN_TIME,
    MIN_GAP,
    TOO_LONG,
    Place,
    Written,
    read_each,
    read_written,
    written_on,
)
from chaosd.reasons import Code, Reason, Reasons
from chaosd.schedule.times import MeanTime, Rate, check_meantime
from chaosd.text import clipped
from chaosd.victims.opt_in import NO_LABELS, truncate_annotation
from chaosd.victims.target import Candidate

MTBF_LABEL = "kube-monkey/mtbf"
"""The mean time between kills in working days. It counts unless the annotation is set."""
_WORKING_DAY = timedelta(weeks=1) / 5
_MTBF = re.compile("([0-9]{1,18})([dhm]?)")
_MTBF_UNITS_PER_DAY = {"": 1, "d": 1, "h": 24, "m": 24 * 60}
"""kube-monkey kills 24 h / mtbf times on each working day, however short its window is."""
_MAX_MTBF_DAYS = 9999
MAX_GAP = timedelta(days=366)
"""A schedule is planned from the longest gap of its workloads ago."""


def rate_settings(obj: Object) -> Texts:
    """What an object says about its kill rate.

    People also write a rate as a label, or on the pod template. The usual place comes first.
    Only a mean in its usual place replaces kube-monkey's: elsewhere, the longer one counts.
    """
    written = written_on(obj)
    for texts in written:
        if texts and (MEAN_TIME in texts or MIN_GAP in texts or MTBF_LABEL in texts):
            return _read_rate(written)
    return NO_LABELS


def _read_rate(written: Written) -> Texts:
    values = ((key, read_written(written, key)) for key in (MEAN_TIME, MIN_GAP))
    settings = {key: value for key, value in values if value is not None}
    if not read_each(written, MEAN_TIME, [Place.ANNOTATION]):
        for place in (Place.LABEL, Place.ANNOTATION, Place.POD_LABEL, Place.POD_ANNOTATION):
            if (texts := written[place]) and MTBF_LABEL in texts:
                settings.setdefault(MTBF_LABEL, truncate_annotation(texts[MTBF_LABEL]))
    return settings


def rate_of(schedule: MeanTime, candidate: Candidate) -> Rate | Reason:
    """A workload's kill rate: the policy's, or the lower one that it or its namespace asks for.

    Returns a Reason if the annotations are invalid.
    """
    requested = _lowest_rate(schedule, candidate.annotations, candidate.namespace_rate)
    if isinstance(requested, Reason):
        return requested
    return Rate(str(candidate.workload), requested.mean, requested.min_gap, candidate.windows)


def annotation_reasons(
    policy: Policy, annotations: Texts, of_namespace: Texts = NO_LABELS
) -> Reasons:
    """Why the rate settings of a workload or of its namespace are invalid under ``policy``.

    They are checked even if the policy has no mean time, so that a typo is noticed.
    """
    if not annotations and not of_namespace:
        return ()
    schedule = policy.schedule if isinstance(policy.schedule, MeanTime) else None
    highest = schedule or MeanTime(timedelta(0), timedelta(0))
    requested = _lowest_rate(highest, annotations, of_namespace)
    if isinstance(requested, Reason):
        return (requested,)
    if schedule is None:
        return ()
    request = (
        f"annotations ask for a mean of {duration.render(requested.mean)}"
        f" and a gap of {duration.render(requested.min_gap)}"
    )
    problems = _check_meantime_cached(requested, policy.windows, policy.deadline, policy.cooldown)
    return tuple(Reason(Code.BAD_ANNOTATION, f"{request}: {problem}") for problem in problems)


# Many workloads carry the same annotations, and checking a pair means walking through a week.
_check_meantime_cached = lru_cache(maxsize=256)(check_meantime)


def _lowest_rate(schedule: MeanTime, of_workload: Texts, of_namespace: Texts) -> MeanTime | Reason:
    own = _requested_rate(schedule, of_workload)
    if isinstance(own, Reason) or not of_namespace:
        return own
    shared = _requested_rate(schedule, of_namespace)
    if isinstance(shared, Reason):
        return Reason(shared.code, f"on the namespace, {shared.detail}")
    return MeanTime(max(own.mean, shared.mean), max(own.min_gap, shared.min_gap))


def _requested_rate(schedule: MeanTime, annotations: Texts) -> MeanTime | Reason:
    """Apply the annotations to the policy's mean and gap, or return what is wrong with them."""
    durations = []
    for name, minimum in ((MEAN_TIME, schedule.mean), (MIN_GAP, schedule.min_gap)):
        text = annotations.get(name)
        if text and len(text) > MAX_LENGTH:
            return Reason(Code.BAD_ANNOTATION, f"{name}={clipped(text)}: {TOO_LONG}")
        try:
            value = minimum if text is None else duration.parse(text)
        except ValueError as error:
            return Reason(Code.BAD_ANNOTATION, f"{name}={clipped(text or '')}: {error}")
        if value < minimum:
            why = f"shorter than the policy's {duration.render(minimum)}, may only be longer"
            return Reason(Code.BAD_ANNOTATION, f"{name}={text}: {why}")
        if name == MIN_GAP and schedule.mean and value > max(minimum, MAX_GAP):
            why = f"too long: write {duration.render(max(minimum, MAX_GAP))} or less"
            return Reason(Code.BAD_ANNOTATION, f"{name}={text}: {why}")
        durations.append(value)
    requested = MeanTime(*durations)
    if schedule.mean and MTBF_LABEL in annotations:
        return _apply_mtbf(requested, annotations[MTBF_LABEL])
    return requested


def _apply_mtbf(rate: MeanTime, text: str) -> MeanTime | Reason:
    """Lower a rate to that of kube-monkey's label. kube-monkey also skips invalid ones."""
    match = _MTBF.fullmatch(text)
    days = int(match[1]) / _MTBF_UNITS_PER_DAY[match[2]] if match else 0
    if not 0 < days <= _MAX_MTBF_DAYS:
        why = f"is not a time from 1m to {_MAX_MTBF_DAYS}d, such as 3, 3d, 12h or 30m"
        return Reason(Code.BAD_ANNOTATION, f"the label {MTBF_LABEL}={clipped(text)} {why}")
    return MeanTime(max(rate.mean, days * _WORKING_DAY), rate.min_gap)
