"""The status names a pod that may be frozen, with the command that thaws it."""

from chaosd.outputs.pages.page import status_text
from chaosd.outputs.status import current_status
from tests.outputs.rendering import home
from tests.support.scenes.freezes import frozen_scene


def test_a_frozen_pod_is_named_until_it_is_thawed() -> None:
    scene, process = frozen_scene()
    status = current_status(process.context)
    command = f"chaosd undo {status.open_intents[0].victim}"
    assert command in status_text(status, "chaosd")
    assert command in home(ledger=process.context.store.last.ledger).words

    scene.run(60)
    assert "chaosd undo" not in status_text(current_status(process.context), "chaosd")
