"""The fields that the history stores for each kill."""

from datetime import datetime
from typing import Annotated

from msgspec import Meta, Struct, field

from chaosd.config.model import Action
from chaosd.history.times import Times
from chaosd.ledger.ledger import UNKNOWN, EtcdCost, Revision
from chaosd.ledger.node_pods import NodePods
from chaosd.ledger.other_alert import OtherAlert
from chaosd.ledger.shown import Shown

_Time = Annotated[datetime, Meta(tz=True)]


class KillFields(Struct, frozen=True, rename="camel", omit_defaults=True):
    """The stored fields of a kill, which ``old_records`` upgrades.

    Everything else uses the subclass ``records.Kill``, which is built from upgraded fields.
    """

    id: str
    at: _Time
    policy: str
    action: Action
    """What was really done: the name of its kind of failure."""
    workload: str
    victim: str
    ended: _Time | None = None
    """When nothing was left to wait for; None while it is in progress."""
    verdict: str = ""
    seconds: int | None = None
    """How long the workload took to recover, if it did."""
    why: str = ""
    """Explains any verdict other than recovered, and names the probes that failed."""
    unclear: bool = False
    """Whether it is unknown if chaosd caused it."""
    others: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """The pods that were lost besides the victim, by workload."""
    shown: Shown = Shown()
    """What the kill showed about ``workload``, as in the ledger."""
    revision: Revision = UNKNOWN
    """The revision of ``workload``."""
    planned: Action | None = None
    """For a node, what the policy intended."""
    shortfall: str = ""
    """For a node, a freeze or several pods, what was left undone and why."""
    maybe: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """Like ``others``, for steps with an unknown outcome. Has the node if it may have gone down."""
    times: Times | None = None
    """None if none were stored, or its ConfigMap had no room for them."""
    etcd: dict[str, EtcdCost] = field(default_factory=dict)
    """What it cost each etcd cluster that was measured."""
    failed_probes: tuple[str, ...] = ()
    """The names of the probes that failed because of it."""
    url: str | None = None
    """The address of its page. Only answers have it: it is never stored."""
    with_data: tuple[str, ...] = ()
    """The workloads that were seen to keep data. Their kind counts too: read ``keeps_data``."""
    ended_by_probe: str | None = None
    """The name of the probe that ended a freeze or a cut early."""
    has_found_no_node: bool = False
    """Whether the scheduler had found no node for the new pod by the deadline."""
    needs_longer_deadline: bool = False
    """Whether it is inconclusive only because Kubernetes held back the new pod for too long."""
    outages: dict[str, int] = field(default_factory=dict)
    """The healthy workloads that lost all their pods with a node, with the number of those."""
    node_pods: NodePods | None = None
    """What became of a node's pods. None for other victims, or if that is unknown."""
    other_alert: OtherAlert | None = None
    """None unless an alert of another namespace fired. Up to 0.6.0, that was a failed probe."""
    node: str | None = None
    """Where the victim ran. None for a node, or if that is unknown, as up to 0.6.0."""

    @property
    def left(self) -> dict[str, tuple[str, ...]]:
        """The pods that left its node without chaosd's eviction, by workload."""
        return self.node_pods.left if self.node_pods else {}
