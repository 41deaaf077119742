"""Builds kubeconfigs for tests."""

from typing import Any

type Json = dict[str, Any]


def kubeconfig(user: Json | None = None, **cluster: Any) -> Json:
    """One context; without ``user`` a token signs in."""
    given = {key.replace("_", "-"): value for key, value in cluster.items()}
    trusting: Json = {"server": "$HTTPS", "certificate-authority-data": "$CA_DATA", **given}
    return {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [
            {
                "name": "c",
                "cluster": {key: value for key, value in trusting.items() if value is not None},
            }
        ],
        "users": [{"name": "u", "user": {"token": "t0k3n"} if user is None else user}],
        "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u"}}],
        "current-context": "x",
    }
