"""Tells an owner what a pass through a proxy is worth, since a proxy can answer by itself.

For example: "only container nginx was tested, not the application behind it".
"""

from chaosd.ledger.proxied import Reach
from chaosd.ledger.shown import ServiceCheck

_REMARKS = {
    Reach.SHOWN: "{proxy} passes test requests on, since they failed without the application",
    Reach.TRUSTED: "chaosd assumes that {proxy} passes test requests on to the application",
    Reach.NOT_ASKED: "{proxy} accepts connections in the application's place",
    Reach.NO_REQUEST: "only {proxy} was tested, not the application behind it",
    Reach.UNCLEAR: "chaosd could not tell whether {proxy} answers test requests by itself",
    Reach.REFUTED: "{proxy} answered by itself while the application was down",
    Reach.DISCREDITED: "another kill has shown that {proxy} answers test requests by itself",
}


def describe_reach(result: ServiceCheck) -> str | None:
    """Say in a clause whether the tries got past the proxy; None without either."""
    proxied = result.proxied
    if proxied is None or not result.tries:
        return None
    proxy = f"container {proxied.container}" if proxied.container else "the mesh"
    remark = _REMARKS.get(proxied.reach, _REMARKS[Reach.UNCLEAR]).format(proxy=proxy)
    has_reason = proxied.reach is Reach.NO_REQUEST and result.why
    return f"{remark}: {result.why}" if has_reason else remark


def with_view(text: str, result: ServiceCheck) -> str:
    """Add whose view it is. A caller's proxy may retry, or avoid a pod that hangs."""
    if not (result.tries and result.proxied and result.proxied.is_outside_mesh):
        return text
    view = f"{text}; chaosd called from outside the mesh"
    return f"{view}, and real callers inside may see fewer failures" if result.failed else view
