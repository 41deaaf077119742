"""Matches requests from the audit log with the permissions that the chart grants."""

from tests.contract.manifests import Json
from tests.deploy.permissions import Right

ENDLESS = {"endless": "true"}
# What every account may ask of the API server (system:basic-user, system:public-info-viewer).
OF_EVERYBODY = {("create", "selfsubjectaccessreviews"), ("get", "/version")}


def narrowest(audited: Json, rights: set[Right]) -> Right | None:
    """The narrowest of the permissions that allow a request; None when none of them does."""
    ref = audited.get("objectRef")
    if ref is None:
        return None
    resource = "/".join(filter(None, (ref["resource"], ref.get("subresource"))))
    fit = [
        right
        for right in rights
        if (right.group, right.resource) == (ref.get("apiGroup", ""), resource)
        and right.verb == audited["verb"]
        and right.namespace in (None, ref.get("namespace"))
        and right.name in ("", ref.get("name"))
    ]
    return min(fit, key=lambda item: (item.namespace is None, item.name == ""), default=None)


def seldom(right: Right) -> bool:
    """Whether it takes months or a night until a right is used. What chaosd may read doesn't depend
    on the configuration, so it reads but a part of it. It watches only a pod that lasts for its
    whole grace period, which the end-to-end tests have."""
    kept = any(word in right.name for word in ("history", "risks", "messages"))
    return kept or right.verb in ("get", "list", "watch")
