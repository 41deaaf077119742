"""A daemon freezes a gRPC server in the sandbox, and names its callers."""

import msgspec

from chaosd.k8s.pods import Pod
from chaosd.ledger.callers import Conduct
from chaosd.measure.callers.watch import CallerWatch
from chaosd.risks.cluster import name_owner
from chaosd.sandbox.callers import CALLS, KEEPALIVE
from chaosd.sandbox.objects import key_of, stamp
from chaosd.victims.pod.freeze_helpers import report_of
from tests.support import scenarios
from tests.support.scenes.freezes import FREEZE, is_frozen
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.scene import Scene, configured, only
from tests.support.tables import named_rows

CHECKOUT = "front/Deployment/checkout"


class Shop:
    """A pod of shop/web is frozen, and the pods of the namespace front call it."""

    def __init__(self, callers=("checkout",), replicas=1, sidecar=None, app=None, **settings):
        def fill(cluster):
            scenarios.namespace(cluster, HELPERS)
            container = {"ports": [{"name": "grpc", "containerPort": 9000}], **(app or {})}
            scenarios.deployment(cluster, "shop", "web", 3, opt_in=True, container=container)
            if sidecar:
                with cluster.edit("deployments.apps", "shop", "web") as item:
                    item["spec"]["template"]["spec"]["containers"].append({"name": sidecar})
            scenarios.service(cluster, "shop", "web", ports=[{"name": "grpc", "port": 9000}])
            for name in callers:
                scenarios.deployment(cluster, "front", name, replicas, opt_in=True)
                with cluster.edit("deployments.apps", "front", name) as item:
                    item["metadata"]["labels"]["team"] = "payments"
                    item["spec"]["template"]["metadata"]["annotations"] = {CALLS: "shop/web"}

        self.scene = Scene(configured(FREEZE, helper=HELPER, **settings), fill)
        self.process = self.scene.leader()
        self.scene.run(2)
        self.process.attempt()
        self.scene.run(8)
        assert is_frozen(self.scene)
        self.pod = next(iter(self.scene.cluster.all("pods", "front")))

    def edit_caller(self):
        return self.scene.cluster.edit("pods", *key_of(self.pod))

    def callers(self, after_thaw=lambda _: None, own_pod=""):
        context, pending = self.process.context, []
        api = self.process.connection.api
        context.instruments.callers = CallerWatch(context, api, pending.append, name_owner, own_pod)
        self.scene.run(40)
        assert only(self.scene).freeze.thawed_at, "the thaw doesn't wait for the names"
        after_thaw(self)
        before = len(self.scene.asked())
        (name,) = pending
        name()
        self.requests = len(self.scene.asked()) - before
        assert self.pod["status"]["podIP"].encode() not in msgspec.json.encode(self.scene.ledger())
        return only(self.scene).shown.callers


@named_rows("settings", {"all namespaces": {}, "some": {"namespaces": ("shop", "front")}})
def test_a_stuck_caller_is_named_once(settings):
    shop = Shop(replicas=3, **settings)
    (caller,) = shop.callers().seen
    assert (caller.workload, caller.owner, caller.release) == (CHECKOUT, "payments", "1")
    assert caller.template_hash
    assert caller.is_at_fault


def test_the_next_leader_names_it():
    shop = Shop()
    shop.process.die()
    shop.scene.run(60)
    shop.process = shop.scene.process("next").start()
    assert [caller.workload for caller in shop.callers().seen] == [CHECKOUT]


def start_again(shop):
    with shop.edit_caller() as pod:
        running = {"running": {"startedAt": stamp(shop.scene.now())}}
        pod["status"]["containerStatuses"][0]["state"] = running
        pod["status"]["conditions"] = []


def share_address(shop):
    other = next(iter(shop.scene.cluster.all("pods", "shop")))
    if other["metadata"]["name"] == only(shop.scene).victim.name:
        other = [*shop.scene.cluster.all("pods", "shop")][1]
    with shop.scene.cluster.edit("pods", *key_of(other)) as pod:
        pod["status"]["podIP"] = shop.pod["status"]["podIP"]


def use_host_network(shop):
    with shop.edit_caller() as pod:
        pod["spec"]["hostNetwork"] = True


def forge_owner(shop):
    with shop.edit_caller() as pod:
        pod["metadata"]["labels"]["app"] = "another"


