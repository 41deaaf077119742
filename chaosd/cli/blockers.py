"""``chaosd blockers``: what will block the next node upgrade. It needs nothing installed."""

import re
from contextlib import suppress
from pathlib import Path
from typing import Annotated

import typer
from msgspec import structs

from chaosd.cli.blockers_text import list_detailed, list_sections, shorten
from chaosd.cli.fitting import Fields, choose_fitting
from chaosd.cli.options import AllNamespaces, FileOption
from chaosd.cli.output import EXIT_FAILURE, UsageError
from chaosd.cli.scans import (
    OnlyNamespace,
    OwnerLabel,
    Strict,
    Verbose,
    fail_if_strict,
    make_reader,
    require_read,
)
from chaosd.cli.session import Session, command
from chaosd.risks.blockers.blockers import MANAGERS, Outlook, count_checked, forecast_upgrade
from chaosd.risks.blockers.record import Cause
from chaosd.risks.blockers.survey import ESSENTIALS, list_skipped, read_fixes, read_survey
from chaosd.risks.scan import format_remedy
from chaosd.text import several

_MANIFEST = re.compile(rb"""^[\s{-]{0,20}["']?(?:apiVersion|kind)["']?\s?:""", re.MULTILINE)
_SNIFFED_BYTES = 65_536

Ignore = Annotated[
    list[Cause] | None,
    typer.Option(metavar="CAUSE", help="Don't count this cause as a blocker, such as empty-dir."),
]


@command
def blockers(
    session: Session,
    owner_label: OwnerLabel = None,
    namespace: OnlyNamespace = None,
    all_namespaces: AllNamespaces = False,
    ignore: Ignore = None,
    strict: Strict = False,
    verbose: Verbose = False,
    file: FileOption = None,
) -> None:
    """Show what will block the next node upgrade, and which workloads will be down during it.

    Reads the cluster, not manifests, and evicts nothing. Exit codes: 0 nothing blocks it, 1
    something does, 2 invalid input or a cluster that can't be read.
    """
    namespace = None if all_namespaces else namespace
    if file:
        _use_configuration(session, file)
    reader, source = make_reader(session, namespace, owner_label)
    survey = read_survey(reader, all_nodes=namespace is None)
    require_read(reader, *(resource.plural for resource in ESSENTIALS))
    outlook = forecast_upgrade(survey, ignore or ())
    checked, skipped = count_checked(survey), list_skipped(survey)
    del survey  # the scan for fixes needs its memory
    shows_all = session.json or verbose
    wanted = outlook.blockers if shows_all else list_detailed(outlook)
    fixed = read_fixes(session.connection.api, wanted, cluster_wide=namespace is None)
    fixes = dict(zip(wanted, fixed, strict=True))
    outlook = structs.replace(outlook, blockers=tuple(fixes.get(it, it) for it in outlook.blockers))
    unread = reader.cluster.unread
    answer = {"outlook": outlook, "checked": checked, "skipped": skipped}
    fields: Fields = {
        **answer,
        **list_sections(outlook),
        "summary": _count_blocked(outlook),
        "managers": MANAGERS,
        "remedy": format_remedy,
    }
    if not shows_all:
        fields = choose_fitting("blockers.txt", reader.now(), "UTC", shorten(fields, outlook))
    document = {"source": source, **answer, "unread": unread}
    session.print_report(document, "blockers.txt", reader.now(), unread, **fields)
    fail_if_strict(strict=strict, has_gaps=bool(unread or skipped))
    if outlook.blockers:
        raise typer.Exit(EXIT_FAILURE)


def _use_configuration(session: Session, file: Path) -> None:
    """Use ``--file`` as chaosd's configuration. Raises UsageError if it is anything else.

    ``risks`` takes manifests with the same option, so people pass them here too.
    """
    session.use_file(file)
    if error := session.configuration_error:
        if _has_manifests(file):
            raise UsageError(
                "blockers reads a cluster, and its --file is chaosd's configuration. To check"
                f" manifests, run: chaosd risks --file {file}"
            )
        raise error


def _has_manifests(file: Path) -> bool:
    if file.is_file():
        with suppress(OSError), file.open("rb") as stream:
            return _MANIFEST.search(stream.read(_SNIFFED_BYTES)) is not None
    return file.is_dir()


def _count_blocked(outlook: Outlook) -> str:
    """Such as ``2 workloads and 1 node``."""
    workloads = len({blocker.workload for blocker in outlook.blockers if blocker.pods})
    nodes = sum(not blocker.pods for blocker in outlook.blockers)
    counts = ((workloads, "workload"), (nodes, "node"))
    return " and ".join(several(count, noun) for count, noun in counts if count) or "nothing"
