"""Whether a killed member is back: the target checks that one, the guard all."""

from chaosd.config.model import Action
from chaosd.kill.guards import apply_guards_to_recovery
from chaosd.ledger.ledger import Intent
from chaosd.victims.target import Recovery
from tests.support import scenarios
from tests.victims.etcd.asked import MOVE, examined, reserved
from tests.victims.etcd.lab import EtcdLab, pods_lab


def seen(lab: EtcdLab, intent: Intent) -> Recovery:
    """What the target says at this moment."""
    lab.clock.advance(1)
    return lab.target.recovered(intent, lab.clock.now())


def judged(lab: EtcdLab, intent: Intent) -> Recovery:
    """What target and guard say together."""
    own, now = seen(lab, intent), lab.clock.now()
    return apply_guards_to_recovery([lab.guard], lab.configuration(), intent, own, now)


def evicted() -> tuple[EtcdLab, Intent]:
    """``etcd-1`` was evicted, and its pod is there again."""
    lab = pods_lab()
    intent, step = reserved(lab, examined(lab))
    lab.target.strike(intent, step, 5.0)
    lab.cluster.remove("pods", "data", "etcd-1")
    scenarios.settle(lab.cluster)
    return lab, intent


def moved() -> tuple[EtcdLab, Intent]:
    """``etcd-0`` handed its role to ``etcd-1``."""
    lab = pods_lab()
    intent = reserved(lab, examined(lab, "etcd-0", **MOVE), Action.MOVE_LEADER)[0]
    lab.etcd.led_by = "a1"
    return lab, intent


def test_without_a_configuration_no_member_counts_as_recovered() -> None:
    """The member's pod is well, but nothing says how its cluster is asked."""
    lab, intent = evicted()
    recovery = apply_guards_to_recovery(
        [lab.guard], None, intent, Recovery(whole=True), lab.clock.now()
    )
    assert (recovery.whole, recovery.closed) == (False, False)
    assert "etcd main can't be asked without a valid configuration" in recovery.detail


def test_a_pod_that_is_away() -> None:
    """Its member is missed."""
    lab, intent = evicted()
    lab.cluster.remove("pods", "data", "etcd-1")
    assert not judged(lab, intent).whole


def test_a_cluster_that_is_not_declared_any_more() -> None:
    """It is said once, and the action is over."""
    lab, intent = moved()
    lab.declared = ()
    lab.clusters.learn(lab.configuration())
    both = judged(lab, intent)
    assert (both.closed, both.detail) == (True, "Etcd/main is not declared any more")
