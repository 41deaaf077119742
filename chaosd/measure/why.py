"""The reason why chaosd couldn't test a workload's Service during a kill, or only in a weaker way.

For example, a Service without a selector can't be tried, and if the owner's path answers 404,
chaosd can't use it. The code that chooses or judges a check returns such a reason as a
:class:`Why`. It is stored with the check's result, and users read it in the kill's report.
"""

from typing import NamedTuple, override

from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.ledger.shown import CheckCause


class Why(NamedTuple):
    """A reason, as it goes into the ``why`` and the ``cause`` of a ``ServiceCheck``."""

    text: str
    """A clause for people."""
    cause: CheckCause | None = None
    """A stable code for programs, if the reason has one."""

    @override
    def __str__(self) -> str:
        return self.text


NOT_OPTED_IN = Why("not all of its pods have opted in", CheckCause.NOT_OPTED_IN)
"""Traffic to the Service could reach a pod whose owner hasn't agreed to any."""
REMOTE = Why("nothing is sent to cluster or pod IPs from this machine")
"""chaosd may be outside the cluster, where such an address can be another machine's."""


def blame_service(name: str, problem: str) -> Why:
    """Give the Service as the reason. ``problem`` follows its name, as in "has no selector"."""
    return Why(f"Service {name} {problem}", CheckCause.UNSUITABLE_SERVICE)


def blame_path(problem: str) -> Why:
    """Give the path that the owner named as the reason. ``problem`` is like "answers 404"."""
    return Why(f"the path in {CHECK_PATH} {problem}", CheckCause.OWNERS_PATH)
