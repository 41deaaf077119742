"""Recognize the programs of :mod:`chaosd.k8s.programs` in a pod, by container name and image."""

import re

from chaosd.k8s.pods import Container
from chaosd.k8s.programs import PROGRAMS, Role, Trait, names_with

__all__ = ["MAX_IMAGE_LENGTH", "Role", "is_store", "names_of", "role_of"]


def _compile_names(role: Role) -> re.Pattern[str]:
    rows = [row for row in PROGRAMS if row.role is role]
    words = [re.escape(name) for row in rows for name in row.names.split()]
    whole = [f"^{re.escape(name)}$" for row in rows for name in row.whole_names.split()]
    return re.compile(rf"(?<![a-z0-9])({'|'.join(words + whole)})(?![a-z0-9])")


_NAMES = {role: _compile_names(role) for role in Role if role is not Role.UNKNOWN}
_STORES = names_with(Trait.STORE)
MAX_IMAGE_LENGTH = 512


def names_of(container: Container) -> tuple[str, str]:
    """Return a container's name, and the last part of its image's name."""
    image = container.image[:MAX_IMAGE_LENGTH].partition("@")[0].rpartition("/")[2]
    return container.name, image.partition(":")[0]


def is_store(container: Container) -> bool:
    """Whether a container or its image has the name of a well-known data store."""
    return not _STORES.isdisjoint(names_of(container))


def role_of(container: Container) -> Role:
    """What a container's name, or the last part of its image's name, says that it does."""
    names = names_of(container)
    matches = (role for role, pattern in _NAMES.items() if any(map(pattern.search, names)))
    return next(matches, Role.UNKNOWN)
