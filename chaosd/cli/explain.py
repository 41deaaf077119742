"""``chaosd explain``: what could be killed, and why not."""

from contextlib import suppress
from dataclasses import replace
from typing import Annotated

import typer

from chaosd.cli.explain_check import check_workload
from chaosd.cli.explain_text import choose_fields
from chaosd.cli.namespace_option import narrow_target
from chaosd.cli.options import AllNamespaces, NameArgument, PolicyName, join_name
from chaosd.cli.output import Failed, UsageError, note
from chaosd.cli.session import Session, command
from chaosd.cli.status import read_status
from chaosd.config.model import Configuration
from chaosd.daemon.explain import InvalidTargetError
from chaosd.daemon.explain import explain as explain_target
from chaosd.daemon.wiring import Connection
from chaosd.k8s.names import CLUSTER_SCOPED, parse_name
from chaosd.reasons import Reason
from chaosd.victims.rights import find_missing_permissions, forbidden_namespace_reasons

_TARGET = "A namespace, namespace/Kind/name, namespace/pod, Node/NAME or Etcd/NAME. Default: all."

Target = Annotated[str, typer.Argument(metavar="TARGET", help=_TARGET)]
_CHECK = "Send the workload the test requests that precede a kill, and show what they got."
Check = Annotated[bool, typer.Option("--check", help=_CHECK)]
Verbose = Annotated[bool, typer.Option("--verbose", help="Don't shorten the text to 100 lines.")]


@command
def explain(
    session: Session,
    target: Target = "",
    name: NameArgument = "",
    all_namespaces: AllNamespaces = False,
    policy: PolicyName = "",
    verbose: Verbose = False,
    check: Check = False,
) -> None:
    """Show what could be killed and what couldn't, with every reason.

    This runs all checks of each policy, such as the allowed hours, limits, halts, opt-in labels,
    readiness, PodDisruptionBudgets and the time since the last kill. It kills nothing, and changes
    nothing.
    """
    target = join_name(target, name)
    if check:
        _validate_check(target, policy)
    if not all_namespaces and (target or _may_ask_about_namespace(session)):
        session, target = narrow_target(session, target)
    configuration = session.configuration
    asked = replace(configuration, policies=(session.policy(policy),)) if policy else configuration
    connection = session.connection.for_command(asked, is_named="/" in target)
    status, ledger = read_status(session)
    if check:
        check_workload(session, target, ledger)
        return
    forbidden = _find_forbidden_namespaces(connection, asked, target)
    against = {each.name: status.against[each.name] for each in asked.policies}
    try:
        explanation = explain_target(target, connection, configuration, ledger, against, forbidden)
    except InvalidTargetError as error:
        raise UsageError(str(error)) from None
    fields = choose_fields(explanation, status.now, session.zone, is_whole=verbose or session.json)
    session.print_report(explanation, "explain.txt", status.now, **fields)
    if session.json and any(each.unlisted for each in explanation.policies):
        note("some workloads are only counted (`unlisted`). To list them all: --policy NAME")
    if explanation.has_unchecked:
        session.point_to_pod("explain", target)
    shown = {health.cluster for health in explanation.etcd}
    if any(cluster.snapshot_check for cluster in configuration.etcd if cluster.name in shown):
        note("only the daemon knows whether etcd's last snapshot check passed: see its metrics")
    if explanation.policies and all(each.unread for each in explanation.policies):
        raise Failed(f"nothing could be read: {explanation.policies[0].unread}")


def _validate_check(target: str, policy: str) -> None:
    if not target:
        raise UsageError(
            "--check needs a workload, as in: chaosd explain shop/Deployment/web --check"
        )
    if policy:
        raise UsageError("--check sends the same requests for every policy: leave out --policy")


def _may_ask_about_namespace(session: Session) -> bool:
    """With a file of one's own, ``-n`` may instead be where that is going to be installed."""
    return not session.file or session.access.in_cluster


def _find_forbidden_namespaces(
    connection: Connection, configuration: Configuration, target: str
) -> dict[str, Reason]:
    """Find the namespaces where chaosd may not kill. Only its own pod can check its permissions."""
    if not connection.in_cluster:
        return {}
    needed = [need for need in connection.needs(configuration) if need.local and need.required]
    # Each permission costs a request in each namespace. A malformed name gets its error later.
    with suppress(ValueError):
        named = parse_name(target)
        of_target = [need for need in needed if need.namespace == named.namespace]
        is_full_name = named.kind in CLUSTER_SCOPED or (named.namespace and named.kind)
        needed = of_target if of_target or is_full_name else needed
    absent = find_missing_permissions(connection.api, needed)
    return forbidden_namespace_reasons(absent, connection.account)
