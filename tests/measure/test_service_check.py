"""Complete kills in the sandbox, whose pods are real servers behind a cluster IP."""

from collections.abc import Callable
from datetime import datetime
from pathlib import Path
from typing import Any, ClassVar

import pytest

from chaosd.evidence.assessment import assess_intent
from chaosd.ledger.ledger import Result
from chaosd.ledger.shown import CheckCause, Method, Served
from chaosd.sandbox import elections
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.listener import Listener
from chaosd.sandbox.pods import LISTEN_AFTER, ON_SIGTERM, START, WARM_UP
from chaosd.sandbox.scenarios import HTTP, OPT_IN
from chaosd.sandbox.server import HttpPods
from tests.measure.kills import (
    CRASH,
    DRAIN,
    EVICT,
    FREEZE,
    PATH,
    PRE_STOP,
    PROBED,
    WEB,
    Kills,
    codes,
    web,
)
from tests.support import scenarios
from tests.support.consent import TO_LOST_DATA, TO_OUTAGE
from tests.support.inprocess import InProcessTransport
from tests.support.marks import linux_only
from tests.support.sandbox import Denial, Rule
from tests.support.scenes.partial_drains import on_n1

pytestmark = [pytest.mark.realtime, linux_only]
POD_NAME = "statefulset.kubernetes.io/pod-name"


@pytest.mark.parametrize(
    ("fill", "keys", "served"),
    [
        (web(3, PROBED | PRE_STOP), EVICT, Served.YES),
        (web(1, PROBED, {START: "6"}), EVICT, Served.NO),
        (web(2, PRE_STOP, {LISTEN_AFTER: "6"}), EVICT, Served.NO),
        (web(2, PROBED | PRE_STOP, {WARM_UP: "6"}, PATH), EVICT, Served.NO),
        (web(3, PROBED), CRASH, Served.YES),
        (web(1, PROBED, {START: "8"}), CRASH, Served.NO),
    ],
    ids=["sound", "one replica", "refuses at first", "503 at first", "crash", "crash of the only"],
)
def test_the_check_says_what_callers_met(
    tmp_path: Path, fill: Callable[[Cluster], None], keys: str, served: Served
) -> None:
    Kills(tmp_path, fill, keys).first(lambda check: check.served is served)


@pytest.mark.parametrize(
    ("probe", "notes", "served"),
    [
        (PROBED["readinessProbe"] | {"periodSeconds": 1, "failureThreshold": 2}, {}, Served.YES),
        ({"tcpSocket": {"port": "http"}}, PATH, Served.NO),
    ],
    ids=["HTTP probe", "TCP probe"],
)
def test_a_freeze_is_judged_by_requests_for_as_long_as_it_is_held(
    tmp_path: Path, probe: dict[str, Any], notes: dict[str, str], served: Served
) -> None:
    kills = Kills(tmp_path, web(3, {"readinessProbe": probe}, notes=notes), FREEZE)
    shown = kills.first(lambda check: check.served is served)
    assert shown.freeze is not None
    assert shown.freeze.held == pytest.approx(24, abs=5)
    assert (shown.freeze.left_service is None) is (served is Served.NO)
    assert codes(shown) == ({"frozenPodStaysInService"} if served is Served.NO else set())


def test_the_only_pod_survives_if_it_serves_until_its_successor_does(tmp_path: Path) -> None:
    """No endpoint is ready meanwhile."""
    sleeps = {"lifecycle": {"preStop": {"sleep": {"seconds": 8}}}}
    shown = Kills(tmp_path, web(1, PROBED | sleeps)).first(lambda item: item.served is Served.YES)
    assert codes(shown) == set()


def test_a_server_that_answers_503_at_first_is_not_cleared_by_connections(tmp_path: Path) -> None:
    kills = Kills(tmp_path, web(2, PRE_STOP, {WARM_UP: "6"}))
    shown = kills.first(lambda check: "no readiness probe" in check.why)
    assert shown.checks[WEB].served is Served.NOT_MEASURED
    assert "readyTooEarly" not in shown.passed


