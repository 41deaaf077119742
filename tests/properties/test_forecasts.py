"""For generated clusters and policies, each forecast says what the daemon then does.

The daemon is asked to kill each candidate by name, each time in a new copy of the cluster.
"""

from dataclasses import dataclass
from datetime import timedelta
from typing import Any

import pytest
from hypothesis import Phase, given, settings
from hypothesis import strategies as st

from chaosd.config.model import Action, BudgetMode, Limits, NodeRules, Policy, Select, TargetKind
from chaosd.config.take import Take
from chaosd.daemon.explain import explain
from chaosd.daemon.missing_consent import read_outlook
from chaosd.outputs.pages.outlook import outlook
from chaosd.reasons import Code
from chaosd.review.prospects import count_prospects
from chaosd.risks.blockers.blockers import forecast_upgrade
from chaosd.risks.blockers.survey import read_survey
from chaosd.risks.scan import Reader
from chaosd.sandbox.cluster import Cluster
from chaosd.schedule.times import Every, MeanTime
from chaosd.victims.target import Scope
from tests.support import scenarios
from tests.support.consent import TO_LOST_DATA, TO_LOST_JOBS, TO_OUTAGE
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.process import Ended, Process
from tests.support.scenes.scene import Scene, configured, policy

pytestmark = pytest.mark.slow

NODES = ("n1", "n2", "n3")
SCRATCH = {"volumes": [{"name": "data", "emptyDir": {}}]}
TRAITS: dict[str, dict[str, Any]] = {
    "plain": {},
    "worker": {"container": {"command": ["celery", "-A", "shop", "worker"]}},
    "data in the pod": {
        "pod_spec": SCRATCH,
        "container": {"volumeMounts": [{"name": "data", "mountPath": "/data"}]},
    },
    "pods opted out": {"pod_opt_in": False},
    "never Ready": {"never_ready": True},
}


@dataclass(frozen=True)
class App:
    """A workload. With a ``node``, all its pods run there."""

    is_stateful: bool
    replicas: int
    node: str | None
    opt_in: bool | None
    trait: str
    consent: dict[str, str]
    has_service: bool
    max_unavailable: int | None


APPS = st.builds(
    App,
    is_stateful=st.sampled_from([False, False, True]),
    replicas=st.sampled_from([2, 3, 1, 4]),
    node=st.sampled_from([None, *NODES]),
    opt_in=st.sampled_from([True, True, True, None]),
    trait=st.sampled_from(["plain", "plain", *TRAITS]),
    consent=st.sampled_from([{}, TO_OUTAGE, TO_LOST_DATA, TO_LOST_JOBS]),
    has_service=st.booleans(),
    max_unavailable=st.sampled_from([None, None, 0, 1, 2]),
)
ON_NODES: dict[str, Any] = {"target": TargetKind.NODE, "action": Action.DRAIN}
FAILURES: list[dict[str, Any]] = [
    {},
    {"action": Action.CRASH},
    {"action": Action.FREEZE, "hold": timedelta(seconds=40)},
    {"grace_period_seconds": 5},
    {"pdb": BudgetMode.EXERCISE, "limits": Limits(per_hour=1)},
    {"take": Take(2)},
    ON_NODES,
    ON_NODES | {"node": NodeRules(partial=True)},
    ON_NODES | {"node": NodeRules(allow_outage=True)},
    ON_NODES | {"action": Action.REBOOT},
    ON_NODES | {"action": Action.REBOOT, "pdb": BudgetMode.BYPASS},
]
SCHEDULES = (Every(timedelta(days=1)), MeanTime(timedelta(days=7), timedelta(0)))


@st.composite
def policies(draw: st.DrawFn, failures: list[dict[str, Any]] = FAILURES) -> Policy:
    fields = draw(st.sampled_from(failures))
    return policy(
        schedule=draw(st.sampled_from(SCHEDULES)),
        select=Select(min_age=timedelta(0), min_replicas=draw(st.sampled_from([2, 1]))),
        deadline=timedelta(minutes=5),
        **fields,
    )


