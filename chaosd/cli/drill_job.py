"""The program of the chart's restore drill: ``python -m chaosd.cli.drill_job``.

It is not a public interface. ``announce`` runs first, in an init container, so that a pod that
never gets to the end of ``run`` counts as a failed drill.
"""

from collections.abc import Callable
from datetime import timedelta
from typing import Annotated

import typer

from chaosd.cli import backup
from chaosd.cli.help import Command
from chaosd.cli.main import Commands
from chaosd.cli.options import Kubeconfig, Namespace
from chaosd.cli.output import print_json
from chaosd.cli.session import Session, poll
from chaosd.http import Deadline
from chaosd.restore.check import Request, check_backup
from chaosd.restore.programs import find_programs_of_sidecar
from chaosd.victims.etcd.drill.record import DrillRecord

_RETRY_SECONDS = 60
_MAX_SIDECAR_WAIT_SECONDS = 60

Within = Annotated[int, typer.Option(help="Seconds until the result is due.")]
Sidecar = Annotated[str, typer.Option(help="The address on which the etcd container listens.")]
app = typer.Typer(cls=Commands, pretty_exceptions_enable=False, add_completion=False)


@app.command(cls=Command)
def announce(within: Within, kubeconfig: Kubeconfig = None, namespace: Namespace = None) -> None:
    """Record that a drill has begun."""
    session = Session(kubeconfig=kubeconfig, namespace=namespace)
    record = DrillRecord(session.connection.api, session.connection.namespace)
    _retry(session.connection.api.seed)  # an answer sets the clock
    due = session.connection.clock.now() + timedelta(seconds=within)
    _retry(lambda: record.announce(due))


@app.command(cls=Command)
def run(  # noqa: PLR0913, PLR0917 - the command's options
    path: backup.Backup,
    sidecar: Sidecar,
    pattern: backup.Pattern = "*",
    prefix: backup.Prefix = "/registry",
    max_age: backup.MaxAge = None,
    allow_unverified: backup.AllowUnverified = False,
    work_dir: backup.WorkDir = None,
    timeout: backup.Timeout = 600,
    kubeconfig: Kubeconfig = None,
    namespace: Namespace = None,
) -> None:
    """Check the newest backup, and record the result."""
    connection = Session(kubeconfig=kubeconfig, namespace=namespace).connection
    request = Request(
        path=path,
        pattern=pattern,
        cluster_uid=_retry(connection.api.seed),
        prefix=prefix,
        max_age=backup.parse_max_age(max_age),
        allow_unverified=allow_unverified,
        work_dir=work_dir,
        timeout=timedelta(seconds=timeout),
    )
    argument = f"--listen-addr={sidecar}"
    deadline = Deadline(min(timeout, _MAX_SIDECAR_WAIT_SECONDS))
    result = check_backup(
        request, lambda: find_programs_of_sidecar(argument, deadline), connection.clock.now
    )
    print_json(result)
    _retry(lambda: DrillRecord(connection.api, connection.namespace).report(result))
    raise typer.Exit(backup.choose_exit_code(result))


def _retry[T](call: Callable[[], T]) -> T:
    return poll(call, lambda _: None, _RETRY_SECONDS)


if __name__ == "__main__":
    app()
