"""chaosd causes no harm that it can foresee, unless somebody has agreed to that harm."""

from datetime import timedelta

import pytest

from chaosd.config.model import Action, BudgetMode, NodeRules, Select, TargetKind
from chaosd.config.take import Take
from chaosd.daemon.explain import explain
from chaosd.daemon.missing_consent import read_outlook
from chaosd.k8s.owner_keys import ACTIONS, ALLOW_DATA_LOSS, ALLOW_OUTAGE, CHECK_PATH
from chaosd.ledger.ledger import Result
from chaosd.reasons import Code
from chaosd.sandbox.pods import Timings
from chaosd.sandbox.scenarios import witness
from chaosd.schedule.times import MeanTime
from tests.support import scenarios
from tests.support.consent import TO_LOST_DATA, TO_LOST_JOBS, TO_OUTAGE, consent
from tests.support.rates import survey_rates
from tests.support.rollouts import add_rollout
from tests.support.sandbox import Denial
from tests.support.scenes import etcd_scene
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.cuts import allow_cuts
from tests.support.scenes.helper_side import HELPER, HELPERS, helpers
from tests.support.scenes.partial_drains import deploys, evicted, on_n1
from tests.support.scenes.process import Hook
from tests.support.scenes.results import show
from tests.support.scenes.scene import LEDGER, Scene, configured, only, policy
from tests.support.tables import named_rows

DEADLINE = timedelta(minutes=5)
CLAIM = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
CELERY = {"command": ["celery", "-A", "shop", "worker"]}
KARPENTER = {"karpenter.sh/nodepool": "general"}
NOT_FOR_KARPENTER = {"karpenter.sh/do-not-disrupt": "true"}


def on_pods(action=Action.CRASH, **fields):
    return policy(action=action, deadline=DEADLINE, hold=timedelta(seconds=40), **fields)


def on_nodes(action=Action.DRAIN, **fields):
    return policy(
        target=TargetKind.NODE, action=action, deadline=DEADLINE, hold=timedelta(0), **fields
    )


DEATH = {"action": Action.REBOOT, "pdb": BudgetMode.BYPASS}
NODE_POLICIES = {
    "drain": {},
    "drain past budgets": {"pdb": BudgetMode.BYPASS},
    "reboot": {"action": Action.REBOOT},
    "death": DEATH,
}


def scene_of(chosen, fill, **options):
    def with_helpers(cluster):
        scenarios.namespace(cluster, HELPERS)
        fill(cluster)

    return Scene(configured(chosen, helper=HELPER), with_helpers, **options)


def objection(scene, name):
    """The one reason that an attempt, ``explain`` and ``check --cluster`` agree on, or None."""
    process = scene.leader(without=("plan",))
    scene.run(2)
    connection, configuration = process.connection, scene.configuration
    (explained,) = explain(
        name, connection, configuration, scene.ledger(), {"web": ()}, {}
    ).policies
    (workload,) = explained.workloads
    checked = read_outlook(configuration, connection, scene.now())[1]
    ended = process.attempt()
    if ended.intent:
        assert (workload.reasons, checked.spared) == ((), [])
        return None
    (reason,) = workload.reasons
    assert [(each.workload, each.reason) for each in checked.spared] == [(name, reason)]
    assert reason.code in str(ended.reasons)
    assert (scene.victims(), helpers(scene)) == ([], [])
    return reason


def withdraw(scene, resource, name):
    with scene.cluster.edit(resource, "shop", name) as item:
        item["metadata"]["annotations"] = {}


def attempt_with(scene, change):
    """Make a change right after the draw. Returns why the last step wasn't sent."""
    hook = Hook(f"PATCH {LEDGER}", change, on_request=None)
    process = scene.leader(through=hook, without=("plan",))
    hook.arm(on_request=1)
    process.attempt()
    scene.run(20)
    assert (scene.victims(), helpers(scene)) == ([], [])
    assert only(scene).steps[-1].was_not_sent
    return only(scene).steps[-1].detail


