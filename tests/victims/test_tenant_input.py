"""Whatever the owner of a workload writes costs only that workload its kills."""

from datetime import timedelta

import pytest

from chaosd.config.model import Select
from chaosd.k8s.selector import Selector
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.schedule.times import MeanTime
from chaosd.schedule.windows import parse_windows
from chaosd.text import wrap
from chaosd.victims.opt_in import UNMARKED
from tests.support import scenarios
from tests.support.scenes.scene import Scene, configured, only, policy
from tests.victims.subjects import codes, sift, workload

LONGEST = 250_000  # all annotations of an object may have 256 KiB
MEAN = MeanTime(timedelta(days=5), timedelta(hours=12))
ANNOTATIONS = {
    "chaosd.io/windows": Code.WINDOW_CLOSED,
    "chaosd.io/paused-until": Code.VETOED,
    "chaosd.io/min-gap": Code.BAD_ANNOTATION,
    "chaosd.io/mean-time-between-kills": Code.BAD_ANNOTATION,
    "chaosd.io/enabled": Code.BAD_ANNOTATION,
}


@pytest.mark.parametrize("name", ANNOTATIONS)
@pytest.mark.parametrize("length", [1000, LONGEST])
@pytest.mark.parametrize("filler", [" ", "1", "a/", "Mon,", "\x1b\n"])
def test_a_long_annotation_is_a_short_reason(name: str, length: int, filler: str) -> None:
    text = "09:00-17:00 Mon" + filler * (length // len(filler)) + "1"
    reasons = sift(schedule=MEAN).reasons(workload(annotations={name: text}), UNMARKED)
    assert codes(reasons) == [ANNOTATIONS[name]]
    assert len(reasons[0].detail) < 400
    assert reasons[0].detail.isprintable()
    if length == LONGEST and name != "chaosd.io/enabled":
        assert "write at most 1,024 characters" in reasons[0].detail


def test_the_limit_is_exact() -> None:
    def reasons(length: int) -> list[Code]:
        annotations = {"chaosd.io/windows": "00:00-24:00".ljust(length)}
        return codes(sift().reasons(workload(annotations=annotations), UNMARKED))

    assert (reasons(1024), reasons(1025)) == ([], [Code.WINDOW_CLOSED])


@pytest.mark.parametrize("filler", [" ", "\t ", ":", "1", " -"])
def test_windows_are_parsed_in_linear_time(filler: str) -> None:
    """A pattern that backtracks would not end."""
    with pytest.raises(ValueError, match="write"):
        parse_windows("Mon" + filler * 1_000_000 + "1", "UTC")


@pytest.mark.parametrize(
    "text",
    ["Mon - Thu\t10:00 - 15:00", " Mon-Thu  10:00-15:00\nUTC\n", "mon-thu 10:00-15:00\u00a0UTC"],
)
def test_spaces_in_windows_mean_nothing(text: str) -> None:
    assert parse_windows(text, "UTC") == parse_windows("Mon-Thu 10:00-15:00", "UTC")


@pytest.mark.parametrize("zone", ["Europe", "Europe/__init__/x", "a/" * 400 + "b", "tzdata.zi"])
def test_a_file_or_package_is_no_time_zone(zone: str) -> None:
    with pytest.raises(ValueError, match="unknown time zone"):
        parse_windows(f"10:00-15:00 {zone}", "UTC")


def test_a_gap_of_a_century_is_refused() -> None:
    """The schedule of all workloads would be planned from a century ago."""
    annotations = {"chaosd.io/min-gap": "3650d", "chaosd.io/mean-time-between-kills": "36500d"}
    (reason,) = sift(schedule=MEAN).reasons(workload(annotations=annotations), UNMARKED)
    assert reason.detail == "chaosd.io/min-gap=3650d: too long: write 366d or less"


def test_other_annotations_are_quoted_in_part() -> None:
    rules = sift(Select(annotations=Selector.parse("team=shop")))
    annotations = dict.fromkeys(("team", "karpenter.sh/do-not-disrupt"), "x" * 100_000)
    reasons = rules.reasons(workload(template_annotations=annotations), UNMARKED)
    assert codes(reasons) == [Code.ANNOTATIONS_NOT_SELECTED, Code.DO_NOT_DISRUPT]
    assert max(len(reason.detail) for reason in reasons) < 200


def test_spaces_are_wrapped_in_linear_time() -> None:
    assert [line.strip() for line in wrap(" " * LONGEST + "x", 10**6)] == ["x"]


def test_the_neighbour_is_still_killed() -> None:
    def fill(cluster: Cluster) -> None:
        for name in ("web", "api"):
            scenarios.deployment(cluster, "shop", name, 3, opt_in=True)
        with cluster.edit("deployments.apps", "shop", "api") as item:
            item["metadata"]["annotations"] = {"chaosd.io/windows": "Mon" + " " * 50_000 + "1"}

    scene = Scene(configured(policy()), fill=fill)
    assert scene.leader().attempt().result == "killed"
    assert only(scene).workload == "shop/Deployment/web"
