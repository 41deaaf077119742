"""A permission that is revoked while the daemon runs."""

import pytest

from chaosd.daemon.preflight import Preflight
from chaosd.outputs.status import current_status
from chaosd.sandbox.access import Denial
from tests.support.scenes import troubles as on
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene


def checked() -> tuple[Scene, Process, Preflight]:
    scene = Scene(fill=on.web(3, opt_in=True))
    process = scene.leader(without=("plan",))
    preflight = Preflight(process.connection, process.context)
    preflight.step()
    assert current_status(process.context).can_kill
    return scene, process, preflight


def is_checked_after(scene: Scene, preflight: Preflight, seconds: float) -> bool:
    scene.run(seconds)
    scene.asked()
    preflight.step()
    return any("selfsubjectaccessreviews" in request.path for request in scene.asked())


@pytest.mark.parametrize(
    "denial",
    [Denial("create", "", "pods/eviction"), Denial("list", "policy", "poddisruptionbudgets")],
)
def test_the_first_403_shows_in_the_status_until_the_permission_is_back(denial: Denial) -> None:
    scene, process, preflight = checked()
    scene.sandbox.api.access.deny(denial)
    assert not is_checked_after(scene, preflight, 60)
    assert process.attempt().result != "killed"
    preflight.step()
    assert current_status(process.context).why_not == "forbidden"
    assert denial.resource in "".join(process.process.unready())
    scene.sandbox.api.access.allow_all()
    assert is_checked_after(scene, preflight, 30)
    assert current_status(process.context).can_kill
    assert not is_checked_after(scene, preflight, 310)


def test_a_403_that_no_permission_explains_is_checked_less_often_but_hides_no_other() -> None:
    scene, process, preflight = checked()
    scene.fault(do="status", status=403, path="/eviction")
    process.attempt()
    assert is_checked_after(scene, preflight, 30)
    process.attempt()
    assert not is_checked_after(scene, preflight, 30)
    assert is_checked_after(scene, preflight, 270)
    scene.sandbox.api.access.deny(Denial("list", "policy", "poddisruptionbudgets"))
    process.attempt()
    assert is_checked_after(scene, preflight, 30)
