"""The commands that read past kills: ``chaosd history`` and ``chaosd report``."""

from datetime import datetime
from typing import Annotated

import typer

from chaosd.cli.fitting import Fields, choose_fitting
from chaosd.cli.namespace_option import narrow_target
from chaosd.cli.options import AllNamespaces, NameArgument, TargetArgument, join_name
from chaosd.cli.output import UsageError
from chaosd.cli.session import Session, command
from chaosd.daemon.names import Names
from chaosd.daemon.was_it_chaosd import was_it_chaosd
from chaosd.evidence.fleet.control_plane import is_of_control_plane
from chaosd.evidence.fleet.judged_workload import NO_OWNER
from chaosd.evidence.fleet.report import Evidence
from chaosd.evidence.wording.history_answer import judge_kills
from chaosd.evidence.wording.history_text import describe_answer
from chaosd.history.answer import DEFAULT_LIMIT, Answer, Place, Question
from chaosd.history.links import port_forward
from chaosd.risks.evidence import read_evidence
from chaosd.risks.next_tests import Inquiry
from chaosd.text import MAX_LINES, clipped, closest_match, listed

_DATA_LIMIT = 1000
"""Kills in an answer for programs. The command may share the daemon's memory limit."""
_SHOWN_KILLS = (DEFAULT_LIMIT, 15, 10, 5, 3, 1)
_SHOWN_CAUSES_AND_NAMES = ((MAX_LINES, 20), (MAX_LINES, 5), (10, 5), (5, 5), (3, 3), (1, 1))

At = Annotated[str, typer.Option(metavar="TIME", help="Only around this time, or on this day.")]
Since = Annotated[str, typer.Option(metavar="DURATION", help="Only the last 24h, or since a time.")]
Limit = Annotated[
    int | None,
    typer.Option(
        metavar="N", min=1, help="List this many kills. Default: up to 20, or 1000 in JSON."
    ),
]
Continue = Annotated[
    str, typer.Option("--continue", metavar="TOKEN", help="Go on where the last answer ended.")
]
Verbose = Annotated[bool, typer.Option("--verbose", help="Add each kill's full results.")]
Tables = Annotated[bool, typer.Option("--verbose", help="Add the results of each workload.")]
Owner = Annotated[
    str | None,
    typer.Option(metavar="NAME", help="Only this owner's workloads, or - for those without one."),
]


@command
def history(  # noqa: PLR0913, PLR0917
    session: Session,
    target: TargetArgument = "",
    name: NameArgument = "",
    at: At = "",
    since: Since = "",
    limit: Limit = None,
    token: Continue = "",
    verbose: Verbose = False,
    all_namespaces: AllNamespaces = False,
) -> None:
    """Was it chaosd? Show what chaosd did to something, or that it did nothing.

    Each kill is kept for 90 days. Older ones are kept as totals.
    """
    target = join_name(target, name)
    if not all_namespaces:
        session, target = narrow_target(session, target)
    connection = session.snapshot if target else session.connection
    now = session.clock.now()
    zone = session.zone
    most = limit or (_DATA_LIMIT if session.json else DEFAULT_LIMIT)
    try:
        question = Question.read(target, at, since, now, zone).paged(most, token)
    except ValueError as error:
        raise UsageError(str(error)) from None
    ledger = session.newest()
    configuration = session.valid_configuration
    answer = was_it_chaosd(target, question, connection, configuration, ledger, now)
    page_url = configuration.page_url if configuration else None
    answer = judge_kills(answer.linked(page_url), ledger, now)

    def list_fields(shown: Answer) -> Fields:
        go_on = f": add --continue {shown.token}, or a higher --limit"
        return {
            "sentences": list(describe_answer(shown, now, zone, go_on)),
            "kills": shown.kills,
            "verbose": verbose,
            "port_forward": None if page_url else port_forward(connection.namespace),
        }

    fields = list_fields(answer)
    if not (session.json or limit or verbose):
        variants = (list_fields(answer.newest(kills)) for kills in _SHOWN_KILLS)
        fields = choose_fitting("history.txt", now, zone, variants)
    session.print_report(answer, "history.txt", now, **fields)


@command
def report(
    session: Session,
    target: TargetArgument = "",
    name: NameArgument = "",
    owner: Owner = None,
    verbose: Tables = False,
    all_namespaces: AllNamespaces = False,
) -> None:
    """Show what to fix first, grouped by cause, or the details of one workload.

    TARGET may also be a namespace. Only kills of the last 90 days count.
    """
    target = join_name(target, name)
    if not all_namespaces:
        session, target = narrow_target(session, target)
    try:
        place = Place.parse(target)  # before any request
    except ValueError as error:
        raise UsageError(str(error)) from None
    if is_of_control_plane(str(place)):
        raise UsageError(f"{place} isn't a service: run `chaosd history {place} --verbose`")
    connection = session.snapshot if target else session.connection
    ledger = session.newest()
    configuration = session.valid_configuration
    # Without a configuration, the whole cluster is read.
    evidence = read_evidence(
        connection.api,
        connection.namespace,
        connection.history,
        ledger,
        configuration,
        Names(connection, configuration, ledger).place_of_workloads(target),
        Inquiry(guards=connection.for_command(configuration).guards if configuration else ()),
    )
    if target and not evidence.workloads and not evidence.unread:
        advice = "write one like shop/Deployment/web, or a namespace, or run `chaosd report`"
        raise UsageError(f"there is no workload {target}: {advice}")
    unread = evidence.unread
    if owner is not None:
        evidence = _select_owner(evidence, owner.strip())
        if not evidence.owners_complete:
            unread += ("some owner labels could not be read",)
    with_names = bool(verbose or owner or target)
    fields: Fields = {"evidence": evidence, "verbose": verbose, "with_names": with_names}
    if with_names and evidence.services > 1 and not (session.json or verbose):
        fields = fit_report(fields, evidence.now, session.zone)
    session.print_report(evidence, "report.txt", evidence.now, unread, **fields)


def fit_report(fields: Fields, now: datetime, zone: str) -> Fields:
    """Shorten a report that names the workloads of each cause: first the names, then the causes."""
    variants = (
        {**fields, "most_causes": causes, "most_names": names}
        for causes, names in _SHOWN_CAUSES_AND_NAMES
    )
    return choose_fitting("report.txt", now, zone, variants)


def _select_owner(evidence: Evidence, owner: str) -> Evidence:
    """A misspelt owner must not look like one with nothing to fix."""
    owned = evidence.of_owner(owner)
    if owned.workloads or owner == NO_OWNER or evidence.unread or not evidence.owners_complete:
        return owned
    known = sorted({clipped(entry.owner_or_namespace, 63) for entry in evidence.workloads})
    advice = f"the owners are {listed(known)}" if known else "there are no workloads"
    if similar := closest_match(owner, known):
        advice = f"did you mean {similar}?"
    raise UsageError(f"no workload has the owner {clipped(owner)!r}: {advice}")
