"""The lines that a result adds after chaosd rebooted or terminated a node without a drain.

The worst harm of such a kill can lie outside the node, and the test has limits. So the result also
tells of:

- cluster DNS, if it lost all its pods
- *excused* workloads, which failed only while something that they may need was down
- *hung callers*: workloads without a pod on the node that still failed after all others were back
- what a worse death of the node would do

The functions take the kill's record, and the ``workload`` whose result is being written. If that is
``kill.workload``, it is the node's own result, which covers all workloads. Nothing is judged here.
"""

from collections.abc import Iterator, Mapping

from chaosd.evidence.assessment import Assessment
from chaosd.evidence.checks.table import checks_of
from chaosd.evidence.limits import SETTLE_SECONDS
from chaosd.evidence.lost_dependency import find_lost_dependency, find_serving_again_time
from chaosd.evidence.measurement import weigh
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.service_figures import in_seconds
from chaosd.evidence.wording.workload_names import name_workloads
from chaosd.history.records import Kill
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Verdict
from chaosd.text import several

_ORDERLY = "EC2 shuts a terminated machine down in order, which is milder than a power cut."
_NO_CALLERS = (
    "chaosd tested no workload without a pod on this node. To see whether a caller hangs, opt it in"
    f" and set {CHECK_PATH} on it"
)
_FIX_CALLER = (
    "It may be waiting on connections to dead pods: check it now, and restart its pods if it still"
    " fails. Then give its calls a timeout and a retry."
)


def find_excused(kill: Kill, assessment: Assessment) -> dict[str, str]:
    """Map each excused workload to the workload that was down while it failed."""
    if not kill.shown.without_drain:
        return {}
    excused = {}
    for name, assessed in assessment.workloads.items():
        if assessed.outcome is not Outcome.INCONCLUSIVE:
            continue
        # An inconclusive assessment keeps no measurements, so they come from the record.
        if dependency := find_lost_dependency(weigh(checks_of(kill, name))):
            excused[name] = dependency
    return excused


def describe_lost_dns(kill: Kill, workload: str) -> Iterator[str]:
    """Say in a clause that cluster DNS was down, in its own result and in the node's."""
    if (dns := kill.shown.cluster_dns) and workload in (kill.workload, dns):
        back = find_serving_again_time(kill.shown, dns, kill.fate_of(dns).seconds)
        lasting = f", and served again within {in_seconds(back)}" if back else ""
        yield f"cluster DNS ({dns}) lost all its pods with this node{lasting}"


def describe_excused(kill: Kill, excused: Mapping[str, str], workload: str) -> Iterator[str]:
    """Say in a clause who has no result, because something that it may need was down."""
    if not excused:
        return
    dependencies = dict.fromkeys(excused.values())
    names = ["cluster DNS" if name == kill.shown.cluster_dns else name for name in dependencies]
    down = f"during or just after an outage of {name_workloads(names)}"
    if workload in excused:
        yield f"it failed only {down}, and may need that, so chaosd doesn't judge it"
    else:
        yield f"chaosd doesn't judge {name_workloads([*excused])}, which failed only {down}"


def has_stayed_down(kill: Kill) -> bool:
    """Whether a rebooted node was neither back nor removed by the deadline."""
    is_back = kill.node_pods is not None and (kill.node_pods.has_rebooted or kill.is_node_gone)
    is_late = kill.verdict_of(kill.workload) == Verdict.NOT_RECOVERED
    return kill.kind is FailureKind.REBOOT and is_late and not is_back


def warn_of_dead_node(kill: Kill, workload: str) -> Iterator[str]:
    """Yield sentences on hung callers, and on what a worse death of the node would do."""
    if not (kill.shown.without_drain and kill.verdict):
        return
    is_of_node = workload == kill.workload
    if is_of_node and kill.shown.hung:
        first, *others = kill.shown.hung
        yield (
            f"{first.workload} had no pod on this node, but {first.failed:,} of"
            f" {several(first.tries, 'test request')} to it still failed {SETTLE_SECONDS:g} s after"
            f" the others were back. {_FIX_CALLER}"
        )
        if others:
            yield f"The same goes for {name_workloads([caller.workload for caller in others])}."
    # A StatefulSet replaces a pod only once it is known to be gone, which a dead node can't report.
    names = kill.workloads if is_of_node else (workload,)
    if stateful := [name for name in names if WorkloadKey.parse(name).kind == "StatefulSet"]:
        pods = f"the pods of {name_workloads(stateful)}"
        if has_stayed_down(kill):
            yield (
                f"While the node is down, Kubernetes doesn't replace {pods}. If the machine is off"
                " for good, delete the Node."
            )
        else:
            yield f"If a node stays down and isn't deleted, Kubernetes never replaces {pods} on it."
    if kill.kind is FailureKind.TERMINATE:
        yield _ORDERLY


def describe_tested_callers(kill: Kill) -> str | None:
    """Count the workloads without a pod on the node that got test requests, for a kill's details.

    For example: "chaosd also tested 3 workloads without a pod on this node: 2 served afterwards, 1
    kept failing". None for other kinds of kill, and if nothing was measured.
    """
    if (callers := kill.shown.hung_callers) is None:
        return _NO_CALLERS if kill.shown.without_drain and kill.shown.checks else None
    chosen = several(callers.judged + callers.unjudged, "workload")
    counts = (
        (callers.judged - len(callers.hung), "served afterwards"),
        (len(callers.hung), "kept failing"),
        (callers.unjudged, "had no result"),
    )
    results = ", ".join(f"{count:,} {words}" for count, words in counts if count)
    return f"chaosd also tested {chosen} without a pod on this node: {results}"
