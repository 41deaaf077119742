"""chaosd may say "not measured", and never the opposite of what the client met."""

import os
from collections.abc import Callable, Sequence
from pathlib import Path

import pytest

from tests.e2e.cluster import PATIENCE, Cluster
from tests.e2e.disturbance import Mismatch, Referee
from tests.e2e.manifests import bare_pod
from tests.e2e.release import Release, new_release
from tests.e2e.truth.cases import CASES, Case
from tests.e2e.truth.outcomes import Outcome, save, summarize
from tests.e2e.truth.servers import BUSY, SERVERS
from tests.e2e.truth.table import Table
from tests.support.waiting import until

RUNS = range(1, int(os.environ.get("E2E_RUNS", "1")) + 1)

type Kill = Callable[[Release, Table], list[Outcome]]


def record(outcomes: list[Outcome]) -> list[Outcome]:
    if not outcomes:
        return []
    if file := os.environ.get("E2E_OUTCOMES"):
        save(Path(file), outcomes)
    print(*summarize([outcomes]), sep="\n")
    return outcomes


class Checker:
    """Plays a table, and then its disturbed cases once more, under another chaosd."""

    def __init__(self, cluster: Cluster, referee: Referee, folder: Path) -> None:
        self._cluster = cluster
        self._referee = referee
        self._folder = folder
        self._shop = ""
        self._outcomes: list[Outcome] = []

    def check(self, cases: Sequence[Case], image: str, kill: Kill) -> list[Outcome]:
        """Return the outcomes of all kills, also of the disturbed ones."""
        self._referee.play(
            lambda: self._play(cases, image, kill), lambda: self._replay(cases, image, kill)
        )
        calm = [row for row in self._outcomes if not any(row.find_mismatches())]
        # A chaosd that measures nothing may not pass.
        for served in ("yes", "no"):
            saids = [row.said for row in calm if row.case.expected == served]
            assert 2 * saids.count(served) >= len(saids), f"too few of the expected {served!r}"
        return self._outcomes

    def _play(self, cases: Sequence[Case], image: str, kill: Kill) -> list[Mismatch]:
        with new_release(self._cluster, self._folder) as chaosd:
            self._shop = chaosd.shop
            outcomes = kill(chaosd, Table(self._cluster, chaosd, cases, image))
        self._outcomes += outcomes
        return [mismatch for row in outcomes for mismatch in row.find_mismatches()]

    def _replay(self, cases: Sequence[Case], image: str, kill: Kill) -> list[Mismatch]:
        until(lambda: not self._cluster.pods(self._shop, ""), "the first pods' end", PATIENCE)
        names = {row.name for row in self._outcomes if any(row.find_mismatches())}
        return self._play([case for case in cases if case.workload.name in names], image, kill)


@pytest.fixture
def checker(cluster: Cluster, spare_node: str, referee: Referee, tmp_path: Path) -> Checker:
    return Checker(cluster, referee, tmp_path)


def check_with_fixes(checker: Checker, cases: Sequence[Case], image: str) -> None:
    def kill(_: Release, table: Table) -> list[Outcome]:
        outcomes = record(table.run())
        return [*outcomes, *record(table.fix_and_kill(outcomes))]

    fixed = {row.name for row in checker.check(cases, image, kill) if row.is_fixed}
    flawed = [case for case in cases if case.has and case.can_see]
    assert 4 * len(fixed) >= 3 * len(flawed), "too few weaknesses were found"


def test_a_part_of_the_table(cluster: Cluster, checker: Checker) -> None:
    cases = [case for case in CASES if case.quick]
    checker.check(cases, cluster.workload_image, lambda _, table: record(table.run()))


@pytest.mark.full
@pytest.mark.parametrize("run", RUNS)
def test_each_kind_of_kill_and_its_fixes(cluster: Cluster, checker: Checker, run: int) -> None:
    check_with_fixes(checker, CASES, cluster.workload_image)


@pytest.mark.full
@pytest.mark.parametrize("run", RUNS)
def test_real_servers_and_their_fixes(cluster: Cluster, checker: Checker, run: int) -> None:
    check_with_fixes(checker, SERVERS, cluster.extra_image("truth"))


@pytest.mark.full
def test_busy_nodes_hardly_ever_blind_chaosd(cluster: Cluster, checker: Checker) -> None:
    image = cluster.workload_image
    # As pods, they compete with chaosd by their CPU requests, as on any busy node.
    burn = ("sh", "-c", "for _ in $(seq $(nproc)); do timeout 1200 yes >/dev/null & done; wait")
    burners = [bare_pod(f"burn-{node}", image, burn, node, "250m") for node in cluster.workers]
    rounds = iter((4, 1))  # a replay kills each disturbed workload once

    def kill(chaosd: Release, table: Table) -> list[Outcome]:
        table.deploy()
        cluster.apply(chaosd.shop, burners)
        for burner in burners:
            cluster.ready_pods(chaosd.shop, f"app={burner['metadata']['name']}", 1)
        return record([row for _ in range(next(rounds)) for row in table.kill_all()])

    outcomes = checker.check(BUSY, image, kill)
    assert 20 * sum(row.was_too_slow for row in outcomes) <= len(outcomes)
