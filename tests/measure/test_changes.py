"""Which changes by other people are noted during a kill, and when a failure passed its limit."""

from collections.abc import Callable
from pathlib import Path

import pytest

from chaosd.api_client.clock import ServerClock
from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.interference import choose_first_cause
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.account import tell_intent
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Phase
from chaosd.k8s.workloads import Workload
from chaosd.kill.measurement_plan import Consent, MeasurementPlan, Subject
from chaosd.ledger.changes import Change, ChangeKind
from chaosd.ledger.ledger import Intent, Result, StepAction, Victim
from chaosd.ledger.shown import Served, ServiceCheck
from chaosd.measure.changes import ChangeLog, ChangeWatch
from chaosd.measure.freeze.time_in_service import Hold
from chaosd.measure.moments import service_moments
from chaosd.measure.service.kept_serving import KillTimes, Observed
from chaosd.measure.shutdown.stop_and_start import EndpointSnapshot, Sample
from chaosd.sandbox import elections
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import is_ready
from chaosd.sandbox.pods import START
from chaosd.sandbox.scenarios import OPT_IN
from tests.measure.kills import CRASH, DRAIN, EVICT, FREEZE, PRE_STOP, PROBED, WEB, Kills, web
from tests.support import scenarios
from tests.support.intents import reserved
from tests.support.marks import linux_only
from tests.support.tables import named_rows
from tests.victims.subjects import custom, pod, workload

PODS = (pod(1), pod(2), pod(3))
OTHERS = PODS[1:]
WORKLOAD = workload()
SMALLER = workload(desired=2, generation=5)


def noted(
    *reads: Consent, before: Workload = WORKLOAD, node: str | None = None
) -> tuple[Change, ...]:
    """The changes in reads that are 5 s apart, after an eviction of web-1."""
    log = ChangeLog(Consent(PODS, workload=before), 100, node)
    for number, read in enumerate(reads, 1):
        log.note(read, 100 + 5 * number, 100.5 + 5 * number)
    return log.changes({"p-1"}, 100, evicts=True)


def released(number: int, generation: int = 4) -> Workload:
    return workload(
        generation=generation, annotations={"deployment.kubernetes.io/revision": str(number)}
    )


@named_rows(
    ("before", "now", "kind"),
    {
        "a release": (released(1), released(2), ChangeKind.ROLLOUT),
        "Recreate begins": (WORKLOAD, workload(generation=5, updated=0), ChangeKind.ROLLOUT),
        "a new UID": (WORKLOAD, workload(uid="w-2"), ChangeKind.RECREATED),
        "deleted": (WORKLOAD, None, ChangeKind.DELETED),
        "a scale-down": (WORKLOAD, SMALLER, ChangeKind.SCALED_DOWN),
        "a scale-up": (WORKLOAD, workload(desired=5, generation=5), None),
        "an annotation": (WORKLOAD, workload(generation=5), None),
        "a StatefulSet's pod stops": (
            workload("StatefulSet"),
            workload("StatefulSet", updated=2),
            None,
        ),
        "a tainted node": (workload("DaemonSet"), workload("DaemonSet", desired=2), None),
        "a custom kind without pods": (custom(), None, None),
    },
)
def test_changes_of_the_workload(
    before: Workload, now: Workload | None, kind: ChangeKind | None
) -> None:
    reads = Consent(PODS, workload=before), Consent((*OTHERS, pod(4)), workload=now)
    assert noted(*reads, before=before) == ((Change(kind, 5, 10.5),) if kind else ())


def test_a_rollout_that_shows_late_is_dated_by_its_edit() -> None:
    stopping, released_at_last = (Consent(workload=released(number, 5)) for number in (1, 2))
    changes = noted(stopping, stopping, released_at_last, before=released(1))
    assert choose_first_cause(changes) == Change(ChangeKind.ROLLOUT, 0, 5.5)


