"""The part of an explanation that says what a reboot or termination without a drain would cost."""

from collections.abc import Iterator, Mapping

from msgspec import Struct

from chaosd.config.model import Action
from chaosd.text import listed
from chaosd.victims.target import Examined, SuddenLoss

_NOTICE_SECONDS = 50
"""The default ``--node-monitor-grace-period`` since Kubernetes 1.32. It was 40 s before."""
_REMOVAL_SECONDS = 120
"""Until a cloud's controller has deleted the Node, and the garbage collector its pods."""


class DeadNodeExplained(Struct, frozen=True, rename="camel"):
    """For how long each workload that loses all its pods would be ``down``, in words.

    ``summary`` has sentences on the other workloads. The times assume the defaults of Kubernetes.
    """

    down: Mapping[str, str] = {}
    summary: tuple[str, ...] = ()


def explain_dead_node(examined: Examined, action: Action) -> DeadNodeExplained | None:
    """Explain what a machine's sudden end would cost; None if a drain comes first."""
    if (loss := examined.sudden_loss) is None:
        return None
    down = {name: _describe_outage(wait, action) for name, wait in loss.waits.items()}
    return DeadNodeExplained(down, tuple(_summarize(loss)))


def _describe_outage(wait: int | None, action: Action) -> str:
    if action is Action.TERMINATE:
        seconds = _REMOVAL_SECONDS if wait is None else _NOTICE_SECONDS + wait
        return (
            f"down for {_about(min(seconds, _REMOVAL_SECONDS))}, and then until a new pod is Ready"
        )
    if wait is None:
        stays_down = "Kubernetes never replaces its pods by itself"
    else:
        stays_down = f"Kubernetes replaces its pods after {_about(_NOTICE_SECONDS + wait)}"
    return f"down until the machine has booted and a pod is Ready; if it stays off, {stays_down}"


def _about(seconds: int) -> str:
    return f"about {round(seconds / 60):,} min"


def _summarize(loss: SuddenLoss) -> Iterator[str]:
    if loss.cluster_dns:
        yield f"{loss.cluster_dns} is cluster DNS: name lookups would fail in the whole cluster."
    if loss.weakened:
        yield (
            f"Some requests to {listed(loss.weakened)} would fail for up to about"
            f" {_NOTICE_SECONDS} s, until Kubernetes notices the dead node."
        )
