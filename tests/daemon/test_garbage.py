"""The daemon frees reference cycles after a kill, and spends nothing on that while it is idle."""

import gc
import weakref

from chaosd.daemon.garbage import GarbageCollector
from tests.support import scenarios
from tests.support.scenes.scene import Scene


class Cycle:
    def __init__(self):
        self.itself = self


def test_old_cycles_are_freed_once_the_ledger_changes(request):
    scene = Scene()
    scenarios.deployment(scene.cluster, "shop", "web", 3, opt_in=True)
    scenarios.settle(scene.cluster)
    process = scene.leader(without=("plan",))
    collector = GarbageCollector(process.context.store)
    gc.disable()
    request.addfinalizer(gc.enable)
    cycle = Cycle()
    collector.step()  # which moves the cycle to the oldest generation
    garbage = weakref.ref(cycle)
    del cycle
    collector.step()
    assert garbage() is not None
    assert process.attempt().intent
    collector.step()
    assert garbage() is None
