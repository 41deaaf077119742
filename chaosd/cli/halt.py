"""``chaosd halt``. It loads little before it writes the halt."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import timedelta
from typing import Annotated, override

import typer

from chaosd import duration
from chaosd.calls import CallFailed
from chaosd.cli.options import HaltReason, PolicyName, Timeout
from chaosd.cli.output import Failed, UsageError, note, print_error
from chaosd.cli.session import Session, command, identify_user, poll
from chaosd.config.model import TargetKind
from chaosd.kill.halt import Halting
from chaosd.kill.lead import ACTIVITY, Activity
from chaosd.ledger.ledger import Halt
from chaosd.text import local
from chaosd.victims.target import Target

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
        lease = session.access.lease.read()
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


class _TargetsOnDemand(Mapping[TargetKind, Target]):
    """The session's targets. Their code is loaded only if the halt has something to stop."""

    def __init__(self, session: Session) -> None:
        self._session = session

    @override
    def __getitem__(self, kind: TargetKind) -> Target:
        return self._session.connection.targets[kind]

    @override
    def __iter__(self) -> Iterator[TargetKind]:
        return iter(self._session.connection.targets)

    @override
    def __len__(self) -> int:
        return len(self._session.connection.targets)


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
        _TargetsOnDemand(session),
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