def test_only_a_deletion_by_somebody_else_counts() -> None:
    deleted = (Change(ChangeKind.POD_DELETED, 0, 5.5, "web-3"),)
    gone = Consent((pod(2),), workload=WORKLOAD)
    assert noted(gone) == deleted
    assert noted(Consent((pod(2), pod(3, deleting=True)), workload=WORKLOAD)) == deleted
    assert not noted(gone, node="n1")
    assert not noted(Consent((pod(2), pod(3, ready=False)), workload=WORKLOAD))
    assert not noted(Consent((pod(2), pod(3, phase=Phase.FAILED)), workload=WORKLOAD), gone)


@pytest.mark.parametrize(("action", "noted"), [(StepAction.CRASH, [WEB]), (StepAction.EVICT, [])])
def test_another_kill_explains_only_the_deletion_of_a_pod_that_it_removed(
    action: StepAction, noted: list[str]
) -> None:
    clock = ServerClock()
    earlier, _ = reserved(Victim("shop", "web-3", "p-3", "7"), clock.now(), action, id="earlier")
    intent, _ = reserved(Victim("shop", "web-1", "p-1", "7"), clock.now())
    subject = Subject(
        WorkloadKey.parse(WEB),
        "web-1",
        read_consent=lambda: Consent((pod(2),), workload=WORKLOAD),
        as_drawn=Consent(PODS, workload=WORKLOAD),
    )
    watch = ChangeWatch(MeasurementPlan(intent.id, intent.victim, (subject,)), clock)
    watch.plan.subjects[0].read_consent()
    watch.note_steps([earlier, intent])
    assert list(watch.changes(intent)) == noted


@pytest.mark.parametrize(("is_partial", "noted"), [(True, [WEB]), (False, [])])
def test_only_a_full_drain_expects_all_pods_of_its_node_to_go(
    is_partial: bool, noted: list[str]
) -> None:
    clock = ServerClock()
    intent, _ = reserved(Victim("shop", "web-1", "p-1", "7"), clock.now())
    subject = Subject(
        WorkloadKey.parse(WEB),
        "web-1",
        read_consent=lambda: Consent((pod(2),), workload=WORKLOAD),
        as_drawn=Consent(PODS, workload=WORKLOAD),
        is_only_victim=is_partial,
    )
    node = Victim("", pod(3).node, "n", "7", kind="Node")
    watch = ChangeWatch(MeasurementPlan(intent.id, node, (subject,)), clock)
    watch.plan.subjects[0].read_consent()
    watch.note_steps([intent])
    assert list(watch.changes(intent)) == noted


@pytest.mark.parametrize(("reads", "is_untested"), [(0, True), (1, True), (2, False)])
def test_a_replacement_that_was_ready_only_briefly_is_untested(
    reads: int, is_untested: bool
) -> None:
    replaced = [Consent((*OTHERS, pod(4)), workload=WORKLOAD)] * reads
    scaled = noted(*replaced, Consent(OTHERS, workload=SMALLER))[0]
    assert scaled.took_replacement is is_untested


def test_a_replacement_that_is_still_starting_after_a_scale_down_is_untested() -> None:
    (scaled,) = noted(Consent((*OTHERS, pod(4, ready=False)), workload=SMALLER))
    assert scaled.took_replacement


@named_rows(
    ("fails", "crash", "hold", "expected"),
    {
        "eviction": (lambda at: at >= 2, False, None, 3),
        "a tolerated burst first": (lambda at: 0 <= at < 0.5 or at >= 9, False, None, 10),
        "crash": (lambda at: at >= 0, True, None, 3.2),
        "crash, and a later outage": (lambda at: 0 <= at < 1 or at >= 9, True, None, 9.2),
        "freeze": (lambda at: at >= 0, False, Hold(0, 19, 19, 5), 10.3),
        "freeze, and a later outage": (lambda at: at >= 12, False, Hold(0, 19, 19, 5), 12.2),
        "only the endpoints": (lambda _: False, False, None, 16),
    },
)
def test_when_a_failure_passed_its_limit(
    fails: Callable[[float], bool], crash: bool, hold: Hold | None, expected: float
) -> None:
    tries = [Sample(step / 10, "refused" if fails(step / 10) else "") for step in range(-50, 200)]
    snapshots = [EndpointSnapshot(step / 2, serving_pods=int(step < 30)) for step in range(-10, 41)]
    observed = Observed([KillTimes(0, 0.1)], tries, snapshots=snapshots, is_crash=crash)
    assert service_moments(observed, ServiceCheck(Served.NO), 0, hold).over_limit == expected


