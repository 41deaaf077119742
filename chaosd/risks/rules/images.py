"""The rule about images that can't be pulled any more."""

from chaosd.risks.advice import Advice
from chaosd.risks.pod_template import NEVER_PULL
from chaosd.risks.rules.subject import Subject
from chaosd.text import listed

_DOCKER_HUB = ("docker.io", "index.docker.io", "registry-1.docker.io", "registry.hub.docker.com")
_STILL_AT_BITNAMI = frozenset(
    {"sealed-secrets-controller", "sealed-secrets-kubeseal", "charts-syncer", "minideb"}
)
"""https://github.com/bitnami/charts/issues/35164"""
_PULL_FIRST = "Make sure that your nodes can pull the new image: chaosd asks no registry."
_MOVED = {"gcr.io/kubebuilder/kube-rbac-proxy": "registry.k8s.io/kubebuilder/kube-rbac-proxy"}
"""https://github.com/kubernetes-sigs/kubebuilder/discussions/3907

k8s.gcr.io is not here: it is frozen, but redirects pulls to registry.k8s.io."""


def image_gone(subject: Subject) -> Advice | None:
    """Find images that were withdrawn from their registry.

    Incident: "All of our services went down for more than one hour" (bitnami/charts, issue 36309).
    """
    moves = [
        (listed_in, container, image)
        for listed_in, container in subject.spec.all_containers()
        # An image that is never pulled is on the node already, and only under its old name.
        if container.image_pull_policy != NEVER_PULL and (image := _new_location(container.image))
    ]
    if not moves:
        return None
    old = list(dict.fromkeys(container.image for _, container, _ in moves))
    noun, verb = ("image", "was") if len(old) == 1 else ("images", "were")
    what = f"{noun} {listed(old)} {verb} withdrawn; keep a copy in your own registry"
    field = subject.pod_field(moves[0][0], moves[0][1].name, "image")
    if reason := subject.why_containers_cant_be_patched:
        new = list(dict.fromkeys(image for _, _, image in moves))
        return Advice(what, check=f"Use {listed(new)} instead. {_PULL_FIRST} {reason}", field=field)
    changes = {container.name: {"image": image} for _, container, image in moves}
    return Advice(what, (subject.container_patch(changes),), check=_PULL_FIRST, field=field)


def _new_location(image: str) -> str | None:
    """Where a withdrawn image is now, or None if it is not known to be withdrawn."""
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