def spread(make, name, here=1, elsewhere=2, **options):
    """A workload with so many pods on n1, which has opted in, and on n2."""

    def fill(cluster):
        on_n1(lambda _: make(cluster, "shop", name, here, **options))(cluster)
        cordon(cluster, "n1")
        resource = "deployments.apps" if make is scenarios.deployment else "statefulsets.apps"
        with cluster.edit(resource, "shop", name) as item:
            item["spec"]["replicas"] += elsewhere
        scenarios.settle(cluster)
        cordon(cluster, "n1", on=False)

    return fill


# --- outages


@pytest.mark.parametrize("name", NODE_POLICIES)
@pytest.mark.parametrize(("replicas", "opt_in"), [(1, None), (1, True), (2, True)])
def test_a_node_with_all_pods_of_a_workload_is_spared(name, replicas, opt_in):
    fill = on_n1(deploys("mail", replicas, opt_in=opt_in))
    reason = objection(scene_of(on_nodes(**NODE_POLICIES[name]), fill), "Node/n1")
    assert reason.code is Code.OUTAGE_NOT_ALLOWED
    assert "would leave shop/Deployment/mail without a Ready pod" in reason.detail
    assert ALLOW_OUTAGE in reason.detail
    assert "node.allowOutage" in reason.detail


@pytest.mark.parametrize("name", NODE_POLICIES)
@named_rows(
    ("fill", "rules"),
    {
        "the owner agrees": (on_n1(deploys("mail", 1, annotations=TO_OUTAGE)), NodeRules()),
        "the policy agrees": (on_n1(deploys("mail", 1)), NodeRules(allow_outage=True)),
        "a pod is elsewhere": (spread(scenarios.deployment, "mail", 2, 1), NodeRules()),
        "a Job": (on_n1(lambda cluster: scenarios.job(cluster, "shop", "mail")), NodeRules()),
    },
)
def test_a_node_is_taken(name, fill, rules):
    scene = scene_of(on_nodes(node=rules, **NODE_POLICIES[name]), fill)
    assert objection(scene, "Node/n1") is None
    scene.run(60)
    assert only(scene).result is Result.KILLED


def operated(cluster):
    """A custom kind that owns its two pods."""
    kind = scenarios.custom_kind(cluster)
    owner = scenarios.custom(cluster, kind, "shop", "pay")
    with cluster.edit(kind.id, "shop", "pay") as item:
        item["spec"] = {"replicas": 2}
    for name in ("pay-1", "pay-2"):
        scenarios.pod(cluster, "shop", name, owner=(kind, owner))


@pytest.mark.parametrize("name", ["drain", "death"])
@pytest.mark.parametrize("make", [add_rollout, operated])
@pytest.mark.parametrize("is_other_ready", [True, False])
def test_a_custom_kind_needs_a_ready_pod_elsewhere_whatever_its_spec_says(
    name, make, is_other_ready
):
    def fill(cluster):
        on_n1(make)(cluster)
        other = cluster.all("pods")[0]["metadata"]["name"]
        with cluster.edit("pods", "shop", other) as pod:
            pod["spec"]["nodeName"] = "n2"
        scenarios.set_pod_ready(cluster, "shop", other, is_other_ready)

    reason = objection(scene_of(on_nodes(**NODE_POLICIES[name]), fill), "Node/n1")
    assert (reason and reason.code) is (None if is_other_ready else Code.OUTAGE_NOT_ALLOWED)


def test_one_owner_cannot_agree_for_another():
    fill = on_n1(deploys("mail", 1), deploys("wiki", 1, annotations=TO_OUTAGE))
    assert (
        "leave shop/Deployment/mail without"
        in objection(scene_of(on_nodes(), fill), "Node/n1").detail
    )


def test_a_budget_that_keeps_a_pod_ready_needs_no_consent():
    fill = on_n1(
        deploys("mail"), lambda cluster: scenarios.pdb(cluster, "shop", "mail", min_available=1)
    )
    scene = scene_of(on_nodes(), fill)
    assert objection(scene, "Node/n1") is None
    scene.run(60)
    assert evicted(scene) == ["mail", "mail"]


