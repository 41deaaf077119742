"""What happens to a pod decides which harm is foreseen, whichever action causes it."""

from dataclasses import dataclass, field, replace
from datetime import timedelta
from itertools import combinations
from random import Random

import pytest

from chaosd.config.model import Action, BudgetMode, NodeRules, Select, TargetKind
from chaosd.config.take import Take
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.owner_keys import IGNORE_RISKS
from chaosd.reasons import Code
from chaosd.sandbox.scenarios import add
from chaosd.victims.target import Scope
from tests.support import scenarios
from tests.support.consent import TO_LOST_DATA, TO_LOST_JOBS, TO_OUTAGE
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.helper_side import HELPER, HELPERS, lost
from tests.support.scenes.process import Hook
from tests.support.scenes.scene import Scene, configured, only, policy

DATA, JOBS, OUTAGE = Code.DATA_LOSS_NOT_ALLOWED, Code.JOB_LOSS_NOT_ALLOWED, Code.LAST_SERVING_POD
IMAGE = Code.IMAGE_WITHDRAWN
HARMS = {DATA, JOBS, OUTAGE, IMAGE, Code.LOCAL_STORAGE}
WITHDRAWN = "bitnami/nginx:1.25.3"
CELERY = ("celery", "-A", "mail", "worker")
NO_GRACE = {"terminationGracePeriodSeconds": 0}


def of_node(name, action, **fields):
    select = Select(min_age=timedelta(0))
    usual = {"target": TargetKind.NODE, "select": select, "deadline": timedelta(minutes=4)}
    return policy(name, action=action, **usual, **fields)


GRACEFUL = (
    policy("evict"),
    policy("take", take=Take(1)),
    policy("delete", pdb=BudgetMode.BYPASS),
    of_node("drain", Action.DRAIN),
    of_node("partial", Action.DRAIN, node=NodeRules(partial=True)),
    of_node("reboot", Action.REBOOT),
    of_node("terminate", Action.TERMINATE),
)
ABRUPT = (
    *(replace(it, name=f"hasty-{it.name}", grace_period_seconds=5) for it in GRACEFUL),
    policy("crash", action=Action.CRASH),
    of_node("reset", Action.REBOOT, pdb=BudgetMode.BYPASS),
    of_node("power-off", Action.TERMINATE, pdb=BudgetMode.BYPASS),
)
FREEZE = policy("freeze", action=Action.FREEZE, hold=timedelta(seconds=40))
INSTANT = policy("instant", grace_period_seconds=0, pdb=BudgetMode.BYPASS)
POLICIES = {it.name: it for it in (*GRACEFUL, *ABRUPT, FREEZE, INSTANT)}


