"""What an alert does to a kill's result, by its namespace and by when it began."""

from dataclasses import replace
from datetime import timedelta

import pytest
from msgspec import structs

from chaosd.config.model import (
    DEFAULT_ALERTS,
    Configuration,
    Policy,
    Probe,
    Prometheus,
    Select,
    TargetKind,
)
from chaosd.evidence.assessment import Caveat, assess_intent
from chaosd.evidence.fixes.fix_list import fixes_after
from chaosd.evidence.strangers import without_strangers
from chaosd.evidence.wording.account import tell_intent
from chaosd.ledger.ledger import Intent, Verdict
from chaosd.ledger.rules import put_intent
from chaosd.probes.ask import ProbeWatch
from chaosd.probes.judge import AlertQuestion, Reading, Series, State, evaluate_alerts
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import Timings
from tests.support import scenarios
from tests.support.consent import TO_LOST_JOBS
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import drains
from tests.support.scenes.freezes import FREEZE
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.probe_scene import Monitoring, Watched
from tests.support.scenes.scene import Scene, codes, configured, only, policy

DEADLINE = timedelta(minutes=10)
WEB, API = "shop/Deployment/web", "bank/Deployment/api"
NO_TIME = 1.0  # the value of ALERTS


class Alerts(Monitoring):
    """A Prometheus whose alerts the test fires."""

    def __init__(self, scene: Scene) -> None:
        super().__init__()
        self._scene = scene
        self.firing: list[Series] = []

    def ask(self, configuration: Configuration, probe: Probe) -> Reading:
        question = AlertQuestion("prometheus.alerts", DEFAULT_ALERTS, self._scene.now(), "UTC")
        return evaluate_alerts(self.firing, (), question)


class Tenants(Watched):
    """Two namespaces have pods on one node. New pods take 45 s to start."""

    def __init__(self, *policies: Policy, later: tuple[Policy, ...] = ()) -> None:
        def fill(cluster: Cluster) -> None:
            cordon(cluster)
            scenarios.node(cluster, "n1", opt_in=True)
            scenarios.namespace(cluster, "bank")
            scenarios.namespace(cluster, HELPERS)
            scenarios.deployment(cluster, "shop", "web", 2, opt_in=True, annotations=TO_LOST_JOBS)
            scenarios.deployment(cluster, "bank", "api", 2, opt_in=True, annotations=TO_LOST_JOBS)
            scenarios.settle(cluster)
            for name in ("n2", "n3"):
                scenarios.node(cluster, name)

        server = Prometheus(url="http://prometheus:9090")
        configuration = configured(*policies, *later, prometheus=server, helper=HELPER)
        super().__init__(Scene(configuration, fill, Timings(start=(45, 45))))
        self._alerts = Alerts(self.scene)
        self.watch = ProbeWatch(self.process.context, self._alerts, lambda do: do())
        self.wait(10)
        for each in policies:
            assert not codes(self.process.attempt(policy=each.name))

    def wait(self, seconds: float) -> None:
        self.says(State.HOLDS, seconds)

    def fire(self, name: str, began: float = NO_TIME, **labels: str) -> None:
        series = Series({"alertname": name, "severity": "critical", **labels}, began)
        self._alerts.firing.append(series)
        self.wait(30)


def evicts(name: str = "web") -> Policy:
    return policy(name, deadline=DEADLINE, select=Select(min_age=timedelta(0), names=f"^{name}$"))


def recovered(*policies: Policy) -> Tenants:
    tenants = Tenants(*policies)
    tenants.wait(240)
    assert {it.verdict for it in tenants.scene.ledger().all_intents()} == {Verdict.RECOVERED}
    return tenants


def judge(intent: Intent) -> tuple[bool, bool]:
    """Whether the kill can still pass, and whether it has the weakness of a failed probe."""
    assessment = assess_intent(intent)
    has_weakness = any(fix.code == "probeFailed" for fix in fixes_after(assessment))
    assert assess_intent(without_strangers(intent)).caveats == assessment.caveats
    return Caveat.PROBE_FAILED not in assessment.caveats, has_weakness


def test_a_later_alert_of_another_namespace_is_only_named_and_stops_kills() -> None:
    tenants = recovered(evicts())
    tenants.fire("BackupMissing", namespace="payroll")
    intent = only(tenants.scene)
    assert judge(intent) == (True, False)
    told = 'The alert "BackupMissing" of namespace payroll began after the recovery'
    assert told in tell_intent(intent).cost
    assert codes(tenants.process.attempt()) == {Code.ALERT_FIRING}


