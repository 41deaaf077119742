"""Observing a kill: when it is recovered, unrecovered or closed."""

from collections.abc import Callable
from datetime import timedelta

import msgspec
import pytest

from chaosd.config.model import Limits, Select
from chaosd.kill.attempt import SKIPPED
from chaosd.ledger.ledger import Ledger, Result, Verdict
from chaosd.ledger.rules import Refusal, forgive
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.scenes import troubles as on
from tests.support.scenes.recoveries import DEADLINE, resize, slow, struck
from tests.support.scenes.scene import Scene, codes, configured, only, policy


def verdicts(scene: Scene) -> list[str]:
    return [verdict for process in scene.processes for _, verdict in process.tape.verdicts]


# ------------------------------------------------------------------ recovered


def test_it_has_recovered_when_all_pods_are_ready_again() -> None:
    """Not before the new pod is Ready; then it is closed, with how long it took."""
    scene = struck(on.web(3, opt_in=True), start=20)
    scene.run(19)
    assert (only(scene).verdict, only(scene).seen) == (None, "2 of 3 pods Ready")
    scene.run(3)
    intent = only(scene)
    assert intent.verdict is Verdict.RECOVERED
    assert scene.ledger().intents == {}
    assert intent.verdict_at
    assert 20 <= (intent.verdict_at - intent.reserved_at).total_seconds() <= 22
    kill = scene.ledger().last_kill(on.WEB, dry_run=False)
    assert kill
    assert 20 <= kill.healed <= 22
    (event,) = scene.events("ChaosRecovered")
    assert event["involvedObject"]["name"] == "web"


def test_a_victim_may_take_its_time_to_stop() -> None:
    """Its workload has recovered once all others are Ready: a long grace period is no failure."""
    scene = struck(on.web(3, opt_in=True), stop=3000, start=20)
    scene.run(10)
    assert only(scene).verdict is None
    scene.run(15)
    assert only(scene).verdict is Verdict.RECOVERED


def test_a_pod_of_the_same_name_is_not_the_victim() -> None:
    """A StatefulSet's pod comes back under its old name, with a UID of its own."""

    def fill(cluster: Cluster) -> None:
        scenarios.stateful_set(cluster, "shop", "cart", 2, opt_in=True)

    scene = struck(fill)
    scene.run(5)
    names = {pod["metadata"]["name"] for pod in scene.cluster.all("pods", "shop")}
    assert only(scene).victim.name in names
    assert only(scene).verdict is Verdict.RECOVERED


def test_ready_counts_for_min_ready_seconds() -> None:
    """A pod that is Ready for a moment has not shown yet that it stays."""
    scene = struck(on.web(3, opt_in=True, min_ready_seconds=30))
    scene.run(29)
    assert only(scene).verdict is None
    assert only(scene).seen == "2 of 3 pods Ready for 30 s"
    scene.run(3)
    assert only(scene).verdict is Verdict.RECOVERED


@pytest.mark.parametrize(("replicas", "seconds"), [(5, 10), (2, 0)], ids=["up", "down"])
def test_recovery_waits_for_the_current_desired_count(replicas: int, seconds: int) -> None:
    """Somebody scales the workload meanwhile: of more, those that were there before suffice."""
    scene = struck(on.web(3, opt_in=True), start=20)
    scene.run(10)
    resize(scene, replicas)
    scene.run(seconds + 3)
    intent = only(scene)
    assert intent.verdict is Verdict.RECOVERED
    assert intent.seen == f"{min(replicas, 3)} of {min(replicas, 3)} pods Ready"
    assert intent.verdict_at
    assert (intent.verdict_at - intent.reserved_at).total_seconds() >= 10 + seconds


def test_a_rollout_meanwhile_counts_its_new_pods() -> None:
    """Pods of a newer template are as good, once they are Ready."""
    scene = struck(on.web(3, opt_in=True), start=8)
    with scene.cluster.edit("deployments.apps", "shop", "web") as item:
        item["spec"]["template"]["spec"]["containers"][0]["image"] = "sandbox/web:2"
        item["metadata"]["generation"] += 1
    scene.run(6)
    assert only(scene).verdict is None
    scene.run(50)
    assert only(scene).verdict is Verdict.RECOVERED


def test_a_new_leader_continues_observing() -> None:
    """The one who killed is gone; the deadline and the verdict are the intent's own."""
    scene = struck(on.web(3, opt_in=True), start=40)
    scene.processes[0].die()
    scene.process("b")
    scene.run(39)
    assert only(scene).verdict is None
    scene.run(4)
    assert only(scene).verdict is Verdict.RECOVERED
    assert [p.tape.verdicts for p in scene.processes] == [[], [(only(scene).id, "recovered")]]


def test_a_cluster_that_cannot_be_read_gives_no_verdict() -> None:
    """Neither recovered nor closed nor past its deadline: it is checked again."""
    scene = struck(on.web(3, opt_in=True))
    scene.fault(do="status", status=500, path="/deployments/web$", count=70)
    scene.run(65)
    assert only(scene).verdict is None
    assert scene.processes[0].tape.failures
    scene.run(10)
    assert only(scene).verdict is Verdict.RECOVERED