@dataclass(frozen=True)
class App:
    """shop/app has one pod on n1, and two on n2 and n3."""

    kind: str = "Deployment"
    image: str = "app:1"
    command: tuple[str, ...] = ()
    has_service: bool = True
    empty_dir_at: str | None = None
    medium: str = ""
    has_claim: bool = False
    consent: tuple[tuple[str, str], ...] = ()
    are_others_leaving: bool = False
    host_path: str | None = None
    labelled: str = "workload"
    container: dict = field(default_factory=dict)
    spec: dict = field(default_factory=dict)
    sidecar: dict | None = None

    def fill(self, cluster):
        cordon(cluster)
        scenarios.namespace(cluster, HELPERS)
        for name in ("n1", "n2", "n3"):
            scenarios.node(cluster, name, zone="a", opt_in=True)
        volumes = [{"name": "disk", "persistentVolumeClaim": {"claimName": "c"}}] * self.has_claim
        container = {"image": self.image, "command": [*self.command]}
        if self.empty_dir_at:
            volumes.append({"name": "files", "emptyDir": {"medium": self.medium}})
            container["volumeMounts"] = [{"name": "files", "mountPath": self.empty_dir_at}]
        if self.host_path:
            volumes.append({"name": "host", "hostPath": {"path": self.host_path}})
            container["volumeMounts"] = [{"name": "host", "mountPath": "/data"}]
        containers = [{"name": "main", **container, **self.container}]
        containers += [self.sidecar] if self.sidecar else []
        make = scenarios.deployment if self.kind == "Deployment" else scenarios.stateful_set
        if self.labelled == "namespace":
            with cluster.edit("namespaces", "", "shop") as namespace:
                namespace["metadata"].setdefault("labels", {})["chaosd.io/enabled"] = "true"
        options = {
            "pod_spec": {"containers": containers, "volumes": volumes, **self.spec},
            "opt_in": self.labelled == "workload" or None,
            "pod_opt_in": self.labelled == "pods" or None,
        }
        make(cluster, "shop", "app", 3, annotations=dict(self.consent), **options)
        if self.has_service:
            spec = {"selector": {"app": "app"}, "ports": [{"name": "http", "port": 80}]}
            add(cluster, "services", "shop", "app", {"spec": spec})
        scenarios.settle(cluster)
        assert sorted(it["spec"]["nodeName"] for it in cluster.all("pods")) == ["n1", "n2", "n3"]
        for name in ("n4", "n5", "n6", "n7", "n8", "n9"):
            scenarios.node(cluster, name, zone="a")
        if self.are_others_leaving:
            empty_other_nodes(cluster)

    def begin(self, **options):
        scene = Scene(configured(*POLICIES.values(), helper=HELPER), self.fill)
        return scene, scene.leader(without=("plan",), **options)

    def foresee(self, *names):
        """Return the reasons of each policy against the pod on n1, or against that node."""
        scene, process = self.begin()
        return {name: examine(scene, process, POLICIES[name], self) for name in names}


def empty_other_nodes(cluster):
    for name in ("n2", "n3"):
        with cluster.edit("nodes", "", name) as node:
            node["spec"]["taints"] = [{"key": "karpenter.sh/disrupted", "effect": "NoSchedule"}]


def examine(scene, process, chosen, app):
    scope = Scope(scene.configuration, chosen, scene.now())
    target = process.context.targets[chosen.target]
    if chosen.target is TargetKind.NODE:
        (node,) = target.candidates(scope, WorkloadKey.parse("Node/n1"))
        examined = target.examine(scope, node)
        return [*examined.reasons, *(it for why in examined.staying.values() for it in why)]
    (workload,) = target.candidates(scope, WorkloadKey("shop", app.kind, "app"))
    (pod,) = (it for it in scene.cluster.all("pods") if it["spec"]["nodeName"] == "n1")
    (victim,) = (it for it in target.victims(scope, workload) if pod["metadata"]["name"] in it.key)
    return target.examine(scope, victim).reasons


def harms_of(reasons):
    # A drain has a code of its own for an outage, or the loss of a majority.
    codes = {OUTAGE if it.code is Code.OUTAGE_NOT_ALLOWED else it.code for it in reasons}
    return codes & HARMS


def generate(seed):
    random = Random(seed)
    consents = [it for it in (TO_LOST_DATA, TO_LOST_JOBS, TO_OUTAGE) if random.random() < 0.25]
    return App(
        kind=random.choice(["Deployment", "StatefulSet"]),
        image=random.choice(["app:1", "app:1", "redis:8"]),
        command=random.choice([(), (), CELERY]),
        has_service=random.random() < 0.6,
        empty_dir_at=random.choice([None, "/tmp", "/data", "/data"]),
        has_claim=random.random() < 0.25,
        consent=tuple(pair for consent in consents for pair in consent.items()),
        are_others_leaving=random.random() < 0.15,
        container={"image": WITHDRAWN} if random.random() < 0.15 else {},
        spec=NO_GRACE if random.random() < 0.2 else {},
    )


