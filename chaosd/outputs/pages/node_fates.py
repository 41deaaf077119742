"""What became of each workload on a node that chaosd drained, rebooted or terminated."""

from collections.abc import Iterator

from msgspec import Struct

from chaosd.actions import facts_of
from chaosd.evidence.assessment import Assessment, assess
from chaosd.evidence.result import KillResult
from chaosd.evidence.timeline.rows import Tone
from chaosd.evidence.wording.account import tell
from chaosd.history.records import Kill
from chaosd.ledger.node_pods import NodePods
from chaosd.outputs.pages.recent import describe_return
from chaosd.text import several, table_lines

_WORST_FIRST = (Tone.BAD, Tone.OPEN, Tone.NEUTRAL, Tone.GOOD)
_NOT_TESTED = "not tested"
_STAYED = "not evicted"
_MAX_ROWS = 15
_TABLE_WIDTH = 78


class WorkloadFate(Struct, frozen=True):
    """What happened to a workload's ``pods``, its result as a ``word``, and if it is ``back``."""

    workload: str
    pods: str
    word: str
    tone: Tone
    back: str

    @property
    def is_tested(self) -> bool:
        """False for a DaemonSet or a static pod, of which chaosd has no more to show."""
        return self.word != _NOT_TESTED


def list_workload_fates(
    kill: Kill, assessment: Assessment, *, is_measuring: bool
) -> tuple[WorkloadFate, ...]:
    """List the workloads of a node's kill: the worst first, and DaemonSets last."""
    if kill.planned is None:
        return ()
    fates = []
    for name in dict.fromkeys((*kill.workloads, *kill.left, *kill.maybe)):
        if name != kill.workload:
            account = tell(kill, name, is_measuring=is_measuring, assessment=assessment)
            pods = ", ".join(_describe_pods(kill, name))
            back = describe_return(kill, name)[1]
            fates.append(WorkloadFate(name, pods, account.word, account.tone, back))
    fates.sort(key=lambda fate: _WORST_FIRST.index(fate.tone))
    listed = {fate.workload for fate in fates}
    what, back = _describe_daemons(kill)
    daemons = (name for name in (kill.node_pods or NodePods()).daemons if name not in listed)
    return *fates, *(WorkloadFate(name, what, _NOT_TESTED, Tone.NEUTRAL, back) for name in daemons)


def count_unlisted(kill: Kill) -> int:
    """Count the pods of a node whose workloads the record doesn't name."""
    pods = kill.node_pods or NodePods()
    return pods.unnoted + max(0, pods.daemon_pods - len(pods.daemons))


def _describe_pods(kill: Kill, workload: str) -> Iterator[str]:
    fate = kill.fate_of(workload)
    taken = kill.others.get(workload, ())
    if workload in kill.others:
        how = "went down with the node" if kill.shown.without_drain else "evicted"
        yield f"{several(len(taken), 'pod')} {how}" if taken else how
    counts = (
        (len({*kill.maybe.get(workload, ())} - {*taken}), "may have been evicted"),
        (len(fate.left), "left without chaosd's eviction"),
        (fate.moved, "moved to another node"),
        (len(fate.returned), "came back to this node"),
    )
    yield from (f"{count} {words}" for count, words in counts if count)


def _describe_daemons(kill: Kill) -> tuple[str, str]:
    """Say what happened to the pods that no drain evicts, and whether they are back."""
    if facts_of(kill.kind.action).stops_machine or kill.is_node_gone:
        return "went down with the node", "not checked"
    if kill.kind_under_way is not kill.kind or kill.workload in kill.maybe:
        return "not evicted, but may go down with the node", "not checked"
    return "stayed on the node", _STAYED


def format_fates(
    kill: Kill, result: KillResult, is_whole: bool, *, is_measuring: bool = False
) -> list[str]:
    """Return the workloads of a node's kill as the lines of a table; none for another kill."""
    is_measuring = is_measuring or result is KillResult.PENDING
    fates = list_workload_fates(kill, assess(kill), is_measuring=is_measuring)
    shown = fates if is_whole else fates[:_MAX_ROWS]
    rows = [
        (
            it.workload,
            it.word,
            it.pods + ("" if it.back == _STAYED else f"; Ready again: {it.back}"),
        )
        for it in shown
    ]
    lines = table_lines(("workload", "result", "its pods here"), rows, _TABLE_WIDTH)
    if more := len(fates) - len(shown):
        lines.append(f"and {more} more: add --verbose to see them")
    return lines