def start(apps: list[App], chosen: Policy) -> tuple[Scene, Process]:
    def fill(cluster: Cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        cordon(cluster)
        for name in NODES:
            scenarios.node(cluster, name, zone="a", opt_in=True)
        for number, app in enumerate(apps):
            name = f"app{number}"
            others = [node for node in NODES if app.node not in (None, node)]
            for node in others:
                cordon(cluster, node)
            add = scenarios.stateful_set if app.is_stateful else scenarios.deployment
            options = {"opt_in": app.opt_in, "annotations": app.consent, **TRAITS[app.trait]}
            add(cluster, "shop", name, app.replicas, **options)
            if app.has_service:
                scenarios.service(cluster, "shop", name)
            if app.max_unavailable is not None:
                scenarios.pdb(cluster, "shop", name, max_unavailable=app.max_unavailable)
            scenarios.settle(cluster)
            cordon(cluster, *NODES, on=False)

    scene = Scene(configured(chosen, helper=HELPER), fill)
    return scene, scene.leader(without=("plan",))


def names_of(apps: list[App], chosen: Policy) -> list[str]:
    if chosen.target is TargetKind.NODE:
        return [f"Node/{name}" for name in NODES]
    kinds = ("StatefulSet" if app.is_stateful else "Deployment" for app in apps)
    return [f"shop/{kind}/app{number}" for number, kind in enumerate(kinds)]


def attempt_on(name: str, apps: list[App], chosen: Policy) -> Ended:
    """How an attempt on one candidate ends, in a cluster of its own."""
    _, process = start(apps, chosen)
    return process.attempt(workload=name)


@settings(max_examples=120, deadline=None, phases=[Phase.generate])
@given(st.lists(APPS, min_size=1, max_size=4), policies())
def test_each_forecast_says_what_the_daemon_does(apps: list[App], chosen: Policy) -> None:
    scene, process = start(apps, chosen)
    configuration, now, names = scene.configuration, scene.now(), names_of(apps, chosen)
    command = process.connection.for_command(configuration)

    def explained(target: str) -> Any:
        return explain(target, command, configuration, scene.ledger(), {"web": ()}, {}).policies[0]

    named = {name: explained(name).workloads[0] for name in names}
    everything = explained("")
    checked, _ = read_outlook(configuration, command, now)
    cheap = outlook(configuration, command.targets, now, command.previews(is_cheap=True).read)
    scope, target = Scope(configuration, chosen, now), command.targets[chosen.target]
    planned = count_prospects(scope, target, command.previews().read)

    ended = {name: attempt_on(name, apps, chosen) for name in names}
    killed = {name for name in names if ended[name].intent}
    assert not any(it.result in ("refused", "failed") for it in ended.values())

    assert {name for name in names if named[name].eligible} == killed
    assert {workload.workload for workload in everything.eligible} == killed
    for name in names:
        if intent := ended[name].intent:
            assert intent.victim.path in named[name].victims or intent.victim.kind == "Node"
            hit = {row.workload for row in named[name].fates if not row.fate.startswith("stays")}
            assert hit == {key for key in intent.keys if key.startswith("shop/") and key != name}
        else:
            codes = {reason.code for reason in ended[name].reasons} - {Code.NO_CANDIDATE}
            assert codes <= {reason.code for reason in named[name].reasons}
    (exact,), (at_most,) = checked.policies, cheap.policies
    assert (exact.eligible, exact.unchecked) == (len(killed), 0)
    assert at_most.eligible == at_most.unchecked >= len(killed)
    assert bool(exact.a_week) >= bool(killed)
    assert killed.isdisjoint(planned.refused)
    if isinstance(chosen.schedule, MeanTime):
        rated = {rate.workload for rate in planned.surveyed.rates}
        assert killed <= rated
        # The others in the plan only wait for something that passes, such as a pod's start.
        waiting = {Code.NOT_ALL_READY, Code.LIMIT_PER_HOUR}
        assert all(waiting & {it.code for it in named[name].reasons} for name in rated - killed)


@settings(max_examples=40, deadline=None, phases=[Phase.generate])
@given(st.lists(APPS, min_size=1, max_size=4), policies([ON_NODES]))
def test_blockers_names_the_outages_that_the_daemon_foresees(
    apps: list[App], chosen: Policy
) -> None:
    scene, process = start(apps, chosen)
    command = process.connection.for_command(scene.configuration)
    scope, target = Scope(scene.configuration, chosen, scene.now()), command.targets[chosen.target]
    foreseen = {
        (name, node.workload.name)
        for node in target.candidates(scope, None)
        for name in target.examine(scope, node).outages
    }
    upgrade = forecast_upgrade(read_survey(Reader(command.api, None), all_nodes=True))
    assert {(down.workload, down.node) for down in upgrade.down} == foreseen
