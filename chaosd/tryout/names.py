"""Parse the workload that ``chaosd try`` is given."""

from __future__ import annotations

import re

from chaosd.k8s.meta import WorkloadKey
from chaosd.tryout.settings import KIND

_SPELLINGS = ("deployment", "deployments", "deploy")
_NAMESPACE = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")
_WORKLOAD = re.compile(
    r"((?P<namespace>[^/]+)/)?(?P<kind>[A-Za-z][-.A-Za-z0-9]{0,252})/"
    r"(?P<name>[a-z0-9]([-.a-z0-9]{0,251}[a-z0-9])?)"
)


def parse_name(text: str, namespace: str | None) -> WorkloadKey:
    """Parse kubectl's ``deployment/web`` or ``shop/Deployment/web``. Raises ValueError.

    Other kinds are kept as they are written, to be refused with a reason.
    """
    match = _WORKLOAD.fullmatch(text.strip())
    if match is None:
        raise ValueError(f"{text!r} is not a workload: write it like deployment/web -n shop")
    own = match["namespace"] or namespace
    if own is None:
        raise ValueError(f"name the namespace of {text}, as in: -n shop")
    if namespace not in (None, own):
        raise ValueError(f"{text} is not in namespace {namespace!r}: name only one namespace")
    if not _NAMESPACE.fullmatch(own):
        raise ValueError(f"{own!r} is not a namespace: use lowercase letters, digits and dashes")
    is_deployment = match["kind"].lower().removesuffix(".apps") in _SPELLINGS
    return WorkloadKey(own, KIND if is_deployment else match["kind"], match["name"])
