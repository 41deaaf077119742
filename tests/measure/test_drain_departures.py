"""The Service check of a full drain also covers the pods that somebody else evicts."""

import pytest

from chaosd.measure.service.service_samples import ServiceSamples
from tests.measure.kills import PROBED, WEB, web
from tests.support.sandbox import Denial, Rule
from tests.support.scenes.drains import drains
from tests.support.scenes.neighbors import begin, drain_of, evict_by_others, scene_with
from tests.support.scenes.silent_meter import SilentMeter


def sampled_drain():
    """A drain whose evictions are refused, and its samples, which only the test advances."""
    scene, process = scene_with(drains(), web(1, PROBED))
    scene.sandbox.api.faults.add(Rule(do="status", status=429, path="/eviction$"))
    subjects = []

    class Meter(SilentMeter):
        def begin(self, plan, seconds):
            subjects.extend(plan.subjects)

    process.context.instruments.kill_meter = Meter()
    begin(scene, process)
    samples = ServiceSamples(process.connection.api, subjects[0], "n1", lambda _: None)
    samples.stop()
    samples.take_snapshot()
    return scene, samples


@pytest.mark.parametrize("is_readable", [True, False])
def test_a_drain_that_ends_between_two_snapshots_waits_for_one_more(is_readable):
    scene, samples = sampled_drain()
    evict_by_others(scene, WEB)
    while drain_of(scene).result is None:
        scene.run(1)
    samples.follow(drain_of(scene))
    assert not samples.done
    if not is_readable:
        scene.sandbox.api.access.deny(Denial(resource="endpointslices"))
    scene.run(5)
    samples.take_snapshot()
    samples.follow(drain_of(scene))
    assert (samples.last_kill is not None, samples.done) == (is_readable, not is_readable)
