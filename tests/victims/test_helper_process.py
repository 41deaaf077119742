"""What became of a process kill: only the helper's own report can tell."""

from msgspec.structs import replace

from chaosd.ledger.ledger import StepAction, StepState
from chaosd.victims import helper
from tests.support.tables import named_rows
from tests.victims.helpers import (
    EARLY,
    LATE,
    Change,
    ended,
    helper_lab,
    helper_pod_of,
    made_not,
    node_victim,
    order,
    past_its_deadline,
    pulling,
    restart,
)

KILLED, REFUSED, UNCLEAR = StepState.KILLED, StepState.REFUSED, StepState.UNCLEAR


@named_rows(
    ("change", "early", "late"),
    {
        "exit 0": (ended(0), KILLED, None),
        "exit 2": (ended(2), StepState.FAILED, None),
        "exit 3": (ended(3), REFUSED, None),
        "exit 4": (ended(4), None, REFUSED),
        "exit 137": (ended(137), None, UNCLEAR),
        "past its deadline": (past_its_deadline, None, UNCLEAR),
        "no helper pod": (made_not, None, UNCLEAR),
        "machine restarted": (restart, UNCLEAR, None),
        "pulling": (pulling, None, UNCLEAR),
    },
)
def test_the_helpers_report_decides_the_result(
    change: Change, early: StepState | None, late: StepState | None
) -> None:
    lab = helper_lab()
    victim = replace(node_victim(lab), container="etcd:2380")
    intent, step = order(lab, StepAction.KILL_PROCESS, victim=victim)
    assert helper.strike(lab.reads, intent, step, 5).state is None
    change(lab)
    assert helper.fence(lab.reads, intent, step, step.reserved_at + EARLY).state is early
    if early is None:
        if change is pulling:  # it is deleted first, so that it can't start any more
            assert helper.fence(lab.reads, intent, step, step.reserved_at + LATE).state is None
            if helper_pod_of(lab):
                made_not(lab)
        assert helper.fence(lab.reads, intent, step, step.reserved_at + LATE).state is late