def scale_down(cluster: Cluster, _: Intent) -> None:
    with cluster.edit("deployments.apps", "shop", "web") as deployment:
        deployment["spec"]["replicas"] = 1
        deployment["metadata"]["generation"] += 1


def delete_sibling(cluster: Cluster, intent: Intent) -> None:
    victims = {step.victim.name for step in intent.steps}
    for each in filter(is_ready, cluster.all("pods", "shop")):
        if each["metadata"]["name"] not in victims:
            cluster.remove("pods", "shop", each["metadata"]["name"])


def slow_starter(cluster: Cluster) -> None:
    """Two healthy pods. The node of the first can be drained."""
    probe = {"readinessProbe": PROBED["readinessProbe"] | {"periodSeconds": 1}}
    web(2, probe | PRE_STOP, {START: "20"})(cluster)
    scenarios.settle(cluster)
    with cluster.edit("nodes", "", cluster.all("pods", "shop")[0]["spec"]["nodeName"]) as node:
        node["metadata"]["labels"][OPT_IN] = "true"


@pytest.mark.realtime
@linux_only
@named_rows(
    ("keys", "change", "kind"),
    {
        "scale-down": (EVICT, scale_down, ChangeKind.SCALED_DOWN),
        "eviction": (EVICT, delete_sibling, ChangeKind.POD_DELETED),
        "crash": (CRASH, delete_sibling, ChangeKind.POD_DELETED),
        "freeze": (FREEZE, delete_sibling, ChangeKind.POD_DELETED),
        "drain": (DRAIN, delete_sibling, ChangeKind.POD_DELETED),
    },
)
def test_a_healthy_workload_is_not_blamed(
    tmp_path: Path, keys: str, change: Callable[[Cluster, Intent], None], kind: ChangeKind
) -> None:
    kills = Kills(tmp_path, slow_starter, keys)
    with kills.site as site, kills.daemon:
        kills.attempt()
        change(site.cluster, site.until(lambda: site.intents(result=Result.KILLED))[0])
        (intent,) = site.until(
            lambda: [it for it in site.intents() if it.verdict and it.shown.checks]
        )
        assert kills.context.clock.now() < intent.recover_by, "it waited for a deleted successor"
    assessment = assess_intent(intent)
    assert assessment.outcome is Outcome.INCONCLUSIVE
    assert assessment.interferences[WEB].kind is kind
    if intent.shown.moments[WEB].outage:
        assert "during the test, " in tell_intent(intent).cost.lower()


@pytest.mark.realtime
@linux_only
def test_the_other_pods_of_a_take_are_chaosds_own(tmp_path: Path) -> None:
    kills = Kills(tmp_path, web(4, PROBED | PRE_STOP), f"{EVICT}, take: 2", concurrent=2)
    with kills.site, kills.daemon:
        assert not kills.next().changes


@pytest.mark.realtime
@linux_only
def test_changes_are_noted_until_a_failover_is_over(tmp_path: Path) -> None:
    """Without a Service, the sampler ends at once."""

    def fill(cluster: Cluster) -> None:
        notes = {elections.LEADER_LABEL: "role=primary", elections.FAILOVER: "30"}
        scenarios.deployment(cluster, "shop", "web", 3, opt_in=True, pod_annotations=notes)

    keys = f"{EVICT}, tolerance: 20s, member: leader, leader: {{labels: role=primary}}"
    kills = Kills(tmp_path, fill, keys)
    with kills.site as site, kills.daemon:
        kills.attempt()
        (intent,) = site.until(lambda: [it for it in site.intents() if it.shown.outage])
        delete_sibling(site.cluster, intent)
        (intent,) = site.until(lambda: [it for it in site.intents() if it.shown.changes])
    assert intent.shown.changes[WEB][0].kind is ChangeKind.POD_DELETED