@pytest.mark.parametrize(("action", "is_spared"), [(Action.DRAIN, False), (Action.REBOOT, True)])
def test_the_only_pod_of_a_daemon_set_goes_down_with_its_machine(action, is_spared):
    pinned = {"nodeSelector": {"kubernetes.io/hostname": "n1"}}
    fill = on_n1(lambda cluster: scenarios.daemon_set(cluster, "shop", "edge", pod_spec=pinned))
    assert bool(objection(scene_of(on_nodes(action), fill), "Node/n1")) is is_spared


@pytest.mark.parametrize("name", NODE_POLICIES)
def test_consent_to_an_outage_is_checked_again(name):
    fill = on_n1(deploys("mail", 1, annotations=TO_OUTAGE))
    scene = scene_of(on_nodes(**NODE_POLICIES[name]), fill)
    why = attempt_with(scene, lambda: withdraw(scene, "deployments.apps", "mail"))
    assert ALLOW_OUTAGE in why


def test_a_drain_keeps_a_pod_that_has_become_the_last_one():
    timings = Timings(schedule=(0, 0), start=(30, 30), stop=(1, 1), reboot=(10, 10), proxy=(0, 0))
    scene = scene_of(on_nodes(), spread(scenarios.deployment, "mail", 2, 1), timings=timings)
    (other,) = (pod for pod in scene.cluster.all("pods") if pod["spec"]["nodeName"] == "n2")

    def fail_the_other():
        scenarios.set_pod_ready(scene.cluster, "shop", other["metadata"]["name"], False)

    hook = Hook(f"PATCH {LEDGER}", fail_the_other, on_request=None)
    process = scene.leader(through=hook, without=("plan",))
    hook.arm(on_request=1)
    process.attempt()
    scene.run(20)
    assert evicted(scene) == ["mail"]
    scene.run(40)  # its replacement is Ready
    assert evicted(scene) == ["mail", "mail"]


def beside_karpenter(labels=KARPENTER, rules=NodeRules(partial=True), **mail):  # noqa: B008
    def fill(cluster):
        spread(scenarios.deployment, "web", opt_in=True)(cluster)
        scenarios.deployment(cluster, "shop", "mail", pod_spec={"nodeName": "n1"}, **mail)
        with cluster.edit("nodes", "", "n1") as node:
            node["metadata"]["labels"] |= labels

    return scene_of(on_nodes(node=rules), fill)


def test_a_partial_drain_leaves_no_last_pod_to_karpenter():
    reason = objection(beside_karpenter(), "Node/n1")
    assert reason.code is Code.OUTAGE_NOT_ALLOWED
    assert reason.detail.startswith("Karpenter may evict")
    assert "shop/Deployment/mail" in reason.detail


@named_rows(
    ("options",),
    {
        "without Karpenter": ({"labels": {}},),
        "the owner agrees": ({"annotations": TO_OUTAGE},),
        "the policy agrees": ({"rules": NodeRules(partial=True, allow_outage=True)},),
        "Karpenter is kept off": ({"pod_annotations": NOT_FOR_KARPENTER},),
    },
)
def test_a_partial_drain_goes_ahead(options):
    scene = beside_karpenter(**options)
    assert objection(scene, "Node/n1") is None
    scene.run(30)
    assert evicted(scene) == ["web"]


def test_another_tenants_pod_that_keeps_karpenter_off_is_no_consent():
    """That pod can finish or move at any moment."""
    scene = beside_karpenter()
    scenarios.namespace(scene.cluster, "batch")
    pinned = {"pod_spec": {"nodeName": "n1"}, "pod_annotations": NOT_FOR_KARPENTER}
    scenarios.job(scene.cluster, "batch", "export", **pinned)
    scenarios.deployment(scene.cluster, "batch", "cache", **pinned)
    scenarios.settle(scene.cluster)
    assert objection(scene, "Node/n1").code is Code.OUTAGE_NOT_ALLOWED


