"""The promises hold in complete daemons, whatever goes wrong, over the fixed seeds."""

from collections import Counter
from datetime import timedelta
from pathlib import Path

import pytest

from tests.years.crowded import CrowdedYear
from tests.years.failures import YearOfFailures
from tests.years.outages import YearOfOutages
from tests.years.partial import YearOfPartialDrains
from tests.years.victims import HELPERS
from tests.years.witnessed import YearWithWitness
from tests.years.world import Call
from tests.years.year import START, Year, lived

pytestmark = pytest.mark.slow

SEEDS = (*range(1, 9), 42, 58)
WANTED = {"kills", "refusals", "takeovers", "fences", "nodes put back", "halts kept"}
WANTED |= {"history checks without a leader", "histories lost", "ledgers mended"}


def test_every_promise_holds_whatever_goes_wrong(request: pytest.FixtureRequest) -> None:
    """In as many years as it takes to put each to the test; with `make walks`, in all. `python -m
    tests.years --seed N` tells one of these stories again, and without it tries new seeds: one that
    fails joins the list with its fix."""
    counts = Counter[str]()
    for seed in SEEDS:
        counts += lived(seed)
        if counts.keys() >= WANTED and not request.config.getoption("--walks"):
            break
    assert counts.keys() >= WANTED, counts


def test_nothing_stays_frozen_or_goes_without_consent(request: pytest.FixtureRequest) -> None:
    """The same for freezes, several pods and leaders: `python -m tests.years --failures`."""
    wanted = {"freezes", "cuts", "helpers killed", "pods taken beyond a budget", "leaders killed"}
    is_thorough = request.config.getoption("--walks")
    counts = Counter[str]()
    # Any new request shifts the faults, and a short year rarely has a cut: hence the spare seeds.
    for seed in (19, 14, *range(3, 11), *(() if is_thorough else range(20, 50))):
        counts += lived(seed, 3 if is_thorough else 0.4, YearOfFailures)
        if counts.keys() >= wanted and not is_thorough:
            break
    assert counts.keys() >= wanted, counts


def test_a_witness_is_obeyed_and_never_misreported(request: pytest.FixtureRequest) -> None:
    """The same for a database with a witness: `python -m tests.years --witness`."""
    wanted = {"spared for witnessUnsafe", "spared for dataLost", "results survived"}
    wanted |= {"witnesses restarted", "leaders killed"}
    is_thorough = request.config.getoption("--walks")
    counts = Counter[str]()
    for seed in (3, 1, 2, *range(4, 9)):
        counts += lived(seed, 2 if is_thorough else 0.45, YearWithWitness)
        if counts.keys() >= wanted and not is_thorough:
            break
    assert counts.keys() >= wanted, counts


def test_chaosd_never_causes_the_outage(request: pytest.FixtureRequest) -> None:
    """The same beside pods that fail by themselves: `python -m tests.years --outages`."""
    wanted = {f"last pods reserved: {action}" for action in ("evict", "crash", "freeze", "cut")}
    wanted |= {f"faults ended for an outage: {action}" for action in ("freeze", "cut")}
    wanted |= {"pods failed while pending", "broken pods evicted", "kills in single"}
    wanted |= {"checks of its times"}
    wanted |= {"annotations: gone", "annotations: template", "annotations: misspelt"}
    is_thorough = request.config.getoption("--walks")
    counts = Counter[str]()
    for seed in (2, 3) if is_thorough else (1,):
        counts += lived(seed, 1 if is_thorough else 0.29, YearOfOutages)
    assert counts.keys() >= wanted, counts


def test_a_partial_drain_moves_only_what_may_move(request: pytest.FixtureRequest) -> None:
    """The same while people change their minds in mid-drain: `python -m tests.years --partial`."""
    wanted = {"pods moved", "the opt-in was removed", "the owner's list changed"}
    wanted |= {"the other pods failed", "the policy became a full drain"}
    is_thorough = request.config.getoption("--walks")
    counts = Counter[str]()
    for seed in range(1, 6):
        counts += lived(seed, 3 if is_thorough else 0.45, YearOfPartialDrains)
        if counts.keys() >= wanted and not is_thorough:
            break
    assert counts.keys() >= wanted, counts


def test_nodes_are_killed_safely_beside_other_controllers(request: pytest.FixtureRequest) -> None:
    """The same while others evict pods and remove nodes: `python -m tests.years --crowded`."""
    wanted = {"drained nodes removed", "pods evicted from a tainted node"}
    wanted |= {"kills beside a stuck workload", "pods taken by others: partial"}
    is_thorough = request.config.getoption("--walks")
    if is_thorough:
        wanted |= {"pods taken by others: full", "pods taken by others: reboot", "reboots"}
    counts = Counter[str]()
    for seed in (71, 64, 80, 2, 33, 48, 53, 7):
        counts += lived(seed, 0.45 if is_thorough else 0.14, CrowdedYear)
        if counts.keys() >= wanted and not is_thorough:
            break
    assert counts.keys() >= wanted, counts


class YearWithoutHelpers(Year):
    """No request goes wrong, but every one that would make a helper pod after a taint."""

    def fault(self, call: Call) -> tuple[str, float]:
        is_tainted = any(
            "chaosd" in str(node["spec"].get("taints")) for node in self.cluster.all("nodes")
        )
        return ("error", 0) if is_tainted and call.what.endswith(f"/{HELPERS}/pods") else ("", 0)


def test_a_reboot_that_never_came_is_not_in_the_history(tmp_path: Path) -> None:
    """Chance alone rarely stops a reboot after its drain."""
    year = YearWithoutHelpers(1, tmp_path)
    end = START + timedelta(hours=8)
    while year.now() < end:
        year.jump(end)
        year.pass_time(3)
    year.history.check(everything=True)
    assert "action: reboot" in year.file.read_text()
    assert (year.counts["nodes put back"], year.counts["reboots"]) == (1, 0)
