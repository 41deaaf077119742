"""The part of an explanation that says what would become of each workload on a node."""

from collections.abc import Mapping

from msgspec import Struct

from chaosd.actions import facts_of, skips_drain
from chaosd.config.model import Policy
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.node_pods import NodePods
from chaosd.reasons import Reasons
from chaosd.victims.target import Examined

_DIES = "goes down with the node"


class ForeseenFate(Struct, frozen=True, rename="camel"):
    """A workload with so many ``pods`` on the node, and their ``fate`` in words."""

    workload: str
    pods: int
    fate: str


def foresee_fates(
    policy: Policy, examined: Examined, failures: Mapping[str, Reasons]
) -> tuple[ForeseenFate, ...]:
    """List a node's workloads: first those at risk, and DaemonSets last.

    ``failures`` has what earlier kills have shown against each of them.
    """
    pods = examined.node_pods or NodePods()
    rows = []
    for workload, names in pods.noted.items():
        clauses = [_DIES if skips_drain(policy) else "evicted"]
        if policy.node.partial:
            namespace = WorkloadKey.parse(workload).namespace
            stays = (examined.staying.get(f"{namespace}/{name}", ()) for name in names.values())
            why = "; ".join(dict.fromkeys(it.explanation for reasons in stays for it in reasons))
            clauses = ["one pod is evicted" if workload in examined.chosen else f"stays: {why}"]
        elif workload in examined.outages:
            clauses.append("no other pod is Ready")
        if not policy.node.partial or workload in examined.chosen:
            clauses += (
                reason.detail.removeprefix(f"{workload} ") for reason in failures.get(workload, ())
            )
        rows.append((len(clauses) == 1, ForeseenFate(workload, len(names), "; ".join(clauses))))
    rows.sort(key=lambda row: (row[0], row[1].workload))
    of_daemons = _DIES if facts_of(policy.action).stops_machine else "stays on the node"
    return *(fate for _, fate in rows), *(ForeseenFate(it, 1, of_daemons) for it in pods.daemons)
