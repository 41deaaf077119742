"""Which permissions a configuration needs, and how a missing one is reported."""

from datetime import timedelta
from typing import Any

import pytest

from chaosd.config.model import (
    Action,
    BudgetMode,
    Configuration,
    EtcdCluster,
    Helper,
    Policy,
    Select,
    TargetKind,
)
from chaosd.schedule.times import Every
from chaosd.schedule.windows import Windows
from chaosd.victims.rights import (
    find_missing_permissions,
    forbidden_namespace_reasons,
    needed_permissions,
)
from chaosd.victims.target import Right
from tests.support.lab import Lab
from tests.support.sandbox import Denial
from tests.support.tables import named_rows

WINDOWS = Windows("UTC")
BYPASS = {"pdb": BudgetMode.BYPASS}
NODE: dict[str, Any] = {"target": TargetKind.NODE, "action": Action.DRAIN}
ETCD: dict[str, Any] = {"target": TargetKind.ETCD, "action": Action.KILL, "clusters": ("main",)}


def policy(**changes: Any) -> Policy:
    fields: dict[str, Any] = {
        "name": "web",
        "target": TargetKind.POD,
        "action": Action.EVICT,
        "schedule": Every(timedelta(hours=1)),
        "windows": WINDOWS,
        "dry_run": False,
    }
    return Policy(**{**fields, **changes})


def needed(*policies: Policy, **changes: Any) -> list[Right]:
    configuration = Configuration(
        windows=WINDOWS,
        policies=policies,
        etcd=(EtcdCluster("main", ("https://10.0.0.1:2379",)),),
        helper=Helper("helpers", "chaosd:1"),
        **changes,
    )
    return needed_permissions(configuration, "chaosd")


EVICT, DELETE, FENCE = "create pods/eviction", "delete pods", "patch pods/status"
TAINT, HELP = "patch nodes", "create pods"


@named_rows(
    ("changes", "may"),
    {
        "evict": ({}, {EVICT, FENCE}),
        "evict with bypass": (BYPASS, {DELETE, FENCE}),
        "crash": ({"action": Action.CRASH}, {HELP}),
        "freeze": ({"action": Action.FREEZE}, {HELP, EVICT, FENCE}),
        "drain": (NODE, {TAINT, EVICT, FENCE}),
        "drain with bypass": (NODE | BYPASS, {TAINT, DELETE, FENCE}),
        "reboot": (NODE | {"action": Action.REBOOT}, {TAINT, EVICT, FENCE, HELP}),
        "reboot with bypass": (NODE | BYPASS | {"action": Action.REBOOT}, {HELP}),
        "terminate with bypass": (NODE | BYPASS | {"action": Action.TERMINATE}, set()),
        "etcd": (ETCD, {EVICT, FENCE, HELP}),
        "etcd with bypass": (ETCD | BYPASS, {DELETE, FENCE, HELP}),
        "move leader": (ETCD | {"action": Action.MOVE_LEADER}, set()),
    },
)
def test_a_policy_may_change_only_what_its_action_takes(
    changes: dict[str, Any], may: set[str]
) -> None:
    """Helper pods are made and deleted in their own namespace; a dry run may change nothing."""

    def changing(one: Policy) -> set[str]:
        return {
            f"{verb} {right.resource}"
            for right in needed(one)
            if right.namespace != "chaosd" and right.required
            for verb in right.verbs
            if verb not in ("get", "list") and (verb, right.namespace) != ("delete", "helpers")
        }

    assert changing(policy(**changes)) == may
    assert changing(policy(**changes, dry_run=True)) == set()


def test_namespaced_mode_asks_in_its_namespaces_only() -> None:
    """Nothing about the cluster is asked for."""
    result = needed(policy(), namespaces=("shop", "team"))
    assert {right.namespace for right in result} == {"chaosd", "shop", "team"}


@pytest.mark.parametrize(
    ("chosen", "places"),
    [
        (("shop", "team"), {"shop", "team"}),
        (("shop", "!team"), {"shop"}),
        (("shop", "team-*"), {None}),
        (("!team",), {None}),
        ((), {None}),
    ],
)
def test_killing_is_allowed_where_a_policy_kills(
    chosen: tuple[str, ...], places: set[str | None]
) -> None:
    """In the namespaces that it names in full; reading is allowed everywhere."""
    result = needed(policy(select=Select(namespaces=chosen)))
    assert {right.namespace for right in result if right.resource == "pods/eviction"} == places


def test_a_missing_permission_blocks_its_namespace(lab: Lab) -> None:
    """Elsewhere chaosd may kill; the commands that allow it are named."""
    live = policy(select=Select(namespaces=("shop", "team")))
    assert find_missing_permissions(lab.api, needed(live)) == []
    lab.sandbox.access.deny(Denial("*", "", "pods/eviction", "team"))
    lacking = find_missing_permissions(lab.api, needed(live))
    assert [(right.verbs, right.namespace) for right in lacking] == [(("create",), "team")]
    assert {
        name: reason.detail
        for name, reason in forbidden_namespace_reasons(lacking, "ops:killer").items()
    } == {
        "team": "chaosd may not create pods/eviction in namespace team, which it needs for killing"
        " within disruption budgets (pdb: respect). To allow it:"
        " kubectl create role chaosd-create-pods-eviction -n team --verb=create"
        " --resource=pods/eviction &&"
        " kubectl create rolebinding chaosd-create-pods-eviction -n team"
        " --role=chaosd-create-pods-eviction --serviceaccount=ops:killer"
    }


@pytest.fixture
def lab() -> Lab:
    return Lab()


def test_the_history_is_required_because_it_spares_victims() -> None:
    (history,) = (right for right in needed(policy()) if "chaosd-history-0" in right.name)
    assert (history.required, history.verbs) == (True, ("get", "patch"))
