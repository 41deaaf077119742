"""The rule about images that can't be pulled any more."""

from chaosd.k8s.images import find_new_location
from chaosd.risks.advice import Advice
from chaosd.risks.rules.subject import Subject
from chaosd.text import listed

_PULL_FIRST = "Make sure that your nodes can pull the new image: chaosd asks no registry."


def image_gone(subject: Subject) -> Advice | None:
    """Find images that were withdrawn from their registry.

    Incident: "All of our services went down for more than one hour" (bitnami/charts, issue 36309).
    """
    moves = [
        (listed_in, container, image)
        for listed_in, container in subject.spec.all_containers()
        if (image := find_new_location(container.image, container.image_pull_policy))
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
