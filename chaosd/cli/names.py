"""The workload that a command changes something about."""

from contextlib import suppress

from chaosd.calls import CallFailed
from chaosd.cli.namespace_option import find_meant_target, read_names
from chaosd.cli.output import OtherCommandMeant, UsageError
from chaosd.cli.session import Session
from chaosd.k8s.meta import API_GROUPS
from chaosd.k8s.names import CLUSTER_SCOPED, parse_name, parse_workload
lazy from chaosd.daemon.names import Names, workloads_called


def resolve_workload(session: Session, text: str, *parameters: str) -> str:
    """Return a workload's key. A full name of a built-in kind needs no request.

    ``parameters`` are those of the command that ``text`` came from. A missing namespace is never
    guessed: the error has the command to run. Raises UsageError and CallFailed.
    """

    def renamed(name: str) -> dict[str, str]:
        return dict.fromkeys(parameters, "") | {parameters[0]: name}

    meant = find_meant_target(session, text) if text.count("/") < 2 else None
    if meant and "/" in meant[1]:
        problem = (
            f"--namespace is where chaosd runs, and none was found in {session.named_namespace}"
        )
        raise OtherCommandMeant(problem, renamed(meant[1]) | {"namespace": ""})
    try:
        if _is_plain(text):
            return str(parse_workload(text))
        names = Names(session.snapshot, session.valid_configuration, session.newest())
        return str(names.workload(text))
    except ValueError as error:
        if full_name := _find_only_namesake(session, text):
            raise OtherCommandMeant(f"{text!r} lacks its namespace", renamed(full_name)) from None
        raise UsageError(str(error)) from None


def _find_only_namesake(session: Session, text: str) -> str | None:
    """The one workload, on record or opted in, that a name without a namespace can mean."""
    with suppress(ValueError, CallFailed):
        parsed = parse_name(text)
        namespace, kind, name = parsed.as_kind() or parsed
        if namespace or not kind:
            return None
        keys = {key for key in read_names(session).recorded if (key.kind, key.name) == (kind, name)}
        if configuration := session.valid_configuration:
            connection = session.connection.for_command(configuration, is_named=True)
            keys.update(workloads_called(kind, name, configuration, connection))
        if len(keys) == 1:
            return str(keys.pop())
    return None


def _is_plain(text: str) -> bool:
    """Whether the text alone decides what it means, or that it means no workload."""
    namespace, kind, name = parse_name(text)
    if kind:
        return kind in (*API_GROUPS, *CLUSTER_SCOPED)
    # To these commands, etcd/main has always been the cluster, even beside a namespace called etcd.
    return not name or namespace in map(str.lower, CLUSTER_SCOPED)
