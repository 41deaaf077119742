"""The values of Karpenter's annotation."""

from datetime import timedelta

import pytest

from chaosd.k8s.karpenter import FOREVER, parse_protection


@pytest.mark.parametrize(
    ("value", "seconds"),
    [("30m", 1800), ("1.5h", 5400), ("30m1h", 5400), ("+.5s", 0.5), ("5ms", 0.005)],
)
def test_durations_are_those_of_go(value: str, seconds: float) -> None:
    assert parse_protection(value) == timedelta(seconds=seconds)


@pytest.mark.parametrize(
    "value", ["", "false", "True", "1d", "30", "0s", "-5m", "5m ", "9" * 400 + "h"]
)
def test_karpenter_ignores_anything_else(value: str) -> None:
    assert parse_protection(value) is None


def test_true_never_ends() -> None:
    assert parse_protection("true") == FOREVER