def intended_differences(app, chosen):
    """The harms for which a policy differs on purpose from a policy's eviction or crash."""
    is_whole_node = chosen.target is TargetKind.NODE and not chosen.node.partial
    differences = set()
    if is_whole_node and app.kind != "StatefulSet":
        differences.add(Code.LOCAL_STORAGE)  # these pods haven't opted in, so they spare the node
    if is_whole_node and TO_OUTAGE.items() <= set(app.consent):
        differences.add(OUTAGE)  # a policy for one pod never takes the last of several
    if is_whole_node and chosen.pdb is BudgetMode.BYPASS and app.command != CELERY:
        differences.add(JOBS)  # when a node dies, only a well-known worker counts
    return differences


@pytest.mark.parametrize("policies", [GRACEFUL, ABRUPT], ids=["graceful", "abrupt"])
@pytest.mark.parametrize("seed", range(30))
def test_actions_that_do_the_same_to_a_pod_foresee_the_same_harm(seed, policies):
    app = generate(seed)
    if policies is ABRUPT:  # a hasty policy gives a pod without a grace period more than it asks
        app = replace(app, spec={})
    harms = {
        name: harms_of(why) for name, why in app.foresee(*(it.name for it in policies)).items()
    }
    for one, other in combinations(policies, 2):
        first, second = harms[one.name], harms[other.name]
        # An examination stops at the first kind of obstacle, and the order isn't promised.
        if {OUTAGE, Code.LOCAL_STORAGE} & (first ^ second) and first and second:
            continue
        allowed = intended_differences(app, one) | intended_differences(app, other)
        assert first ^ second <= allowed, (app, one.name, first, other.name, second)


