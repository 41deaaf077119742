"""The counts of candidates include what the last attempts found."""

from collections import Counter
from dataclasses import replace
from datetime import timedelta

import pytest

from chaosd.config.model import Action, Limits, NodeRules, Select, TargetKind
from chaosd.daemon.api import Api
from chaosd.daemon.missing_consent import read_outlook
from chaosd.daemon.queries import PlanQuery
from chaosd.daemon.surveyor import Surveyor
from chaosd.outputs.pages.banner import headline
from chaosd.outputs.status import current_status
from chaosd.schedule.times import Cron, MeanTime
from tests.support import scenarios
from tests.support.consent import TO_OUTAGE, consent
from tests.support.scenes.partial_drains import deploys, on_n1
from tests.support.scenes.scene import Scene, configured, policy

DRAIN = policy(target=TargetKind.NODE, action=Action.DRAIN, hold=timedelta(0), dry_run=True)


def counts(process):
    return current_status(process.context).policies[0].candidates


def refused_drain(chosen=DRAIN, **slot):
    scene = Scene(configured(chosen), on_n1(deploys("tool", 1)))
    process = scene.leader()
    process.step("plan")
    assert process.attempt(**slot).intent is None
    assert (counts(process).get("eligible"), counts(process)["outageNotAllowed"]) == (None, 1)
    return scene, process


def test_a_node_that_cannot_be_drained_is_no_candidate_until_it_can():
    scene, process = refused_drain()
    consent(scene.cluster, "Deployment/tool", TO_OUTAGE)
    scene.clock.advance(1)
    assert process.attempt().intent
    assert counts(process)["eligible"] == 1


def test_a_later_survey_does_not_hide_the_refusal():
    weekly = replace(DRAIN, schedule=MeanTime(timedelta(days=7), timedelta(0)))
    scene, process = refused_drain(weekly, workload="Node/n1")
    began = scene.now()
    scene.run(scene.configuration.survey_every.total_seconds() + 30)
    assert process.context.work.surveys["web"].at > began
    assert "eligible" not in counts(process)


def test_a_change_of_the_policy_may_be_the_fix():
    scene, process = refused_drain()
    scene.file.write(configured(replace(DRAIN, node=NodeRules(allow_outage=True))), "second")
    process.step("reload")
    assert counts(process)["eligible"] == 1


def test_no_kill_is_expected_of_a_policy_without_a_candidate():
    scene, process = refused_drain(replace(DRAIN, dry_run=False))
    outlook, _ = read_outlook(scene.configuration, process.connection, scene.now())
    assert outlook.says[0] == "Expect no kills."


def pass_minutes(scene, process, minutes):
    surveyor = Surveyor(process.connection, process.context)
    for _ in range(minutes):
        scene.run(60)
        surveyor.step()


@pytest.mark.parametrize("is_fixed", [True, False])
def test_a_fix_counts_long_before_the_next_attempt(is_fixed):
    rarely = replace(DRAIN, schedule=MeanTime(timedelta(days=700), timedelta(0)))
    scene, process = refused_drain(rarely, workload="Node/n1")
    if is_fixed:
        consent(scene.cluster, "Deployment/tool", TO_OUTAGE)
    pass_minutes(scene, process, 6)
    rates = process.context.plan.rates["web"]
    assert [rate.workload for rate in rates] == ["Node/n1"]  # so it gets attempts either way
    assert len(process.context.refused.correct_rates(rarely, rates)) == is_fixed
    assert counts(process).get("eligible", 0) == is_fixed


def test_a_refused_workload_that_has_left_takes_no_other_out_of_the_count():
    def fill(cluster):
        scenarios.node(cluster, "large", pods=100)
        scenarios.deployment(cluster, "shop", "web", 2, opt_in=True)
        scenarios.deployment(cluster, "shop", "kv", 2, opt_in=True, pod_labels={"k8s-app": "etcd"})

    scene = Scene(configured(policy(dry_run=True)), fill)
    process = scene.leader()
    assert process.attempt(workload="shop/Deployment/kv").intent is None
    with scene.cluster.edit("deployments.apps", "shop", "kv") as item:
        item["metadata"]["labels"]["chaosd.io/enabled"] = "false"
    pass_minutes(scene, process, 6)
    assert counts(process) == {"eligible": 1}


def test_a_policy_without_candidates_takes_no_turns_in_the_forecast():
    def of_namespace(name):
        select = Select(namespaces=(name,), min_age=timedelta(0))
        return policy(name, schedule=Cron("0 3 * * *"), select=select)

    def fill(cluster):
        scenarios.namespace(cluster, "logging")
        scenarios.deployment(cluster, "shop", "web", 2, opt_in=True)

    def planned():
        kills = Api(process.context, process.connection).plan(PlanQuery(days=10)).kills
        return Counter(kill.policy for kill in kills)

    policies = of_namespace("logging"), of_namespace("shop")
    scene = Scene(configured(*policies, limits=Limits(concurrent=1)), fill)
    process = scene.leader()
    surveyor = Surveyor(process.connection, process.context)
    scene.run(5)
    surveyor.step()
    assert planned() == {"shop": 10}
    assert headline(current_status(process.context)).endswith("by policy shop")

    scenarios.deployment(scene.cluster, "logging", "agent", 2, opt_in=True)
    scene.run(301)
    surveyor.step()
    assert planned() == {"shop": 5, "logging": 5}


@pytest.mark.slow
def test_an_idle_policy_surveys_a_large_cluster_less_often():
    def fill(cluster):
        for number in range(200):
            scenarios.deployment(cluster, "shop", f"w{number}", 0, opt_in=True)

    def surveys_after(seconds):
        scene.run(seconds)
        scene.asked()
        surveyor.step()
        return any(request.path.endswith("/deployments") for request in scene.asked())

    scene = Scene(configured(policy(schedule=Cron("0 3 1 1 *"))), fill)
    process = scene.leader(without=("plan",))
    surveyor = Surveyor(process.connection, process.context)
    assert [surveys_after(seconds) for seconds in (5, 310, 600)] == [True, False, True]