@pytest.mark.parametrize(("opt_in", "method"), [(True, "probePath"), (False, "endpoints")])
def test_a_drain_sends_traffic_only_to_what_opted_in(
    tmp_path: Path, method: str, *, opt_in: bool
) -> None:
    def fill(cluster: Cluster) -> None:
        web(1, PROBED, {START: "6"}, TO_OUTAGE, opt_in=opt_in)(cluster)
        scenarios.settle(cluster)
        (pod,) = cluster.all("pods")
        with cluster.edit("nodes", "", pod["spec"]["nodeName"]) as node:
            node["metadata"]["labels"][OPT_IN] = "true"

    kills = Kills(tmp_path, fill, DRAIN)
    with kills.site, kills.daemon:
        check = kills.next().checks[WEB]
    assert check.served is Served.NO
    assert check.setup
    assert (check.why == "not all of its pods have opted in") is not opt_in
    assert check.method in (method, Method.ENDPOINTS)


def test_a_partial_drain_is_survived_with_both_pods_on_its_node(tmp_path: Path) -> None:
    fill = on_n1(web(2, PROBED | PRE_STOP))
    kills = Kills(tmp_path, fill, f"{DRAIN}, node: {{partial: true}}")
    with kills.site, kills.daemon:
        check = kills.next().checks[WEB]
    assert check.served is Served.YES or check.was_slow


def test_without_the_permission_for_services_the_endpoints_still_tell(tmp_path: Path) -> None:
    """As after an upgrade whose permissions were granted by hand."""
    kills = Kills(tmp_path, web(1, PROBED, {START: "6"}))
    kills.site.api.access.deny(Denial(resource="services"))
    check = kills.first(lambda check: check.served is Served.NO).checks[WEB]
    assert check.method is Method.ENDPOINTS
    assert check.why == "chaosd could not read Service web: permission denied"


def test_a_failed_read_is_not_blamed_on_the_cpu(tmp_path: Path) -> None:
    kills = Kills(tmp_path, web(2, PROBED | PRE_STOP, {START: "15"}))
    with kills.site, kills.daemon:
        kills.attempt()
        kills.site.api.access.deny(Denial(resource="endpointslices"))
        kills.site.until(lambda: kills.site.intents()[0].verdict)
        kills.site.api.access.allow_all()
        check = kills.site.until(lambda: kills.site.intents()[0].shown.checks)[WEB]
    assert (check.served, check.was_slow) == (Served.NOT_MEASURED, False)
    assert check.why.endswith("permission denied")


class Counting(HttpPods):
    """Notes when the pods of bank get a connection."""

    reached: ClassVar[list[datetime]] = []

    def ready(self, pod: dict[str, Any]) -> bool:
        address = self.address(pod), HTTP["containerPort"]
        if pod["metadata"]["labels"]["app"] == "bank" and address not in self._listeners:
            self._listeners[address] = Listener(
                address, lambda _: self.reached.append(self._cluster.now())
            )
        return super().ready(pod)


def switch_selector(cluster: Cluster) -> None:
    with cluster.edit("services", "shop", "web") as service:
        service["spec"]["selector"] = {"app": "bank"}


def veto_the_workload(cluster: Cluster) -> None:
    with cluster.edit("deployments.apps", "shop", "web") as deployment:
        deployment["metadata"]["labels"][OPT_IN] = "false"


@pytest.mark.parametrize(
    ("keys", "change", "why"),
    [
        (EVICT, switch_selector, "the selector of Service web changed"),
        (EVICT, veto_the_workload, "was vetoed"),
        (FREEZE, switch_selector, "the selector of Service web changed"),
    ],
    ids=["selector", "veto", "selector in a freeze"],
)
def test_a_check_stops_without_a_verdict_when_its_service_or_the_consent_changes(
    tmp_path: Path, keys: str, change: Callable[[Cluster], None], why: str
) -> None:
    def fill(cluster: Cluster) -> None:
        web(3, PROBED | PRE_STOP, {START: "8"}, PATH)(cluster)
        scenarios.deployment(cluster, "shop", "bank", 1, opt_in=False, container={"ports": [HTTP]})

    Counting.reached.clear()
    kills = Kills(tmp_path, fill, keys, Counting)
    with kills.site, kills.daemon:
        kills.attempt()
        # A freeze that is called off before its helper has reported has no check.
        kills.site.until(lambda: kills.site.intents(result=Result.KILLED))
        change(kills.site.cluster)
        (intent,) = kills.site.until(lambda: [i for i in kills.site.intents() if i.shown.checks])
    check = intent.shown.checks[WEB]
    assert (check.served, why in check.why) == (Served.NOT_MEASURED, True), check
    assert codes(intent.shown) == set()
    assert len(Counting.reached) < 45  # what is sent until the permission runs out


