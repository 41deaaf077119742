"""Parse the workload that ``chaosd try`` is given."""

import re
from collections.abc import Callable

from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.names import Name, parse_name
from chaosd.tryout.settings import KIND

_NAMESPACE = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")


def parse_deployment(
    text: str, namespace: str | None, read_default: Callable[[], str | None]
) -> WorkloadKey:
    """Parse a name, with the ``namespace`` of ``-n``, or else the default one. Raises ValueError.

    A name without a kind is a Deployment's. Other kinds are kept, to be refused with a reason.
    """
    try:
        parsed = parse_name(text)
    except ValueError:
        parsed = Name()
    if parsed.namespace and not parsed.name:  # one word, which is a namespace to other commands
        parsed = Name(kind=KIND, name=parsed.namespace)
    if not parsed.name:
        example = f"deployment/web -n {namespace or 'shop'}"
        raise ValueError(f"{text!r} is not a workload: write it like {example}")
    parsed = parsed.as_kind() or parsed
    if not parsed.kind and namespace not in (None, parsed.namespace):
        parsed = Name(kind=parsed.namespace, name=parsed.name)
    own = parsed.namespace or (read_default() if namespace is None else namespace)
    if own is None:
        raise ValueError(f"name the namespace of {text}, as in: -n shop")
    if namespace not in (None, own):
        raise ValueError(f"{text} is not in namespace {namespace!r}: name only one namespace")
    if not _NAMESPACE.fullmatch(own):
        raise ValueError(f"{own!r} is not a namespace: use lowercase letters, digits and dashes")
    return WorkloadKey(own, parsed.kind or KIND, parsed.name)