def test_a_workload_that_became_unreadable_is_not_blamed() -> None:
    """Its namespace or the permission to read it is gone: nobody can tell."""
    scene = struck(on.web(3, opt_in=True))
    scene.fault(do="status", status=403, path="/deployments/web$", count=70)
    scene.run(65)
    assert only(scene).verdict is Verdict.INCONCLUSIVE
    assert "403" in only(scene).seen


def test_a_kill_that_cannot_be_observed_does_not_block_forever() -> None:
    """Its answer was lost, and the right to fence it went with the policy's turn to a dry run. From
    its deadline on it counts as one that may have happened."""
    scene = Scene(configured(), on.web(3, opt_in=True))
    process = scene.leader(without=("plan",))
    scene.fault(do="status", status=503, path="/eviction$")
    scene.fault(do="status", status=403, path="/status$")
    assert process.attempt().result == "unknown"
    scene.run(DEADLINE - 5)
    assert scene.ledger().unsettled()
    scene.run(15)
    assert not scene.ledger().intents
    assert only(scene).result is Result.UNCLEAR


# ------------------------------------------------------------------ not recovered


def stuck() -> Scene:
    """A workload whose pod does not come back in time, and another one that is healthy."""

    def fill(cluster: Cluster) -> None:
        on.web(3, opt_in=True)(cluster)
        scenarios.deployment(cluster, "shop", "api", 3, opt_in=True)

    scene = struck(fill, start=150, workload=on.WEB)
    scene.run(DEADLINE + 3)
    return scene


def test_past_its_deadline_it_stays_open_and_blocks_its_namespace() -> None:
    """Neither it nor its neighbour is killed, and people are told."""
    scene = stuck()
    process = scene.processes[0]
    assert only(scene).verdict is Verdict.NOT_RECOVERED
    assert list(scene.ledger().intents) == [only(scene).id]
    ended = process.attempt()
    assert (ended.result, codes(ended)) == (SKIPPED, {Code.NO_CANDIDATE})
    assert "notAllReady 1, unrecovered 1" in str(ended.reasons)
    (event,) = scene.events("ChaosNotRecovered")
    assert event["type"] == "Warning"
    assert "2 of 3 pods Ready" in event["message"]
    assert len(process.tape.last_status.unrecovered) == 1


def kept(cluster: Cluster) -> None:
    """Three teams, each with a workload whose pods somebody's finalizer keeps."""
    for team in ("shop", "pay", "search"):
        scenarios.deployment(cluster, team, "web", 3, opt_in=True)
    scenarios.settle(cluster)
    for pod in cluster.all("pods"):
        meta = pod["metadata"]
        with cluster.edit("pods", meta["namespace"], meta["name"]) as item:
            item["metadata"]["finalizers"] = ["example.com/backup"]


def test_one_unrecovered_namespace_does_not_stop_other_kills_but_two_do() -> None:
    """A victim that a finalizer keeps has not recovered, and the finalizer is named."""
    limits = Limits(per_hour=100, per_day=100, concurrent=1, unrecovered=2)
    scene = struck(kept, configuration=configured(policy(), limits=limits))
    process = scene.processes[0]
    scene.run(DEADLINE + 3)
    assert "kept by its finalizer example.com/backup" in only(scene).seen
    assert process.attempt(scene.now()).result == "killed"
    first, second = scene.ledger().intents.values()
    assert first.victim.namespace != second.victim.namespace
    scene.run(DEADLINE + 3)
    ended = process.attempt(scene.now())
    assert (ended.result, codes(ended)) == (SKIPPED, {Code.UNRECOVERED})
    assert len(scene.victims()) == 2


def test_the_verdict_is_given_once_and_not_too_early() -> None:
    """At the deadline it may still heal; one second later it has not recovered."""
    scene = struck(on.web(3, opt_in=True), start=300)
    scene.run(DEADLINE)
    assert only(scene).verdict is None
    scene.run(100)
    assert verdicts(scene) == ["notRecovered"]


def test_when_it_heals_late_chaos_goes_on_and_the_verdict_stays() -> None:
    """It is closed as not recovered in time, with the time that it really took."""
    scene = stuck()
    scene.run(153 - DEADLINE)
    intent = only(scene)
    assert intent.closed_at
    assert (intent.verdict, scene.ledger().intents) == (Verdict.NOT_RECOVERED, {})
    kill = scene.ledger().last_kill(on.WEB, dry_run=False)
    assert kill
    assert 150 <= kill.healed <= 154
    assert scene.processes[0].attempt().result == "killed"
    assert verdicts(scene) == ["notRecovered"]


def forgiven(scene: Scene) -> Ledger | Refusal:
    return scene.store().change(lambda led: forgive(led, on.WEB, "ann", scene.now()))


