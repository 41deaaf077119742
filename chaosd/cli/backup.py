"""``chaosd check-backup``."""

import math
import os
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Annotated

import typer

from chaosd import duration
from chaosd.calls import CallFailed, SignInFailed
from chaosd.cli.options import Context, Kubeconfig, OutputFormat, not_empty, parse_seconds
from chaosd.cli.output import EXIT_FAILURE, UsageError, describe_error, note
from chaosd.cli.session import Session
from chaosd.restore.stored import UID
from chaosd.victims.etcd.drill.result import CheckFailed, DrillResult, Outcome
lazy from chaosd.restore import check, programs  # loads the libraries for compressed files

_INTERRUPTED = 130
_ASK_CLUSTER_SECONDS = 10.0
_MAX_TIMEOUT_SECONDS = 86_400


def _parse_timeout(text: str) -> int:
    seconds = parse_seconds(text)
    if seconds > _MAX_TIMEOUT_SECONDS:
        raise typer.BadParameter("it must be at most one day")
    return math.ceil(seconds)


Backup = Annotated[
    Path,
    typer.Argument(metavar="PATH", help="A snapshot, or a folder whose newest file is checked."),
]
Pattern = Annotated[
    str, typer.Option(metavar="GLOB", callback=not_empty, help="In a folder, only these names.")
]
ClusterUid = Annotated[
    str | None,
    typer.Option(metavar="UID", help="The expected UID of kube-system. Default: ask the cluster."),
]
Prefix = Annotated[str, typer.Option(metavar="KEY", help="The API server's --etcd-prefix.")]
MaxAge = Annotated[
    str | None, typer.Option(metavar="DURATION", help="Fail if its data is older, such as 26h.")
]
AllowUnverified = Annotated[
    bool,
    typer.Option("--allow-unverified", help="Pass even if its cluster or age can't be checked."),
]
EtcdDir = Annotated[
    Path | None,
    typer.Option(
        metavar="FOLDER",
        exists=True,
        file_okay=False,
        help="Where etcd and etcdutl are. Default: PATH.",
    ),
]
WorkDir = Annotated[
    Path | None,
    typer.Option(
        metavar="FOLDER",
        exists=True,
        file_okay=False,
        writable=True,
        help="Where the backup is temporarily restored. Default: TMPDIR.",
    ),
]
Timeout = Annotated[
    int,
    typer.Option(
        parser=_parse_timeout,
        metavar="DURATION",
        help="How long the check may take: seconds, or like 4m.",
    ),
]


def check_backup(  # noqa: PLR0913, PLR0917 - the command's options
    path: Backup,
    pattern: Pattern = "*",
    cluster_uid: ClusterUid = None,
    prefix: Prefix = "/registry",
    max_age: MaxAge = None,
    allow_unverified: AllowUnverified = False,
    etcd_dir: EtcdDir = None,
    work_dir: WorkDir = None,
    timeout: Timeout = 600,
    kubeconfig: Kubeconfig = None,
    context: Context = None,
    output: OutputFormat = "text",
) -> None:
    """Restore an etcd backup into a temporary folder, and check its cluster and its age.

    It needs etcd and etcdutl, and changes nothing in any cluster. Exits 0 if the backup passes, and
    1 if it doesn't or can't be checked.
    """
    limit = parse_max_age(max_age)
    try:
        etcd = programs.find_programs([etcd_dir] if etcd_dir else [*map(Path, os.get_exec_path())])
    except CheckFailed as error:
        raise UsageError(f"{error} Install it, or name its folder with --etcd-dir.") from None
    if not os.path.lexists(path):
        raise UsageError(f"there is no file or folder {path}")
    session = Session(kubeconfig=kubeconfig, context=context, output=output)
    request = check.Request(
        path=path,
        pattern=pattern,
        cluster_uid=_ask_uid(session) if cluster_uid is None else _parse_uid(cluster_uid),
        prefix=prefix,
        max_age=limit,
        allow_unverified=allow_unverified,
        work_dir=work_dir,
        timeout=timedelta(seconds=timeout),
    )
    result = check.check_backup(request, lambda: etcd, lambda: datetime.now(UTC))
    session.print_result(result, *describe_result(result))
    raise typer.Exit(choose_exit_code(result))


def parse_max_age(text: str | None) -> timedelta | None:
    """Parse ``--max-age``. Raises UsageError."""
    try:
        return None if text is None else duration.parse(text)
    except ValueError as error:
        raise UsageError(f"--max-age: {error}") from None


def _parse_uid(text: str) -> str:
    uid = text.strip().lower()
    if not UID.fullmatch(uid):
        command = "kubectl get namespace kube-system -o jsonpath={.metadata.uid}"
        raise UsageError(f"--cluster-uid {text!r} is not a UID. This prints it: {command}")
    return uid


def _ask_uid(session: Session) -> str | None:
    """The cluster may be down: that is when people check backups."""
    try:
        uid = session.connection.api.for_one_question(_ASK_CLUSTER_SECONDS).seed()
    except CallFailed as error:
        if isinstance(error, SignInFailed) and error.named:
            raise
        note(describe_error(error, read_only=True))
        note("The backup can't be compared with the cluster. Pass --cluster-uid if you know it.")
        return None
    note(f"cluster: {session.connection.where()}")
    return uid


def describe_result(result: DrillResult) -> Iterator[str]:
    """The lines of text for people."""
    yield f"{'PASSED' if result.passed else 'NOT PASSED'} ({result.outcome}). {result.detail}"
    facts = {
        "File": result.file,
        "Bytes": result.bytes,
        "Keys": result.keys,
        "Revision": result.revision,
        "UID of kube-system": result.cluster_uid,
        "Data from": result.data_at and f"{result.data_at:%Y-%m-%d %H:%M:%S} UTC",
    }
    for name, value in facts.items():
        if value is not None:
            yield f"{name}: {value}"


def choose_exit_code(result: DrillResult) -> int:
    """0 only if it has passed."""
    if result.outcome is Outcome.INTERRUPTED:
        return _INTERRUPTED
    return 0 if result.passed else EXIT_FAILURE
