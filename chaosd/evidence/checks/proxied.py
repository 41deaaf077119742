"""Say what a Service check through a proxy is worth, and what would show more."""

from __future__ import annotations

from chaosd.evidence.steps import Step
from chaosd.ledger.proxied import Reach
from chaosd.ledger.shown import CheckCause, ServiceCheck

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


def step_past_proxy(result: ServiceCheck) -> Step:
    """The step after which the check reaches the application."""
    proxied = result.proxied
    if result.cause is CheckCause.OWNERS_PATH:
        return Step.FIX_PATH
    if result.cause is CheckCause.MESH_REFUSES:
        return Step.ADMIT_TO_MESH
    if proxied and proxied.reach is Reach.NOT_ASKED:
        return Step.ADD_CALLS
    if proxied and proxied.reach is Reach.UNCLEAR:
        return Step.REPEAT
    if result.lacks_http:
        return Step.ADD_WITNESS
    has_own_pages = proxied and (proxied.container or proxied.request)
    return Step.PATH_PAST_PROXY if has_own_pages else Step.ADD_PATH
