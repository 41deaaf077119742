"""``chaosd attempt``: ask the leader for one attempt, through the ledger."""

from typing import Annotated, Literal

import typer

from chaosd.cli.names import resolve_workload
from chaosd.cli.options import not_empty, parse_seconds
from chaosd.cli.output import Failed, UsageError, note
from chaosd.cli.requests import (
    GOES_ON,
    NOT_TAKEN,
    Answer,
    cancel,
    new_request,
    post,
    require_leader,
    wait_for_answer,
)
from chaosd.cli.session import Session, command
from chaosd.history.records import Kill
from chaosd.kill.attempt import BEGUN, SKIPPED
from chaosd.ledger.ledger import Result
lazy from chaosd.cli.verdict import run_for_verdict

_VERDICT = "Wait for the kill's result. Exits 0 if it survived, 3 if it failed, else 4."
_STRICT = "With --verdict: --no-strict also exits 0 if it only recovered. Default: --strict."
_VERBOSE = "With --verdict: add the kill's full results."
_TIMEOUT = "With --verdict: how long to wait. Default: until 5 minutes after the kill's deadline."
_OUTPUT = "Text for people, JSON or YAML for programs, or with --verdict JUnit XML for CI."

PolicyArgument = Annotated[str, typer.Argument(metavar="POLICY", help="A configured policy.")]
TargetOption = Annotated[
    str,
    typer.Option(
        metavar="WORKLOAD", callback=not_empty, help="The workload. Default: a random one."
    ),
]
VerdictOption = Annotated[bool, typer.Option("--verdict", help=_VERDICT)]
StrictOption = Annotated[bool | None, typer.Option("--strict/--no-strict", help=_STRICT)]
VerboseOption = Annotated[bool, typer.Option("--verbose", help=_VERBOSE)]
TimeoutOption = Annotated[
    float | None, typer.Option(parser=parse_seconds, metavar="DURATION", help=_TIMEOUT)
]
OutputOption = Annotated[
    Literal["text", "json", "yaml", "junit"], typer.Option("--output", "-o", help=_OUTPUT)
]


@command
def attempt(
    session: Session,
    policy: PolicyArgument,
    target: TargetOption = "",
    verdict: VerdictOption = False,
    strict: StrictOption = None,
    verbose: VerboseOption = False,
    timeout: TimeoutOption = None,
    output: OutputOption = "text",
) -> None:
    """Ask chaosd to run a policy once, now. Exits 0 if it killed, or would have in a dry run.

    All safety rules still apply, such as the allowed hours, limits, PodDisruptionBudgets and halts.
    If one of them forbids the kill, the command says why. Ctrl-C cancels it until the kill begins.

    With --verdict, it waits for the result. It exits 0 if the workload survived (it passed a test),
    4 if it only recovered (its pods are Ready again), and 1 if nothing was killed.
    """
    if not verdict and (timeout is not None or output == "junit"):
        raise UsageError(f"{'--timeout' if timeout else '--output junit'} needs --verdict")
    if not verdict and (strict is not None or verbose):
        flag = {True: "--strict", False: "--no-strict", None: "--verbose"}[strict]
        raise UsageError(f"{flag} needs --verdict")
    workload = resolve_workload(session, target, "target") if target else ""
    session.check_policy(policy)  # without a configuration, the leader checks it
    session.connect_to_change()
    request = new_request(session, policy, workload)
    if verdict:
        run_for_verdict(
            session,
            request,
            timeout,
            as_junit=output == "junit",
            is_strict=strict is not False,
            is_verbose=verbose,
        )
        return
    require_leader(session)
    try:
        note(post(session, request))
        answer = wait_for_answer(session, request)
    except KeyboardInterrupt:
        note("cancelled, so nothing was killed" if cancel(session, request) else GOES_ON)
        raise
    if answer.result == NOT_TAKEN and not cancel(session, request):
        note(GOES_ON)
    _print_result(session, answer)


def _print_result(session: Session, answer: Answer) -> None:
    """Print the attempt's result. Raises Failed unless it killed, began to, or was a dry run."""
    if answer.result in (Result.KILLED, Result.DRY_RUN, BEGUN):
        session.print_change(answer.document, answer.summary)
        return
    session.print_change(answer.document)
    raise Failed(describe_failure(answer))


def describe_failure(answer: Answer) -> str:
    """Say why an attempt didn't kill. It says "nothing was killed" only if that is certain."""
    why = "\n  ".join(answer.refusal)
    intent = answer.intent
    if intent is None:
        return f"skipped, so nothing was killed: {why}" if answer.result == SKIPPED else why
    if intent.result in (Result.REFUSED, Result.FAILED) and Kill.of(intent) is None:
        step = f"try again, and if that fails too, run `chaosd explain {intent.workload}`"
        return f"{answer.summary}\n  nothing was killed\n  next step: {step}"
    return why
