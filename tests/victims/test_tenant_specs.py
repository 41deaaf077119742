"""Long and odd values in specs and labels."""

from chaosd.k8s.quantity import amount
from chaosd.k8s.selector import from_label_selector
from chaosd.victims.pod.drawn import container_of
from tests.support.scenes import troubles as on
from tests.support.scenes.scene import Scene, configured
from tests.victims.subjects import pod


def test_a_selector_is_parsed_in_linear_time() -> None:
    """The API server puts no limit on the number of labels in one."""
    selector = from_label_selector({"matchLabels": {f"k{n}": "v" for n in range(50_000)}})
    assert selector is not None
    assert len(selector.requirements) == 50_000


def test_a_huge_request_is_more_than_any_node_has() -> None:
    assert amount("1e9999999") > amount("1000Ei")


def test_a_long_default_container_is_quoted_in_part() -> None:
    annotated = pod(annotations={"kubectl.kubernetes.io/default-container": "x" * 200_000})
    _, (reason,) = container_of(annotated, "")
    assert len(reason.detail) < 200


def test_a_pause_in_the_labels_of_pods_and_nodes_ends() -> None:
    scene = Scene(configured(), fill=on.web(3, opt_in=True))
    for resource, namespace in (("pods", "shop"), ("nodes", "")):
        for listed in scene.cluster.all(resource, namespace):
            with scene.cluster.edit(resource, namespace, listed["metadata"]["name"]) as item:
                item["metadata"]["labels"]["chaosd.io/paused-until"] = "2020-01-01"
    assert scene.leader().attempt().result == "killed"
