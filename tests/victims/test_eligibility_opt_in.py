"""Opting in and vetoes: on which objects a label counts, and what outweighs what."""

from datetime import UTC, datetime

import msgspec
import pytest

from chaosd.config.model import Configuration, OptIn, OtherValues
from chaosd.reasons import Code, Reason
from chaosd.schedule.windows import Windows
from chaosd.victims.node.eligibility import NodeFilter
from chaosd.victims.opt_in import (
    UNMARKED,
    OptInState,
    is_vetoed_by_other_value,
    opt_in_reasons,
    opt_in_state,
)
from chaosd.victims.target import Scope
from tests.support.tables import named_rows
from tests.victims.subjects import APP, OPTED_IN, codes, node, policy, sift, texts, workload

YES, NO = OPTED_IN, {"chaosd.io/enabled": "false"}


@named_rows(
    ("on_workload", "on_pod", "on_namespace", "expected"),
    {
        "workload, no pod": (YES, None, {}, []),
        "workload": (YES, {}, {}, []),
        "pod": ({}, YES, {}, []),
        "namespace": ({}, {}, YES, []),
        "all three": (YES, YES, YES, []),
        "nobody": ({}, {}, {}, [Code.NOT_OPTED_IN]),
        "nobody, no pod": ({}, None, {}, [Code.NOT_OPTED_IN]),
        "unknown value": ({"chaosd.io/enabled": "disabled"}, {}, YES, [Code.VETOED]),
        "capitalized True": ({"chaosd.io/enabled": "True"}, YES, {}, [Code.VETOED]),
        "empty value": (YES, {"chaosd.io/enabled": ""}, {}, [Code.VETOED]),
        "another key": ({"other/enabled": "true"}, {}, {}, [Code.NOT_OPTED_IN]),
        "workload vetoes": (NO, YES, YES, [Code.VETOED]),
        "pod vetoes": (YES, NO, YES, [Code.VETOED]),
        "namespace vetoes": (YES, YES, NO, [Code.VETOED]),
        "only a veto": (NO, {}, {}, [Code.NOT_OPTED_IN, Code.VETOED]),
        "capitalized False": ({"chaosd.io/enabled": "False"}, YES, {}, [Code.VETOED]),
        "unreadable namespace": (YES, YES, None, [Code.UNREADABLE]),
        "all reasons at once": ({}, NO, None, [Code.NOT_OPTED_IN, Code.UNREADABLE, Code.VETOED]),
    },
)
def test_opting_in(
    on_workload: dict[str, str],
    on_pod: dict[str, str] | None,
    on_namespace: dict[str, str] | None,
    expected: list[Code],
) -> None:
    """One label opts in, one veto is enough, and an unread namespace may hold one."""
    namespace = None if on_namespace is None else OptInState(on_namespace)
    reasons = opt_in_reasons(OptIn(), OptInState(on_workload), OptInState(on_pod or {}), namespace)
    assert codes(reasons) == expected


def test_every_veto_is_named_with_what_it_says() -> None:
    """Who looks for the veto at 3 a.m. is told on which objects it stands."""
    namespace = OptInState({"chaosd.io/enabled": "FALSE"})
    result = texts(opt_in_reasons(OptIn(), OptInState(NO), OptInState(YES), namespace))
    assert result == [
        "vetoed: the workload says chaosd.io/enabled=false",
        "vetoed: the namespace says chaosd.io/enabled=FALSE",
    ]


def test_key_and_value_of_opting_in_can_be_set() -> None:
    """A team that comes from another tool keeps its labels."""
    opt_in = OptIn("kube-monkey/enabled", "enabled")
    facts = workload(labels={"kube-monkey/enabled": "enabled"})
    assert sift(opt_in=opt_in).reasons(facts, UNMARKED) == ()
    assert codes(sift(opt_in=opt_in).reasons(workload(), UNMARKED)) == [Code.NOT_OPTED_IN]


