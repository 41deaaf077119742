"""The images that are known to be withdrawn from their registry. chaosd asks no registry."""

IMAGE_GONE = "image-gone"
"""The name of the rule in ``chaosd risks``, and in ``chaosd.io/ignore-risks``."""
NEVER_PULL = "Never"
_DOCKER_HUB = ("docker.io", "index.docker.io", "registry-1.docker.io", "registry.hub.docker.com")
_STILL_AT_BITNAMI = frozenset(
    {"sealed-secrets-controller", "sealed-secrets-kubeseal", "charts-syncer", "minideb"}
)
"""https://github.com/bitnami/charts/issues/35164"""
_MOVED = {"gcr.io/kubebuilder/kube-rbac-proxy": "registry.k8s.io/kubebuilder/kube-rbac-proxy"}
"""https://github.com/kubernetes-sigs/kubebuilder/discussions/3907

k8s.gcr.io is not here: it is frozen, but redirects pulls to registry.k8s.io."""


def find_new_location(image: str, pull_policy: str | None) -> str | None:
    """Where a withdrawn image is now, or None if it is not known to be withdrawn."""
    # An image that is never pulled is on the node already, and only under its old name.
    if pull_policy == NEVER_PULL:
        return None
    tagged, _, digest = image.partition("@")
    folder, _, last = tagged.rpartition("/")
    name, _, tag = last.partition(":")
    version = image.removeprefix(f"{folder}/{name}")
    if moved := _MOVED.get(f"{folder}/{name}"):
        return moved + version
    host, _, owner = folder.rpartition("/")
    if owner != "bitnami" or host not in ("", *_DOCKER_HUB) or name in _STILL_AT_BITNAMI:
        return None
    # Bitnami still publishes some images as latest, and people pin those by their digest.
    if tag == "latest" or (not tag and not digest):
        return None
    return f"{host or 'docker.io'}/bitnamilegacy/{name}{version}"
