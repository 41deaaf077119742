"""The demo's clock."""

from datetime import timedelta

import pytest

from chaosd.sandbox import ManualClock
from chaosd.sandbox.paced_clock import PacedClock


def test_it_stops_during_a_stall_and_does_not_catch_up() -> None:
    machine = ManualClock()
    clock = PacedClock(machine.now(), 10, lambda: machine.now().timestamp())
    clock.allow(20)
    machine.advance(60)
    assert clock.now() - clock.start == timedelta(seconds=20)
    clock.allow(20)
    machine.advance(1)
    assert clock.now() - clock.start == timedelta(seconds=20 + clock.pace)


def test_its_pace_follows_the_machine() -> None:
    machine = ManualClock()
    clock = PacedClock(machine.now(), 10, lambda: machine.now().timestamp())
    for seconds_per_step, pace in ((0.5, 2), (0.01, 10)):
        for _ in range(300):
            clock.allow(1)
            machine.advance(seconds_per_step)
        assert clock.pace == pytest.approx(pace, rel=0.1)
