"""The rules of Ingresses and HTTPRoutes in one form, and which of them get a request. Pure.

Objects can rule a route out, but can't prove it: each controller has its own order.
"""

import math
import re
from collections.abc import Iterator
from enum import Enum, auto
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from chaosd.config.front_door import NO_CLASS
from chaosd.measure.front_door import alb
from chaosd.measure.front_door.objects import (
    GATEWAY_GROUP,
    HttpRoute,
    Ingress,
    IngressBackend,
    ParentRef,
    RouteMatch,
    RouteRule,
)

_REROUTES = re.compile(
    r"rewrite|(permanent|temporal|request)-redirect|redirect-to|mirror|canary|snippet|affinity|sticky|hash-by|regex|middlewares"
    r"|plugins|^actions\.(?!ssl-redirect$)|^conditions\.|^transforms\.|app-root|vhost|auth-url|default-backend|strip-path"
    r"|backend-path|pathmatcher"
)
"""Parts of the names of annotations that can send a request elsewhere."""
_SWITCHES = ("/use-regex", "/canary", "/strip-path", "/cookie-based-affinity")
"""Those of them that "false" turns off. To others, it is a name or a key."""
_ORDERING = (
    "alb.ingress.kubernetes.io/group.name",
    "traefik.ingress.kubernetes.io/router.priority",
)
"""With these annotations, any rule can come before any other."""
_AS_PATTERNS = ("use-regex", "rewrite-target", "router.pathmatcher")
"""With these, a path of any type is a regular expression."""
_EVERYTHING = ("", "/", "/*")
"""Whatever its type, whoever writes such a path means all paths, and would have noticed if not."""
_HARMLESS_FILTERS = ("RequestHeaderModifier", "ResponseHeaderModifier", "CORS")
_SPLITS = "splits its requests among backends"
_ANY_HOST = "*"
_REGEX_SIGN = re.compile(r"[^\w/~-]")


class Match(Enum):
    EXACT = auto()
    PREFIX = auto()
    UNCLEAR = auto()


_MATCHES = {"Exact": Match.EXACT, "Prefix": Match.PREFIX, "PathPrefix": Match.PREFIX}


class Backend(NamedTuple):
    """A port of a Service, by its name or number."""

    namespace: str
    service: str
    port: str


class Rule(Struct, frozen=True):
    """One path of a ``source``. ``doubt`` says why its requests may not reach its backend."""

    source: Ingress | HttpRoute
    hosts: tuple[str, ...]
    path: str
    match: Match
    backends: tuple[Backend, ...]
    doubt: str | None = None
    reorders: bool = False
    is_narrowed: bool = False
    """Whether an HTTPRoute also matches by header, query or method."""
    added_hosts: tuple[str, ...] = ()
    """More hosts, which an annotation gives it. They come in no known order."""
    lacks_host: bool = False
    """Whether an Ingress's rule has only those. Other controllers than the ALB's ignore them."""

    @property
    def kind(self) -> str:
        return "Ingress" if isinstance(self.source, Ingress) else "HTTPRoute"

    @property
    def route(self) -> str:
        return f"{self.kind} {self.source.name}"

    @property
    def precedence(self) -> float:
        """Of two rules that match, the higher one should get the request."""
        is_pattern = self.match is Match.UNCLEAR and _REGEX_SIGN.search(self.path)
        return math.inf if self.match is Match.EXACT or is_pattern else len(self.path.rstrip("/"))

    def matches(self, path: str) -> bool:
        """Whether it matches a path without a query, by the rules of Kubernetes."""
        if self.match is Match.PREFIX:
            return f"{path}/".startswith(f"{self.path.rstrip('/')}/")
        return self.match is Match.EXACT and path == self.path

    def may_match(self, path: str) -> bool:
        """Whether any controller may match it. Some compare prefixes by letter, and ignore case."""
        own = self.path.lower()
        if self.match is Match.EXACT:
            return path.lower().rstrip("/") == own.rstrip("/")
        if self.match is Match.UNCLEAR:
            return _may_match_pattern(own, path.lower())
        return path.lower().startswith(own.rstrip("/"))


def _may_match_pattern(pattern: str, path: str) -> bool:
    """A tenant's expression is never run. Only its plain beginning is compared."""
    beginning = re.split(r"[^\w/~.-]", pattern, maxsplit=1)[0]
    if "|" in pattern.replace("(/|$)", ""):
        return True
    if beginning != pattern:
        beginning = beginning[:-1]  # the next sign can make that letter optional
    beginning = beginning.rstrip("/")
    pairs = zip(beginning, path, strict=False)
    return len(beginning) <= len(path) and all(sign in (".", letter) for sign, letter in pairs)


def class_of(ingress: Ingress) -> str:
    """Controllers prefer the old annotation."""
    annotated = ingress.annotations.get("kubernetes.io/ingress.class")
    return annotated or ingress.spec.ingress_class_name or NO_CLASS


def addresses_of(ingress: Ingress) -> tuple[str, ...]:
    addresses = ingress.status.load_balancer.ingress or ()
    return tuple(filter(None, (each.ip or each.hostname.lower() for each in addresses)))


