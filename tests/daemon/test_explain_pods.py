"""``explain`` gives every reason of every check, for all workloads or for one."""

from collections.abc import Callable
from datetime import datetime, timedelta

from chaosd.config.model import Configuration, TargetKind
from chaosd.daemon.explain import Explainer, PolicyExplained
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.admission import Conditions
from chaosd.ledger.ledger import Halt, LastKill, Ledger, workload_hash
from chaosd.loading.load import load_text
from chaosd.outputs.status import status
from chaosd.reasons import Code, Reason, Reasons
from chaosd.sandbox.cluster import Cluster
from chaosd.victims.etcd.guard import Guarded
from chaosd.victims.guard import Guard
from chaosd.victims.pod.target import PodTarget
from chaosd.victims.target import Impact
from tests.support import scenarios
from tests.support.guard import Silent
from tests.support.lab import Lab
from tests.support.sandbox import Rule
from tests.support.scenes.cluster_side import DISRUPTED, add_taint

WEB = "shop/Deployment/web"
LIVE = """
dryRun: false
seed: abc
windows: {allow: always}
policies:
  - {name: web, target: pod, action: evict, schedule: {every: 1h}}
"""
OFFICE = LIVE.replace(
    "allow: always", 'allow: [{weekly: {days: Mon-Fri, from: "12:00", to: "17:00"}}]'
)


def configured(text: str = LIVE) -> Configuration:
    loaded = load_text(text, {})
    assert loaded.configuration, loaded.problems
    return loaded.configuration


def lab_with(fill: Callable[[Cluster], object]) -> Lab:
    lab = Lab()
    with lab.filled() as cluster:
        fill(cluster)
    return lab


def explainer(
    lab: Lab,
    text: str = LIVE,
    ledger: Ledger | None = None,
    guard: Guard = Silent(),  # noqa: B008 - has no state
    deep: int = 50,
) -> Explainer:
    configuration, now = configured(text), lab.clock.now()
    store = ledger or Ledger()
    standing = status(store, configuration, Conditions(now))
    targets = {TargetKind.POD: PodTarget(lab.reads)}
    return Explainer(configuration, targets, [guard], store, standing.against, lab.clock, deep)


def everything(lab: Lab, text: str = LIVE, **more: object) -> PolicyExplained:
    (result,) = explainer(lab, text, **more).everything()  # type: ignore[arg-type]
    return result


def shop(cluster: Cluster) -> None:
    scenarios.deployment(cluster, "shop", "web", 3, opt_in=True)
    scenarios.deployment(cluster, "shop", "api", 3, opt_in=True)
    scenarios.deployment(cluster, "shop", "one", 1, opt_in=True)
    scenarios.deployment(cluster, "shop", "shy", 3)
    scenarios.pdb(cluster, "shop", "api", min_available=3)


def of(found: PolicyExplained, workload: str) -> Reasons:
    return next(item.reasons for item in found.workloads if item.workload == workload)


def codes(reasons: Reasons) -> set[Code]:
    return {reason.code for reason in reasons}


def test_a_budget_is_asked_although_it_costs_a_request() -> None:
    """What only the pods can tell is the workload's reason when it holds for all of them."""
    reasons = of(everything(lab_with(shop)), "shop/Deployment/api")
    assert codes(reasons) == {Code.DISRUPTION_BUDGET}
    assert "needs 3 healthy pods and has 3" in reasons[0].detail


def test_all_reasons_of_the_policy_are_listed() -> None:
    """A closed window, a halt and a leader that is missing come together."""
    lab = lab_with(shop)  # Monday 09:00
    ledger = Ledger(halt=Halt("ann", "release", lab.clock.now()))
    result = everything(lab, OFFICE, ledger=ledger)
    assert {Code.WINDOW_CLOSED, Code.HALTED, Code.NOT_LEADING} <= codes(result.against)


def test_gap_and_cooldown_are_reasons_of_a_workload() -> None:
    """What was killed and healed lately still rests, and says for how long."""
    lab = lab_with(shop)
    struck = int((lab.clock.now() - timedelta(minutes=30)).timestamp())
    ledger = Ledger(last_kills={workload_hash(WEB): LastKill(struck, 60)})
    reasons = of(everything(lab, ledger=ledger), WEB)
    assert codes(reasons) == {Code.COOLDOWN}
    assert "31m" in reasons[0].detail


