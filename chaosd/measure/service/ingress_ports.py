"""The ports to which an Ingress or an HTTPRoute sends users."""

from collections.abc import Callable, Iterable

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


def suggest_page(routes: Iterable[RoutedPort], is_probed: Callable[[str], bool]) -> str | None:
    """Return the most general path of these rules that no probe requests.

    It is for a person to check: chaosd doesn't request it.
    """
    paths = sorted({route.path for route in routes if route.path}, key=lambda it: (len(it), it))
    return next((path for path in paths if not is_probed(path)), None)
