"""Only a recent good result of the restore drill opens its gate, and counts as passing."""

from datetime import timedelta

import pytest

from chaosd.config.backup import RestoreDrill
from chaosd.config.model import Helper, Policy
from chaosd.daemon.etcd_watch import EtcdWatch
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.victims.etcd.drill.record import RECORD_NAME, DrillRecord
from chaosd.victims.etcd.drill.result import DrillResult, Outcome
from chaosd.victims.etcd.drill.status import DrillReading, DrillStatus, judge_drill
from tests.support import scenarios
from tests.support.etcd import EtcdOfPods
from tests.support.scenes.etcd_scene import HELPERS, MAIN, MOVE, POLICIES, data, with_web
from tests.support.scenes.scene import Scene, codes, configured, policy

HOUR = timedelta(hours=1)
GATE = RestoreDrill(HOUR, gate=True)


class Drilled:
    """A leader, and the ConfigMap as the chart creates it."""

    def __init__(self, killing: Policy = POLICIES["etcd"], drill: RestoreDrill = GATE) -> None:
        helper = Helper(HELPERS, "chaosd:1")
        configuration = configured(killing, etcd=(MAIN,), helper=helper, restore_drill=drill)
        self.scene = Scene(configuration, data)
        self.scene.sandbox.etcd = EtcdOfPods(self.scene.cluster, "shop", "etcd", 3)
        self.process = self.scene.leader(without=["plan"])
        connection = self.process.connection
        self.where = ("configmaps", connection.namespace, RECORD_NAME)
        metadata = {"name": RECORD_NAME, "namespace": connection.namespace}
        self.scene.cluster.add("configmaps", {"metadata": metadata})
        self.record = DrillRecord(connection.api, connection.namespace)
        self.watch = EtcdWatch(
            self.process.context, connection.etcd, connection.backups, lambda job: job()
        )

    def report(self, outcome: Outcome = Outcome.GOOD, age: timedelta = timedelta(0)) -> None:
        passed = outcome is Outcome.GOOD
        self.record.report(DrillResult(passed, outcome, "A sentence.", self.scene.now() - age))

    def read(self) -> DrillStatus:
        self.scene.run(61)
        self.watch.step()
        assert self.process.context.etcd.drill is not None
        return self.process.context.etcd.drill

    def assert_spared(self) -> None:
        ended = self.process.attempt()
        assert (ended.result, self.scene.victims()) == ("skipped", [])
        assert Code.RESTORE_DRILL in codes(ended)


@pytest.mark.parametrize("name", [*POLICIES, "move"])
def test_a_failed_drill_spares_members_and_nodes(name: str) -> None:
    drilled = Drilled(POLICIES.get(name, MOVE))
    drilled.report(Outcome.CORRUPTED)
    drilled.assert_spared()


def test_a_node_without_a_member_is_spared_too() -> None:
    def add_nodes(cluster: Cluster) -> None:
        scenarios.deployment(cluster, "shop", "web", 3, opt_in=True)
        for node in list(cluster.all("nodes")):
            with cluster.edit("nodes", "", node["metadata"]["name"]) as item:
                item["metadata"]["labels"]["chaosd.io/enabled"] = "true"

    scene = Scene(configured(POLICIES["drain"], restore_drill=GATE), add_nodes)
    assert Code.RESTORE_DRILL in codes(scene.leader().attempt())


def test_a_good_result_opens_the_gate() -> None:
    drilled = Drilled()
    drilled.assert_spared()
    drilled.report()
    assert drilled.process.attempt().result == "killed"


def test_without_the_gate_a_failure_is_only_reported() -> None:
    drilled = Drilled(drill=RestoreDrill())
    drilled.report(Outcome.TRUNCATED)
    assert (drilled.read().passed, drilled.read().outcome) == (False, "truncated")
    assert drilled.process.attempt().result == "killed"


def test_other_workloads_are_killed_meanwhile() -> None:
    scene = Scene(configured(policy(), restore_drill=GATE), with_web)
    assert scene.leader().attempt().result == "killed"


def test_a_drill_that_never_reports_fails_also_while_the_next_one_runs() -> None:
    drilled = Drilled()
    assert drilled.read().outcome == "neverRan"
    drilled.report()
    drilled.record.announce(drilled.scene.now() + timedelta(seconds=90))
    assert drilled.read().passed
    assert drilled.read().outcome == "unfinished"
    drilled.record.announce(drilled.scene.now() + HOUR)
    assert not drilled.read().passed
    drilled.report()
    assert drilled.read().passed


@pytest.mark.parametrize(("age", "outcome"), [(2 * HOUR, "stale"), (-HOUR, "unknown")])
def test_a_result_of_another_time_does_not_pass(age: timedelta, outcome: str) -> None:
    drilled = Drilled()
    drilled.report(age=age)
    assert drilled.read().outcome == outcome
    drilled.assert_spared()


@pytest.mark.parametrize(
    "data",
    [
        None,
        {"result.json": "{"},
        {"due": "2026-01-01T00:00:00"},
        {"result.json": '{"passed":true,"outcome":"good","detail":"","at":"2026-01-01T00:00:00"}'},
        {"result.json": '{"passed":true,"outcome":"good","detail":"","at":"0001-01-01T00:00:00Z"}'},
    ],
)
def test_a_lost_or_damaged_record_does_not_pass(data: dict[str, str] | None) -> None:
    drilled = Drilled()
    drilled.report()
    assert drilled.read().passed
    if data is None:
        drilled.scene.cluster.remove(*drilled.where)
    else:
        with drilled.scene.cluster.edit(*drilled.where) as record:
            record["data"] |= data
    assert drilled.read().outcome == "unknown"
    drilled.assert_spared()


def test_an_old_reading_says_nothing() -> None:
    now = Drilled().scene.now()
    reading = DrillReading(now - HOUR / 2, DrillResult(True, Outcome.GOOD, "", now - HOUR / 2))
    status = judge_drill(GATE, reading, now)
    assert status is not None
    assert (status.passed, status.outcome) == (False, "unknown")
