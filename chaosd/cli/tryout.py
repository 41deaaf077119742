"""``chaosd try``: one eviction from this machine, with nothing installed in the cluster."""

import secrets
import shlex
import sys
from typing import Annotated

import typer
from msgspec.structs import replace

from chaosd.calls import CallFailed
from chaosd.cli.options import Context, Kubeconfig, NameArgument, OutputFormat, join_name, not_empty
from chaosd.cli.output import UsageError, describe_error, note, write
from chaosd.cli.requests import Answer
from chaosd.cli.session import Session, escape_unprintable_output, identify_user, poll
from chaosd.cli.tryout_result import judge_try, print_try
from chaosd.cli.verdict import INTERRUPTED, AttemptState
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.attempt import SKIPPED
from chaosd.ledger.ledger import Request, Result, Victim
from chaosd.ledger.rules import REQUEST_LIFETIME
from chaosd.measure.front_door.door import parse_url
from chaosd.reasons import Code, Reason
from chaosd.text import one_line
from chaosd.tryout import target
from chaosd.tryout.names import parse_deployment
from chaosd.tryout.run import Run
from chaosd.tryout.settings import POLICY
from chaosd.tryout.suggestion import find_url
from chaosd.tryout.unchecked import Unchecked

_MAX_SECONDS = 13 * 60.0
"""The deadline and 3 minutes. Only a silent API server needs it."""
_ANY_URL = "https://HOST/PATH"
_URL = "Where users reach it. It gets GET requests during the test, and must answer 2xx."
_CONFIRM = "For scripts: the name of the context, instead of typing it."
_STRICT = "--no-strict: also exit 0 if it only recovered, as without --url."

Workload = Annotated[str, typer.Argument(metavar="deployment/NAME", help="The Deployment to test.")]
Namespace = Annotated[
    str | None,
    typer.Option(
        "--namespace", "-n", metavar="NAME", help="Its namespace. Default: the context's."
    ),
]
Url = Annotated[str | None, typer.Option("--url", metavar="URL", callback=not_empty, help=_URL)]
Confirm = Annotated[str | None, typer.Option(metavar="CONTEXT", callback=not_empty, help=_CONFIRM)]
Strict = Annotated[bool, typer.Option("--strict/--no-strict", help=_STRICT)]


def try_(  # noqa: PLR0913, PLR0917 - each is an option of the command
    workload: Workload,
    name: NameArgument = "",
    namespace: Namespace = None,
    url: Url = None,
    confirm: Confirm = None,
    strict: Strict = True,
    kubeconfig: Kubeconfig = None,
    context: Context = None,
    output: OutputFormat = "text",
) -> None:
    """Evict one pod of a Deployment, with nothing installed, and show the result.

    It uses your credentials, and asks first. It respects PodDisruptionBudgets and opt-outs.

    It exits 0 if the workload survived, which needs --url, 3 if it failed, and 1 if nothing was
    evicted. Otherwise it exits 4. With --no-strict, it exits 0 if the workload recovered.
    """
    escape_unprintable_output()
    session = Session(kubeconfig=kubeconfig, context=context, output=output)

    def read_default() -> str | None:
        return session.access.server.context_namespace()

    try:
        key = parse_deployment(join_name(workload, name), namespace, read_default)
    except ValueError as error:
        raise UsageError(str(error)) from None
    if url is not None:
        try:
            parse_url(url)
        except ValueError as error:
            raise UsageError(f"--url: {error}") from None
    raise typer.Exit(Tryout(session, key, url, confirm).run(is_strict=strict))


