"""Build the strategic merge patches that chaosd suggests for a pod template."""

from collections.abc import Iterable, Mapping
from typing import Any

type Settings = Mapping[str, Any]
"""Fields as in a manifest. None removes one."""
STOPS_ALL_PODS = "The patch stops all its pods at once, because its strategy is Recreate."


def change_containers(
    order: Iterable[str], changes: Mapping[str, Settings], listed_in: str = "containers"
) -> Settings:
    """The settings of a pod that change some containers, by name. ``order`` is the template's.

    The API server sorts containers as the patch does, and the first one is the pod's default. A
    name that the template lacks is left out, because it would add a container without an image.
    """
    entries = [{"name": name, **changes[name]} for name in dict.fromkeys(order) if name in changes]
    return {listed_in: entries} if entries else {}


def change_pod(settings: Settings) -> Settings:
    """The settings of a workload's spec that change its pods."""
    return {"template": {"spec": settings}}
