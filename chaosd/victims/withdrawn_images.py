"""Spare a pod that may not start again, because its image can't be pulled any more. Pure."""

from chaosd.k8s.images import IMAGE_GONE, find_new_location
from chaosd.k8s.owner_keys import IGNORE_RISKS, read_key
from chaosd.k8s.owner_values import accepts_risk, parse_list
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import clipped
from chaosd.victims.hit import Hit

_MAX_SHOWN = 200


def withdrawn_image_reasons(hit: Hit) -> Reasons:
    """A reason if a victim has such an image, unless the owner says that a mirror has it.

    That holds for every action: even a container that restarts in place may have to pull.
    """
    for pod in hit.victims:
        for container in (*(pod.spec.containers or ()), *(pod.spec.init_containers or ())):
            if not (moved := find_new_location(container.image, container.image_pull_policy)):
                continue
            if accepts_risk(parse_list(read_key(hit.workload, IGNORE_RISKS) or ""), IMAGE_GONE):
                return ()
            detail = (
                f"image {clipped(container.image, _MAX_SHOWN)} of {hit.workload.key} was withdrawn,"
                f" so its pod may not start again: use {clipped(moved, _MAX_SHOWN)}. If a mirror"
                f" has the old one, add {IMAGE_GONE} to the workload's annotation {IGNORE_RISKS}"
            )
            return (Reason(Code.IMAGE_WITHDRAWN, detail),)
    return ()
