"""Which kills a failing probe is put on, and what follows when it ends a freeze or a cut."""

from dataclasses import replace
from datetime import timedelta

import pytest

from chaosd.config.model import OnFailure, Policy, Probe, ProbeTime, Select
from chaosd.evidence.wording.account import tell_intent
from chaosd.ledger.rules import halt, note_shown, resume
from chaosd.ledger.shown import Method, ServiceCheck, Shown
from chaosd.probes.judge import State
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.consent import TO_LOST_JOBS
from tests.support.scenes.cuts import CUT, allow_cuts
from tests.support.scenes.freezes import FREEZE
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.probe_scene import Watched
from tests.support.scenes.scene import Scene, codes, configured, only, policy
from tests.support.scenes.troubles import STOP


def evicts(name: str, minutes: int = 10) -> Policy:
    select = Select(min_age=timedelta(0), names=f"^{name}$")
    return policy(name, deadline=timedelta(minutes=minutes), select=select)


def after_kills(
    *policies: Policy,
    on_failure: OnFailure = "record",
    when: tuple[ProbeTime, ...] = ("before", "during", "after"),
) -> Watched:
    """Each policy has killed once, 10 s apart."""

    def fill(cluster: Cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        for name in ("web", "api", "cart"):
            scenarios.deployment(cluster, "shop", name, 3, opt_in=True, annotations=TO_LOST_JOBS)
        allow_cuts(cluster, "dns")

    probe = Probe(name="shop", url="http://shop", on_failure=on_failure, when=when)
    configuration = configured(*policies, helper=HELPER, probes=(probe,))
    limits = replace(configuration.limits, concurrent=2)
    watched = Watched(Scene(replace(configuration, limits=limits), fill))
    for each in policies:
        assert not codes(watched.process.attempt(policy=each.name))
        watched.says(State.HOLDS, 10)
    return watched


def blamed(watched: Watched) -> set[str]:
    return {intent.policy for intent in watched.scene.ledger().all_intents() if intent.probes}


def test_the_kill_under_way_is_blamed_and_no_finished_one() -> None:
    watched = after_kills(evicts("api"), FREEZE, evicts("cart"))
    watched.says(State.FAILS, 60)
    assert blamed(watched) == {"web"}


def test_all_kills_under_way_are_blamed() -> None:
    watched = after_kills(FREEZE, replace(FREEZE, name="api", select=evicts("api").select))
    watched.says(State.FAILS)
    assert blamed(watched) == {"web", "api"}


def test_otherwise_the_last_kill_is_blamed_and_passes_it_to_no_older_one() -> None:
    watched = after_kills(evicts("api"), evicts("cart", minutes=1))
    watched.says(State.FAILS, 240)
    assert blamed(watched) == {"cart"}


def test_a_kill_for_which_the_probe_is_no_longer_due_shields_no_other() -> None:
    watched = after_kills(evicts("api"), evicts("cart", minutes=1), when=("before", "during"))
    watched.says(State.HOLDS, 60)
    watched.says(State.FAILS)
    assert blamed(watched) == {"api"}


def test_a_policy_is_paused_once_even_if_its_kill_is_not_blamed() -> None:
    watched = after_kills(evicts("api"), FREEZE, on_failure="pause")
    watched.says(State.FAILS)
    assert watched.scene.ledger().paused.keys() == {"api", "web"}
    watched.scene.rewrite(lambda ledger: resume(resume(ledger, "api"), "web"))
    watched.process.stop()
    watched.starts("b")
    watched.says(State.FAILS, 40)
    assert watched.scene.ledger().paused == {}
    assert blamed(watched) == {"web"}


def test_a_halt_names_the_blamed_kill() -> None:
    watched = after_kills(evicts("api"), evicts("cart"), on_failure="halt")
    watched.says(State.FAILS)
    assert "shop/cart-" in str(watched.scene.ledger().halt)


def is_spared_after(watched: Watched, failed: int) -> bool:
    """Store a check with so many ``failed`` requests, and attempt another kill."""
    intent = only(watched.scene)
    check = ServiceCheck(service="web", method=Method.PATH, tries=90, failed=failed, why="short")
    shown = Shown(checks={intent.workload: check})
    watched.scene.rewrite(lambda ledger: resume(note_shown(ledger, intent.id, shown)))
    watched.says(State.HOLDS, 100)
    reasons = watched.process.attempt().reasons
    assert not reasons or Code.NOT_SURVIVED in str(reasons)
    return bool(reasons)


@pytest.mark.parametrize(("on_failure", "failed"), [("record", 0), ("record", 30), ("halt", 30)])
@pytest.mark.parametrize("fault", [FREEZE, CUT], ids=["freeze", "cut"])
def test_a_fault_that_a_probe_ended_says_so_and_is_not_repeated_if_callers_failed(
    fault: Policy, on_failure: OnFailure, failed: int
) -> None:
    watched = after_kills(replace(fault, spare_failed=True), on_failure=on_failure)
    watched.says(State.FAILS, 30)
    cost = tell_intent(only(watched.scene)).cost
    assert f'The probe "shop" failed, so chaosd ended the {fault.action}.' in cost
    assert is_spared_after(watched, failed) is bool(failed)


def test_a_probe_that_fails_after_a_person_ended_the_freeze_spares_nothing() -> None:
    watched = after_kills(replace(FREEZE, spare_failed=True))
    watched.scene.rewrite(lambda ledger: halt(ledger, STOP))
    watched.says(State.FAILS, 30)
    assert 'The probe "shop" failed meanwhile.' in tell_intent(only(watched.scene)).cost
    assert not is_spared_after(watched, 30)
