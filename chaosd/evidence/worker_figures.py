"""Puts into words what a kill showed of a *worker*, such as a queue consumer or a scheduler.

A worker takes no requests, so no test request can check its jobs. chaosd can only store how it
exits after an eviction, or whether Kubernetes restarts it while it is frozen (suspended, as if it
hung). These functions turn that record into clauses for results, and judge nothing. For example:
"the application exited with code 1, which may have cut off its jobs".
"""

from chaosd.ledger.shown import ServiceCheck
from chaosd.ledger.worker import SIGKILLED, Hang, Worker

_HANGS: dict[Hang | None, str] = {
    Hang.RESTARTED: "the frozen container was restarted",
    Hang.NO_PROBE: "it has no liveness probe, so Kubernetes would leave it hanging forever",
    Hang.UNNOTICED: "its liveness probe didn't restart it before the freeze ended",
}


def describe_reaction(worker: Worker | None, *, runs_jobs: bool) -> str | None:
    """Say how a worker exited, or whether its hang was noticed; None if neither was seen.

    ``runs_jobs`` is false for a database without a Service, which counts as a worker too. Its clean
    exit isn't worth a mention.
    """
    if worker is None or (worker.exit_code == 0 and not runs_jobs):
        return None
    # Only an eviction has an exit code, and only a freeze has a hang.
    if worker.exit_code is None:
        return _HANGS.get(worker.hang)
    exited = f"the application {describe_exit(worker)}"
    if worker.has_unclean_exit:
        return f"{exited}, which may have cut off its {'jobs' if runs_jobs else 'work'}"
    # This leaves 143 (SIGTERM), with which Java exits even after a clean shutdown.
    if worker.exit_code:
        return f"{exited}, which can be a clean shutdown, as in Java"
    return f"{exited} (a clean shutdown)"


def describe_exit(worker: Worker) -> str:
    """Say how a worker exited, in a phrase that follows its name."""
    if worker.exit_code == SIGKILLED:
        return f"was killed before it had stopped (exit code {SIGKILLED})"
    return f"exited with code {worker.exit_code}"


def explain_why_worker(check: ServiceCheck) -> str | None:
    """Say why a workload counts as a worker; None for a server, or if it only lacks a Service."""
    if check.worker is None:
        return None
    if check.worker.program:
        return f"it runs {check.worker.program}"
    return "its Service has only ports for metrics and health" if check.service else None