@pytest.mark.parametrize(
    ("labels", "others", "expected"),
    [
        ({"env": "test"}, "veto", []),
        ({"env": "prod"}, "veto", ["vetoed: the workload says env=prod"]),
        ({"env": "prod"}, "ignore", []),
        (NO, "ignore", ["vetoed: the workload says chaosd.io/enabled=false"]),
        (YES, "veto", []),
    ],
)
def test_chaosds_own_label_vetoes_whatever_label_opts_in(
    labels: dict[str, str], others: OtherValues, expected: list[str]
) -> None:
    """Other values of a label of one's own veto too, unless it classifies."""
    opt_in = OptIn("env", "test", others)
    namespace = OptInState({"env": "test"})
    assert texts(opt_in_reasons(opt_in, OptInState(labels), UNMARKED, namespace)) == expected
    template = workload(labels=APP, template_labels=labels)
    reasons = sift(opt_in=opt_in).reasons(template, namespace, pods_opted_in=True)
    assert len(reasons) == len(expected)


def test_a_workload_opts_in_by_its_template_its_namespace_or_one_of_its_pods() -> None:
    """The label works wherever it stands, and a veto in the template outweighs a pod's yes."""
    bare = {"labels": APP}
    assert sift().reasons(workload(**bare, template_labels={**APP, **YES}), UNMARKED) == ()
    assert sift().reasons(workload(**bare), OptInState(YES)) == ()
    assert sift().reasons(workload(**bare), UNMARKED, pods_opted_in=True) == ()
    vetoed = workload(**bare, template_labels={**APP, **NO})
    assert Code.VETOED in codes(sift().reasons(vetoed, UNMARKED, pods_opted_in=True))


@pytest.mark.parametrize(
    ("text", "paused"),
    [
        ("2026-03-05", True),
        ("2026-03-04", False),
        (" 2026-03-04T12:00:00+01:00 ", True),
        ("2026-03-04T10:00:00Z", False),
        ("2026-03-04T10:00:01Z", True),
        ("2026-03-04T09:00:00", True),  # whose time?
        ("next week", True),
        ("", True),
    ],
)
def test_an_annotation_pauses_until_a_time(text: str, paused: bool) -> None:
    """Whatever can't be read keeps it paused, and the reason says what to write."""
    reasons = sift().reasons(
        workload(labels=OPTED_IN, annotations={"chaosd.io/paused-until": text}), UNMARKED
    )
    assert codes(reasons) == ([Code.VETOED] if paused else [])
    if paused:
        assert "the workload is paused" in reasons[0].detail
        assert text[:60] in reasons[0].detail


@pytest.mark.parametrize(("zone", "paused"), [("America/New_York", True), ("Asia/Tokyo", False)])
def test_a_date_begins_in_the_configurations_zone(zone: str, paused: bool) -> None:
    """At 02:00 UTC it is the day before in New York."""
    namespace = workload(labels=OPTED_IN, annotations={"chaosd.io/paused-until": "2026-03-05"})
    item = policy()
    configuration = Configuration(windows=Windows(zone), policies=(item,))
    scope = Scope(configuration, item, datetime(2026, 3, 5, 2, tzinfo=UTC))
    assert (opt_in_state(namespace, scope) != OptInState(OPTED_IN)) is paused