def test_a_person_may_forgive_it() -> None:
    """Then it is closed, chaos goes on, and the workload is not killed while it is not healthy."""
    scene = stuck()
    assert not isinstance(forgiven(scene), Refusal)
    scene.run(2)
    assert scene.ledger().intents == {}
    assert only(scene).seen == "forgiven by ann"
    ended = scene.processes[0].attempt()
    assert ended.intent
    assert ended.intent.workload == "shop/Deployment/api"


def test_a_running_kill_cannot_be_forgiven() -> None:
    """Its deadline has not come: nobody knows yet that it will not recover."""
    scene = struck(on.web(3, opt_in=True), start=150)
    scene.run(10)
    assert isinstance(forgiven(scene), Refusal)
    assert list(scene.ledger().intents) == [only(scene).id]


def test_it_is_no_candidate_of_any_policy_while_it_is_unrecovered() -> None:
    """Also where the limits would allow it."""
    scene = Scene(configured(policy(), policy("other")), on.web(3, opt_in=True), slow(150))
    scene.leader().attempt()
    scene.run(DEADLINE + 3)
    resize(scene, 2)  # whole by its own status, but for chaosd it is not until it has looked
    scene.settle()
    scene.processes[0].step("lead")
    ended = scene.processes[0].attempt(policy="other")
    assert ended.result == SKIPPED
    assert "unrecovered 1" in ended.reasons[0].detail


# ------------------------------------------------------------------ closed


def deleted(scene: Scene) -> None:
    scene.cluster.remove("deployments.apps", "shop", "web")


def scaled_to_zero(scene: Scene) -> None:
    resize(scene, 0)


@pytest.mark.parametrize("late", [False, True], ids=["in time", "late"])
@pytest.mark.parametrize("end", [deleted, scaled_to_zero])
def test_a_workload_that_is_no_longer_wanted_closes_the_intent(
    end: Callable[[Scene], None], late: bool
) -> None:
    """Nothing will come back, so nothing is awaited, and chaos goes on."""
    scene = stuck() if late else struck(on.web(3, opt_in=True), start=150)
    end(scene)
    scene.run(3)
    assert scene.ledger().intents == {}
    assert only(scene).verdict is (Verdict.NOT_RECOVERED if late else Verdict.INCONCLUSIVE)
    assert bool(scene.events("ChaosInconclusive")) is not late


def bare(cluster: Cluster) -> None:
    scenarios.pod(cluster, "shop", "it", pod_opt_in=True)


def test_a_bare_pod_is_closed_once_it_is_gone() -> None:
    """Nothing brings it back."""
    alone = policy(select=Select(min_age=timedelta(0), kinds=("Pod",), min_replicas=1))
    scene = struck(
        bare,
        configuration=configured(alone),
    )
    scene.run(3)
    assert only(scene).verdict is Verdict.INCONCLUSIVE


def test_a_job_that_finished_meanwhile_is_closed() -> None:
    """Its work is done, whatever became of the pod."""
    jobs = policy(select=Select(min_age=timedelta(0), kinds=("Job",), min_replicas=1))

    def fill(cluster: Cluster) -> None:
        scenarios.job(cluster, "shop", "it", parallelism=2, completions=4, opt_in=True)

    scene = struck(fill, start=50, configuration=configured(jobs))
    scene.run(10)
    assert only(scene).verdict is None
    with scene.cluster.edit("jobs.batch", "shop", "it") as item:
        item["status"]["conditions"] = [{"type": "Complete", "status": "True"}]
    scene.run(2)
    assert only(scene).verdict is Verdict.INCONCLUSIVE


# ------------------------------------------------------------------ what it costs


@pytest.mark.slow
def test_a_workload_that_never_recovers_costs_few_requests() -> None:
    """A check of the workload once a minute, beside what leading costs. If it heals after all, that
    is seen within a minute."""
    scene = struck(on.web(3, opt_in=True), start=10**6)
    scene.run(DEADLINE + 1800)
    assert only(scene).verdict is Verdict.NOT_RECOVERED
    scene.asked()
    scene.run(3600)
    paths = [request.path for request in scene.asked()]
    assert sum("/namespaces/shop/" in path for path in paths) <= 4 * 60
    assert len(paths) <= 3600 * 1.6
    resize(scene, 2)
    scene.run(65)
    assert only(scene).closed_at is not None


@pytest.mark.slow
def test_many_open_intents_are_checked_in_turn() -> None:
    """Forty that are slow to recover: five looks a second, not forty."""
    scene = struck(on.web(3, opt_in=True), start=10**6)
    first = only(scene)
    more = {f"{n:020}": msgspec.structs.replace(first, id=f"{n:020}") for n in range(39)}
    scene.rewrite(lambda ledger: msgspec.structs.replace(ledger, intents={first.id: first, **more}))
    scene.asked()
    scene.run(DEADLINE - 10)
    looks = [request for request in scene.asked() if request.path.endswith("/deployments/web")]
    assert len(more) < len(looks) <= 10 * DEADLINE / 2
