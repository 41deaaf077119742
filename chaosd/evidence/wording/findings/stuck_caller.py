"""Words the finding that a real client stayed on a frozen pod, and what its retest showed.

A *freeze* suspends one pod of a *backend*, as if it hung. A caller that keeps its connection to
that pod needs a fix, which only another freeze can confirm. ``stuck_callers`` decides how far that
has come. The report, messages and the reason for sparing the backend quote this text.
"""

from datetime import datetime

from chaosd.evidence.caller_figures import describe_sending
from chaosd.ledger.callers import Caller, Conduct


def describe_stuck_caller(
    caller: Caller, backend: str, day: datetime, *, was_lucky: bool, has_redialed: bool
) -> str:
    """Say what a caller did in the freeze on ``day``, in a phrase that follows its name.

    The flags give the reason why a retest in which it disconnected has confirmed no fix.
    """
    pod = f"a frozen pod of {backend} on {day.day} {day:%B}"
    text = f"kept waiting for {pod}, and may have been stuck"
    if caller.conduct is Conduct.KEPT_SENDING:
        text = f"kept sending to {pod}, {describe_sending(caller)}"
    if was_lucky:
        text += (
            ". In a retest it disconnected, but may have reached a healthy pod by luck."
            " To confirm the fix, repeat the freeze or run a witness"
        )
    elif has_redialed:
        text += (
            ". In a retest it disconnected, but connected to the frozen pod again and waited"
            " there. Only a witness can show whether that is harmless"
        )
    return text
