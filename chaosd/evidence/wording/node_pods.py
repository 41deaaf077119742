"""The sentences on what became of a node's pods during a kill, besides chaosd's own evictions.

Other controllers react to a drain: they evict more pods, or remove the node. A result that hid that
would be false. So the kill's record has a ``Fate`` for each workload: which of its pods left, came
back or had to wait for a node. This module words those for the result's warnings and details. For
example: "1 pod left the node without chaosd's eviction: shop/mail-7f9c-x2k4p."

``workload`` is the one whose result is being written. If that is ``kill.workload``, it is the
node's own result, which covers all workloads.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from chaosd.evidence.timeline.rows import whole_seconds
from chaosd.history.records import Kill
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Verdict
from chaosd.ledger.node_pods import Fate
from chaosd.text import as_sentence, listed, several

WHO_ELSE = "Another controller, such as an autoscaler or the descheduler, may have reacted"
_ONLY_EVICTED = " That counts as an eviction, not as a drain."


def describe_fates(kill: Kill, workload: str) -> Iterator[str]:
    """Say in sentences what became of the node, and of the pods of ``workload`` or of all."""
    pods = kill.node_pods
    if pods is None:
        return
    is_of_node = workload == kill.workload
    fates = pods.fates if is_of_node else {workload: pods.fate_of(workload)}
    if left := _list_pods({name: fate.left for name, fate in fates.items()}):
        count = several(len(left), "pod")
        yield f"{count} left the node without chaosd's eviction: {listed(left)}."
        if drain := kill.shown.partial_drain:
            yield "chaosd didn't check whether the pods that left were replaced."
            # `taken_down` was forecast before the drain: these workloads had no Ready pod
            # elsewhere.
            lost = {name for name, fate in fates.items() if fate.left and not fate.moved}
            exposed = [name for name in drain.taken_down.names if name in lost]
            if exposed:
                yield f"{listed(exposed)} had no Ready pod on another node, and may have been down."
    if doubted := _list_unconfirmed(kill, kill.maybe if is_of_node else (workload,)):
        yield f"chaosd couldn't confirm its own eviction of {listed(doubted)}."
    if vanished := _list_pods({name: fate.vanished for name, fate in fates.items()}):
        yield f"These pods of jobs finished or were removed meanwhile: {listed(vanished)}."
    if returned := _list_pods({name: fate.returned for name, fate in fates.items()}):
        text = f"{several(len(returned), 'pod')} came back to the same node: {listed(returned)}."
        yield text + (_ONLY_EVICTED if kill.shown.partial_drain else "")
    yield from _describe_waits(fates)
    if pods.is_node_gone:
        who = "probably Karpenter" if pods.is_of_karpenter else "such as an autoscaler"
        text = f"Something other than chaosd, {who}, removed the node {kill.victim} meanwhile."
        daemons = f" {several(pods.daemon_pods, 'DaemonSet pod')} went with it."
        yield text + (daemons if pods.daemon_pods and is_of_node else "")
    # The record has room for only so many pods.
    if pods.unnoted and is_of_node:
        yield f"chaosd didn't watch {several(pods.unnoted, 'more pod')} on this node."


def list_fates(kill: Kill) -> Iterator[str]:
    """Yield clauses on each workload's pods, for a kill's details. No list is cut short."""
    if kill.node_pods is None:
        return
    if doubted := _list_unconfirmed(kill, kill.maybe):
        yield f"Evictions that chaosd couldn't confirm: {', '.join(doubted)}"
    for name, fate in kill.node_pods.fates.items():
        if fate.left:
            yield f"Left without chaosd's eviction: {', '.join(_list_pods({name: fate.left}))}"
        if fate.vanished:
            yield f"Finished or removed: {', '.join(_list_pods({name: fate.vanished}))}"
        if fate.returned:
            yield f"Came back to the same node: {', '.join(_list_pods({name: fate.returned}))}"
        yield from _describe_waits({name: fate})
        if fate.why:
            yield f"{name}: {fate.why}"


def describe_comeback(kill: Kill, workload: str) -> str | None:
    """Say when the workloads of a drain, or one of them, were Ready again; None if not known.

    For example: "both workloads were Ready again within 14 s". The kill's own recovery time would
    include the *hold*, for which the node stays out of service on purpose.
    """
    # The first of a kill's workloads is the node itself.
    names = kill.workloads[1:] if workload == kill.workload else (workload,)
    if not names or kill.node_pods is None:
        return None
    slowest = 1  # never say "within 0 s"
    for name in names:
        fate = kill.node_pods.fate_of(name)
        if fate.verdict != Verdict.RECOVERED or fate.seconds is None:
            return None
        slowest = max(slowest, fate.seconds)
    subjects = {1: "it was", 2: "both workloads were"}
    subject = subjects.get(len(names), f"all {len(names):,} workloads were")
    return f"{subject} Ready again within {whole_seconds(slowest)}"


def _list_unconfirmed(kill: Kill, workloads: Iterable[str]) -> Sequence[str]:
    """List the pods that chaosd or somebody else may have taken, once the kill has its verdict."""
    if not kill.verdict:
        return ()
    # `maybe` has the evictions with an unknown outcome, and `others` the pods known to be lost.
    pods = {name: {*kill.maybe.get(name, ())} - {*kill.others.get(name, ())} for name in workloads}
    return _list_pods(pods)


def _describe_waits(fates: Mapping[str, Fate]) -> Iterator[str]:
    """Name the new pods that had to wait for a node, with the scheduler's reason for the first."""
    waits = {name: fate.waited for name, fate in fates.items() if fate.waited}
    if not waits:
        return
    pods = [f"{WorkloadKey.parse(name).namespace}/{wait.pod}" for name, wait in waits.items()]
    first, *others = pods
    reason = next(iter(waits.values())).reason or "no reason given"
    yield as_sentence(f"The new pod {first} had to wait for a node. The scheduler said: {reason}")
    if others:
        yield f"These new pods waited too: {listed(others)}."


def _list_pods(pods: Mapping[str, Iterable[str]]) -> Sequence[str]:
    """List pods as ``namespace/name``, given their names by workload."""
    return sorted(
        f"{WorkloadKey.parse(workload).namespace}/{name}"
        for workload, names in pods.items()
        for name in names
    )
