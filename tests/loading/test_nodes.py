"""Loading node policies, and policies that need helper pods."""

from datetime import UTC, datetime, timedelta

import pytest

from chaosd.config.model import Action, Helper, NodeRules, Policy, TargetKind
from chaosd.loading.load import load_text

NOW = datetime(2026, 11, 21, 12, tzinfo=UTC)


def only_policy(text: str) -> Policy:
    """The one policy of a configuration: `text` are its keys beside name and schedule."""
    whole = f"policies: [{{name: a, schedule: {{every: 1d}}, {text}}}]"
    loaded = load_text(whole, {}, NOW)
    assert loaded.configuration is not None, loaded.problems
    (policy,) = loaded.configuration.policies
    return policy


def test_every_key_of_a_node_policy_is_mapped() -> None:
    """What bounds a policy for nodes arrives in the core's words."""
    result = only_policy(
        "target: node, action: drain, hold: 2m, deadline: 10m, select: {nodes: pool=spot},"
        "node: {maxUnavailable: 2, pool: pool, minNodes: 0, lastOfZone: true, controlPlane: true,"
        " emptyDir: true}"
    )

    assert (result.target, result.action) == (TargetKind.NODE, Action.DRAIN)
    assert (result.hold, result.deadline) == (timedelta(minutes=2), timedelta(minutes=10))
    assert result.node == NodeRules(2, "pool", 0, True, True, True)


@pytest.mark.parametrize(
    ("text", "hold", "status_taint"),
    [
        ("node: {}", 300, True),
        ("node: {statusTaint: false}", 300, False),
        ("node: {partial: true}", 0, False),
        ("node: {partial: true, statusTaint: true}, hold: 1m", 60, True),
    ],
)
def test_the_defaults_of_a_drain(text: str, hold: int, status_taint: bool) -> None:
    policy = only_policy(f"target: node, action: drain, {text}")
    assert (policy.hold.total_seconds(), policy.node.status_taint) == (hold, status_taint)


@pytest.mark.parametrize(
    ("text", "deadline", "hold"),
    [
        ("target: pod, action: evict", 600, 0),
        ("target: node, action: drain", 900, 300),
        ("target: node, action: drain, deadline: 10m", 600, 200),
        ("target: node, action: drain, deadline: 1h", 3600, 300),
        ("target: node, action: drain, hold: 0s", 900, 0),
        ("target: node, action: terminate", 900, 0),
    ],
)
def test_deadline_and_hold_have_defaults(text: str, deadline: int, hold: int) -> None:
    """Nodes get longer than pods, and are held at most for a third of that."""
    result = only_policy(text)

    assert (result.deadline.total_seconds(), result.hold.total_seconds()) == (deadline, hold)


@pytest.mark.parametrize(
    ("text", "spares"),
    [
        ("target: node, action: drain", True),
        ("target: node, action: terminate, pdb: bypass", True),
        ("target: node, action: drain, spareFailed: false", False),
        ("target: pod, action: evict", None),
        ("target: pod, action: evict, gracePeriodSeconds: 5", True),
    ],
)
def test_a_workload_that_failed_on_a_node_is_spared_by_default(
    text: str, spares: bool | None
) -> None:
    assert only_policy(text).spare_failed is spares


def test_omitted_node_rules_get_their_defaults() -> None:
    """The defaults are in one place."""
    assert only_policy("target: node, action: drain").node == NodeRules()


def test_a_helper_takes_its_image_from_the_environment() -> None:
    """The chart says which image it is; the file says where helper pods may be."""
    text = """
helper: {namespace: chaosd-helper}
policies: [{name: a, target: pod, action: crash, container: web, schedule: {every: 1d}}]
"""
    image = "example.com/chaosd:1.0@sha256:" + 64 * "a"
    result = load_text(text, {"CHAOSD_HELPER__IMAGE": image}, NOW).configuration

    assert result is not None
    assert result.helper == Helper("chaosd-helper", image)
    assert (result.policies[0].action, result.policies[0].container) == (Action.CRASH, "web")


def test_an_image_alone_makes_no_helper() -> None:
    """What the chart always sets must not switch helper pods on."""
    loaded = load_text("policies: []", {"CHAOSD_HELPER__IMAGE": "example.com/chaosd"}, NOW)

    assert loaded.configuration is not None
    assert loaded.configuration.helper is None
