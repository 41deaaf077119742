"""Completes what release 0.2.0 stored of a frozen pod's callers."""

from msgspec.structs import replace

from chaosd.ledger.callers import Caller, Protocol
from chaosd.ledger.shown import Shown


def with_protocols(shown: Shown) -> Shown:
    """It stored no protocol, and judged only gRPC. The fixes that it confirmed still stand."""
    callers = shown.callers
    if callers is None or not any(map(_lacks_protocol, callers.seen)):
        return shown
    seen = (
        replace(each, protocol=Protocol.GRPC, is_fix_presumed=True)
        if _lacks_protocol(each)
        else each
        for each in callers.seen
    )
    return replace(shown, callers=replace(callers, seen=tuple(seen)))


def _lacks_protocol(caller: Caller) -> bool:
    return caller.is_judged and caller.protocol is None
