"""Authentication and authorization: an optional bearer token, and rules that deny."""

import threading
from dataclasses import dataclass

from chaosd.sandbox.objects import Json
from chaosd.sandbox.requests import ApiError, Request, Target

PUBLIC = ("/healthz", "/livez", "/readyz", "/version", "/version/")
ANONYMOUS = "system:anonymous"


@dataclass(frozen=True, slots=True)
class Denial:
    """Denies a verb on a resource; `*` stands for all of them.

    `resource` may name a subresource, as in `pods/eviction`. `namespace` "*" denies everywhere.
    """

    verb: str = "*"
    group: str = "*"
    resource: str = "*"
    namespace: str = "*"

    def denies(self, verb: str, group: str, resource: str, namespace: str) -> bool:
        """Whether this rule applies to the request."""
        pairs = (
            (self.verb, verb),
            (self.group, group),
            (self.resource, resource),
            (self.namespace, namespace),
        )
        return all(rule in ("*", requested) for rule, requested in pairs)


class Access:
    """Checks requests. Without a token everyone is `admin`, and all is allowed unless denied."""

    def __init__(self, token: str | None = None, denials: tuple[Denial, ...] = ()) -> None:
        self.token = token
        self._denials = denials
        self._lock = threading.Lock()

    @property
    def denials(self) -> tuple[Denial, ...]:
        """The rules in force."""
        with self._lock:
            return self._denials

    def deny(self, *denials: Denial) -> None:
        """Add rules."""
        with self._lock:
            self._denials += denials

    def allow_all(self) -> None:
        """Drop every rule."""
        with self._lock:
            self._denials = ()

    def check(self, request: Request, verb: str, target: Target | None) -> None:
        """Raise 401 for a wrong token, and 403 for a missing token or a denied request."""
        user = self._user(request)
        if target is None:
            if user == ANONYMOUS and request.path not in PUBLIC:
                message = f'forbidden: User "{user}" cannot {verb} path "{request.path}"'
                raise ApiError(403, "Forbidden", message)
            return
        resource = target.resource
        if user != ANONYMOUS and not (
            self._denials
            and self.denied(verb, resource.group, _rbac_resource(target), target.namespace)
        ):
            return
        where = (
            f'in the namespace "{target.namespace}"' if target.namespace else "at the cluster scope"
        )
        named = f' "{target.name}"' if target.name else ""
        message = (
            f'{resource.id}{named} is forbidden: User "{user}" cannot {verb} resource '
            f'"{_rbac_resource(target)}" in API group "{resource.group}" {where}'
        )
        details: Json = {"name": target.name} if target.name else {}
        if resource.group:
            details["group"] = resource.group
        raise ApiError(403, "Forbidden", message, {**details, "kind": resource.plural})

    def denied(self, verb: str, group: str, resource: str, namespace: str) -> bool:
        """Whether some rule denies this."""
        return any(rule.denies(verb, group, resource, namespace) for rule in self.denials)

    def allows(self, spec: Json) -> bool:
        """Answer a SelfSubjectAccessReview."""
        attributes: dict[str, str] = spec.get("resourceAttributes") or {}
        subresource = attributes.get("subresource")
        resource = attributes.get("resource", "") + (f"/{subresource}" if subresource else "")
        verb = attributes.get("verb", "")
        group = attributes.get("group", "")
        return not self.denied(verb, group, resource, attributes.get("namespace", ""))

    def _user(self, request: Request) -> str:
        if self.token is None:
            return "admin"
        header = request.header("authorization")
        if not header.startswith("Bearer "):
            return ANONYMOUS
        if header.removeprefix("Bearer ").strip() != self.token:
            raise ApiError(401, "Unauthorized", "Unauthorized")
        return "admin"


def _rbac_resource(target: Target) -> str:
    """The resource as RBAC rules name it, such as `pods/eviction`."""
    return "/".join(filter(None, (target.resource.plural, target.subresource)))
