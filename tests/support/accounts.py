"""What ``chaosd history`` prints of one kill."""

from chaosd.evidence.wording.history_answer import judge_kill
from chaosd.outputs.pages.page import text


def in_history(kill, *, verbose=False):
    """Its lines as one, with single spaces."""
    fields = {
        "sentences": [""],
        "kills": [judge_kill(kill)],
        "verbose": verbose,
    }
    return " ".join(text("history.txt", kill.at, "UTC", fields | {"port_forward": None}).split())
