"""Why a check has no result, or no better method: a text for people, and a cause for programs."""

from typing import NamedTuple, override

from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.ledger.shown import CheckCause


class Why(NamedTuple):
    """The ``why`` and the ``cause`` of a ``ServiceCheck``."""

    text: str
    cause: CheckCause | None = None

    @override
    def __str__(self) -> str:
        return self.text


NOT_OPTED_IN = Why("not all of its pods have opted in", CheckCause.NOT_OPTED_IN)
REMOTE = Why("nothing is sent to cluster or pod IPs from this machine")


def blame_service(name: str, problem: str) -> Why:
    """``problem`` follows the Service's name, as in "has no selector"."""
    return Why(f"Service {name} {problem}", CheckCause.UNSUITABLE_SERVICE)


def blame_path(problem: str) -> Why:
    """``problem`` is one of the owner's path, as in "answers 404"."""
    return Why(f"the path in {CHECK_PATH} {problem}", CheckCause.OWNERS_PATH)
