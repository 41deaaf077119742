"""A loss for which no kill is blamed is shown and logged, and pages nobody."""

import re

from chaosd.ledger.witnessed import Counters
from chaosd.outputs.metrics.kill_series import list_kills
from chaosd.outputs.metrics.owner_index import OwnerIndex
from chaosd.outputs.pages.page import status_text
from chaosd.outputs.status import current_status
from chaosd.victims.witness.losses import store_counts
from chaosd.victims.witness.samples import Answer
from tests.outputs.rendering import home
from tests.outputs.scene import START, Scene
from tests.support.scenes.witnesses import DB


def test_it_is_a_warning_and_no_alert() -> None:
    scene = Scene()
    for lost in (0, 2, 3):
        store_counts(scene.context, {DB: Answer(START, "uid", 0, Counters(1, 0, lost=lost))})
    (line,) = (line for line in scene.lines() if line["event"] == "data lost, no kill blamed")
    assert (line["level"], line["workload"]) == ("warning", DB)
    ledger = scene.context.store.newest().ledger
    status = current_status(scene.context)
    for text in (status_text(status, "chaosd"), home(ledger=ledger).words):
        assert re.search("lost 3 [a-z ]*writes", text)
        assert f"chaosd forgive {DB}" in text
    assert not status.data_lost
    names = [family.name for family in list_kills(ledger, START, OwnerIndex()).families()]
    assert "chaosd_data_lost_writes" not in names
