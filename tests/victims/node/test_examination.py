"""What is read for a drawn node, and that nothing is read twice."""

from datetime import timedelta

import pytest

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import Action, OptIn, Select, TargetKind
from chaosd.victims.node.target import NodeTarget
from chaosd.victims.target import Candidate, Examined
from tests.support import scenarios
from tests.support.lab import Lab
from tests.support.rollouts import add_rollout, mark_deployment
from tests.victims.scopes import candidate, codes, scope


def lab(cpu: str = "3") -> Lab:
    """Two nodes that opted in, of 8 CPUs each, with two pods each of which requests ``cpu``."""
    made = Lab()
    with made.filled() as cluster:
        for name in ("node-a", "node-b"):
            with cluster.edit("nodes", "", name) as item:
                item["metadata"]["labels"]["chaosd.io/enabled"] = "true"
        sized = {"resources": {"requests": {"cpu": cpu}}}
        scenarios.deployment(cluster, "shop", "web", 4, container=sized)
    return made


def target(made: Lab) -> NodeTarget:
    return NodeTarget(ClusterClient(made.api))


def examined(
    made: Lab,
    nodes: NodeTarget,
    name: str,
    opt_in: OptIn = OptIn(),  # noqa: B008 - frozen
) -> Examined:
    """As an attempt does it for a node that it drew."""
    asked = scope(
        made,
        target=TargetKind.NODE,
        action=Action.DRAIN,
        select=Select(min_age=timedelta(0)),
        opt_in=opt_in,
    )
    (victim,) = nodes.victims(asked, candidate(f"Node/{name}"))
    return nodes.examine(asked, victim)


def test_each_thing_around_a_node_is_read_once() -> None:
    """Of what is around a node that nothing speaks against, only the node itself may come twice."""
    made = lab(cpu="1")
    assert examined(made, target(made), "node-a").victim is not None
    asked = [(request.path, request.query) for request in made.requests()]
    assert len(set(asked)) == len(asked)


@pytest.mark.parametrize("kind", ["deployments.apps", "namespaces", "nodes"])
def test_any_other_value_around_a_node_spares_it(kind: str) -> None:
    """Whatever label opted the node in: the server is asked for both."""
    made = lab(cpu="1")
    with made.cluster.edit("nodes", "", "node-a") as item:
        item["metadata"]["labels"] = {"env": "test"}
    place, name = {"deployments.apps": ("shop", "web"), "namespaces": ("", "shop")}.get(
        kind, ("", "node-a")
    )
    with made.cluster.edit(kind, place, name) as item:
        item["metadata"].setdefault("labels", {})["chaosd.io/enabled"] = "disabled"
    reasons = examined(made, target(made), "node-a", OptIn("env", "test")).reasons
    assert codes(reasons) == {"vetoed"}
    assert "says chaosd.io/enabled=disabled" in str(reasons)


@pytest.mark.parametrize(
    ("kind", "place", "name"), [("deployments.apps", "shop", "web"), ("namespaces", "", "shop")]
)
def test_a_paused_object_on_a_node_spares_it(kind: str, place: str, name: str) -> None:
    """No server selects by annotations, and it counts anyway, until its time has come."""
    made = lab(cpu="1")
    until = made.clock.now() + timedelta(hours=1)
    with made.cluster.edit(kind, place, name) as item:
        item["metadata"]["annotations"] = {"chaosd.io/paused-until": until.isoformat()}
    result = examined(made, target(made), "node-a")
    assert codes(result.reasons) == {"vetoed"}
    assert f"is paused until {until.isoformat()}" in str(result.reasons)
    made.clock.advance(3600)
    assert examined(made, target(made), "node-a").victim is not None


def test_a_node_that_the_others_cannot_spare() -> None:
    """One went away after this one was drawn."""
    made = lab(cpu="1")
    scenarios.node(made.cluster, "node-c")
    with made.cluster.edit("nodes", "", "node-b") as item:
        item["spec"]["unschedulable"] = True
    assert "maxUnavailable" in codes(examined(made, target(made), "node-a").reasons)


def test_other_nodes_are_not_read_for_a_node_that_cannot_be_drained() -> None:
    """What speaks against it is said anyway."""
    made = lab()
    with made.cluster.edit("nodes", "", "node-b") as item:
        item["spec"]["unschedulable"] = True
    scenarios.pod(made.cluster, "shop", "lonely", node_name="node-b")
    result = examined(made, target(made), "node-b")
    assert codes(result.reasons) == {"noController", "unschedulable"}
    paths = [request.path for request in made.requests()]
    assert "/api/v1/nodes" not in paths
    assert paths[-1] == "/api/v1/nodes/node-b"


def test_a_drawn_node_is_one_candidate() -> None:
    """It is examined as it is; nothing is read of it before."""
    made = lab()
    made.requests()
    asked = scope(made, target=TargetKind.NODE, action=Action.DRAIN)
    (victim,) = target(made).victims(asked, candidate("Node/node-a"))
    assert victim == Candidate("node-a", candidate("Node/node-a").workload)
    assert not made.requests()


@pytest.mark.parametrize(("full", "looks", "code"), [(20, 21, set()), (110, 50, {"noCapacity"})])
def test_the_search_for_capacity_stops_early(full: int, looks: int, code: set[str]) -> None:
    """One node after the other, until there is capacity, and never on all of a large cluster."""
    made = lab()
    with made.cluster.backdated(timedelta(days=1)):
        for number in range(110):
            scenarios.node(made.cluster, f"node-a-{number:03}", pods=0 if number < full else 110)
    made.requests()
    assert codes(examined(made, target(made), "node-a").reasons) == code
    asked = [request.query for request in made.requests() if request.path == "/api/v1/pods"]
    assert all("spec.nodeName" in query for query in asked)
    assert len(asked) == looks + 2  # and those of the node itself, and those without a node


def test_the_deployment_behind_a_rollout_vetoes_its_node() -> None:
    made = lab(cpu="1")
    add_rollout(made.cluster)
    scenarios.settle(made.cluster)
    assert examined(made, target(made), "node-a").reasons == ()
    mark_deployment(made.cluster, labels={"chaosd.io/enabled": "false"})
    assert codes(examined(made, target(made), "node-a").reasons) == {"vetoed"}
