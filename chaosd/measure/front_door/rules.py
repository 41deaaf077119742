"""Turns Ingresses and HTTPRoutes into one form, the :class:`Rule`, and matches paths against it.

chaosd sends test requests through the load balancer in front of a workload while it evicts a pod.
It first has to know which rule gets such a request, and whether that rule passes it to the
workload's Service unchanged. So a rule has a *doubt* if anything, such as a rewrite, a canary or
sticky sessions, may send requests elsewhere. chaosd doesn't call a rule with a doubt.

Each controller orders and matches rules in its own way, so objects can rule a route out, but can't
prove it. That is why there are two tests: ``matches`` for the rule that chaosd wants to call, and
the wider ``may_match`` for rules that might take the request from it. Nothing here does I/O.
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
_REWRITES = re.compile(r"rewrite|middlewares|strip-path|backend-path|^transforms\.")
"""Those of them that can change a request's path."""
_REWRITE_TARGET = "nginx.ingress.kubernetes.io/rewrite-target"
_SWITCHES = ("/use-regex", "/canary", "/strip-path", "/cookie-based-affinity")
"""The rerouting annotations that the value "false" turns off. To others, it is a name or a key."""
_ORDERING = (
    "alb.ingress.kubernetes.io/group.name",
    "traefik.ingress.kubernetes.io/router.priority",
)
"""With these annotations, any rule can come before any other."""
_AS_PATTERNS = ("use-regex", "rewrite-target", "router.pathmatcher")
"""With these annotations, a path of any type is a regular expression."""
_EVERYTHING = ("", "/", "/*")
"""Whatever its type, whoever writes such a path means all paths, and would have noticed if not."""
_HARMLESS_FILTERS = ("RequestHeaderModifier", "ResponseHeaderModifier", "CORS")
_SPLITS = "splits its requests among backends"
_ANY_HOST = "*"
_REGEX_SIGN = re.compile(r"[^\w/~-]")


class Match(Enum):
    """How a rule compares its path with a request's."""

    EXACT = auto()
    PREFIX = auto()
    UNCLEAR = auto()
    """It depends on the controller, and the path may be a regular expression."""


_MATCHES = {"Exact": Match.EXACT, "Prefix": Match.PREFIX, "PathPrefix": Match.PREFIX}


class Backend(NamedTuple):
    """A port of a Service, by its name or number."""

    namespace: str
    service: str
    port: str


