"""What the annotations of the AWS Load Balancer Controller do to an Ingress's backend. Pure.

Each applies to the backend that its key names. See "Ingress annotations" in that controller's docs.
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
"""Of one annotation. A rule of an ALB takes only five values and five target groups."""
_NARROWING = ("http-header", "http-request-method", "query-string", "source-ip")
_WILDCARD = re.compile(r"[*?]")


class _Json(Struct, frozen=True, rename=lambda name: name.replace("_", "")):
    """The controller ignores the case of keys, so the text is decoded in lower case."""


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
    """A rule also gets the requests for ``hosts``. With ``is_narrowed``, it gets only some."""

    hosts: tuple[str, ...] = ()
    is_narrowed: bool = False
    adds_paths: bool = False
    is_unknown: bool = False
    """It may get requests for any host and path."""

    @property
    def is_plain(self) -> bool:
        """Whether they do no more than add host names."""
        return not (self.is_narrowed or self.adds_paths or self.is_unknown)


class Action(Struct, frozen=True):
    """It forwards to ``targets``, each a Service and its port. One outside the cluster is empty."""

    targets: tuple[tuple[str, str], ...] = ()
    only_redirects_to_https: bool = False


def parse_conditions(annotations: Mapping[str, str], backend: str) -> Conditions:
    """The conditions of the rules that name this backend."""
    conditions = _decode(annotations.get(CONDITIONS + backend, "[]"), list[_Condition])
    if conditions is None:
        return Conditions(is_unknown=True)
    fields = {each.field for each in conditions}
    of_hosts = (each for each in conditions if each.field == "host-header")
    hosts = tuple(host for each in of_hosts for host in each.host_header_config.values)
    is_known = fields <= {"host-header", "path-pattern", *_NARROWING}
    if not is_known or not all(is_host_name(_WILDCARD.sub("x", host)) for host in hosts):
        return Conditions(is_unknown=True)
    return Conditions(hosts, not fields.isdisjoint(_NARROWING), "path-pattern" in fields)


def may_match_host(pattern: str, host: str) -> bool:
    """Whether a condition's host, with ``*`` or ``?`` anywhere in it, may stand for ``host``.

    A tenant's pattern is never run. Only its plain beginning and end are compared.
    """
    first, *others = _WILDCARD.split(pattern)
    return host.startswith(first) and host.endswith(others[-1]) if others else host == pattern


def parse_action(annotations: Mapping[str, str], backend: str) -> Action:
    """The action that a backend with the port ``use-annotation`` stands for."""
    action = _decode(annotations.get(ACTIONS + backend, ""), _Action)
    if action and action.type == "forward":
        groups = (group for group in action.forward_config.target_groups if group.weight != 0)
        return Action(tuple((group.service_name, str(group.service_port)) for group in groups))
    if action and action.type == "redirect":
        changes = (action.redirect_config or {}).items()
        target = {key: value for key, value in changes if key != "statuscode"}
        return Action(only_redirects_to_https=target == {"protocol": "https", "port": "443"})
    return Action()


def _decode[T](text: str, shape: type[T]) -> T | None:
    if len(text) > _MAX_LENGTH:
        return None
    try:
        return msgspec.json.decode(text.lower(), type=shape)
    except msgspec.DecodeError, RecursionError:
        return None
