"""What stops the leader shows in the status of a standby, and of a command."""

import pytest

from chaosd.config.model import Select
from chaosd.kill.admission import Conditions
from chaosd.kill.lead import ACTIVITY, Activity
from chaosd.outputs.status import Status, StatusInputs, current_status
from chaosd.outputs.status import status as status_of
from chaosd.reasons import Code, Reason
from tests.support.scenes import troubles as on
from tests.support.scenes.scene import Scene, configured, policy

DENIED = Reason(Code.FORBIDDEN, "chaosd may not patch nodes. To allow it: " + "kubectl " * 50)


class Pair:
    """A leader with a policy for two namespaces, and a standby."""

    def __init__(self) -> None:
        self.configuration = configured(policy(select=Select(namespaces=("shop", "bank"))))
        self.scene = Scene(self.configuration, on.shop)
        self.leader = self.scene.leader().context
        self.standby = self.scene.process("b").context

    def statuses(self) -> list[Status]:
        """As the leader, the standby and a command see it, after the Lease was renewed."""
        self.scene.run(10)
        lease = self.leader.lease.read()
        assert lease is not None
        known = StatusInputs(activity=Activity.read(lease.annotations[ACTIVITY]))
        conditions = Conditions(self.scene.now())
        outside = status_of(self.scene.ledger(), self.configuration, conditions, known=known)
        return [current_status(self.leader), current_status(self.standby), outside]


def test_a_missing_permission_shows_everywhere_until_it_is_granted() -> None:
    pair = Pair()
    pair.leader.preflight.missing_permissions = (DENIED,)
    assert [(it.can_kill, it.because) for it in pair.statuses()] == [(False, (str(DENIED),))] * 3
    pair.leader.preflight.missing_permissions = ()
    assert [it.can_kill for it in pair.statuses()] == [True] * 3


def test_a_standby_that_lacks_the_same_permission_says_so_once() -> None:
    pair = Pair()
    pair.leader.preflight.missing_permissions = (DENIED,)
    pair.standby.preflight.missing_permissions = (DENIED,)
    assert pair.statuses()[1].because == (str(DENIED),)


@pytest.mark.parametrize(
    ("forbidden", "why"), [(["shop"], "none"), (["shop", "bank"], "forbidden")]
)
def test_a_policy_can_kill_while_one_namespace_is_left(forbidden: list[str], why: str) -> None:
    pair = Pair()
    pair.leader.preflight.forbidden_namespaces = dict.fromkeys(forbidden, DENIED)
    assert [it.why_not for it in pair.statuses()] == [why] * 3


def test_an_error_in_the_leaders_own_file_shows_everywhere() -> None:
    pair = Pair()
    pair.scene.file.spoil()
    pair.leader.reload()
    assert [it.why_not for it in pair.statuses()] == ["configurationInvalid"] * 3
