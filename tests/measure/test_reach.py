"""Whole kills behind a NetworkPolicy, and beside a canary."""

from datetime import timedelta

import pytest

from chaosd.daemon.wiring import run_in_background
from chaosd.ledger.shown import CheckCause, Method, Served
from chaosd.measure.sampler import KillMeter
from chaosd.measure.service.services import Endpoint, EndpointConditions, PodReference
from chaosd.measure.service.siblings import SiblingHealth
from chaosd.measure.shutdown.stop_and_start import Sample
from chaosd.sandbox.pods import WARM_UP
from chaosd.sandbox.scenarios import HTTP
from chaosd.sandbox.server import HttpPods
from tests.measure.kills import EVICT, PATH, PRE_STOP, PROBED, WEB, Kills, codes, web
from tests.measure.reach import NEIGHBORS_ONLY, add_canary, apply_policy
from tests.support import scenarios
from tests.support.sandbox import Denial
from tests.support.tables import named_rows

EVICT_WEB = EVICT.replace("minReplicas: 1", "minReplicas: 2")


class Unreachable(HttpPods):
    """Its pods are Ready and refuse all connections, as where a NetworkPolicy is enforced."""

    def _server_address(self, pod):
        return None


def isolated(folder, kubelet, keys=EVICT_WEB, sidecars=()):
    def fill(cluster):
        web(2, PROBED | PRE_STOP)(cluster)
        with cluster.edit("deployments.apps", "shop", "web") as item:
            item["spec"]["template"]["spec"]["containers"] += sidecars
        scenarios.pod(cluster, "chaosd", "chaosd-0")
        apply_policy(cluster, NEIGHBORS_ONLY)

    kills = Kills(folder, fill, keys, kubelet)
    api = kills.daemon.connection.api
    meter = KillMeter(kills.context, api, run_in_background, "chaosd/chaosd-0")
    kills.context.instruments.kill_meter = meter
    return kills


@pytest.mark.realtime
@pytest.mark.parametrize("cause", [CheckCause.NETWORK_POLICY, CheckCause.UNREACHABLE])
def test_the_result_names_the_network_policy_or_the_suspicion(tmp_path, cause):
    kills = isolated(tmp_path, Unreachable)
    if cause is CheckCause.UNREACHABLE:
        kills.site.sandbox.api.access.deny(Denial(resource="networkpolicies"))
    check = kills.first(lambda check: check.cause is cause).checks[WEB]
    assert check.served is Served.NOT_MEASURED
    assert ("neighbors-only" in check.why) == (cause is CheckCause.NETWORK_POLICY)


@pytest.mark.realtime
def test_it_is_named_in_a_mesh_where_one_failed_request_ends_the_traffic(tmp_path):
    keys = f"{EVICT_WEB}, serviceCheck: requests"
    kills = isolated(tmp_path, Unreachable, keys, [{"name": "linkerd-proxy"}])
    check = kills.first(lambda check: check.cause is CheckCause.NETWORK_POLICY).checks[WEB]
    assert check.served is Served.NOT_MEASURED


@pytest.mark.realtime
def test_a_queue_kills_what_chaosd_merely_cannot_reach_too(tmp_path):
    kills = isolated(tmp_path, Unreachable, f"{EVICT_WEB}, draw: evidence")
    check = kills.first(lambda check: check.cause is CheckCause.NETWORK_POLICY).checks[WEB]
    assert check.served is Served.NOT_MEASURED


@pytest.mark.realtime
def test_a_policy_that_the_network_ignores_changes_nothing(tmp_path):
    shown = isolated(tmp_path, HttpPods).first(lambda check: check.served is Served.YES)
    assert shown.checks[WEB].cause is None


def beside_canary(folder, pods=None, kubelet=HttpPods):
    def fill(cluster):
        web(2, PROBED | PRE_STOP, pods, PATH)(cluster)
        add_canary(cluster, {"ports": [HTTP], **PROBED})

    return Kills(folder, fill, EVICT_WEB, kubelet)


