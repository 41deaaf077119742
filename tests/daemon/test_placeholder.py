"""The daemon warns of the examples' image, because not everybody runs ``chaosd check``."""

from chaosd.config.model import Helper
from chaosd.daemon.preflight import Preflight
from tests.support.scenes.scene import Scene, configured, policy


def test_the_warning_is_logged_once_for_each_configuration() -> None:
    scene = Scene()
    process = scene.leader()
    preflight = Preflight(process.connection, process.context)
    for digit, warnings in (("1", 0), ("0", 1), ("2", 1)):
        helper = Helper(namespace="helpers", image=f"chaosd@sha256:{digit * 64}")
        scene.file.write(configured(policy(), helper=helper), digit)
        for _ in range(2):
            process.context.reload()
            preflight.step()
        assert sum("is a placeholder" in line for line in process.tape.lines) == warnings
