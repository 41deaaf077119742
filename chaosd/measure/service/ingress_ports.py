"""The ports to which an Ingress or an HTTPRoute sends users."""

from collections.abc import Iterable

from msgspec import Struct


class RoutedPort(Struct, frozen=True):
    """One rule that leads to the ``port`` of a ``service``, by its name or number."""

    service: str
    port: str
    path: str | None = None
    """A path that users request there. None for a pattern, or if the pod may get another one."""
    protocol: str | None = "http"
    """What the gateway speaks to the pod. None unless that is a kind of HTTP."""

    def covers(self, path: str) -> bool:
        """Whether ``path`` is the rule's, or lies below it."""
        bare = path.partition("?")[0]
        return self.path is not None and f"{bare}/".startswith(f"{self.path.rstrip('/')}/")


def shortest_path(routes: Iterable[RoutedPort]) -> str | None:
    """The most general path of these rules, for a person to check. chaosd doesn't request it."""
    paths = (route.path for route in routes if route.path)
    return min(paths, key=lambda path: (len(path), path), default=None)
