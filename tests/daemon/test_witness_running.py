"""A running daemon, with its own threads and real sockets, reads a witness through a kill."""

from datetime import timedelta
from pathlib import Path

import pytest

from chaosd.cli.sandbox import Stage
from chaosd.ledger.witnessed import Witnessed
from chaosd.sandbox.cluster import Change, Cluster
from chaosd.sandbox.scenarios import witness
from tests.support import scenarios
from tests.support.marks import linux_only
from tests.support.scenes.witnesses import DB, SETS
from tests.support.waiting import until
from tools.benchmarks.crowd import silent

pytestmark = pytest.mark.realtime

FILE = """
dryRun: false
windows: {allow: always}
pauseAfterOutage: 0s
policies:
  - {name: db, target: pod, action: evict, schedule: {every: 10s}, shutdownProbe: false}
"""


def lossy(cluster: Cluster) -> Cluster:
    """A database that loses three writes when a pod of it is told to stop."""
    with cluster.backdated(timedelta(days=3)):
        scenarios.node(cluster, "node-1")
        scenarios.usual(cluster)
        scenarios.stateful_set(cluster, "shop", "db", 3, opt_in=True)
        script = witness(cluster, SETS, "shop", "db")
        scenarios.settle(cluster)

    def lose(change: Change) -> None:
        if change.resource == "pods" and change.new is None:
            script.fail(4)
            script.lose(3)

    cluster.subscribe(lose)
    return cluster


@linux_only
def test_a_loss_is_found_and_spares_the_workload(tmp_path: Path) -> None:
    file = tmp_path / "chaosd.yaml"
    file.write_text(FILE)
    with Stage(10, None, file, 0, 0, silent, lossy) as stage:

        def result() -> Witnessed | None:
            last = stage.context.store.last
            kills = last.ledger.all_intents() if last else ()
            shown = (kill.shown.witnesses.get(DB) for kill in kills)
            return next((each for each in shown if each and each.is_final), None)

        shown = until(result)
        assert [*stage.context.store.newest().ledger.losses] == [DB]
    assert (shown.lost, shown.outage, shown.is_read_back, shown.fault) == (3, 4, True, None)
