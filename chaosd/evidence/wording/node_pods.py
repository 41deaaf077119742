"""The words for what became of a node's pods, besides chaosd's own evictions.

Other controllers act during a drain, and a result that hid that would be false. For example:
"1 pod left the node without chaosd's eviction: shop/mail-7f9c-x2k4p."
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
    if left := _paths({name: fate.left for name, fate in fates.items()}):
        count = several(len(left), "pod")
        yield f"{count} left the node without chaosd's eviction: {listed(left)}."
        if drain := kill.shown.partial_drain:
            yield "chaosd didn't check whether the pods that left were replaced."
            lost = {name for name, fate in fates.items() if fate.left and not fate.moved}
            exposed = [name for name in drain.taken_down.names if name in lost]
            if exposed:
                yield f"{listed(exposed)} had no Ready pod on another node, and may have been down."
    if doubted := _unconfirmed(kill, kill.maybe if is_of_node else (workload,)):
        yield f"chaosd couldn't confirm its own eviction of {listed(doubted)}."
    if vanished := _paths({name: fate.vanished for name, fate in fates.items()}):
        yield f"These pods of jobs finished or were removed meanwhile: {listed(vanished)}."
    if returned := _paths({name: fate.returned for name, fate in fates.items()}):
        text = f"{several(len(returned), 'pod')} came back to the same node: {listed(returned)}."
        yield text + (_ONLY_EVICTED if kill.shown.partial_drain else "")
    yield from _describe_waits(fates)
    if pods.is_node_gone:
        who = "probably Karpenter" if pods.is_of_karpenter else "such as an autoscaler"
        text = f"Something other than chaosd, {who}, removed the node {kill.victim} meanwhile."
        daemons = f" {several(pods.daemon_pods, 'DaemonSet pod')} went with it."
        yield text + (daemons if pods.daemon_pods and is_of_node else "")
    if pods.unnoted and is_of_node:
        yield f"chaosd didn't watch {several(pods.unnoted, 'more pod')} on this node."


def list_fates(kill: Kill) -> Iterator[str]:
    """Give a clause for each workload with something to tell. Unlike a result, it names all."""
    if kill.node_pods is None:
        return
    if doubted := _unconfirmed(kill, kill.maybe):
        yield f"Evictions that chaosd couldn't confirm: {', '.join(doubted)}"
    for name, fate in kill.node_pods.fates.items():
        if fate.left:
            yield f"Left without chaosd's eviction: {', '.join(_paths({name: fate.left}))}"
        if fate.vanished:
            yield f"Finished or removed: {', '.join(_paths({name: fate.vanished}))}"
        if fate.returned:
            yield f"Came back to the same node: {', '.join(_paths({name: fate.returned}))}"
        yield from _describe_waits({name: fate})
        if fate.why:
            yield f"{name}: {fate.why}"


def describe_comeback(kill: Kill, workload: str) -> str | None:
    """Say when the workloads of a drain, or one of them, were Ready again; None if not known.

    The kill's own time would include the hold.
    """
    fates = kill.node_pods.fates if kill.node_pods else {}
    names = kill.workloads[1:] if workload == kill.workload else (workload,)
    times = [
        fate.seconds if (fate := fates.get(name)) and fate.verdict == Verdict.RECOVERED else None
        for name in names
    ]
    if not times or None in times:
        return None
    subjects = {1: "it was", 2: "both workloads were"}
    subject = subjects.get(len(names), f"all {len(names):,} workloads were")
    return f"{subject} Ready again within {whole_seconds(max(filter(None, times), default=1))}"


def _unconfirmed(kill: Kill, workloads: Iterable[str]) -> Sequence[str]:
    """List the pods that chaosd or somebody else may have taken, once the kill has its verdict."""
    if not kill.verdict:
        return ()
    return _paths(
        {name: {*kill.maybe.get(name, ())} - {*kill.others.get(name, ())} for name in workloads}
    )


def _describe_waits(fates: Mapping[str, Fate]) -> Iterator[str]:
    waits = {name: fate.waited for name, fate in fates.items() if fate.waited}
    if not waits:
        return
    first, *others = (f"{WorkloadKey.parse(name).namespace}/{w.pod}" for name, w in waits.items())
    reason = next(iter(waits.values())).reason or "no reason given"
    yield as_sentence(f"The new pod {first} had to wait for a node. The scheduler said: {reason}")
    if others:
        yield f"These new pods waited too: {listed(others)}."


def _paths(pods: Mapping[str, Iterable[str]]) -> Sequence[str]:
    """List pods as ``namespace/name``, given their names by workload."""
    return sorted(
        f"{WorkloadKey.parse(workload).namespace}/{name}"
        for workload, names in pods.items()
        for name in names
    )