def forbid(path):
    return lambda shop: shop.scene.fault(do="status", status=403, path=path, count=99)


@named_rows(
    "doubt",
    {
        "a reused address": start_again,
        "two pods with one address": share_address,
        "the host's network": use_host_network,
        "an owner that doesn't select it": forge_owner,
        "no permission for pods": forbid("^/api/v1/pods"),
        "none for its workload": forbid("/deployments/checkout"),
    },
)
def test_in_doubt_a_caller_is_unknown(doubt):
    (caller,) = Shop().callers(doubt).seen
    assert (caller.workload, caller.is_stuck, caller.is_at_fault) == (None, True, False)


def test_a_caller_with_a_veto_has_not_opted_in():
    shop = Shop()
    with shop.edit_caller() as pod:
        pod["metadata"]["labels"]["chaosd.io/enabled"] = "false"
    (caller,) = shop.callers().seen
    assert (caller.workload, caller.has_opted_in) == (CHECKOUT, False)


def restart_in_place(shop):
    start_again(shop)
    with shop.edit_caller() as pod:
        since = {"lastTransitionTime": pod["metadata"]["creationTimestamp"]}
        pod["status"]["conditions"] = [
            {"type": "PodReadyToStartContainers", "status": "True", **since}
        ]


@named_rows(
    ("change", "conduct"),
    {
        "keepalive": (lambda _: None, Conduct.LET_GO),
        "a restart": (restart_in_place, Conduct.UNCLEAR),
    },
)
def test_why_a_caller_closed_its_connection(change, conduct):
    shop = Shop()
    with shop.edit_caller() as pod:
        pod["metadata"]["annotations"][KEEPALIVE] = "12"
    (caller,) = shop.callers(change).seen
    assert (caller.workload, caller.conduct) == (CHECKOUT, conduct)


def test_no_replica_of_chaosd_is_a_caller():
    shop = Shop(replicas=2)
    assert shop.callers(own_pod="/".join(key_of(shop.pod))).seen == ()


def test_callers_through_a_mesh_are_not_judged():
    callers = Shop(sidecar="linkerd-proxy").callers()
    assert (callers.is_judged, [caller.is_judged for caller in callers.seen]) == (False, [False])


def test_a_grpc_port_with_an_http_probe_is_still_grpc():
    callers = Shop(app={"readinessProbe": {"httpGet": {"port": 9000}}}).callers()
    assert callers.has_channels
    assert [(caller.is_grpc, caller.is_at_fault) for caller in callers.seen] == [(True, True)]


def test_an_ambient_mesh_leaves_channels_on_the_frozen_pod():
    shop = Shop()
    with shop.scene.cluster.edit("pods", "shop", only(shop.scene).victim.name) as pod:
        pod["metadata"]["annotations"] = {"ambient.istio.io/redirection": "enabled"}
    assert [caller.is_at_fault for caller in shop.callers().seen] == [True]


def test_channels_can_end_at_the_pods_own_proxy():
    shop = Shop(sidecar="envoy", app={"ports": [{"name": "grpc", "containerPort": 9001}]})
    assert shop.callers().is_behind_proxy


def test_a_restart_that_shows_before_the_helpers_exit_loses_no_caller():
    shop = Shop()
    with shop.scene.cluster.edit("pods", "shop", only(shop.scene).victim.name) as pod:
        pod["status"]["containerStatuses"][0]["containerID"] = "sandbox://restarted"
    assert [caller.workload for caller in shop.callers().seen] == [CHECKOUT]


def test_many_callers_take_few_requests():
    shop = Shop([f"caller-{number}" for number in range(30)])
    callers = shop.callers()
    assert [caller.is_at_fault for caller in callers.seen] == [True] * 5
    assert callers.more
    assert shop.requests <= 45


def test_a_report_that_was_cut_off_is_not_quoted():
    ended = {"terminated": {"message": '{"sockets": {"peers": [{"address": "10.0.0.1", "po'}}
    helper = {
        "metadata": {"name": "helper", "creationTimestamp": "2026-05-04T00:00:00Z"},
        "status": {"containerStatuses": [{"name": "helper", "state": ended}]},
    }
    assert report_of(msgspec.convert(helper, Pod)).message == "the helper's report is damaged"
