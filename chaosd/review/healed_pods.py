"""Forget broken pods that are gone or restarted. Each costs a request when budgets are read."""

from typing import Protocol, runtime_checkable

from msgspec.structs import replace

from chaosd.calls import CallFailed, Forbidden
from chaosd.config.model import TargetKind
from chaosd.kill.context import Context
from chaosd.ledger.broken import BrokenPod
from chaosd.ledger.ledger import Ledger


@runtime_checkable
class BrokenPodReader(Protocol):
    """A Target that can read pods."""

    def is_still_broken(self, namespace: str, broken: BrokenPod) -> bool:
        """Raises CallFailed."""


def forget_healed_pods(context: Context) -> None:
    """A pod that can't be read stays. So does one whose kill is still in the ledger."""
    target: object = context.targets.get(TargetKind.POD)
    last = context.store.last
    if last is None or not isinstance(target, BrokenPodReader):
        return
    healed = set()
    for workload, broken in last.ledger.broken.items():
        try:
            if not target.is_still_broken(workload.partition("/")[0], broken):
                healed.add(broken)
        except Forbidden:
            continue
        except CallFailed:
            break  # each further read could take as long

    def forget(ledger: Ledger) -> Ledger:
        left = {workload: pod for workload, pod in ledger.broken.items() if pod not in healed}
        return replace(ledger, broken=left)

    if healed:
        context.try_change("prune the ledger", forget)
