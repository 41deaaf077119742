"""Parses the annotations by which the AWS Load Balancer Controller changes an Ingress's rules.

chaosd sends test requests through an Ingress only if it knows which Service gets them. With AWS's
Application Load Balancer (ALB), the Ingress's spec doesn't tell: ``conditions.NAME`` changes which
requests the rules with the backend NAME get, and ``actions.NAME`` replaces that backend, for
example with a redirect. Both hold JSON. See "Ingress annotations" in that controller's docs.

The code that turns an Ingress into rules calls this for each path. Tenants write the annotations,
so one that can't be understood raises no error, and counts as able to do anything. No I/O here.
"""

import re
from collections.abc import Mapping

import msgspec
from msgspec import Struct

from chaosd.config.front_door import is_host_name

CONDITIONS = "alb.ingress.kubernetes.io/conditions."
ACTIONS = "alb.ingress.kubernetes.io/actions."
USE_ANNOTATION = "use-annotation"
"""As a backend's port, it says that the backend is an action, and no Service."""
_MAX_LENGTH = 4096
"""Characters of one annotation. A rule of an ALB takes only five values and five target groups."""
_NARROWING = ("http-header", "http-request-method", "query-string", "source-ip")
"""The conditions with which a rule gets only some of the requests for its hosts and path."""
_WILDCARD = re.compile(r"[*?]")


class _Json(Struct, frozen=True, rename=lambda name: name.replace("_", "")):
    """A part of an annotation. The controller ignores the case of keys, so all are lower case."""


class _Hosts(_Json, frozen=True, forbid_unknown_fields=True):
    values: tuple[str, ...] = ()


class _Condition(_Json, frozen=True):
    field: str
    host_header_config: _Hosts = _Hosts()


class _TargetGroup(_Json, frozen=True):
    service_name: str = ""
    service_port: str | int = ""
    weight: int | None = None


class _Forward(_Json, frozen=True):
    target_groups: tuple[_TargetGroup, ...] = ()


class _Action(_Json, frozen=True):
    type: str
    forward_config: _Forward = _Forward()
    redirect_config: dict[str, str] | None = None


class Conditions(Struct, frozen=True):
    """How a ``conditions`` annotation changes which requests a rule gets."""

    hosts: tuple[str, ...] = ()
    """The rule also gets the requests for these hosts, which may have wildcards."""
    is_narrowed: bool = False
    """Whether it also matches by header, method, query or source IP."""
    adds_paths: bool = False
    is_unknown: bool = False
    """Whether the annotation wasn't understood, so that the rule may get any host and path."""

    @property
    def is_plain(self) -> bool:
        """Whether the conditions do no more than add host names."""
        return not (self.is_narrowed or self.adds_paths or self.is_unknown)


class Action(Struct, frozen=True):
    """What an ``actions`` annotation does. For any other action, both fields stay empty."""

    targets: tuple[tuple[str, str], ...] = ()
    """Each Service and port that it forwards to. A target outside the cluster has empty names."""
    only_redirects_to_https: bool = False


def parse_conditions(annotations: Mapping[str, str], backend: str) -> Conditions:
    """Return the conditions that an Ingress's annotations add to the rules with this backend."""
    conditions = _decode(annotations.get(CONDITIONS + backend, "[]"), list[_Condition])
    if conditions is None:
        return Conditions(is_unknown=True)
    fields = {condition.field for condition in conditions}
    by_host = (condition for condition in conditions if condition.field == "host-header")
    hosts = tuple(host for condition in by_host for host in condition.host_header_config.values)
    is_known = fields <= {"host-header", "path-pattern", *_NARROWING}
    if not is_known or not all(is_host_name(_WILDCARD.sub("x", host)) for host in hosts):
        return Conditions(is_unknown=True)
    return Conditions(hosts, not fields.isdisjoint(_NARROWING), "path-pattern" in fields)


def may_match_host(pattern: str, host: str) -> bool:
    """Whether a condition's host, with ``*`` or ``?`` anywhere in it, may stand for ``host``.

    A tenant's pattern is never run. Only its plain beginning and end are compared.
    """
    parts = _WILDCARD.split(pattern)
    if len(parts) == 1:
        return host == pattern
    return host.startswith(parts[0]) and host.endswith(parts[-1])


def parse_action(annotations: Mapping[str, str], backend: str) -> Action:
    """Return the action that a backend with the port ``use-annotation`` stands for."""
    action = _decode(annotations.get(ACTIONS + backend, ""), _Action)
    if action and action.type == "forward":
        groups = (group for group in action.forward_config.target_groups if group.weight != 0)
        return Action(tuple((group.service_name, str(group.service_port)) for group in groups))
    if action and action.type == "redirect":
        # The status code doesn't change where a redirect leads.
        changes = (action.redirect_config or {}).items()
        target = {key: value for key, value in changes if key != "statuscode"}
        return Action(only_redirects_to_https=target == {"protocol": "https", "port": "443"})
    return Action()


def _decode[T](text: str, shape: type[T]) -> T | None:
    """Decode an annotation in lower case; None if it is too long, or doesn't fit ``shape``."""
    if len(text) > _MAX_LENGTH:
        return None
    try:
        return msgspec.json.decode(text.lower(), type=shape)
    except msgspec.DecodeError, RecursionError:
        return None
