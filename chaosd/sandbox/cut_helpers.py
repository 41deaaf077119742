"""Imitates the helper program's `cut`, with its exit codes and its report."""

from datetime import datetime, timedelta

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.cuts import WHEN_CUT, Cut
from chaosd.sandbox.freeze_helpers import (
    Order,
    Victim,
    accept_hold,
    encode_report,
    exit_helper,
    turn_ready,
)
from chaosd.sandbox.objects import Json, annotations_of, is_deleting, key_of


def run_cut(
    cluster: Cluster, helper: Json, order: Order, victim: Victim | None, lag: timedelta
) -> datetime | None:
    """Advance a running cut helper, and return when to continue. Its kubelet lags by `lag`."""
    now = cluster.now()
    uid = helper["metadata"]["uid"]
    if uid not in cluster.cuts:
        hold = accept_hold(cluster, helper, order, victim)
        if hold is None or victim is None:
            return None
        is_used = annotations_of(victim[0]).get(WHEN_CUT) != "unused"
        peers = order.options["--peers"]
        cluster.cuts[uid] = Cut(key_of(victim[0]), peers, now, now + hold, is_used)
    cut = cluster.cuts[uid]
    if is_deleting(helper):
        cut.end(now + lag)
    if cut.holds(now):
        return turn_ready(cluster, helper, cut.began + lag, cut.until)
    held = (cut.until - cut.began).total_seconds()
    packets = round(2 * held) if cut.is_used else 0
    report = encode_report(
        stoppedAt=cut.began, heldSeconds=held, endedBy=cut.ended_by, packets=packets
    )
    exit_helper(cluster, helper, 0, report)
    return None
