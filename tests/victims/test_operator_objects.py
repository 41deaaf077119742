"""An operator's object opts in by its own label, and says how many pods it wants."""

import pytest

from chaosd.config.model import Select
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.owner_keys import CHECK_PATH, SHUTDOWN_PROBE, WITNESS, read_key
from chaosd.kill.measurement_plan import measured_subject
from chaosd.kill.survey import survey
from chaosd.ledger.ledger import Victim
from chaosd.sandbox.objects import owner_reference
from chaosd.victims.pod.target import PodTarget
from chaosd.victims.recovery import judge_recovery
from chaosd.victims.workloads import read_workload, read_workload_object
from tests.support import scenarios
from tests.support.lab import Lab
from tests.support.sandbox import Rule
from tests.victims.scopes import MEAN, found, scope

PG = WorkloadKey("shop", "Cluster", "pg")
CLUSTERS = Select(kinds=("Cluster",), min_replicas=1)
LIST = "/apis/postgresql.cnpg.io/v1/clusters"


def lab_of(spec, pods: int, *, poolers: int = 0, part: str = "", **options) -> Lab:
    """A Cluster with the opt-in label, its own pods, and perhaps a Job or a ReplicaSet."""
    lab = Lab()
    with lab.filled() as cluster:
        kind = scenarios.custom_kind(cluster, "Cluster", "postgresql.cnpg.io")
        owner = scenarios.custom(cluster, kind, "shop", "pg", opt_in=True)
        with cluster.edit(kind.id, "shop", "pg") as item:
            item["spec"] = spec
        for number in range(pods + poolers):
            container = {"name": "postgres" if number < pods else "pooler"}
            scenarios.pod(
                cluster, "shop", f"pg-{number}", owner=(kind, owner), container=container, **options
            )
        if part == "jobs.batch":
            scenarios.job(cluster, "shop", "part")
        elif part:
            scenarios.replica_set(cluster, "shop", "part", 2)
        if part:
            with cluster.edit(part, "shop", "part") as item:
                reference = owner_reference(kind.api_version, kind.kind, owner)
                item["metadata"]["ownerReferences"] = [reference]
    return lab


def against(lab: Lab) -> list[str]:
    [workload] = PodTarget(lab.reads).candidates(scope(lab, select=CLUSTERS), PG)
    return [str(reason) for reason in workload.reasons]


def listed(lab: Lab):
    return list(PodTarget(lab.reads).candidates(scope(lab, select=CLUSTERS), None))


@pytest.mark.parametrize(
    "spec",
    [{"instances": 3}, {"replicas": 3}, {"pods": [{}, 7, None]}, {"replicas": {}, "instances": 3}],
)
def test_a_missing_pod_spares_it(spec):
    assert against(lab_of(spec, 3)) == []
    lab = lab_of(spec, 2)
    assert against(lab) == ["notAllReady: 2 of 3 pods Ready"]
    assert read_workload_object(lab.reads, PG, lab.reads.pod("shop", "pg-0")).desired == 3


@pytest.mark.parametrize("value", [None, True, -1, 2.5, "3", 10**30, {"a": 3}])
def test_anything_else_is_no_count(value):
    for spec in (value, {"replicas": value, "instances": [value], "pods": value}):
        lab = lab_of(spec, 2)
        assert against(lab) == []
        assert "has no count" in read_workload(lab.reads, PG).uncounted


def test_other_pods_neither_spare_it_nor_stand_in_for_a_missing_one():
    for lab in (lab_of({"instances": 3}, 3, poolers=1), lab_of({"replicas": 3}, 6)):
        assert against(lab) == []
        assert "other pods besides the 3" in read_workload(lab.reads, PG).uncounted
    assert against(lab_of({"instances": 3}, 2, poolers=1)) == ["notAllReady: 3 of 4 pods Ready"]


def test_a_killed_pooler_must_come_back():
    lab = lab_of({"instances": 3}, 3)
    left = read_workload(lab.reads, PG)
    pooler = Victim("shop", "pg-3", "uid", "1", "node-a")
    assert not judge_recovery(left.workload, left.pods, pooler, 4, lab.clock.now()).whole


