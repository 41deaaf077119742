"""What pods as victims ask of the API server, against the table of permissions."""

import re
from typing import Any

import pytest

from chaosd.config.model import Action, BudgetMode, Select, TargetKind
from chaosd.k8s.selector import Selector
from chaosd.ledger.ledger import Intent, Step
from chaosd.victims.pod.target import PodTarget
from chaosd.victims.rights import needed_permissions
from chaosd.victims.target import Right, Scope
from tests.support import scenarios
from tests.support.lab import Lab
from tests.support.sandbox import RequestRecord
from tests.victims.helpers import HELPER, LATE
from tests.victims.scopes import MEAN, scope

PATH = re.compile(
    r"/(?:api|apis/(?P<group>[^/]+))/v1(?:/namespaces/(?P<namespace>[^/]+)(?=/))?"
    r"/(?P<resource>[^/]+)(?:/(?P<name>[^/]+))?(?:/(?P<sub>[^/]+))?"
)
ALL = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "Job", "CronJob", "Pod")


@pytest.fixture
def lab() -> Lab:
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.namespace(cluster, HELPER.namespace)
        for number in range(6):
            ns = f"ns-{number}"
            scenarios.namespace(cluster, ns, opt_in=True)
            scenarios.deployment(cluster, ns, "web", 2, pod_opt_in=True)
            scenarios.stateful_set(cluster, ns, "db", 2, opt_in=True)
            scenarios.daemon_set(cluster, ns, "agent", opt_in=True)
            scenarios.replica_set(cluster, ns, "old", 2, opt_in=True)
            owner = scenarios.cron_job(cluster, ns, "nightly", opt_in=True)
            with cluster.edit("cronjobs.batch", ns, "nightly") as item:
                item["status"] = {"active": [{"name": "nightly-1"}]}
            for name, cron_job in (("once", None), ("nightly-1", owner)):
                scenarios.job(cluster, ns, name, cron_job=cron_job, pod_opt_in=True)
            scenarios.pod(cluster, ns, "alone", pod_opt_in=True)
    return lab


def everything(lab: Lab, asked: Scope, own: str) -> None:
    """Survey, open every workload, examine every pod, kill and fence one of each workload."""
    target = PodTarget(lab.reads, own)
    now = lab.clock.now()
    for workload in list(target.candidates(asked, None)):
        if workload.reasons:
            continue
        list(target.candidates(asked, workload.workload))
        for pod in target.victims(asked, workload):
            examined = target.examine(asked, pod)
            victim = examined.victim
            if victim is None:
                continue
            step = Step(1, victim, now, now, action=examined.first)
            made = Intent(
                id="a1",
                action_id="x",
                policy="web",
                target=TargetKind.POD,
                action=asked.policy.action,
                workload=str(workload.workload),
                victim=victim,
                reserved_at=now,
                deadline=60.0,
                recover_by=now,
                pdb=asked.policy.pdb,
                steps=(step,),
                helper=asked.configuration.helper,
            )
            target.strike(made, step, 5.0)
            target.fence(made, step, now)
            target.fence(made, step, now + LATE)
            target.recovered(made, now)
            break


def uncovered(found: list[RequestRecord], wanted: list[Right]) -> set[str]:
    """Requests that no listed permission covers."""
    lacking = set()
    for item in found:
        if item.path == "/apis":  # every account may use discovery (ClusterRole system:discovery)
            continue
        match = PATH.fullmatch(item.path)
        assert match, item.path
        part = match.groupdict(default="")
        resource = ".".join(filter(None, (part["resource"], part["group"])))
        resource += f"/{part['sub']}" if part["sub"] else ""
        # A request for one namespace is authorized as one in that namespace.
        place = part["name"] if resource == "namespaces" else part["namespace"]
        if not any(
            need.resource == resource
            and item.verb in need.verbs
            and need.namespace in (None, place)
            for need in wanted
        ):
            lacking.add(f"{item.verb} {resource} in {place or 'all'}")
    return lacking


CASES = [
    (("Foo",), {}),
    (ALL, {}),
    (ALL, {"pdb": BudgetMode.BYPASS}),
    (ALL, {"schedule": MEAN}),
    (ALL, {"action": Action.CRASH, "helper": HELPER}),
]


@pytest.mark.parametrize(("kinds", "policy"), CASES)
@pytest.mark.parametrize(
    "namespaces", [None, tuple(f"ns-{n}" for n in range(5))], ids=["cluster", "namespaced"]
)
def test_nothing_is_asked_without_a_permission_in_the_table(
    lab: Lab, kinds: tuple[str, ...], policy: dict[str, Any], namespaces: tuple[str, ...] | None
) -> None:
    """What `check --cluster` asks for is all that a policy will ever need."""
    nodes = Selector() if namespaces else Selector.parse("pool in (a,b)")
    select = Select(kinds=kinds, min_replicas=1, nodes=nodes)
    asked = scope(lab, select=select, namespaces=namespaces, **policy)
    lab.requests()
    everything(lab, asked, "ns-5/alone")
    wanted = needed_permissions(asked.configuration, "ns-5")
    requests = lab.requests()
    assert len(requests) > 3
    assert uncovered(requests, wanted) == set()