class Tryout:
    """The dialogue of one command: choose a pod, ask, evict, and tell the result."""

    def __init__(
        self, session: Session, workload: WorkloadKey, url: str | None, confirm: str | None
    ) -> None:
        self._session = session
        self._connection = session.connection
        self._workload = workload
        self._url = url
        self._suggested_url: str | None = None
        where = self._connection.where()
        self._context = where.context or where.server  # a pod's service account has no context
        if confirm not in (None, self._context):
            raise UsageError(f"--confirm names {confirm!r}, but the context is {self._context!r}")
        self._is_confirmed = confirm is not None
        now = self._connection.clock.stamp()
        self._request = Request(
            secrets.token_hex(4),
            POLICY,
            identify_user(),
            now,
            now + REQUEST_LIFETIME,
            str(workload),
        )
        self._live: Run | None = None

    def run(self, *, is_strict: bool) -> int:
        """Print an account whatever goes wrong, and return the exit code. Raises UsageError."""
        is_interrupted = False
        try:
            answer = self._choose_and_evict()
        except KeyboardInterrupt:
            is_interrupted = True
            answer = Answer(*self._live.read()) if self._live else self._refuse(target.INTERRUPTED)
        except CallFailed as error:
            answer = self._refuse(Reason(Code.UNREADABLE, describe_error(error, read_only=True)))
        state = self._judge(answer).finish(is_strict=is_strict, is_interrupted=is_interrupted)
        if state.waiting:
            ended = "was interrupted" if is_interrupted else "timed out"
            rest = "Its measurements are lost, and it left nothing in the cluster."
            if answer.intent and answer.intent.unsettled:
                rest = "The eviction may still happen."
            state = state.with_warnings(f"The command {ended}. {rest}")
        print_try(self._session, answer, state, self._url, self._suggested_url)
        return INTERRUPTED if is_interrupted else state.ending.exit_code

    def _choose_and_evict(self) -> Answer:
        with Run(self._connection, self._request, note) as dry_run:
            dry_run.start()
            dry_run.wait_for_attempt()
        chosen = Answer(*dry_run.read())
        if chosen.intent is None:
            return chosen
        pod = chosen.intent.victim
        if self._url is None:
            self._suggested_url = find_url(self._connection.api, self._workload, pod.name)
        self._show_plan(pod, dry_run.unchecked)
        if not (self._is_confirmed or self._ask()):
            return self._refuse(Reason(Code.NOT_CONFIRMED, "that was not the context's name"))
        with Run(self._connection, self._request, note, pod, self._url) as live:
            self._live = live
            live.start()
            poll(lambda: Answer(*live.read()), self._describe_progress, _MAX_SECONDS)
        return Answer(*live.read())

    def _show_plan(self, pod: Victim, unchecked: set[Unchecked]) -> None:
        url = self._suggested_url
        suggestion = f". An Ingress has {shlex.quote(url)}" if url else ""
        for line in (
            f"chaosd will evict one pod of {self._workload}. Real requests may fail.",
            f"  Context  {self._context} ({self._connection.where().server})",
            f"  Pod      {pod.name}",
            f"  URL      {self._url or f'none, so chaosd sends no test requests{suggestion}'}",
            *(f"Not checked: {check.value}." for check in Unchecked if check in unchecked),
        ):
            write(one_line(line), err=True)

    def _ask(self) -> bool:
        if not (sys.stdin and sys.stdin.isatty()):
            option = f"--confirm {shlex.quote(self._context)}"
            raise UsageError(f"nothing was evicted: without a terminal, add {option}")
        typer.echo("Type the context name to confirm: ", nl=False, err=True)
        return sys.stdin.buffer.readline().decode(errors="replace").strip() == self._context

    def _refuse(self, reason: Reason) -> Answer:
        return Answer(replace(self._request, answer=SKIPPED, reasons=(reason,)))

    def _judge(self, answer: Answer) -> AttemptState:
        url_to_add = None if self._url else self._suggested_url or _ANY_URL
        return judge_try(answer, self._connection.clock.now(), url_to_add)

    def _describe_progress(self, answer: Answer) -> str | None:
        intent = answer.intent
        if intent is None:
            checked = "that the URL answers" if self._url else "the pod again"
            return None if answer.request.answer else f"checking {checked}"
        if intent.result is Result.KILLED:
            self._session.note_once(f"evicted {intent.victim.name}")
            if self._url:
                self._session.note_once(
                    "sending test requests until 30 s after the pod's end or the last failure"
                )
        return self._judge(answer).waiting
