"""``chaosd resume``."""

from chaosd.cli.options import PolicyName
from chaosd.cli.output import InvalidConfigError, note
from chaosd.cli.session import Session, command
from chaosd.kill.admission import Conditions
from chaosd.kill.halt import resume_now
from chaosd.outputs.status import HaltNow, status
from chaosd.text import local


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
