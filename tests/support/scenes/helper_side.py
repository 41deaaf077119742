"""Helper pods in a scene, and their effect on other pods."""

from typing import Any

from chaosd.config.model import Helper
from chaosd.sandbox.pods import IMAGE_MISSING
from tests.support.scenes.scene import Scene

HELPERS = "chaosd-helper"
HELPER = Helper(HELPERS, "chaosd:1")
MAKES_HELPER = f"POST /api/v1/namespaces/{HELPERS}/pods"


def helpers(scene: Scene) -> list[str]:
    """The helper pods that there are."""
    result = scene.cluster.all("pods")
    return [p["metadata"]["name"] for p in result if p["metadata"]["namespace"] == HELPERS]


def lost(scene: Scene) -> list[str]:
    """The pods of others that were removed through the API."""
    return [name for name in scene.victims() if not name.startswith(HELPERS)]


def lose_the_image(scene: Scene) -> None:
    """No helper pod that is created from now on can pull its image."""

    def mark(change: Any) -> None:
        meta = change.new["metadata"] if change.new else {}
        if change.resource == "pods" and not change.old and meta.get("namespace") == HELPERS:
            meta.setdefault("annotations", {})[IMAGE_MISSING] = "true"

    scene.cluster.subscribe(mark)
