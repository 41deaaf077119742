"""Which pods the Service check of a drain compares with: those that the drain leaves alone."""

from __future__ import annotations

import pytest

from chaosd.measure.service.samples import ServiceSamples
from tests.measure.kills import PROBED, web
from tests.support.scenes.drains import drains
from tests.support.scenes.partial_drains import drains_partly, on_n1
from tests.support.scenes.scene import Scene, configured
from tests.support.scenes.silent_meter import SilentMeter


@pytest.mark.parametrize(("policy", "controls"), [(drains(), 0), (drains_partly(), 1)])
def test_a_pod_that_stays_on_the_node_is_a_control(policy, controls):
    process = Scene(configured(policy), on_n1(web(2, PROBED))).leader(without=("plan",))
    subjects = []

    class Meter(SilentMeter):
        def begin(self, plan, seconds):
            subjects.extend(plan.subjects)

    process.context.instruments.kill_meter = Meter()
    process.attempt(policy="nodes")
    samples = ServiceSamples(process.connection.api, subjects[0], "n1", lambda _: None)
    samples.take_snapshot()
    assert len(samples._dialer.controls) == controls
