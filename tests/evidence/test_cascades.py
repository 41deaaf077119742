"""When a bystander's failures are a weakness, and when they are coincidences."""

import pytest

from chaosd.evidence.cascades import count_placebo, find_falls
from chaosd.evidence.wording.findings.bystanders import describe_bystanders
from chaosd.ledger.cascades import CascadePlacebos
from chaosd.ledger.shown import Bystanders, Hurt

API = "shop/Deployment/api"
DAY = 86_400


def kill(calm: int | None) -> Bystanders:
    """A minute in which api restarted after ``calm`` seconds; None if it stayed well."""
    hurt = () if calm is None else (Hurt(API, restarts=1, calm=calm),)
    return Bystanders(watched=3, hurt=hurt, seconds=60)


@pytest.mark.parametrize(
    ("calm", "is_weakness"),
    [
        ([100 * DAY], False),
        ([3600, 3600], True),
        ([300, 300], False),
        ([300] * 4, True),
        ([3600, None, None, None, 3600], False),
        ([DAY, None, None, None, DAY], True),
        ([0, 100 * DAY, None], False),
    ],
)
def test_a_cascade_must_repeat_more_often_than_the_workload_flaps(
    calm: list[int | None], is_weakness: bool
) -> None:
    (falls,) = find_falls([kill(seconds) for seconds in calm])
    assert falls.is_weakness is is_weakness


def test_five_quiet_kills_clear_a_workload() -> None:
    assert find_falls([kill(None)] * 4 + [kill(DAY)] * 5)[0].is_weakness
    assert find_falls([kill(None)] * 5 + [kill(DAY)] * 5) == []


def test_a_placebo_run_counts_when_its_own_fall_would_be_a_weakness() -> None:
    placebos = CascadePlacebos()
    for run in (kill(DAY), kill(DAY), Bystanders(why="unreadable"), *[kill(None)] * 20):
        placebos = count_placebo(placebos, run)
    assert (placebos.runs, placebos.coincidences, placebos.accused) == (22, 2, 1)
    assert len(placebos.recent) == 10


def test_no_workload_is_cleared_without_a_read() -> None:
    for unmeasured in (None, Bystanders(), Bystanders(why="namespace shop could not be read")):
        assert describe_bystanders(unmeasured).startswith("Other workloads were not measured")
    assert describe_bystanders(kill(None)).startswith("No other previously stable workload")
    assert describe_bystanders(kill(DAY)).startswith(f"At the same time, {API} restarted.")
