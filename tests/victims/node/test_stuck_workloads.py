"""Each workload of a drain answers for itself, so one tenant can't stop the kills of all."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.evidence.assessment import assess
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.account import tell
from chaosd.history.records import add_to_totals
from chaosd.ledger.ledger import Verdict
from chaosd.ledger.node_rules import forgive_everywhere
from chaosd.ledger.rules import Refusal, put_intent
from chaosd.ledger.unrecovered import stuck_in
from chaosd.notify.notifications import SentLog, Situation, pending_notifications
from chaosd.outputs.status import current_status
from chaosd.reasons import Code
from tests.support import scenarios
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import drains
from tests.support.scenes.neighbors import (
    API,
    BOOKS,
    NODE,
    WEB,
    begin,
    drain_of,
    keep_unready,
    measure,
    outage,
    pod_names,
    runs,
    scene_with,
)
from tests.support.scenes.partial_drains import drains_partly

DNS = "kube-system/Deployment/dns"
QUICK = {"deadline": timedelta(seconds=40), "hold": timedelta(seconds=5)}


def stuck(*names, policy=None, more=(), **options):
    """A drain of three workloads and ``more``, after which these don't recover."""
    fills = map(runs, (WEB, API, BOOKS, *more))
    scene, process = scene_with(policy or drains(**QUICK), *fills, **options)
    cures = [keep_unready(scene, name) for name in names]
    begin(scene, process)
    scene.run(45)
    assert drain_of(scene).verdict is Verdict.NOT_RECOVERED
    return scene, process, cures


def refusal(process, **slot):
    reason = process.attempt(**slot).reasons[-1]
    assert reason.code is Code.UNRECOVERED
    return reason.detail


def forgive(scene, name):
    scene.rewrite(lambda ledger: forgive_everywhere(ledger, name, "ann", scene.now()))


@pytest.mark.parametrize("policy", [drains(**QUICK), drains_partly(**QUICK)])
def test_a_stuck_workload_blocks_its_namespace_and_the_nodes(policy):
    scene, process, _ = stuck(API, policy=policy)
    hint = f"{API} did not recover: chaosd forgive {API}"
    assert refusal(process, workload=WEB) == hint
    assert refusal(process, policy="nodes", workload="Node/n3") == hint
    assert process.attempt(workload=BOOKS).result == "killed"
    scene.run(10)
    assert [intent.workload for intent in scene.ledger().intents.values()] == [NODE]


def test_it_fails_alone():
    scene, *_ = stuck(API)
    kill = measure(scene)
    outcomes = {name: assessed.outcome for name, assessed in assess(kill).workloads.items()}
    assert outcomes == {
        NODE: Outcome.RECOVERED,
        API: Outcome.FAILED,
        WEB: Outcome.SURVIVED,
        BOOKS: Outcome.SURVIVED,
    }
    assert tell(kill, API).cost.startswith("It has not recovered: 0 of 2 pods Ready")
    totals = add_to_totals([kill], {})
    assert [name for name, total in totals.items() if total.not_recovered] == [API]


def test_the_status_lists_the_kill_once_and_under_its_node():
    _, process, _ = stuck(API, BOOKS)
    now = current_status(process.context)
    [entry] = now.unrecovered
    assert (entry.workload, entry.command) == (NODE, f"chaosd forgive {NODE}")
    assert {each.workload: each.intent for each in now.stuck} == dict.fromkeys(
        (API, BOOKS), entry.intent
    )


def test_the_status_and_the_messages_name_it():
    scene, process, _ = stuck(API)
    ledger = scene.ledger()
    [entry] = current_status(process.context).stuck
    assert (entry.workload, entry.command) == (API, f"chaosd forgive {API}")
    assert entry.look == "kubectl describe deployment api -n shop"
    notifications = pending_notifications(Situation(scene.now(), ledger), SentLog())
    [to_owner] = (each for each in notifications if each.workload == API)
    assert to_owner.title == f"NOT RECOVERED  {API}, drain of n1"
    assert "nothing more in namespace shop, and no nodes, until it recovers" in to_owner.text


