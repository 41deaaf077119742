"""Each request of each action fails in every way: no slot kills twice, and kills go on."""

from pathlib import Path

import pytest

from tests.years.victims import KINDS
from tests.years.walk import Walk, trials
from tests.years.world import FAULTS

pytestmark = pytest.mark.slow

LIKE_OTHERS = ("freeze", "cut", "take", "leader", "controlPlane", "witnessed", "partial")
"""These send their requests as a crash, an eviction or a drain does. Without `make walks`, they
only meet the faults that leave the outcome open."""
LEFT_OPEN = ("late", "crash after")


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("action", [action for action in KINDS if action not in LIKE_OTHERS])
def test_a_request_goes_wrong(
    action: str, fault: str, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    """Those at and right before the kills; with `make walks`, every one."""
    for index in trials(action, fault, every=request.config.getoption("--walks")):
        Walk(action, tmp_path, fault, index).live()


@pytest.mark.parametrize("action", LIKE_OTHERS)
def test_a_request_of_a_freeze_a_take_or_a_leaders_kill_goes_wrong(
    action: str, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    every = request.config.getoption("--walks")
    for fault in FAULTS if every else LEFT_OPEN:
        for index in trials(action, fault, every=every):
            Walk(action, tmp_path, fault, index).live()