STORE = App("StatefulSet", "redis:8")
WITH_FILES = App("StatefulSet", empty_dir_at="/data")
WORKER = App(command=CELERY)
DATABASE = App("StatefulSet", "postgres:17", has_claim=True)
COVERED = replace(DATABASE, labelled="namespace")
ON_NODE = App("StatefulSet", host_path="/mnt/series")
SUDDEN = replace(DATABASE, spec=NO_GRACE)
GONE = App(image=WITHDRAWN)
CASES = {
    "a store without a volume": (STORE, "evict", {DATA}),
    "an edition of one": (replace(STORE, image="redis/redis-stack-server"), "drain", {DATA}),
    "a store by its command": (App("StatefulSet", command=("/bin/mongod",)), "evict", {DATA}),
    "a tool for a store": (replace(STORE, image="kafka-ui"), "evict", set()),
    "a store with a claim": (replace(STORE, has_claim=True, empty_dir_at="/x"), "drain", set()),
    "a store with consent": (replace(STORE, consent=(*TO_LOST_DATA.items(),)), "drain", set()),
    "data in an emptyDir": (WITH_FILES, "partial", {DATA}),
    "data in memory": (replace(WITH_FILES, medium="Memory"), "evict", {DATA}),
    "a cache": (replace(WITH_FILES, empty_dir_at="/var/cache/nginx"), "evict", set()),
    "no /tmp": (replace(WITH_FILES, empty_dir_at="/tmpl"), "evict", {DATA}),
    "a Deployment's files": (App(empty_dir_at="/data"), "drain", set()),
    "a Deployment's store": (App(image="mysql", empty_dir_at="/x"), "drain", {Code.LOCAL_STORAGE}),
    "a store's own image": (
        App(image="mssql/server:1", empty_dir_at="/x"),
        "drain",
        {Code.LOCAL_STORAGE},
    ),
    "only a cache": (replace(STORE, image="memcached:1"), "evict", set()),
    "its scratch folder": (App(image="mysql", empty_dir_at="/tmp"), "drain", set()),
    "a worker with time": (WORKER, "evict", set()),
    "a hurried worker": (WORKER, "hasty-evict", {JOBS}),
    "a frozen worker": (WORKER, "freeze", {JOBS}),
    "a worker on a dying node": (WORKER, "reset", {JOBS}),
    "no Service on a dying node": (App(has_service=False), "reset", set()),
    "no Service in a hurried drain": (App(has_service=False), "hasty-drain", {JOBS}),
    "others that leave": (App(are_others_leaving=True), "drain", {OUTAGE}),
    "others that leave a dying node": (App(are_others_leaving=True), "power-off", {OUTAGE}),
    "a database with its own label": (DATABASE, "evict", set()),
    "with its pods' label": (replace(DATABASE, labelled="pods"), "evict", set()),
    "with its namespace's label": (COVERED, "evict", {DATA}),
    "that in a take": (COVERED, "take", {DATA}),
    "that in a partial drain": (COVERED, "partial", {DATA}),
    "that in a full drain": (COVERED, "drain", set()),
    "that with consent": (replace(COVERED, consent=(*TO_LOST_DATA.items(),)), "evict", set()),
    "a vendor's image": (replace(COVERED, image="confluentinc/cp-kafka:8"), "evict", {DATA}),
    "an edition's folder": (replace(COVERED, image="m.example:5/mssql/server"), "evict", {DATA}),
    "a store's variant": (replace(COVERED, image="acme/percona-xtradb-cluster"), "evict", {DATA}),
    "a store after its exporter": (
        replace(COVERED, image="redis-exporter", sidecar={"name": "db", "image": "redis:8"}),
        "evict",
        {DATA},
    ),
    "a store that votes": (replace(COVERED, image="hashicorp/vault:1"), "evict", {DATA}),
    "a store's client": (replace(COVERED, image="acme/kafka-streams:1"), "evict", set()),
    "an injected agent": (
        replace(COVERED, image="app:1", sidecar={"name": "vault-agent", "image": "vault:1"}),
        "evict",
        set(),
    ),
    "a Deployment of a store": (App(image="redis:8", labelled="namespace"), "evict", {DATA}),
    "its crash": (App(image="redis:8", labelled="namespace"), "crash", {DATA}),
    "a Deployment of a cache": (App(image="memcached:1", labelled="namespace"), "evict", set()),
    "a cache in a sidecar": (
        App(labelled="namespace", sidecar={"name": "cache", "image": "redis:8"}),
        "evict",
        set(),
    ),
    "data on the node": (ON_NODE, "evict", {DATA}),
    "that beside a claim": (replace(ON_NODE, has_claim=True), "evict", set()),
    "that of a Deployment": (replace(ON_NODE, kind="Deployment"), "evict", set()),
    "a device": (replace(ON_NODE, host_path="/dev/net/tun"), "evict", set()),
    "the node's logs": (replace(ON_NODE, host_path="/var/log/app"), "evict", set()),
    "a hostPath that is only read": (
        replace(ON_NODE, container={"volumeMounts": [{"name": "host", "readOnly": True}]}),
        "evict",
        set(),
    ),
    "a database without a grace period": (SUDDEN, "evict", {DATA}),
    "that under a policy without one": (SUDDEN, "instant", {DATA}),
    "its drain": (SUDDEN, "drain", {DATA}),
    "one that the policy gives time": (SUDDEN, "hasty-evict", set()),
    "a worker without a grace period": (replace(WORKER, spec=NO_GRACE), "evict", {JOBS}),
    "a server without a grace period": (App(spec=NO_GRACE), "evict", set()),
    "a placeholder": (App(image="k8s/pause:3", has_service=False, spec=NO_GRACE), "drain", set()),
    **{f"a withdrawn image, {it}": (GONE, it, {IMAGE}) for it in ("evict", "crash", "drain")},
    "that in an init container": (
        App(spec={"initContainers": [{"name": "init", "image": WITHDRAWN}]}),
        "evict",
        {IMAGE},
    ),
    "that in a mirror": (replace(GONE, consent=((IGNORE_RISKS, "image-gone"),)), "evict", set()),
    "another ignored": (
        replace(GONE, consent=((IGNORE_RISKS, "one-node"),)),
        "evict",
        {IMAGE},
    ),
    "a copy of it": (App(image=f"registry.example/{WITHDRAWN}"), "evict", set()),
    "a preloaded one": (
        replace(GONE, container={"imagePullPolicy": "Never"}),
        "evict",
        set(),
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_which_harm_is_foreseen(case):
    app, name, expected = CASES[case]
    assert harms_of(app.foresee(name)[name]) == expected


@pytest.mark.parametrize(
    ("app", "name", "way_out"),
    [
        (STORE, "evict", "add a PersistentVolumeClaim"),
        (App("StatefulSet"), "hasty-drain", "remove gracePeriodSeconds"),
        (WORKER, "hasty-evict", "remove gracePeriodSeconds"),
        (WORKER, "reset", "remove pdb: bypass"),
        (ON_NODE, "evict", "add a PersistentVolumeClaim"),
        (COVERED, "evict", "label the workload itself"),
        (SUDDEN, "evict", "raise its terminationGracePeriodSeconds"),
        (GONE, "evict", "use docker.io/bitnamilegacy/nginx:1.25.3"),
    ],
)
def test_a_refusal_names_the_safe_way_out_before_the_consent(app, name, way_out):
    (detail,) = (it.detail for it in app.foresee(name)[name] if it.code in HARMS)
    assert way_out in detail.partition("chaosd.io/")[0]


@pytest.mark.parametrize(("sidecars", "is_spared"), [(["vault-agent"], False), ([], True)])
def test_a_volume_that_the_template_lacks_holds_data_unless_it_was_injected(sidecars, is_spared):
    """Under OnDelete, pods keep their emptyDir after the template has got a claim instead."""
    scene, process = App("StatefulSet").begin()
    mounts = {"volumeMounts": [{"name": "files", "mountPath": "/vault/secrets"}]}
    for pod in scene.cluster.all("pods"):
        with scene.cluster.edit("pods", "shop", pod["metadata"]["name"]) as item:
            item["spec"]["volumes"] = [{"name": "files", "emptyDir": {}}]
            item["spec"]["containers"][0] |= mounts
            item["spec"]["containers"] += [{"name": name, **mounts} for name in sidecars]
    process.attempt(policy="drain", workload="Node/n1")
    scene.run(30)
    assert len(lost(scene)) == (0 if is_spared else 1)


@pytest.mark.parametrize("name", ["drain", "reset", "power-off"])
@pytest.mark.parametrize("are_others_sealed", [False, True])
def test_sealed_pods_do_not_serve_in_a_nodes_place(name, are_others_sealed):
    app = App()
    scene, process = app.begin()
    for pod in scene.cluster.all("pods"):
        is_sealed = are_others_sealed and pod["spec"]["nodeName"] != "n1"
        with scene.cluster.edit("pods", "shop", pod["metadata"]["name"]) as item:
            item["metadata"]["labels"]["vault-sealed"] = str(is_sealed).lower()
    harms = harms_of(examine(scene, process, POLICIES[name], app))
    assert harms == ({OUTAGE} if are_others_sealed else set())


def withdraw_consent(scene, app):
    with scene.cluster.edit(f"{app.kind.lower()}s.apps", "shop", "app") as item:
        item["metadata"]["annotations"] = {}


@pytest.mark.parametrize("is_withdrawn", [False, True])
@pytest.mark.parametrize(
    ("app", "consent", "name"),
    [
        *((STORE, TO_LOST_DATA, name) for name in ("evict", "take", "drain", "partial")),
        *((WORKER, TO_LOST_JOBS, f"hasty-{name}") for name in ("evict", "drain", "partial")),
        (WORKER, TO_LOST_JOBS, "reset"),
        *((COVERED, TO_LOST_DATA, name) for name in ("evict", "partial")),
        *((GONE, {IGNORE_RISKS: "all"}, name) for name in ("evict", "drain")),
    ],
)
def test_the_last_check_asks_again(app, consent, name, is_withdrawn):
    app = replace(app, consent=(*consent.items(),))
    hook = Hook("PATCH /api/v1/namespaces/chaosd/configmaps/chaosd-ledger", lambda: None, None)
    scene, process = app.begin(through=hook)
    if is_withdrawn:
        hook.do = lambda: withdraw_consent(scene, app)
    hook.arm(on_request=1)  # the reservation
    is_node = POLICIES[name].target is TargetKind.NODE
    process.attempt(policy=name, workload="Node/n1" if is_node else f"shop/{app.kind}/app")
    has_helper = any(it["metadata"]["namespace"] == HELPERS for it in scene.cluster.all("pods"))
    scene.run(10)
    assert only(scene).policy == name
    assert bool(has_helper or lost(scene)) is not is_withdrawn


def test_a_drain_waits_once_the_other_pods_begin_to_leave():
    scene, process = App().begin()
    assert process.attempt(policy="drain", workload="Node/n1").result == "begun"
    empty_other_nodes(scene.cluster)
    scene.run(30)
    assert lost(scene) == []
    with scene.cluster.edit("nodes", "", "n2") as node:
        node["spec"]["taints"] = []
    scene.run(40)
    assert len(lost(scene)) == 1


@pytest.mark.parametrize(
    ("name", "age", "is_spared"), [("reset", 50, True), ("reset", 70, False), ("reboot", 5, False)]
)
def test_a_reset_spares_a_node_with_a_young_pod(name, age, is_spared):
    app = App()
    scene, process = app.begin()
    scenarios.daemon_set(scene.cluster, "shop", "agent")
    scene.run(age)
    codes = {reason.code for reason in examine(scene, process, POLICIES[name], app)}
    assert (Code.TOO_YOUNG in codes) is is_spared


@pytest.mark.parametrize(
    ("image", "is_store"),
    [
        ("confluentinc/cp-kafka:8", True),
        ("rhel9/postgresql-15", True),
        ("acme/operator/postgresql-15", True),
        ("registry.example:5000/mssql/server", True),
        ("acme/redis-exporter:1", False),
        ("acme/kafka-consumer", False),
        ("memcached:1", False),
    ],
)
def test_a_deployments_empty_dir_holds_data_only_if_its_image_is_a_store(image, is_store):
    assert any(App(image=image, empty_dir_at="/var/lib/data").foresee("drain").values()) is is_store


def one_node(*names, field="matchExpressions", key="kubernetes.io/hostname"):
    term = {field: [{"key": key, "operator": "In", "values": [*names]}]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    return {"affinity": {"nodeAffinity": required}}


@pytest.mark.parametrize(
    ("placement", "is_spared"),
    [
        ({"nodeSelector": {"kubernetes.io/hostname": "n1"}}, False),
        (one_node("n1"), False),
        (one_node("n1", field="matchFields", key="metadata.name"), False),
        ({"nodeName": "n1"}, False),
        ({"nodeSelector": {"topology.kubernetes.io/zone": "a"}}, True),
        (one_node("n1", "n2"), True),
    ],
)
def test_a_host_path_keeps_its_data_if_the_pod_comes_back_to_its_node(placement, is_spared):
    def fill(cluster):
        for name in ("n1", "n2"):
            scenarios.node(cluster, name, zone="a")
        spec = {"volumes": [{"name": "host", "hostPath": {"path": "/mnt"}}], **placement}
        mounts = {"volumeMounts": [{"name": "host", "mountPath": "/data"}]}
        scenarios.stateful_set(
            cluster, "shop", "db", 2, opt_in=True, pod_spec=spec, container=mounts
        )

    scene = Scene(configured(), fill)
    assert (DATA in str(scene.leader().attempt().reasons)) is is_spared
    assert len(scene.victims()) == (0 if is_spared else 1)
