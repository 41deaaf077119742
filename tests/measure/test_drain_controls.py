"""Which pods the Service check of a drain compares with: those that the drain leaves alone."""

import pytest

from chaosd.measure.service.service_samples import ServiceSamples
from tests.measure.kills import PROBED, WEB, web
from tests.support.scenes.drains import drains
from tests.support.scenes.neighbors import runs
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


def test_a_namespace_with_many_workloads_leaves_places_for_the_others():
    many = (runs(f"aaa/Deployment/app{number}", 1) for number in range(25))
    scene = Scene(configured(drains()), on_n1(*many, web(2, PROBED)))
    process = scene.leader(without=("plan",))
    measured = []

    class Meter(SilentMeter):
        def begin(self, plan, seconds):
            measured.extend(str(subject.workload) for subject in plan.subjects)

    process.context.instruments.kill_meter = Meter()
    process.attempt(policy="nodes")
    assert (len(measured), WEB in measured) == (20, True)