@pytest.mark.parametrize("is_finished", [True, False])
@pytest.mark.parametrize("pods", [0, 2, 3])
def test_a_job_that_sets_it_up_is_no_instance(pods, is_finished):
    lab = lab_of({"instances": 3}, pods, part="jobs.batch")
    with lab.cluster.edit("jobs.batch", "shop", "part") as item:
        item["status"]["conditions"] = [{"type": "Complete", "status": str(is_finished)}]
    assert against(lab)[:1] == ([] if pods == 3 else [f"notAllReady: {pods} of 3 pods Ready"])


def test_its_replica_set_may_want_too_few():
    lab = lab_of({"replicas": 3}, 0, part="replicasets.apps")
    assert against(lab) == ["notAllReady: 2 of 3 pods Ready"]


def test_any_of_its_pods_is_its_template():
    lab = lab_of({"instances": 3}, 3)
    with lab.cluster.edit("pods", "shop", "pg-2") as item:
        item["metadata"]["annotations"] = {WITNESS: "witness:80", CHECK_PATH: "/"}
    of_pod = read_workload_object(lab.reads, PG, lab.reads.pod("shop", "pg-2"))
    for workload in (of_pod, read_workload(lab.reads, PG).workload):
        assert read_key(workload, WITNESS) == "witness:80"
    target, asked, [drawn] = PodTarget(lab.reads), scope(lab, select=CLUSTERS), listed(lab)
    assert measured_subject(target, asked, drawn, target.victims(asked, drawn), "pg-2").path == "/"


@pytest.mark.parametrize(("pods", "part"), [(2, ""), (0, "replicasets.apps")])
def test_a_survey_finds_it_by_its_own_label(pods, part):
    lab = lab_of({"replicas": 2}, pods, part=part)
    assert (found(listed(lab)), against(lab)) == ({str(PG): set()}, [])


def test_only_a_custom_kind_is_looked_up_and_only_once():
    lab = lab_of({}, 2)
    target = PodTarget(lab.reads)
    for select, lookups, lists in ((Select(), 0, 0), (CLUSTERS, 1, 1), (CLUSTERS, 0, 1)):
        list(target.candidates(scope(lab, select=select), None))
        paths = [request.path for request in lab.requests()]
        assert (paths.count("/apis"), paths.count(LIST)) == (lookups, lists)


@pytest.mark.parametrize(("status", "code"), [(403, "forbidden"), (500, "unreadable")])
def test_a_list_that_fails_is_named_and_the_labels_of_pods_still_count(status, code):
    lab = lab_of({}, 2, pod_opt_in=True)
    lab.fault(Rule(do="status", status=status, path=LIST))
    assert found(listed(lab)) == {"*/Cluster/*": {code}, str(PG): set()}
    assert against(lab) == []
    surveyed = survey(scope(lab, select=CLUSTERS, schedule=MEAN), PodTarget(lab.reads))
    assert [rate.workload for rate in surveyed.rates] == [str(PG)]


def test_naming_it_gives_the_answer_of_a_survey_that_may_not_list_it():
    lab = lab_of({}, 2)
    lab.fault(Rule(do="status", status=403, path=LIST))
    [unlisted] = listed(lab)
    assert against(lab) == [str(reason) for reason in unlisted.reasons]
    assert "resources: [clusters], verbs: [get, list]" in against(lab)[0]
    assert "add clusters.postgresql.cnpg.io to the chart's rbac.customResources" in against(lab)[0]


@pytest.mark.parametrize("values", [("true", "off"), ("off", "true")])
def test_any_of_its_pods_can_turn_measuring_off(values):
    lab = lab_of({"instances": 2}, 2)
    for number, value in enumerate(values):
        with lab.cluster.edit("pods", "shop", f"pg-{number}") as item:
            item["metadata"]["annotations"] = {SHUTDOWN_PROBE: value}
    assert read_key(read_workload(lab.reads, PG).workload, SHUTDOWN_PROBE) == "off"
