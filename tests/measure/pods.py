"""Builds pods for tests of measurements."""

from typing import Any

import msgspec

from chaosd.measure.service.containers import ServingPod

META = {"creationTimestamp": "2026-03-04T10:00:00Z", "namespace": "shop"}


def pod(**container: Any) -> ServingPod:
    """One container, which says this of itself."""
    spec = {"containers": [{"name": "main", **container}]}
    item = {"metadata": {**META, "name": "web-1", "uid": "1"}, "spec": spec}
    return msgspec.convert(item, ServingPod, strict=False)
