"""What placebo runs would have said about other workloads, as the ledger stores it."""

from msgspec import Struct

from chaosd.ledger.shown import Bystanders


class CascadePlacebos(Struct, frozen=True, omit_defaults=True):
    """The placebo runs in which other workloads were compared."""

    runs: int = 0
    coincidences: int = 0
    """In how many of them another workload lost readiness or restarted."""
    accused: int = 0
    """In how many of them that would have been reported as its weakness."""
    recent: tuple[Bystanders, ...] = ()
    """The last runs, newest first."""