def test_every_pod_of_a_named_workload_is_looked_at() -> None:
    """Three pods, of which one is not Ready: the reason is of the whole workload."""
    lab = lab_with(shop)
    name = next(key[1] for key in lab.cluster.keys("pods") if key[1].startswith("web-"))
    (before,) = next(iter(explainer(lab).workload(WorkloadKey.parse(WEB)))).workloads
    assert len(before.victims) == 3
    scenarios.set_pod_ready(lab.cluster, "shop", name, False)
    (after,) = next(iter(explainer(lab).workload(WorkloadKey.parse(WEB)))).workloads
    assert after.victims == ()
    own = next(pod for pod in after.pods if pod.pod == f"shop/{name}")
    assert Code.NOT_READY in codes(own.reasons)
    assert all(Code.NOT_ALL_READY in codes((*after.reasons, *pod.reasons)) for pod in after.pods)


def test_a_reason_that_differs_between_pods_names_one_pod() -> None:
    """Who is how young; a reason that all share is said once, of the workload."""
    lab = lab_with(shop)
    text = LIVE.replace("{every: 1h}}", "{every: 1h}, select: {minAge: 20h}}")
    for number, (_, name) in enumerate(sorted(lab.cluster.keys("pods"))):
        with lab.cluster.edit("pods", "shop", name) as pod:
            born = lab.clock.now() - timedelta(hours=1 + number % 2)
            pod["metadata"]["creationTimestamp"] = f"{born:%Y-%m-%dT%H:%M:%SZ}"
    (result,) = explainer(lab, text).workload(WorkloadKey.parse("shop/Deployment/api"))
    (api,) = result.workloads
    reported = {reason.code: reason.detail for reason in api.reasons}
    assert ": shop/api-" in reported[Code.TOO_YOUNG]
    assert reported[Code.TOO_YOUNG].endswith("(and 2 more like it)")
    assert "api-" not in reported[Code.DISRUPTION_BUDGET]
    assert all(codes(pod.reasons) == {Code.TOO_YOUNG} for pod in api.pods)


class Objecting(Silent):
    """A guard that objects to everything."""

    def object_to(self, configuration: Configuration, impact: Impact, now: datetime) -> Guarded:
        return Guarded((Reason(Code.LOCKED, f"guarded: {', '.join(impact.pods)}"),))


def test_guards_are_asked_too() -> None:
    """What a guard objects to is no victim."""
    result = everything(lab_with(shop), guard=Objecting())
    assert codes(of(result, WEB)) == {Code.LOCKED}


def test_depth_bounds_the_requests_but_not_the_list() -> None:
    """With a depth of none, workloads pass as far as they can be told without their pods."""
    lab = lab_with(shop)
    lab.asked()
    result = everything(lab, deep=0)
    assert result.counts["eligible"] == 2
    assert not any("/pods/" in line for line in lab.asked())


def test_a_failed_read_is_reported_and_nothing_is_guessed() -> None:
    """An API server that fails leaves the policy's own reasons, and why the rest is unknown."""
    lab = lab_with(shop)
    lab.fault(Rule(do="status", status=503, path="/deployments"))
    result = everything(lab)
    assert "unreadable" in result.unread
    assert result.eligible == ()


def test_explaining_changes_nothing() -> None:
    """Every request is a read."""
    lab = lab_with(shop)
    lab.asked()
    everything(lab)
    list(explainer(lab).workload(WorkloadKey.parse(WEB)))
    assert {line.split()[0] for line in lab.asked()} == {"get", "list"}


def test_it_names_the_tainted_node_of_the_only_other_pod() -> None:
    pinned = {"nodeName": "node-a"}
    lab = lab_with(
        lambda cluster: scenarios.deployment(
            cluster, "shop", "web", 2, opt_in=True, pod_spec=pinned
        )
    )
    add_taint(lab.cluster, "node-a")
    (workload,) = everything(lab).workloads
    assert {reason.code for reason in workload.reasons} == {Code.LAST_SERVING_POD}
    assert f"node node-a, and doesn't tolerate its taint {DISRUPTED}" in workload.reasons[0].detail
