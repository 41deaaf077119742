"""What the disruption controller does in its own time, which is minutes, and budget drills."""

from pathlib import Path

import pytest

from chaosd.ledger.ledger import StepState, Verdict
from tests.contract.manifests import OPT_IN, budget, deployment
from tests.contract.site import Site
from tests.real.control_plane import ControlPlane
from tests.real.deployed import Deployed, live, policy
from tests.real.proxy import EVICTION, Proxy
from tests.real.spent_budget import SpentBudget
from tests.support.waiting import until

GIVEN_UP_AFTER = 120
"""Seconds for which the controller believes that an evicted pod will still go."""


@pytest.mark.timeout(300)
def test_a_used_up_budget_recovers(spent_budget: SpentBudget) -> None:
    """Two minutes after an eviction that only spent it, the controller takes the allowance back."""
    place, name = spent_budget.place, spent_budget.pod
    assert spent_budget.with_wrong_uid.status == 409
    assert spent_budget.afterwards.status == 429
    assert list(spent_budget.status["disruptedPods"]) == [name]

    def back() -> bool:
        item = place.get("poddisruptionbudgets", "web") or {}
        return bool(item["status"]["disruptionsAllowed"] == 1)

    until(back, seconds=2 * GIVEN_UP_AFTER)
    assert "disruptedPods" not in place.budget_when("web", disruptionsAllowed=1)
    assert place.evict(name).status == 201


def test_a_drill_takes_what_the_budget_allows_and_stops_when_it_refuses(
    real: Site, control_plane: ControlPlane, tmp_path: Path
) -> None:
    """Three of five pods may go. In the second drill the budget changes after the first eviction,
    while the next one is on its way."""
    place = real.namespace()
    place.workload("deployments", deployment("web", 5, labels=OPT_IN))
    place.budget(budget("web", minAvailable=2), 5)
    # A pod that was created in the second in which a drill begins counts as a replacement.
    drills = policy(place.name, pdb="exercise", select={"minAge": "1s"})
    chaosd = Deployed(real, control_plane, tmp_path, live(drills))
    with Proxy(control_plane.url, control_plane.ca) as proxy:
        second = proxy.hold("POST", EVICTION, 5)
        kubeconfig = chaosd.sign_in_at(proxy.url, control_plane.ca, "proxied")
        with chaosd.daemon(kubeconfig=kubeconfig) as daemon:
            until(second.met, lambda: daemon)
            place.patch("poddisruptionbudgets", "web", {"spec": {"minAvailable": 5}})
            place.budget_when("web", disruptionsAllowed=0)
            second.release()
            until(lambda: len(chaosd.killed()) == 2, lambda: daemon)
    whole, stopped = sorted(chaosd.killed(), key=lambda item: item.reserved_at)
    assert [step.state for step in whole.steps] == [StepState.KILLED] * 3
    assert len({step.victim.uid for step in whole.steps}) == 3
    assert whole.verdict is Verdict.RECOVERED
    assert whole.seen == "with 3 of 5 pods gone, as its budget allows, it held"
    assert [step.state for step in stopped.steps] == [StepState.KILLED, StepState.REFUSED]
    assert [code for _, _, code in chaosd.struck()] == [201] * 4 + [429]
    assert chaosd.denied() == []