# It is Wednesday, 10:00 UTC, and the policy gives 10 minutes to recover in.
@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("Mon-Thu 10:00-15:00 Europe/Lisbon", ""),
        ("Mon-Thu 10:00-15:00", ""),
        ("Tue 08:00-18:00; Wed 09:00-11:00 UTC", ""),
        ("09:00-10:11", ""),
        ("09:00-10:10", "closed until its windows, 09:00-10:10 UTC, are open for 10m"),
        ("Mon-Thu 10:00-15:00 America/New_York", "windows, Mon-Thu 10:00-15:00 America/New_York, "),
        ("Sat,Sun 00:00-24:00", "closed until its windows"),
        ("never", "'never' is not a window"),
        ("Mon-Thu", "write one like Mon-Thu 10:00-15:00 Europe/Lisbon"),
        ("Mon-Thu 9-17", "write HH:MM"),
        ("", "'' is not a window"),
        ("00:00-00:00", "00:00-00:00 ends when it begins"),
        ("22:00-0600", "write HH:MM"),
    ],
)
def test_teams_set_their_own_hours(text: str, why: str) -> None:
    """They only narrow the policy's; what can't be read excludes, and says what to write."""
    for labels, namespace in ((OPTED_IN, False), ({}, True)):
        annotated = workload(labels=OPTED_IN, annotations={"chaosd.io/windows": text})
        says = opt_in_state(annotated, sift().scope) if namespace else UNMARKED
        reasons = sift().reasons(workload(labels=labels) if namespace else annotated, says)
        assert codes(reasons) == ([Code.WINDOW_CLOSED] if why else [])
        assert why in "".join(texts(reasons))


@pytest.mark.parametrize(
    ("value", "why"),
    [
        ("2026-03-05", "paused until 2026-03-05 00:00 UTC"),
        ("2026-03-03T22:00-06:00", ""),
        ("2026-03-03 22:00:00-06:00", ""),
        ("2026-03-03 22:00-06:00", "write a date, or a time such as"),
        ("2026-03-03 22:00-0600", "write a date, or a time such as"),
    ],
)
def test_a_pause_names_its_zone_and_takes_no_range_for_an_offset(value: str, why: str) -> None:
    paused = workload(labels=OPTED_IN, annotations={"chaosd.io/paused-until": value})
    reasons = sift().reasons(paused, UNMARKED)
    assert codes(reasons) == ([Code.VETOED] if why else [])
    assert why in "".join(texts(reasons))


@pytest.mark.parametrize("place", ["labels", "template_labels", "namespace", "node"])
@pytest.mark.parametrize(
    ("value", "why"),
    [("2026-03-04", ""), ("2026-03-05", "is paused until 2026-03-05"), ("soon", "write a date")],
)
def test_a_pause_that_is_a_label_ends_too(place: str, value: str, why: str) -> None:
    """`kubectl label` and `kubectl annotate` are easily confused."""
    labels = {**APP, **YES, "chaosd.io/paused-until": value}
    scope = sift().scope
    if place == "namespace":
        reasons = sift().reasons(workload(), opt_in_state(workload(labels=labels), scope))
    elif place == "node":
        rules = NodeFilter(scope.configuration, scope.policy, scope.now)
        reasons = rules.opt_in_reasons(node(labels=labels))
    else:
        reasons = sift().reasons(workload(**{place: labels}), UNMARKED)
    assert codes(reasons) == ([Code.VETOED] if why else [])
    assert why in "".join(texts(reasons))


def test_windows_as_a_label_say_what_to_do() -> None:
    """No label can hold a time of day."""
    (reason,) = sift().reasons(workload(labels={**YES, "chaosd.io/windows": "Mon-Fri"}), UNMARKED)
    assert "make them an annotation" in reason.detail


@pytest.mark.parametrize(("env", "paused"), [("test", True), ("prod", True), ("prod", False)])
def test_other_values_are_not_blamed_for_a_pause(env: str, paused: bool) -> None:
    """`optIn.otherValues: ignore` is advised only where it would help."""
    annotations = {"chaosd.io/paused-until": "2026-03-05"} if paused else {}
    subject = workload(labels={"env": env}, annotations=annotations)
    reasons = sift(opt_in=OptIn("env", "test")).reasons(subject, UNMARKED)
    assert is_vetoed_by_other_value(reasons) is not paused


def test_a_veto_by_another_value_is_encoded_like_any_reason() -> None:
    subject = workload(labels={"env": "prod"})
    (veto,) = sift(opt_in=OptIn("env", "test")).reasons(subject, OptInState({"env": "test"}))
    assert is_vetoed_by_other_value((veto,))
    assert msgspec.json.encode(veto) == msgspec.json.encode(Reason(veto.code, veto.detail))