def test_it_is_spared_once_it_is_back():
    policy = drains_partly(**QUICK, spare_failed=True)
    scene, process, [cure] = stuck(API, policy=policy)
    cure()
    scene.run(20)
    assert scene.ledger().intents == {}
    for name in pod_names(scene, API, None):
        with scene.cluster.edit("pods", "shop", name) as pod:
            pod["spec"]["nodeName"] = "n1"
    before = len(scene.victims())
    begin(scene, process)
    scene.run(10)
    assert sorted(name.partition("-")[0] for name in scene.victims()[before:]) == [
        "bank/books",
        "shop/web",
    ]


def test_the_others_get_their_cooldown_at_the_verdict():
    scene, _, [cure] = stuck(API)
    ledger = scene.ledger()
    healed_at = ledger.last_kill(BOOKS, dry_run=False).whole_at
    assert healed_at is not None
    assert ledger.last_kill(API, dry_run=False).whole_at is None
    scene.run(100)
    cure()
    scene.run(30)
    assert scene.ledger().last_kill(BOOKS, dry_run=False).whole_at == healed_at
    assert scene.ledger().last_kill(API, dry_run=False).whole_at > healed_at


def test_each_namespace_is_released_when_its_own_workload_is_back():
    scene, process, [_, cure] = stuck(API, BOOKS)
    cure()
    scene.run(20)
    assert process.attempt(workload=BOOKS).result == "killed"
    assert API in refusal(process, workload=WEB)
    assert "did not recover in time" in tell(measure(scene), BOOKS).cost


def test_each_counts_toward_the_limit():
    other = "farm/Deployment/barn"
    _, process, _ = stuck(API, BOOKS, more=[other], unrecovered=2)
    assert refusal(process, workload=other).startswith("2 workloads did not recover")


def test_a_stuck_workload_of_kube_system_blocks_everything():
    _, process, _ = stuck(DNS, more=[DNS])
    assert refusal(process, workload=BOOKS) == f"{DNS} did not recover: chaosd forgive {DNS}"


def test_a_node_that_does_not_return_blocks_everything():
    scene, process = scene_with(drains(**QUICK), runs(WEB), runs(BOOKS))
    begin(scene, process)
    scene.run(3)
    scenarios.set_node_ready(scene.cluster, "n1", False)
    scene.run(45)
    assert refusal(process, workload=BOOKS).endswith(f"chaosd forgive {NODE}")
    assert assess(measure(scene)).failed_workloads == [NODE]


def test_a_workload_that_had_recovered_is_not_failed_for_waiting_beside_a_stuck_one():
    scene, process = scene_with(drains(**QUICK), runs(API), runs(BOOKS))
    keep_unready(scene, API)
    begin(scene, process)
    scene.run(35)
    keep_unready(scene, BOOKS)
    with scene.cluster.edit("deployments.apps", "bank", "books") as books:
        books["spec"]["replicas"] = 3
    scene.run(10)
    kill = measure(scene)
    assert (assess(kill).failed_workloads, stuck_in(drain_of(scene))) == ([API], (API,))
    assert "later lacked Ready pods again" in tell(kill, BOOKS).cost


def test_a_workload_that_breaks_again_during_the_hold_has_not_recovered():
    scene, process = scene_with(drains(**QUICK | {"hold": timedelta(seconds=15)}), runs(API))
    begin(scene, process)
    scene.run(10)
    for name in pod_names(scene, API, None):
        scenarios.set_pod_ready(scene.cluster, "shop", name, False)
    scene.run(35)
    assert stuck_in(drain_of(scene)) == (API,)


def test_kills_wait_for_a_workload_that_is_still_down_when_its_node_returns():
    scene, process = scene_with(drains(**QUICK), runs(API, 1), runs(BOOKS))
    cure = keep_unready(scene, API)
    begin(scene, process)
    cordon(scene.cluster, "n2", "n3")
    scene.run(15)
    scenarios.set_node_ready(scene.cluster, "n1", False)
    scene.run(30)
    scenarios.set_node_ready(scene.cluster, "n1", True)
    scene.run(20)
    assert stuck_in(drain_of(scene)) == (API,)
    cure()
    scene.run(20)
    assert scene.ledger().intents == {}