def test_a_failure_that_was_seen_before_the_service_changed_still_counts(tmp_path: Path) -> None:
    """No new pod gets Ready, so the check can't end first, however slow the machine is."""
    first: dict[str, str] = {}

    class OnlyFirstPod(HttpPods):
        def ready(self, pod: dict[str, Any]) -> bool:
            uid = pod["metadata"]["uid"]
            is_first = first.setdefault(pod["metadata"]["namespace"], uid) == uid
            return is_first and super().ready(pod)

    kills = Kills(tmp_path, web(1, PROBED), kubelet=OnlyFirstPod)

    def reads() -> int:
        requests = kills.site.api.journal.requests
        return sum(request.path.endswith("/shop/endpointslices") for request in requests)

    with kills.site, kills.daemon:
        kills.attempt()
        before = reads()
        kills.site.until(lambda: reads() > before + 12)
        kills.site.cluster.remove("services", "shop", "web")
        (intent,) = kills.site.until(lambda: [i for i in kills.site.intents() if i.shown.checks])
    assert intent.shown.checks[WEB].served is Served.NO
    assert "was deleted" in intent.shown.unknown["readyTooEarly"]


def with_grace(fill: Callable[[Cluster], None], seconds: int) -> Callable[[Cluster], None]:
    def shortened(cluster: Cluster) -> None:
        fill(cluster)
        with cluster.edit("deployments.apps", "shop", "web") as deployment:
            deployment["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = seconds

    return shortened


@pytest.mark.parametrize("may_watch", [True, False])
def test_a_program_that_ignores_sigterm_is_known_by_its_exit_code(
    tmp_path: Path, *, may_watch: bool
) -> None:
    """The pod shows it for under a second. Without a watch it is seen only by luck."""
    kills = Kills(tmp_path, with_grace(web(2, PROBED, {ON_SIGTERM: "ignore"}), 6))
    if not may_watch:
        kills.site.api.access.deny(Denial(verb="watch"))
    with kills.site, kills.daemon:
        shown = kills.next()
    assert "ignoresSigterm" not in shown.passed
    if may_watch or "ignoresSigterm" not in shown.unknown:
        assert "ignoresSigterm" in codes(shown)
    else:
        assert "permission denied" in shown.unknown["ignoresSigterm"]


class FailingPods(HttpPods):
    """A pod with the label ``broken`` stays Ready, but its server is gone."""

    def observe(self, change):
        super().observe(change)
        if change.resource == "pods" and change.new and self._is_broken(change.new):
            self.kill(change.new)

    def ready(self, pod):
        return self._is_broken(pod) or super().ready(pod)

    def _is_broken(self, pod):
        return "broken" in pod["metadata"].get("labels", {})


def test_a_placebo_run_counts_a_false_accusation_of_the_check(tmp_path: Path) -> None:
    """The only pod breaks by itself meanwhile."""
    kills = Kills(tmp_path, web(1, PROBED), kubelet=FailingPods)
    with kills.site, kills.daemon:
        kills.attempt(placebo=True)
        (pod,) = kills.site.cluster.all("pods")
        with kills.site.cluster.edit("pods", "shop", pod["metadata"]["name"]) as edited:
            edited["metadata"]["labels"]["broken"] = "true"
        kills.site.until(lambda: kills.site.ledger().placebos.runs)
    placebos = kills.site.ledger().placebos
    assert placebos.accused == 1
    assert placebos.last.startswith(f"{WEB}: Service web failed")


def test_a_placebo_run_accuses_nobody_of_a_pod_that_somebody_else_deleted(tmp_path: Path) -> None:
    kills = Kills(tmp_path, web(1, PROBED, {START: "6"}))
    with kills.site, kills.daemon:
        kills.attempt(placebo=True)
        (pod,) = kills.site.cluster.all("pods")
        kills.site.cluster.remove("pods", "shop", pod["metadata"]["name"])
        kills.site.until(lambda: kills.site.ledger().placebos.runs)
    assert kills.site.ledger().placebos.accused == 0


def test_an_outage_shows_although_the_service_publishes_unready_pods(tmp_path: Path) -> None:
    def fill(cluster: Cluster) -> None:
        web(1, PROBED, {START: "6"})(cluster)
        cluster.remove("services", "shop", "web")
        scenarios.service(cluster, "shop", "web", clusterIP="None", publishNotReadyAddresses=True)

    kills = Kills(tmp_path, fill, EVICT.replace("evict", "crash"))
    assert kills.first(lambda check: check.served is Served.NO).checks[WEB].seconds >= 3


def test_the_eviction_of_a_pinned_pod_fails_at_the_service_that_it_empties(tmp_path: Path) -> None:
    def fill(cluster: Cluster) -> None:
        notes = TO_OUTAGE | PATH | {"chaosd.io/check-service": "db:http"}
        options = {"container": {"ports": [HTTP], **PROBED, **PRE_STOP}, "start_seconds": 6}
        scenarios.stateful_set(cluster, "shop", "db", 3, opt_in=True, annotations=notes, **options)
        scenarios.settle(cluster)
        scenarios.service(cluster, "shop", "db")
        scenarios.service(cluster, "shop", "db-writes", selector={POD_NAME: "db-0"})
        for name in ("db-1", "db-2"):  # so that they aren't drawn
            with cluster.edit("pods", "shop", name) as pod:
                pod["metadata"]["annotations"]["karpenter.sh/do-not-disrupt"] = "true"

    db = "shop/StatefulSet/db"
    check = Kills(tmp_path, fill, EVICT).first(lambda it: it.served is Served.NO, db).checks[db]
    assert (check.service, check.cause) == ("db-writes", CheckCause.PINNED)


def test_a_frozen_leader_that_loses_its_role_has_left_its_service(tmp_path: Path) -> None:
    def fill(cluster: Cluster) -> None:
        scenarios.stateful_set(
            cluster,
            "shop",
            "db",
            3,
            opt_in=True,
            annotations=TO_LOST_DATA,
            container={"ports": [HTTP], **PROBED},
            pod_annotations={elections.LEADER_LABEL: "role=primary"},
        )
        scenarios.service(cluster, "shop", "db", selector={"app": "db", "role": "primary"})

    keys = EVICT.replace(
        "evict", "freeze, hold: 30s, member: leader, leader: {labels: role=primary}"
    )
    kills = Kills(tmp_path, fill, keys)
    with kills.site, kills.daemon:
        kills.attempt()
        (shown,) = kills.site.until(
            lambda: [i.shown for i in kills.site.intents() if i.shown.freeze]
        )
    assert shown.freeze is not None
    assert shown.outage is not None
    assert (shown.freeze.stayed, shown.freeze.left_service is None) == (False, False)
    assert (shown.outage.port, "alone" in shown.outage.why) == ("http", False)


def test_a_drain_measures_a_pod_that_somebody_else_evicts(tmp_path: Path) -> None:
    """chaosd's own eviction is refused, as by a budget, and a descheduler's gets through."""
    kills = Kills(tmp_path, on_n1(web(1, PROBED, {START: "15"}, TO_OUTAGE)), DRAIN)
    (name,) = (pod["metadata"]["name"] for pod in kills.site.cluster.all("pods"))
    kills.site.api.faults.add(Rule(do="status", status=429, path="/eviction$"))
    with kills.site, kills.daemon:
        kills.attempt()
        kills.site.until(lambda: len(kills.site.intents()[0].steps) > 1)
        path = f"/api/v1/namespaces/shop/pods/{name}"
        InProcessTransport(kills.site.api).send("DELETE", path, (), {}, None, 5)
        kills.site.until(lambda: (it := kills.site.intents()[0]).shown.checks and it.verdict)
        (intent,) = kills.site.intents()
    assert intent.node_pods.left == {WEB: (name,)}
    assert assess_intent(intent).failed_workloads == [WEB]
