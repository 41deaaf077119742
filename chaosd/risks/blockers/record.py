"""A blocker as the nightly scan stores it. Reading one needs none of the rules."""

from enum import StrEnum

from msgspec import Struct

from chaosd.findings import Manifest


class Cause(StrEnum):
    """Why a drain stops or waits."""

    BUDGET = "budget"
    SEVERAL_BUDGETS = "several-budgets"
    NO_REPLACEMENT = "no-replacement"
    TERMINATING = "terminating"
    FINALIZER = "finalizer"
    NO_CONTROLLER = "no-controller"
    EMPTY_DIR = "empty-dir"
    DO_NOT_DISRUPT = "do-not-disrupt"
    TOLERATES_CORDON = "tolerates-cordon"


class Drainer(StrEnum):
    """A way of draining a node."""

    KUBECTL = "kubectl drain"
    KARPENTER = "Karpenter"
    MANAGED = "managed upgrades"


class Blocker(Struct, frozen=True, rename="camel", kw_only=True):
    """Pods of one workload, or a node, that stop a drain: ``always``, or only at the moment."""

    owner: str
    owner_from: str
    workload: str
    always: bool
    pods: int
    nodes: int
    why: str
    change: tuple[Manifest, ...] = ()
    run: str = ""
    cause: Cause = Cause.BUDGET
    holds_for: tuple[Drainer, ...] = tuple(Drainer)
    override: str | None = None
    """The flag or setting with which a drain goes on anyway."""
    check: str | None = None
    """What a person should check or do, where no fix is known to be safe."""
    node_names: tuple[str, ...] = ()
    """The first 20 of its nodes."""
