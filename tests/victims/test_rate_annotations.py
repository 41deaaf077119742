"""Annotations that lower a workload's rate, and those that can't be followed."""

from datetime import timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaosd.duration import render
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.owner_keys import MEAN_TIME, MIN_GAP
from chaosd.reasons import Reason
from chaosd.schedule.times import Every, MeanTime, Rate
from chaosd.victims.opt_in import UNMARKED
from chaosd.victims.rate import annotation_reasons, rate_of
from chaosd.victims.target import Candidate
from tests.support.tables import named_rows
from tests.victims.subjects import policy, sift, texts, workload

KEY = WorkloadKey("shop", "Deployment", "web")
DAY, HOUR = timedelta(days=1), timedelta(hours=1)
POLICYS = MeanTime(5 * DAY, 12 * HOUR)


def annotated(mean: str | None = None, gap: str | None = None) -> dict[str, str]:
    output = {MEAN_TIME: mean, MIN_GAP: gap}
    return {name: text for name, text in output.items() if text is not None}


@pytest.mark.parametrize(
    ("annotations", "mean", "gap"),
    [
        (annotated(), 5 * DAY, 12 * HOUR),
        ({"other.io/min-gap": "1h"}, 5 * DAY, 12 * HOUR),
        (annotated("10d"), 10 * DAY, 12 * HOUR),
        (annotated("5d"), 5 * DAY, 12 * HOUR),
        (annotated(gap="1d"), 5 * DAY, DAY),
        (annotated("2w", "2d"), 14 * DAY, 2 * DAY),
    ],
)
def test_annotations_that_lower_the_rate(
    annotations: dict[str, str], mean: timedelta, gap: timedelta
) -> None:
    """Longer means and gaps are followed; without any, the policy's hold."""
    assert rate_of(POLICYS, Candidate("web", KEY, annotations=annotations)) == Rate(
        "shop/Deployment/web", mean, gap
    )
    assert annotation_reasons(policy(schedule=POLICYS), annotations) == ()


MEAN_TOO_SHORT = f"{MEAN_TIME}=1d: shorter than the policy's 5d, may only be longer"
GAP_TOO_SHORT = f"{MIN_GAP}=1h: shorter than the policy's 12h, may only be longer"


@named_rows(
    ("annotations", "detail"),
    {
        "short mean": (annotated("1d"), MEAN_TOO_SHORT),
        "short gap": (annotated(gap="1h"), GAP_TOO_SHORT),
        "good mean, short gap": (annotated("10d", "1h"), GAP_TOO_SHORT),
        "a word": (annotated("soon"), f"{MEAN_TIME}=soon: not a duration: write one such as"),
        "empty": (annotated(""), f"{MEAN_TIME}=: not a duration"),
        "negative gap": (annotated(gap="-1d"), f"{MIN_GAP}=-1d: not a duration"),
        "zero gap": (annotated(gap="0s"), f"{MIN_GAP}=0s: zero is too short"),
        "long text": (annotated("x" * 99), f"{MEAN_TIME}={'x' * 60}...: not a duration"),
    },
)
def test_annotations_that_are_bad(annotations: dict[str, str], detail: str) -> None:
    """A rate is never raised, and a typo excludes the workload instead of being ignored."""
    result = rate_of(POLICYS, Candidate("web", KEY, annotations=annotations))
    assert isinstance(result, Reason)
    assert result.detail.startswith(detail)
    assert annotation_reasons(policy(schedule=POLICYS), annotations) == (result,)
    facts = workload(annotations=annotations)
    [reason] = sift(schedule=POLICYS).reasons(facts, UNMARKED)
    assert reason.code is result.code
    assert result.detail.partition("=")[0] in reason.detail
    assert reason.detail.endswith(result.detail.partition(": ")[2])


def test_a_no_in_an_annotation_is_respected() -> None:
    """People who come from annotations mean the same by it."""
    facts = workload(annotations={"chaosd.io/enabled": "false"})
    assert texts(sift().reasons(facts, UNMARKED)) == [
        (
            "badAnnotation: on the workload, the annotation chaosd.io/enabled='false' is in the"
            " wrong place: make it a label"
        )
    ]
    assert sift().reasons(workload(annotations={"chaosd.io/enabled": "true"}), UNMARKED) == ()


def test_a_gap_that_does_not_fit_the_mean() -> None:
    """Nearly as long as the mean, it would leave no room for chance: what would do is said."""
    annotations = annotated(gap="118h")
    (reason,) = annotation_reasons(policy(schedule=POLICYS), annotations)
    assert str(reason).startswith("badAnnotation: annotations ask for a mean of 5d and a gap of ")
    assert "or meanTimeBetweenKills: " in reason.detail
    assert sift(schedule=POLICYS).reasons(workload(annotations=annotations), UNMARKED) == (reason,)
    assert annotation_reasons(policy(schedule=POLICYS), annotated("9d", "118h")) == ()


def test_without_a_mean_time_only_typos_count() -> None:
    """Other schedules have no rate that an annotation could lower. But who asks for something that
    can't be read must not take it for granted."""
    others = policy(schedule=Every(HOUR))
    assert annotation_reasons(others, annotated("1m", "1s")) == ()
    (reason,) = annotation_reasons(others, annotated("1m", "whenever"))
    assert str(reason).startswith(f"badAnnotation: {MIN_GAP}=whenever: not a duration")


SPANS = st.integers(1, 10**7).map(lambda seconds: timedelta(seconds=seconds))


@given(SPANS, SPANS, st.none() | SPANS, st.none() | SPANS)
def test_no_annotation_ever_raises_a_rate(
    mean: timedelta, gap: timedelta, own_mean: timedelta | None, own_gap: timedelta | None
) -> None:
    """Whatever stands there, the mean and the gap are at least the policy's, or it is a no."""
    annotations = annotated(
        render(own_mean) if own_mean else None, render(own_gap) if own_gap else None
    )
    result = rate_of(MeanTime(mean, gap), Candidate("web", KEY, annotations=annotations))
    if (own_mean or mean) < mean or (own_gap or gap) < gap:
        assert isinstance(result, Reason)
    else:
        assert result == Rate(str(KEY), own_mean or mean, own_gap or gap)