class Rule(Struct, frozen=True):
    """One path of an Ingress or an HTTPRoute, its ``source``, and the backends that it leads to."""

    source: Ingress | HttpRoute
    hosts: tuple[str, ...]
    path: str
    match: Match
    backends: tuple[Backend, ...]
    doubt: str | None = None
    """Why requests may not reach the backend. It follows the route's name: "has sticky sessions".
    """
    reorders: bool = False
    """Whether an annotation can put this rule before or after any other, whatever their paths."""
    is_narrowed: bool = False
    """Whether an HTTPRoute also matches by header, query or method."""
    added_hosts: tuple[str, ...] = ()
    """More hosts, from an annotation for AWS's load balancer (ALB). They come in no known order."""
    lacks_host: bool = False
    """Whether the Ingress's rule itself names no host. Only an ALB heeds ``added_hosts``."""
    rewrites: bool = False
    """Whether an annotation or a filter can change a request's path."""

    @property
    def kind(self) -> str:
        return "Ingress" if isinstance(self.source, Ingress) else "HTTPRoute"

    @property
    def route(self) -> str:
        """The name of its route in results, such as "Ingress web"."""
        return f"{self.kind} {self.source.name}"

    @property
    def precedence(self) -> float:
        """The rule's rank. Of two rules that match, the higher one should get the request."""
        # The longer prefix wins, and an exact path beats any prefix. A regular expression might
        # too.
        is_pattern = self.match is Match.UNCLEAR and _REGEX_SIGN.search(self.path)
        return math.inf if self.match is Match.EXACT or is_pattern else len(self.path.rstrip("/"))

    def matches(self, path: str) -> bool:
        """Whether the rule matches ``path``, which has no query, as Kubernetes specifies it."""
        if self.match is Match.PREFIX:
            # A prefix matches whole segments: /shop matches /shop/cart, but not /shopping.
            return f"{path}/".startswith(f"{self.path.rstrip('/')}/")
        return self.match is Match.EXACT and path == self.path

    def may_match(self, path: str) -> bool:
        """Whether any controller might match ``path`` with this rule."""
        # Some controllers ignore case, and compare prefixes by letter instead of by segment.
        own_path = self.path.lower()
        if self.match is Match.EXACT:
            return path.lower().rstrip("/") == own_path.rstrip("/")
        if self.match is Match.UNCLEAR:
            return _may_match_pattern(own_path, path.lower())
        return path.lower().startswith(own_path.rstrip("/"))

    def guess_rewritten(self, path: str) -> str | None:
        """Return the likely rewrite of ``path``; None if the rule doesn't rewrite it."""
        if not (self.rewrites and self.may_match(path)):
            return None
        # Without a captured group, ingress-nginx sends all requests to the target.
        target = self.source.annotations.get(_REWRITE_TARGET)
        if target and "$" not in target:
            return path if target == self.path else target
        # Most rewrites remove the rule's own prefix.
        prefix = re.split(r"[^\w/~.-]|\.[*+]", self.path, maxsplit=1)[0].rstrip("/")
        return path[len(prefix) :] or "/"


def _may_match_pattern(pattern: str, path: str) -> bool:
    """Whether a regular expression might match ``path``.

    A tenant's expression is never run. Only its plain beginning is compared, where "." is any
    letter.
    """
    beginning = re.split(r"[^\w/~.-]", pattern, maxsplit=1)[0]
    # An alternative can begin in any way. The common "(/|$)" only ends a segment.
    if "|" in pattern.replace("(/|$)", ""):
        return True
    if beginning != pattern:
        beginning = beginning[:-1]  # the next sign can make that letter optional
    beginning = beginning.rstrip("/")
    pairs = zip(beginning, path, strict=False)
    return len(beginning) <= len(path) and all(sign in (".", letter) for sign, letter in pairs)


def class_of(ingress: Ingress) -> str:
    """Return an Ingress's class. Controllers prefer the old annotation to ``ingressClassName``."""
    annotated = ingress.annotations.get("kubernetes.io/ingress.class")
    return annotated or ingress.spec.ingress_class_name or NO_CLASS


def addresses_of(ingress: Ingress) -> tuple[str, ...]:
    """Return the IPs or host names of the balancer, as the Ingress's status has them."""
    addresses = ingress.status.load_balancer.ingress or ()
    return tuple(filter(None, (each.ip or each.hostname.lower() for each in addresses)))


def parents_of(route: HttpRoute) -> list[ParentRef]:
    """Return what an HTTPRoute attaches to, with each parent's namespace filled in."""
    # A Service as a parent is a mesh's, and no way into the cluster.
    parents = (each for each in route.spec.parent_refs or () if each.kind != "Service")
    return [replace(each, namespace=each.namespace or route.namespace) for each in parents]


def is_gateway(parent: ParentRef) -> bool:
    return (parent.group, parent.kind) == (GATEWAY_GROUP, "Gateway")


def rules_of(source: Ingress | HttpRoute) -> Iterator[Rule]:
    """Yield the rules of an Ingress or an HTTPRoute."""
    if isinstance(source, HttpRoute):
        yield from _rules_of_http_route(source)
    else:
        for rule in _rules_of_ingress(source):
            yield from _with_alb_annotations(rule)


