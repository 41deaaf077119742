"""What people do to a Deployment while chaosd tests it, as kubectl's arguments."""

import json

from tests.e2e.manifests import Json, python


def _patch(name: str, spec: Json) -> tuple[str, ...]:
    return "patch", f"deployment/{name}", "--patch", json.dumps({"spec": spec})


def release_a_bug(name: str, _sibling: str) -> tuple[str, ...]:
    """The new pods are Ready at once, and answer 503 for 20 s."""
    container = {"name": "app", "command": python(unavailable=20), "readinessProbe": None}
    return _patch(name, {"template": {"spec": {"containers": [container]}}})


def recreate(name: str, _sibling: str) -> tuple[str, ...]:
    """All pods stop before the first new one starts."""
    template = {"metadata": {"annotations": {"release": "2"}}}
    strategy = {"type": "Recreate", "rollingUpdate": None}
    return _patch(name, {"strategy": strategy, "template": template})


def delete_sibling(_name: str, sibling: str) -> tuple[str, ...]:
    return "delete", "pod", sibling, "--grace-period=1", "--wait=false"


def scale_down(name: str, _sibling: str) -> tuple[str, ...]:
    """The ReplicaSet gives up the victim's replacement."""
    return "scale", f"deployment/{name}", "--replicas=1"
