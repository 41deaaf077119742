"""The sentences for an evicted pod that exited badly: what happened, and the suggested fix.

After an eviction, chaosd reads each container's exit code, and decides whether that shows a
weakness. This module only words it, and users read the text in the kill's result. A *worker* takes
jobs from a queue or a clock, instead of serving requests. An *unknown hook* is a preStop hook that
does more than sleep, so that its duration is unknown. ``grace`` and ``sleep`` are the seconds of
the pod's grace period and of a preStop sleep.
"""

from chaosd.evidence.fixes.patches import with_note
from chaosd.evidence.weakness_table import DROPS_WORK, IGNORES_SIGTERM, PRE_STOP_USES_GRACE_PERIOD
from chaosd.ledger.shown import Weakness
from chaosd.ledger.worker import SIGKILLED, SIGTERMED

_HANDLE_SIGTERM = (
    "On SIGTERM, make the program stop listening, finish its requests, close its connections, and"
    " exit. If a shell starts it, put exec before the command, or the signal never reaches it."
)
_CLOSE_CONNECTIONS = (
    "While it drains, answer with Connection: close (GOAWAY in HTTP/2), close idle connections, and"
    " end streams. Don't just exit, because that cuts requests in flight. If a request needs longer"
    " than the grace period, raise terminationGracePeriodSeconds."
)


def describe_long_sleep(container: str, sleep: int, grace: float, remedy: str) -> Weakness:
    """Describe a preStop hook that sleeps for all of the grace period, or nearly."""
    message = (
        f"the preStop hook of container {container} uses up the grace period. It sleeps for"
        f" {sleep} s of {grace:g} s, which leaves the program no time to finish its requests"
    )
    return Weakness(PRE_STOP_USES_GRACE_PERIOD, message, remedy)


def describe_unfinished_stop(container: str, grace: float) -> Weakness:
    """Describe a server that closed its port, and still had to be killed."""
    message = (
        f"container {container} stopped listening, but was killed at the end of its {grace:g} s"
        f" (exit code {SIGKILLED}), so open connections or unfinished work seem to keep it running"
    )
    return Weakness(IGNORES_SIGTERM, message, _CLOSE_CONNECTIONS)


def describe_killed_container(
    container: str, grace: float, note: str | None, *, has_unknown_hook: bool
) -> Weakness:
    """Describe a container that had to be killed. ``note`` is added to the fix."""
    message = f"container {container} {_describe_sigkill(grace)}"
    remedy = with_note(_HANDLE_SIGTERM, note)
    if has_unknown_hook:
        message += ". Either its preStop hook doesn't end in time, or it ignores SIGTERM"
        return Weakness(IGNORES_SIGTERM, message, f"Check that the hook ends. {remedy}")
    return Weakness(IGNORES_SIGTERM, f"{message}, so it seems to ignore SIGTERM", remedy)


def advise_sleep_too(sleep: int, new_grace: int) -> str:
    """Say that a server that learns to exit on SIGTERM then needs a preStop sleep."""
    return (
        f"A server and its sidecars then also need a preStop sleep of at least {sleep} s, or new"
        f" connections fail. For that, raise terminationGracePeriodSeconds to {new_grace}."
    )


def describe_killed_worker(
    container: str, grace: float, *, has_unknown_hook: bool, has_shell: bool
) -> Weakness:
    """Describe a worker that had to be killed. Each possible cause has the same exit code."""
    slow = "its preStop hook or its jobs" if has_unknown_hook else "its jobs"
    message = (
        f"container {container} {_describe_sigkill(grace)}. Either {slow} need longer, or it"
        " doesn't react to SIGTERM"
    )
    remedy = f"If its jobs need longer than {grace:g} s, raise terminationGracePeriodSeconds."
    return Weakness(IGNORES_SIGTERM, message, f"{remedy} {_advise_worker(has_shell=has_shell)}")


def describe_unclean_exit(
    container: str, exit_code: int | None, *, is_out_of_memory: bool, has_shell: bool
) -> Weakness:
    """Describe a worker whose exit may have cut off jobs."""
    what, remedy = f"exited with code {exit_code}", _advise_worker(has_shell=has_shell)
    if is_out_of_memory:
        what, remedy = "ran out of memory", "Give it enough memory to finish its jobs."
    message = f"container {container} {what} when it was told to stop"
    return Weakness(DROPS_WORK, f"{message}, so jobs in progress may have been cut off", remedy)


def describe_sigterm_exit(container: str, *, is_at_once: bool) -> str:
    """Say why a worker's exit code 143 neither shows nor rules out lost jobs."""
    return (
        f"SIGTERM ended container {container}{' at once' if is_at_once else ''}"
        f" (exit code {SIGTERMED}), so work in progress may be lost. Check that it handles"
        " SIGTERM: some runtimes, like Java, also exit 143 after a clean shutdown"
    )


def _describe_sigkill(grace: float) -> str:
    return f"was killed at the end of its {grace:g} s (exit code {SIGKILLED})"


def _advise_worker(*, has_shell: bool) -> str:
    """Say how a worker should stop. Without ``has_shell``, a shell may still start it."""
    shell = "A shell starts it: unless you have already," if has_shell else "If a shell starts it,"
    return (
        "On SIGTERM, make the worker finish its jobs or return them to the queue, and exit 0."
        f" {shell} put exec before the worker's command, or SIGTERM may never reach it."
    )