def _rules_of_ingress(ingress: Ingress) -> Iterator[Rule]:
    """Yield a rule for each path of an Ingress, and one for its default backend."""
    # The annotations that are in effect, each with its name without the controller's prefix. An
    # ALB's conditions and actions apply to one backend only, and are read later.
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
    rewrites = any(map(_REWRITES.search, names.values()))
    has_patterns = any(name in _AS_PATTERNS for name in names.values())

    def backends(backend: IngressBackend) -> tuple[Backend, ...]:
        port = backend.service.port
        return (Backend(ingress.namespace, backend.service.name, port.name or str(port.number)),)

    for rule in ingress.spec.rules or ():
        hosts = (rule.host,) if rule.host else ()
        # A snippet of nginx configuration can send any path of this host anywhere.
        if can_add_paths:
            yield Rule(ingress, hosts, ".*", Match.UNCLEAR, backends(IngressBackend()), doubt)
        for path in rule.http.paths or ():
            path_text = path.path
            match = Match.UNCLEAR if has_patterns else _MATCHES.get(path.path_type, Match.UNCLEAR)
            if match is Match.UNCLEAR and path_text in _EVERYTHING:
                path_text, match = "/", Match.PREFIX
            leads_to = backends(path.backend)
            yield Rule(
                ingress, hosts, path_text, match, leads_to, doubt, reorders, rewrites=rewrites
            )
    if default := ingress.spec.default_backend:
        yield Rule(ingress, (), "/", Match.PREFIX, backends(default), doubt)


def _with_alb_annotations(rule: Rule) -> Iterator[Rule]:
    """Yield the rules that AWS's load balancer (ALB) makes of one path of an Ingress.

    Without such annotations, that is one rule with the same hosts, path and backend.
    """
    annotations = rule.source.annotations
    namespace, name, port = rule.backends[0]
    # The backend may be no Service, but the name of an action in an annotation.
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
    # The rule gets more paths than its own. Assume that it gets all, and with conditions that can't
    # be read, all hosts too.
    if conditions.adds_paths or conditions.is_unknown:
        any_path = replace(rule, path=".*", match=Match.UNCLEAR)
        yield replace(any_path, added_hosts=(_ANY_HOST,)) if conditions.is_unknown else any_path


def _rules_of_http_route(route: HttpRoute) -> Iterator[Rule]:
    """Yield a rule for each match of an HTTPRoute; none if only a mesh uses the route."""
    if not parents_of(route):
        return
    for rule in route.spec.rules or ():
        backends = tuple(
            Backend(ref.namespace or route.namespace, ref.name, str(ref.port))
            for ref in rule.backend_refs or ()
            if (ref.group, ref.kind) == ("", "Service") and ref.weight
        )
        rerouting = _why_rerouted(rule)
        rewrites = any(each.type == "URLRewrite" for each in rule.filters or ())
        # A rule without matches gets all requests.
        for match in rule.matches or (RouteMatch(),):
            is_narrowed = bool(match.headers or match.query_params or match.method != "GET")
            doubt = "also matches by header, query or method" if is_narrowed else rerouting
            kind = _MATCHES.get(match.path.type, Match.UNCLEAR)
            hosts, path = route.spec.hostnames or (), match.path.value
            yield Rule(
                route,
                hosts,
                path,
                kind,
                backends,
                doubt,
                is_narrowed=is_narrowed,
                rewrites=rewrites,
            )


def _why_rerouted(rule: RouteRule) -> str | None:
    """Say why an HTTPRoute's rule may not pass requests, unchanged, to any pod of one backend."""
    backends = [ref for ref in rule.backend_refs or () if ref.weight]
    if len(backends) != 1:
        return _SPLITS
    if rule.session_persistence is not None:
        return "has sticky sessions"
    filters = (*(rule.filters or ()), *(backends[0].filters or ()))
    if any(each.type not in _HARMLESS_FILTERS for each in filters):
        return "has a filter that can rewrite, redirect or mirror"
    return None
