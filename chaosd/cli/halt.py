"""``chaosd halt`` and ``chaosd resume``."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from datetime import timedelta
from typing import Annotated

import typer

from chaosd import duration
from chaosd.calls import CallFailed
from chaosd.cli.options import HaltReason, PolicyName, Timeout
from chaosd.cli.output import Failed, InvalidConfigError, UsageError, note, print_error
from chaosd.cli.session import Session, command, identify_user, poll
from chaosd.kill.admission import Conditions
from chaosd.kill.halt import Halting, resume_now
from chaosd.kill.lead import ACTIVITY, Activity
from chaosd.ledger.ledger import Halt
from chaosd.outputs.status import HaltNow, status
from chaosd.text import local

HaltDuration = Annotated[
    str, typer.Option("--for", metavar="DURATION", help="End the halt after this time, like 2h.")
]


@command
def halt(
    session: Session,
    reason: HaltReason = "",
    lasts: HaltDuration = "",
    policy: PolicyName = "",
    timeout: Timeout = 60,
) -> None:
    """Stop everything, or one policy, until `chaosd resume` or for some time.

    The halt takes effect as soon as it is written. Frozen pods are then thawed, and blocked
    connections are allowed again. Exits 0 once no action is in progress. A halt never shortens
    another one.
    """
    try:
        length = duration.parse(lasts) if lasts else None
    except ValueError as error:
        raise UsageError(f"--for {lasts!r}: {error}") from None
    is_policy_checked = not policy or session.check_policy(policy)
    session.connect_to_change()
    in_force, pending = halt_and_wait(session, reason, timeout, policy, length)
    summary = "halted everything"
    end = "you run `chaosd resume`"
    if policy:
        summary = f"paused policy {policy}"
        end = f"you run `chaosd resume --policy {policy}`"
    if in_force.until is not None:
        end = f"{local(in_force.until, session.zone)}, unless {end} earlier"
    lines = [f"{summary} by {in_force.who} at {local(in_force.at, session.zone)}: {in_force.why}"]
    if not pending:
        lines.append(f"{'it kills nothing' if policy else 'nothing is killed'} until {end}")
    document = {"policy": policy or None, "halt": in_force, "waitingFor": pending}
    session.print_change({"acknowledged": not pending, **document}, *lines)
    if pending:
        raise Failed(
            f"the outcome of {', '.join(pending)} is not known yet. The halt stays active; run "
            "the command again to keep waiting"
        )
    if not is_policy_checked:
        _check_policy_name(session, policy)


def _check_policy_name(session: Session, policy: str) -> None:
    """Check a policy's name against the Lease and the ledger, when there is no configuration.

    Raises Failed if the leader has no such policy. Warns if the leader's policies are unknown.
    """
    names = None
    with suppress(CallFailed):
        lease = session.connection.lease.read()
        names = Activity.read(lease.annotations.get(ACTIVITY)).policies if lease else None
    intents = session.store.read().ledger.all_intents()
    if policy in (names or ()) or any(policy == intent.policy for intent in intents):
        return
    advice = "halt everything with `chaosd halt`"
    if names is not None:
        raise Failed(
            f"the leader has no policy {policy}, so this pause stops nothing: name one of "
            f"{', '.join(sorted(names)) or 'its policies'}, or {advice}"
        )
    print_error(
        f"warning: is there a policy {policy}? The ledger has no record of it. If the name is "
        f"wrong, nothing was halted: check it with --file, or {advice}"
    )


def halt_and_wait(
    session: Session,
    reason: str,
    timeout: float,
    policy: str = "",
    length: timedelta | None = None,
) -> tuple[Halt, Sequence[str]]:
    """Halt, and wait until no action is in progress. The halt stays in force after a timeout.

    Returns the halt in force (an earlier one, if that lasts longer) and the actions still pending.
    """
    clock = session.clock
    now = clock.stamp()
    if length and clock.doubt():
        note("the API server's time is unknown, so the halt lasts until chaosd resume")
        length = None
    # An empty or overlong reason must never prevent a halt.
    stored_reason = reason.strip()[:500] or "no reason given"
    requested = Halt(identify_user(), stored_reason, now, now + length if length else None)
    halting = Halting(
        session.store,
        clock,
        session.connection.targets,
        requested,
        policy,
        read_configuration=lambda: session.valid_configuration,
    )
    pending = poll(halting.step, _describe_pending, timeout)
    ledger = session.store.read().ledger
    stored = ledger.paused.get(policy) if policy else ledger.halt
    return stored or requested, pending


def _describe_pending(actions: Sequence[str]) -> str | None:
    return f"waiting for {', '.join(actions)}" if actions else None


@command
def resume(session: Session, policy: PolicyName = "") -> None:
    """Allow kills again after a global halt, or after the pause of one policy.

    This ends a halt that was set by the command or by the annotation chaosd.io/halt, and the wait
    after an outage of the API server or chaosd. It lists what still stops chaosd: paused policies,
    and halted: true in the configuration.
    """
    session.connect_to_change()
    before = _list_halts(session)
    outage = session.store.read().ledger.resumed
    if policy and all(policy != halt.policy for halt in before):
        session.check_policy(policy)
    resume_now(session.store, policy)
    remaining = _list_halts(session)
    ended = [halt for halt in before if halt not in remaining]
    lines = [f"resumed {_describe_halt(halt)}" for halt in ended]
    if not ended:
        what = f"policy {policy} was not paused" if policy else "no global halt was active"
        lines = [f"{what}: there was nothing to resume"]
    if outage and not ended and not policy:
        until = local(outage.at, session.zone)
        lines = [f"no halt was active; kills no longer wait because of the outage until {until}"]
    lines += [f"not resumed: {_describe_halt(halt)}" for halt in remaining]
    paused = [halt.policy for halt in remaining if halt.policy]
    lines += [f"to resume policy {name}: chaosd resume --policy {name}" for name in paused]
    session.print_change({"resumed": bool(ended), "was": ended, "stillHalted": remaining}, *lines)
    if session.configuration_error and not isinstance(
        session.configuration_error, InvalidConfigError
    ):
        note(f"can't check the configuration for halted: true: {session.configuration_error}")


def _list_halts(session: Session) -> list[HaltNow]:
    """List everything that stops chaosd now, including an invalid configuration."""
    version = session.store.read()
    error = session.configuration_error
    conditions = Conditions(session.clock.now(), annotation_halt=version.annotation_halt)
    current = status(version.ledger, session.valid_configuration, conditions)
    halts = [*current.halts, *current.paused]
    if isinstance(error, InvalidConfigError):
        halts.append(HaltNow("configuration", "the configuration", str(error)))
    return halts


def _describe_halt(halt: HaltNow) -> str:
    what = f"policy {halt.policy}, paused" if halt.policy else "everything, halted"
    return f"{what} by {halt.who}: {halt.why}"
