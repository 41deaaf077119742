"""The one parser of the names that people type: ``shop/Deployment/web``, ``deploy web``. Pure."""

import re
from collections.abc import Collection
from functools import lru_cache
from typing import NamedTuple

from chaosd.k8s.meta import API_GROUPS, CONTROL_PLANE, ETCD, NODE, WorkloadKey, plural_of

POD = "Pod"
CLUSTER_SCOPED = (NODE, ETCD, CONTROL_PLANE)
SHORT_NAMES = {
    "deploy": "Deployment",
    "sts": "StatefulSet",
    "ds": "DaemonSet",
    "rs": "ReplicaSet",
    "cj": "CronJob",
    "po": POD,
    "no": NODE,
    "rc": "ReplicationController",
    "ro": "Rollout",
}
"""As kubectl has them."""
_WELL_KNOWN = frozenset({*API_GROUPS, *CLUSTER_SCOPED, *SHORT_NAMES.values()})
_NAME = re.compile(r"[A-Za-z0-9]([-.A-Za-z0-9]{0,251}[A-Za-z0-9])?")
_OWNER_NAME = re.compile(r"[A-Za-z0-9][-.:_A-Za-z0-9]{0,252}")
_NAMESPACE_OPTION = re.compile(r"(?:^| )(?:-n[ =]?|--namespace[ =])(\S+)")
_SERVICE_HOST = re.compile(r"([-\w]+)\.([-\w]+)\.svc(\.cluster\.local\.?)?(:[0-9]+)?")
_PUNCTUATION = re.compile(r"""["'`“”‘’]|(?<=[\w"'`”’])[.,:;]$""")
_VERSION = re.compile(r"^v[0-9]+((alpha|beta)[0-9]+)?(\.|$)")


class Name(NamedTuple):
    """A parsed name. What was left out is empty, and an unknown kind stays as it was written."""

    namespace: str = ""
    kind: str = ""
    name: str = ""

    def as_kind(self, kinds: Collection[str] = ()) -> Name | None:
        """The other meaning of ``namespace/name``, if that namespace also spells a known kind."""
        kind = find_kind(self.namespace, kinds) if self.name and not self.kind else None
        return Name("", kind, self.name) if kind else None


def parse_name(text: str, kinds: Collection[str] = ()) -> Name:
    """Parse ``NAMESPACE[/KIND][/NAME]``, ``KIND/NAME`` or ``KIND NAME``. Raises ValueError.

    ``kinds`` are further known ones. A lowercase ``a/b`` is a namespace and a name, except for
    ``node/b``: only the cluster can tell whether :meth:`Name.as_kind` is meant.
    """
    plain = _as_plain_name(text)
    has_slash = "/" in plain
    parts = plain.split("/") if has_slash else plain.split()
    patterns = (_NAME, _NAME, _OWNER_NAME) if has_slash else (_NAME, _NAME)
    if len(parts) > len(patterns) or not all(map(re.fullmatch, patterns, parts, strict=False)):
        raise ValueError(
            f"{text!r} names nothing: write a namespace like shop, a pod or workload like "
            "shop/web, shop/Deployment/web, or Node/NAME"
        )
    match parts:
        case [namespace, kind, name]:
            return _with_kind(namespace, kind, name, kinds)
        case [kind, name] if not has_slash or kind[0].isupper() or kind == "node":
            return _with_kind("", kind, name, kinds)
        case [namespace, name]:
            return Name(namespace.lower(), name=name.lower())
    return Name(plain.lower())


def _as_plain_name(text: str) -> str:
    """Rewrite what was pasted: from a sentence, a kubectl command, or the address of a Service."""
    text = _PUNCTUATION.sub("", text.strip())
    if host := _SERVICE_HOST.fullmatch(text):
        return f"{host[2]}/{host[1]}"
    if option := _NAMESPACE_OPTION.search(text):
        name = "/".join(text.replace(option[0], "").split()).removeprefix(f"{option[1]}/")
        return f"{option[1].lower()}/{name}" if name else option[1]
    return text


def _with_kind(namespace: str, written: str, name: str, kinds: Collection[str]) -> Name:
    kind = find_kind(written, kinds) or written
    # A plug-in's names may have capitals.
    return Name(namespace.lower(), kind, name.lower() if kind in _WELL_KNOWN else name)


def parse_workload(text: str, kinds: Collection[str] = ()) -> WorkloadKey:
    """Parse the full name of a workload, a node or an etcd cluster. Raises ValueError."""
    parsed = parse_name(text, kinds)
    key = WorkloadKey(*(parsed.as_kind(kinds) or parsed))
    if not key.kind:
        raise ValueError(
            f"{text!r} is not namespace/Kind/name, like shop/Deployment/web, nor Kind/name,"
            " like Node/worker-1"
        )
    if not key.namespace and key.kind in _WELL_KNOWN and key.kind not in CLUSTER_SCOPED:
        raise ValueError(f"{text!r} lacks its namespace: write it like shop/{key}")
    if not key.kind[0].isupper():
        raise ValueError(describe_unknown_kind(key.kind))
    return key


def describe_unknown_kind(written: str) -> str:
    return f"{written} is not a known kind of workload: write it as in manifests, like Deployment"


def find_kind(written: str, kinds: Collection[str] = ()) -> str | None:
    """The well-known kind, or the one of ``kinds``, that this spells."""
    if written in kinds or written in _WELL_KNOWN:
        return written
    return next((kind for kind in (*_WELL_KNOWN, *sorted(kinds)) if is_kind(written, kind)), None)


@lru_cache(maxsize=1024)
def is_kind(written: str, kind: str) -> bool:
    """Whether this spells a key's kind: in any case, as a plural or short name, or with a group."""
    word, _, group = written.lower().partition(".")
    base, _, own_group = kind.partition(".")
    if word not in (base.lower(), plural_of(base)) and SHORT_NAMES.get(word) != base:
        return False
    groups = (group, _VERSION.sub("", group))
    if own_group:
        return own_group.lower() in groups
    # The key of a custom kind has no group, unless a built-in kind has the same name.
    return not group or base not in API_GROUPS or API_GROUPS[base] in groups