def parents_of(route: HttpRoute) -> list[ParentRef]:
    """Its parents, each with its namespace. A Service as a parent is a mesh's, and no way in."""
    parents = (each for each in route.spec.parent_refs or () if each.kind != "Service")
    return [replace(each, namespace=each.namespace or route.namespace) for each in parents]


def is_gateway(parent: ParentRef) -> bool:
    return (parent.group, parent.kind) == (GATEWAY_GROUP, "Gateway")


def rules_of(source: Ingress | HttpRoute) -> Iterator[Rule]:
    if isinstance(source, HttpRoute):
        return _of_route(source)
    return (rule for written in _of_ingress(source) for rule in _with_alb_annotations(written))


def _of_ingress(ingress: Ingress) -> Iterator[Rule]:
    names = {
        key: key.rpartition("/")[2].lower()
        for key, value in ingress.annotations.items()
        if not (value == "false" and key.endswith(_SWITCHES))
        if not key.startswith((alb.CONDITIONS, alb.ACTIONS))
    }
    can_add_paths = "server-snippet" in names.values()
    rerouting = next((key for key, name in names.items() if _REROUTES.search(name)), None)
    doubt = f"has the annotation {rerouting}" if rerouting else None
    reorders = any(key in names for key in _ORDERING)
    has_patterns = any(name in _AS_PATTERNS for name in names.values())

    def backends(backend: IngressBackend) -> tuple[Backend, ...]:
        port = backend.service.port
        return (Backend(ingress.namespace, backend.service.name, port.name or str(port.number)),)

    for rule in ingress.spec.rules or ():
        hosts = (rule.host,) if rule.host else ()
        if can_add_paths:
            yield Rule(ingress, hosts, ".*", Match.UNCLEAR, backends(IngressBackend()), doubt)
        for path in rule.http.paths or ():
            text = path.path
            match = Match.UNCLEAR if has_patterns else _MATCHES.get(path.path_type, Match.UNCLEAR)
            if match is Match.UNCLEAR and text in _EVERYTHING:
                text, match = "/", Match.PREFIX
            yield Rule(ingress, hosts, text, match, backends(path.backend), doubt, reorders)
    if default := ingress.spec.default_backend:
        yield Rule(ingress, (), "/", Match.PREFIX, backends(default), doubt)


def _with_alb_annotations(rule: Rule) -> Iterator[Rule]:
    """The rules that an ALB makes of one path of an Ingress."""
    annotations = rule.source.annotations
    namespace, name, port = rule.backends[0]
    action = alb.parse_action(annotations, name) if port == alb.USE_ANNOTATION else alb.Action()
    if action.only_redirects_to_https:  # port 443 doesn't have this rule
        return
    if action.targets:
        rule = replace(rule, backends=tuple(Backend(namespace, *each) for each in action.targets))
    if len(action.targets) > 1:
        rule = replace(rule, doubt=_SPLITS)
    elif not action.targets and alb.ACTIONS + name in annotations:
        rule = replace(rule, doubt=f"has the annotation {alb.ACTIONS}{name}")
    conditions = alb.parse_conditions(annotations, name)
    if not conditions.is_plain:
        rule = replace(rule, doubt=f"has the annotation {alb.CONDITIONS}{name}")
    hosts = rule.hosts or conditions.hosts
    rule = replace(rule, hosts=hosts, added_hosts=conditions.hosts, lacks_host=not rule.hosts)
    yield rule
    if conditions.adds_paths or conditions.is_unknown:
        any_path = replace(rule, path=".*", match=Match.UNCLEAR)
        yield replace(any_path, added_hosts=(_ANY_HOST,)) if conditions.is_unknown else any_path


def _of_route(route: HttpRoute) -> Iterator[Rule]:
    if not parents_of(route):
        return
    for rule in route.spec.rules or ():
        backends = tuple(
            Backend(ref.namespace or route.namespace, ref.name, str(ref.port))
            for ref in rule.backend_refs or ()
            if (ref.group, ref.kind) == ("", "Service") and ref.weight
        )
        rerouting = _why_rerouted(rule)
        for match in rule.matches or (RouteMatch(),):
            is_narrowed = bool(match.headers or match.query_params or match.method != "GET")
            doubt = "also matches by header, query or method" if is_narrowed else rerouting
            kind = _MATCHES.get(match.path.type, Match.UNCLEAR)
            hosts, path = route.spec.hostnames or (), match.path.value
            yield Rule(route, hosts, path, kind, backends, doubt, is_narrowed=is_narrowed)


def _why_rerouted(rule: RouteRule) -> str | None:
    backends = [ref for ref in rule.backend_refs or () if ref.weight]
    if len(backends) != 1:
        return _SPLITS
    if rule.session_persistence is not None:
        return "has sticky sessions"
    filters = (*(rule.filters or ()), *(backends[0].filters or ()))
    if any(each.type not in _HARMLESS_FILTERS for each in filters):
        return "has a filter that can rewrite, redirect or mirror"
    return None