@pytest.mark.parametrize("delay", [0, 70], ids=["before the recovery", "after it"])
def test_an_alert_that_fires_in_a_kill_counts_although_it_was_pending_before(delay: int) -> None:
    tenants = Tenants(evicts(), later=(evicts("api"),))
    tenants.wait(240)
    pending_since = tenants.scene.now().timestamp()
    tenants.wait(20)
    assert not codes(tenants.process.attempt(policy="api"))
    tenants.wait(delay)
    tenants.fire("ClusterErrors", pending_since)
    tenants.wait(120)
    judged = {it.workload: judge(it) for it in tenants.scene.ledger().all_intents()}
    assert judged == {WEB: (False, True), API: (False, True)}


@pytest.mark.parametrize("target", [TargetKind.ETCD, TargetKind.CONTROL_PLANE])
def test_every_alert_concerns_a_kill_of_what_all_rely_on(target: TargetKind) -> None:
    tenants = recovered(evicts())
    intent = structs.replace(only(tenants.scene), target=target)
    tenants.scene.rewrite(lambda ledger: put_intent(ledger, intent))
    tenants.fire("etcdInsufficientMembers", namespace="monitoring")
    assert (only(tenants.scene).other_alert, [*only(tenants.scene).probes]) == (None, ["alerts"])
    assert "etcdInsufficient" not in str(without_strangers(only(tenants.scene)))


def test_one_that_began_before_the_recovery_withholds_the_pass_and_is_no_weakness() -> None:
    tenants = Tenants(evicts())
    tenants.fire("BackupMissing", namespace="payroll")
    tenants.wait(120)
    intent = only(tenants.scene)
    assert intent.verdict is Verdict.RECOVERED
    assert judge(intent) == (False, False)
    assert "payroll began before the recovery" in tell_intent(intent).cost


def test_so_does_one_that_was_only_pending_then_whatever_has_fired_since() -> None:
    tenants = recovered(evicts())
    tenants.fire("BackupMissing", namespace="payroll")
    tenants.fire("Errors", only(tenants.scene).reserved_at.timestamp() + 5, namespace="bank")
    tenants.fire("DiskFull", namespace="payroll")
    assert judge(only(tenants.scene)) == (False, False)
    assert '"Errors" of namespace bank' in tell_intent(only(tenants.scene)).cost


@pytest.mark.parametrize(
    "labels",
    [{}, {"namespace": "shop"}, {"namespace": "ingress", "exported_namespace": "shop"}],
    ids=["no namespace", "its own", "through a gateway"],
)
def test_an_alert_that_concerns_the_victim_is_its_weakness_also_after_another(
    labels: dict[str, str],
) -> None:
    tenants = recovered(evicts())
    tenants.fire("BackupMissing", namespace="payroll")
    tenants.fire("Errors", NO_TIME, **labels)
    assert judge(only(tenants.scene)) == (False, True)
    assert only(tenants.scene).probes == {"alerts": "the alert Errors is firing"}


def test_a_later_kill_elsewhere_does_not_take_the_blame() -> None:
    tenants = recovered(evicts(), evicts("api"))
    tenants.fire("Errors", namespace="shop")
    judged = {it.workload: judge(it) for it in tenants.scene.ledger().all_intents()}
    assert judged == {WEB: (False, True), API: (True, False)}


def test_events_and_metrics_name_neither_the_alert_nor_its_namespace() -> None:
    tenants = recovered(evicts())
    tenants.fire("BackupMissing", namespace="payroll")
    published = without_strangers(only(tenants.scene))
    assert "An alert of another namespace began after" in tell_intent(published).cost
    assert not any(name in str(published) for name in ("BackupMissing", "payroll"))


@pytest.mark.parametrize("held", [drains(), FREEZE], ids=["drain", "freeze"])
def test_nor_do_they_name_the_alert_that_ended_an_action(held: Policy) -> None:
    tenants = Tenants(held)
    tenants.fire("BackupMissing", namespace="payroll")
    tenants.wait(60)
    assert "BackupMissing is firing" in tell_intent(only(tenants.scene)).cost
    published = without_strangers(only(tenants.scene))
    assert "(chaosd history names the alert) [" in tell_intent(published).cost
    assert "BackupMissing" not in str(published)


@pytest.mark.parametrize(("namespace", "doubted"), [("payroll", set()), ("bank", {API})])
def test_after_a_drain_a_later_alert_costs_only_its_own_namespace_the_pass(
    namespace: str, doubted: set[str]
) -> None:
    tenants = recovered(replace(drains(), deadline=DEADLINE))
    tenants.fire("Errors", namespace=namespace)
    intent = only(tenants.scene)
    assessment = assess_intent(intent)
    assert {name for name in (WEB, API) if assessment.caveats_of(name)} == doubted
    assert judge(intent) == (not doubted, False)
