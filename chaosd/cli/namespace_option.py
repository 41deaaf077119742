"""``-n`` names chaosd's namespace. Where chaosd isn't, people mean it as in kubectl."""

from contextlib import suppress

from chaosd.api_client.installation import NotInstalled, read_installed
from chaosd.calls import Forbidden
from chaosd.cli.output import note
from chaosd.cli.session import Session
from chaosd.k8s.names import CLUSTER_SCOPED, parse_name
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.store import LedgerUnusable
lazy from chaosd.daemon.names import Names


def narrow_target(session: Session, text: str) -> tuple[Session, str]:
    """The session and the target for a command that only reads. Raises CallFailed."""
    meant = find_meant_target(session, text)
    if meant is None:
        return session, text
    note(f"found no chaosd in namespace {session.named_namespace}, so this is about {meant[1]}")
    return meant


def find_meant_target(session: Session, text: str) -> tuple[Session, str] | None:
    """If ``-n`` is the target's: a session without it, and the full name. Raises CallFailed."""
    namespace = session.named_namespace
    if not namespace:
        return None
    try:
        parsed = parse_name(text)
        parse_name(f"{namespace}/Pod/name")
    except ValueError:
        return None  # the command reports it
    if parsed.kind in CLUSTER_SCOPED or (parsed.kind and parsed.namespace not in ("", namespace)):
        return None
    default = session.without_namespace()
    if not _lacks_chaosd(session, default) or not (text or default.access.has_started()):
        return None
    target = _place_in(namespace, text, read_names(default))
    return (default, target) if target else None


def read_names(session: Session) -> Names:
    """A resolver that also works without a ledger. Raises CallFailed."""
    ledger = Ledger()
    with suppress(LedgerUnusable):
        ledger = session.store.read().ledger
    return Names(session.snapshot, session.valid_configuration, ledger)


def _lacks_chaosd(session: Session, default: Session) -> bool:
    access = session.access
    if access.namespace == default.access.namespace:
        return False
    has_started = access.has_started()
    if has_started is None:  # as in chaosd's pod, which may read only its own ConfigMaps
        return bool(default.access.has_started())
    if has_started:
        return False
    try:
        read_installed(access.api, access.namespace)
    except NotInstalled, Forbidden:
        return True
    return False


def _place_in(namespace: str, text: str, names: Names) -> str | None:
    """Add the namespace to a name. None if it has another one, or can't have this one."""
    if names.read_existence(namespace) is False and not names.is_namespace(namespace):
        return None  # probably chaosd's namespace, mistyped
    first, kind, name = names.resolve(text)
    if kind in CLUSTER_SCOPED:
        return None
    if first in ("", namespace):
        return "/".join(filter(None, (namespace, kind, name)))
    if name or names.is_namespace(first):
        return None
    # Taken for a name, the "pods" of `history pods -n shop` would get a false "no kill".
    listed_kind = names.find_kind(first)
    if listed_kind or first == "all":
        return None if listed_kind in CLUSTER_SCOPED else namespace
    return f"{namespace}/{first}"