def test_karpenters_outage_is_checked_again_before_the_taint():
    scene = beside_karpenter(annotations=TO_OUTAGE)
    assert "Karpenter" in attempt_with(scene, lambda: withdraw(scene, "deployments.apps", "mail"))
    assert len(only(scene).steps) == 1


# --- data

ABRUPT = {
    "crash": on_pods(),
    "freeze": on_pods(Action.FREEZE),
    "short grace": on_pods(Action.EVICT, grace_period_seconds=5),
}


def database(**options):
    return lambda cluster: scenarios.stateful_set(cluster, "shop", "db", 3, opt_in=True, **options)


@pytest.mark.parametrize("name", ABRUPT)
def test_a_stateful_set_is_not_killed_abruptly(name):
    reason = objection(scene_of(ABRUPT[name], database()), "shop/StatefulSet/db")
    assert reason.code is Code.DATA_LOSS_NOT_ALLOWED
    assert ALLOW_DATA_LOSS in reason.detail


def test_a_deployment_with_a_claim_is_not_cut_off():
    def fill(cluster):
        deploys("web", pod_spec=CLAIM)(cluster)
        allow_cuts(cluster, "dns")

    reason = objection(scene_of(on_pods(Action.CUT), fill), "shop/Deployment/web")
    assert reason.detail.startswith("a cut could lose data that shop/Deployment/web keeps")


def with_witness(cluster):
    database()(cluster)
    witness(cluster, "statefulsets.apps", "shop", "db")


@pytest.mark.parametrize("name", ABRUPT)
@pytest.mark.parametrize("fill", [database(annotations=TO_LOST_DATA), with_witness])
def test_consent_or_a_witness_allows_an_abrupt_kill(name, fill):
    scene = scene_of(ABRUPT[name], fill)
    assert objection(scene, "shop/StatefulSet/db") is None
    scene.run(20)
    assert only(scene).result is Result.KILLED


@pytest.mark.parametrize("grace", [None, 30])
def test_an_eviction_with_the_full_grace_period_needs_no_consent(grace):
    scene = scene_of(on_pods(Action.EVICT, grace_period_seconds=grace), database())
    assert objection(scene, "shop/StatefulSet/db") is None


def test_only_the_workload_itself_can_allow_a_loss():
    def fill(cluster):
        database(pod_annotations=TO_LOST_DATA, annotations=TO_LOST_JOBS | TO_OUTAGE)(cluster)
        with cluster.edit("namespaces", "", "shop") as namespace:
            namespace["metadata"]["annotations"] = dict(TO_LOST_DATA)

    assert objection(scene_of(on_pods(), fill), "shop/StatefulSet/db")


@pytest.mark.parametrize("name", ABRUPT)
def test_consent_to_a_loss_is_checked_again(name):
    scene = scene_of(ABRUPT[name], database(annotations=TO_LOST_DATA))
    assert ALLOW_DATA_LOSS in attempt_with(
        scene, lambda: withdraw(scene, "statefulsets.apps", "db")
    )


ABRUPT_NODES = [DEATH, {"grace_period_seconds": 5}]


@pytest.mark.parametrize("fields", ABRUPT_NODES)
def test_no_policy_can_allow_a_loss_of_data_with_a_node(fields):
    chosen = on_nodes(node=NodeRules(allow_outage=True), **fields)
    reason = objection(scene_of(chosen, spread(scenarios.stateful_set, "db")), "Node/n1")
    assert reason.code is Code.DATA_LOSS_NOT_ALLOWED


def test_a_database_is_drained_before_a_reboot_without_consent():
    scene = scene_of(on_nodes(Action.REBOOT), spread(scenarios.stateful_set, "db"))
    assert objection(scene, "Node/n1") is None
    scene.run(60)
    assert only(scene).result is Result.KILLED


@pytest.mark.parametrize("fields", ABRUPT_NODES)
def test_consent_to_a_loss_is_checked_again_for_a_node(fields):
    fill = spread(scenarios.stateful_set, "db", annotations=TO_LOST_DATA)
    scene = scene_of(on_nodes(**fields), fill)
    assert ALLOW_DATA_LOSS in attempt_with(
        scene, lambda: withdraw(scene, "statefulsets.apps", "db")
    )


