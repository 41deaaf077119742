"""Completes what release 0.2.0 stored of a pod with several containers."""

from msgspec.structs import replace

from chaosd.ledger.proxied import HitRole
from chaosd.ledger.shown import KeptConnection, Shown


def with_kept_connection(shown: Shown) -> Shown:
    """Of a kept connection, it stored only the proxy's last errors, for the timeline."""
    if shown.kept is None:
        for moments in shown.moments.values():
            if errors := moments.stranded:
                kept = KeptConnection(failed=errors.count, failures=errors, proxy_errors=errors)
                return replace(shown, kept=kept)
    return shown


def with_hit_role(shown: Shown) -> Shown:
    """Say what the container that was hit is to its pod."""
    hit = shown.container
    if hit is None or hit.role is not None:
        return shown
    # Without a port to try, it took Redis for a sidecar of its Sentinel.
    was_tried = any(check.tries for check in shown.checks.values())
    role = HitRole.SIDECAR if hit.name != hit.application and was_tried else HitRole.APPLICATION
    return _with_balancing_proxy(replace(shown, container=replace(hit, role=role)))


def _with_balancing_proxy(shown: Shown) -> Shown:
    """Behind a proxy it passed a freeze of gRPC without callers, and nothing contradicts that."""
    for workload, check in shown.checks.items():
        proxied = check.proxied
        if check.grpc and shown.callers is None and proxied and not proxied.only_relays_tcp:
            balanced = replace(check, proxied=replace(proxied, balances_calls=True))
            shown = replace(shown, checks=shown.checks | {workload: balanced})
    return shown
