"""``chaosd message``: send a test message."""

from typing import Annotated

import typer

from chaosd.cli.output import Failed, UsageError
from chaosd.cli.session import Session, command
from chaosd.notify.send import PLATFORM, read_addresses, send

Owner = Annotated[
    str, typer.Argument(metavar="[OWNER]", help="The team to write to. Default: platform.")
]


@command
def message(session: Session, to: Owner = PLATFORM) -> None:
    """Send a test message to each address of an owner. Exits 0 if all were sent.

    Run it in chaosd's pod, where the addresses are.
    """
    folder = session.configuration.messages.addresses
    addresses = read_addresses(folder)
    if to not in addresses:
        raise UsageError(f"no address for {to!r}: {folder} has {', '.join(addresses) or 'none'}")
    text = f"This is a test. chaosd's messages for {to} arrive here."
    failures = [send(address, "chaosd: a test message", text) for address in addresses[to]]
    answers = [failure or "sent" for failure in failures]
    lines = [f"address {number} of {to}: {answer}" for number, answer in enumerate(answers, 1)]
    session.print_result({"to": to, "answers": answers}, *lines)
    if any(failures):
        raise Failed("the message wasn't sent to every address")