@pytest.mark.parametrize(("forgiven", "failed"), [(API, NODE), (NODE, API)])
def test_a_node_that_is_back_is_not_called_down_and_is_forgiven_apart(forgiven, failed):
    scene, process = scene_with(drains(**QUICK), runs(API))
    keep_unready(scene, API)
    begin(scene, process)
    scene.run(3)
    scenarios.set_node_ready(scene.cluster, "n1", False)
    scene.run(42)
    scenarios.set_node_ready(scene.cluster, "n1", True)
    scene.run(20)
    assert tell(measure(scene)).cost.startswith("It did not recover in time: node n1 is not Ready")
    forgive(scene, forgiven)
    assert (assess(measure(scene)).failed_workloads, scene.ledger().intents) == ([failed], {})
    assert isinstance(forgive_everywhere(scene.ledger(), API, "bob", scene.now()), Refusal)


def test_an_incomplete_workload_is_not_blamed_and_hides_no_other_outage():
    scene, process = scene_with(drains(**QUICK), runs(WEB), runs(API, never_ready=True))
    begin(scene, process)
    scene.run(45)
    assert (drain_of(scene).verdict, scene.ledger().intents) == (Verdict.INCONCLUSIVE, {})
    assessment = assess(measure(scene, {WEB: outage(11)}))
    assert (assessment.outcome, assessment.failed_workloads) == (Outcome.FAILED, [WEB])


def test_an_incomplete_workload_is_not_waited_for():
    scene, process = scene_with(drains(**QUICK), runs(BOOKS), runs(API, never_ready=True))
    cure = keep_unready(scene, BOOKS)
    begin(scene, process)
    scene.run(45)
    cure()
    scene.run(20)
    assert (drain_of(scene).verdict, scene.ledger().intents) == (Verdict.NOT_RECOVERED, {})


def test_forgiving_one_workload_leaves_the_other_blocked():
    scene, process, _ = stuck(API, BOOKS)
    forgive(scene, API)
    once = scene.ledger()
    assert not isinstance(forgive_everywhere(once, API, "ann", scene.now()), Refusal)
    assert process.attempt(workload=WEB).result == "killed"
    assert stuck_in(drain_of(scene)) == (BOOKS,)
    forgive(scene, BOOKS)
    assert drain_of(scene).verdict is Verdict.FORGIVEN
    assert assess(measure(scene)).failed_workloads == []


def test_a_workload_that_recovered_has_nothing_to_forgive():
    scene, *_ = stuck(API)
    [reason] = forgive_everywhere(scene.ledger(), WEB, "ann", scene.now()).reasons
    assert reason.detail == f"{WEB} has nothing to forgive; unrecovered: {API}"


def test_forgiving_the_node_ends_the_wait_and_keeps_the_failure():
    scene, process, _ = stuck(API)
    forgive(scene, NODE)
    assert assess(measure(scene)).failed_workloads == [API]
    assert process.attempt(workload=WEB).result == "killed"


def test_without_the_record_of_its_pods_everything_waits():
    """An older chaosd drops it."""
    scene, process, [cure] = stuck(API)
    scene.rewrite(lambda ledger: put_intent(ledger, replace(drain_of(scene), node_pods=None)))
    assert refusal(process, workload=BOOKS).endswith(f"chaosd forgive {NODE}")
    cure()
    scene.run(20)
    assert scene.ledger().intents == {}


def test_a_taint_that_was_removed_late_blames_no_pod_that_waited():
    scene, process = scene_with(drains(**QUICK), runs(API, 1, start_seconds=10))
    begin(scene, process)
    with scene.cluster.edit("nodes", "", "n2") as n2, scene.cluster.edit("nodes", "", "n3") as n3:
        n2["spec"]["unschedulable"] = n3["spec"]["unschedulable"] = True
    scene.run(4)
    process.die()
    scene.run(60)
    scene.process("b", without=("plan",)).start()
    scene.run(40)
    assert drain_of(scene).verdict is Verdict.INCONCLUSIVE
    assert assess(measure(scene)).failed_workloads == []