@pytest.mark.realtime
@pytest.mark.parametrize(("pods", "served"), [({}, Served.YES), ({WARM_UP: "8"}, Served.NO)])
def test_a_workload_gets_its_own_result_beside_a_healthy_canary(tmp_path, pods, served):
    shown = beside_canary(tmp_path, pods).first(lambda check: check.served is served)
    assert shown.checks[WEB].method is Method.PATH


@pytest.mark.realtime
def test_a_canary_that_fails_meanwhile_accuses_nobody(tmp_path):
    class FailingCanary(HttpPods):
        """The canary stays Ready, and refuses connections while another pod stops."""

        def reconcile(self, pod, now):
            if pod["metadata"].get("deletionTimestamp"):
                super().kill(self._canary())
            return super().reconcile(pod, now)

        def kill(self, pod):
            super().kill(pod)
            self.ready(self._canary())

        def _canary(self):
            pods = self._cluster.all("pods", "shop")
            return next(pod for pod in pods if "track" in pod["metadata"]["labels"])

    kills = beside_canary(tmp_path, kubelet=FailingCanary)
    shown = kills.first(lambda check: "another workload behind its Service failed" in check.why)
    assert (shown.checks[WEB].served, codes(shown)) == (Served.NOT_MEASURED, set())


CANARY = Endpoint(target_ref=PodReference("c"))
STOPPING = Endpoint(target_ref=PodReference("c"), conditions=EndpointConditions(terminating=True))


@named_rows(
    ("reads", "direct", "why"),
    {
        "healthy": ([[CANARY], [CANARY]], Sample(11), None),
        "failing": ([[CANARY]], Sample(30, "status 500", 500), "failed too"),
        "not tried meanwhile": ([[CANARY]], Sample(1), "can't rule out"),
        "gone for a moment": ([[CANARY], [], [CANARY]], Sample(11), "lost a pod"),
        "new": ([[], [CANARY]], Sample(11), "gained"),
        "stopping": ([[STOPPING]], Sample(11), "lost a pod"),
    },
)
def test_failures_count_only_if_all_siblings_were_seen_healthy(reads, direct, why):
    health = SiblingHealth()
    for endpoints in reads:
        health.record(endpoints)
    said = health.why_suspect([Sample(10, "reset"), Sample(12, "reset")], [("c", direct)] * 3)
    assert why in said if why else said is None
    assert health.why_suspect([Sample(10)], [("c", direct)]) is None


@pytest.mark.parametrize(("failing", "is_suspect"), [((90, 170, 240), True), ((60, 66, 75), False)])
def test_rare_failures_may_be_a_siblings_that_direct_tries_missed(failing, is_suspect):
    health = SiblingHealth()
    health.record([CANARY])
    tries = [Sample(tick / 10, "reset" if tick in failing else "") for tick in range(250)]
    direct = [("c", Sample(tick / 2)) for tick in range(50)]
    assert bool(health.why_suspect(tries, direct)) == is_suspect


@pytest.mark.realtime
def test_a_service_without_any_pod_is_a_failure_whatever_became_of_the_canary(tmp_path):
    class SameFate(HttpPods):
        """Nobody is Ready for a while after an eviction, as if all had been on a drained node."""

        down_until = None

        def reconcile(self, pod, now):
            if pod["metadata"].get("deletionTimestamp"):
                self.down_until = now + timedelta(seconds=6)
            due = super().reconcile(pod, now)
            return min(filter(None, (due, now + timedelta(seconds=0.5))))

        def ready(self, pod):
            is_down = self.down_until and self._cluster.now() < self.down_until
            return super().ready(pod) and not is_down

    shown = beside_canary(tmp_path, kubelet=SameFate).first(lambda check: check.seconds > 3)
    assert shown.checks[WEB].served is Served.NO, shown.checks[WEB].why