@pytest.mark.parametrize("name", ["crash", "reboot"])
def test_a_declared_etcd_needs_no_annotation(name):
    scene, process = etcd_scene.scene_of(etcd_scene.POLICIES[name])
    process.attempt()
    scene.run(20)
    assert only(scene).result is Result.KILLED


def test_no_kill_is_planned_for_a_workload_without_consent():
    def fill(cluster):
        database()(cluster)
        scenarios.stateful_set(cluster, "shop", "cache", 3, opt_in=True, annotations=TO_LOST_DATA)
        for name in ("jobs", "web", "elected"):
            deploys(name)(cluster)
        scenarios.service(cluster, "shop", "web")
        scenarios.service(cluster, "shop", "leader", selector={"app": "elected", "role": "leader"})

    scene = scene_of(on_pods(schedule=MeanTime(timedelta(days=7), timedelta(days=1))), fill)
    rates = survey_rates(scene.configuration, scene.leader().connection.targets, scene.now())
    assert [rate.workload.split("/")[2] for rate in rates["web"]] == ["elected", "web", "cache"]


# --- jobs


def worker(service=None, **options):
    def fill(cluster):
        deploys("jobs", **options)(cluster)
        if service is not None:
            scenarios.service(cluster, "shop", "jobs", **service)

    return fill


METRICS = {"ports": [{"name": "http-metrics", "port": 9090}]}


@pytest.mark.parametrize("action", [Action.CRASH, Action.FREEZE])
@named_rows(
    ("fill", "sign"),
    {
        "no Service": (worker(), "no Service selects its pods"),
        "another's Service": (worker({"selector": {"app": "web"}}), "no Service selects its pods"),
        "only metrics": (worker(METRICS), "only for metrics and health"),
        "a known program": (worker({}, container=CELERY), "it runs Celery"),
    },
)
def test_a_worker_is_spared(action, fill, sign):
    reason = objection(scene_of(on_pods(action), fill), "shop/Deployment/jobs")
    assert reason.code is Code.JOB_LOSS_NOT_ALLOWED
    assert sign in reason.detail
    assert f"{ACTIONS} must list {action}" in reason.detail


def witnessed_worker(cluster):
    worker()(cluster)
    witness(cluster, "deployments.apps", "shop", "jobs")


@named_rows(
    ("fill",),
    {
        "its list": (worker(annotations={ACTIONS: "crash"}),),
        "its template's list": (worker(pod_annotations={ACTIONS: "evict, crash"}),),
        "a witness": (witnessed_worker,),
        "a server": (worker({}),),
        "a path": (worker(METRICS, annotations={CHECK_PATH: "/"}),),
        "a load balancer": (worker({"type": "LoadBalancer"}, container=CELERY),),
    },
)
def test_a_crash_goes_ahead(fill):
    scene = scene_of(on_pods(), fill)
    assert objection(scene, "shop/Deployment/jobs") is None
    scene.run(20)
    assert only(scene).result is Result.KILLED


def test_a_worker_is_evicted_without_consent():
    assert objection(scene_of(on_pods(Action.EVICT), worker()), "shop/Deployment/jobs") is None


def test_the_list_of_a_namespace_is_no_consent():
    scene = scene_of(on_pods(), worker())
    with scene.cluster.edit("namespaces", "", "shop") as namespace:
        namespace["metadata"]["annotations"] = dict(TO_LOST_JOBS)
    assert objection(scene, "shop/Deployment/jobs")


def test_a_worker_with_a_volume_needs_both():
    scene = scene_of(on_pods(), worker(container=CELERY, pod_spec=CLAIM, annotations=TO_LOST_DATA))
    assert objection(scene, "shop/Deployment/jobs").code is Code.JOB_LOSS_NOT_ALLOWED
    consent(scene.cluster, "Deployment/jobs")
    assert scene.processes[0].attempt().intent


def test_without_the_permission_to_list_services_a_server_may_be_a_worker():
    scene = scene_of(on_pods(), worker({}))
    scene.sandbox.api.access.deny(Denial(resource="services"))
    assert "may not list Services" in objection(scene, "shop/Deployment/jobs").detail


@pytest.mark.parametrize("action", [Action.CRASH, Action.FREEZE])
def test_a_workers_consent_is_checked_again(action):
    scene = scene_of(on_pods(action), worker(annotations=TO_LOST_JOBS))
    why = attempt_with(scene, lambda: withdraw(scene, "deployments.apps", "jobs"))
    assert Code.JOB_LOSS_NOT_ALLOWED in why


def test_the_check_names_a_few_and_counts_the_rest():
    def fill(cluster):
        for number in range(12):
            deploys(f"jobs-{number}")(cluster)
        deploys("single", 1, annotations=TO_LOST_JOBS)(cluster)
        deploys("private", opt_in=False)(cluster)

    scene = scene_of(on_pods(select=Select(min_age=timedelta(0))), fill)
    process = scene.leader(without=("plan",))
    missing = read_outlook(scene.configuration, process.connection, scene.now())[1]
    first, *named, more, unchecked = missing.describe()
    assert (first, len(named)) == ("Spared until a fix or a consent: 12", 10)
    assert "and 2 more" in more
    assert "wasn't checked for 1 candidate" in unchecked


def check(scene):
    process = scene.leader(without=("plan",))
    scene.run(2)
    return read_outlook(scene.configuration, process.connection, scene.now())[1]


def test_the_check_names_a_workload_whose_eviction_failed():
    scene = scene_of(policy(), deploys("web", 3))
    process = scene.leader(without=("plan",))
    process.attempt()
    scene.run(90)
    show(scene, "shop/Deployment/web", "failed")
    (spared,) = read_outlook(scene.configuration, process.connection, scene.now())[1].spared
    assert (spared.workload, spared.reason.code) == ("shop/Deployment/web", Code.NOT_SURVIVED)
    assert "chaosd forgive shop/Deployment/web" in spared.reason.detail


def test_the_check_names_a_node_that_must_also_wait_for_another():
    """Before an upgrade, the old release may be draining a node."""
    scene = scene_of(on_nodes(), on_n1(deploys("mail", 1)))
    scenarios.node(scene.cluster, "n3", zone="a", opt_in=True)
    cordon(scene.cluster, "n3")
    assert [each.workload for each in check(scene).spared] == ["Node/n1"]


@named_rows(
    ("chosen", "fill"),
    {
        "a node": (on_nodes(), on_n1(deploys("jobs", 1))),
        "a worker": (on_pods(), worker(METRICS)),
    },
)
def test_the_check_counts_what_a_budget_keeps_it_from_examining(chosen, fill):
    scene = scene_of(chosen, fill)
    scenarios.pdb(scene.cluster, "shop", "jobs", min_available=2)
    missing = check(scene)
    assert (missing.spared, missing.unchecked) == ([], 1)


def test_a_node_is_not_terminated_without_consent():
    fill = on_n1(deploys("mail", 1))
    scene = scene_of(on_nodes(Action.TERMINATE), fill)
    assert [each.reason.code for each in check(scene).spared] == [Code.OUTAGE_NOT_ALLOWED]


def test_the_check_names_a_pod_that_a_partial_drain_leaves_for_want_of_consent():
    chosen = on_nodes(node=NodeRules(partial=True), grace_period_seconds=5)
    scene = scene_of(chosen, spread(scenarios.stateful_set, "db", opt_in=True))
    (spared,) = check(scene).spared
    assert (spared.workload, spared.reason.code) == ("shop/db-0", Code.DATA_LOSS_NOT_ALLOWED)


@pytest.mark.parametrize("fields", [{}, {"action": Action.EVICT, "grace_period_seconds": 5}])
def test_several_pods_that_keep_data_are_not_taken_abruptly(fields):
    scene = scene_of(on_pods(take=Take(2), **fields), database(annotations=TO_OUTAGE))
    assert objection(scene, "shop/StatefulSet/db").code is Code.DATA_LOSS_NOT_ALLOWED
