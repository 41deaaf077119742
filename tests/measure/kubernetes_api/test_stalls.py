"""The two bounds of a stall enclose the true one, whenever chaosd itself is frozen."""

from itertools import product

from chaosd.ledger.api_reads import ServerReads
from chaosd.measure.kubernetes_api.stalls import Answer, Read, sum_up_reads

LATENCY = 0.01


def measure(stall: float, frozen_at: float = 0.0, frozen: float = 0.0) -> ServerReads:
    """From 5 s on, the server holds its answers. A read is given up after 5 s."""
    reads = []
    for sent in (tick / 4 for tick in range(320)):
        if frozen_at < sent < frozen_at + frozen:
            continue
        ended = (5 + stall if 5 <= sent < 5 + stall else sent) + LATENCY
        if sent <= frozen_at < ended:
            ended = max(ended, frozen_at + frozen)
        reads.append(Read(sent, ended, Answer.OK if ended - sent < 5 else Answer.FAILED))
    return sum_up_reads(ServerReads("192.0.2.1:6443"), reads, 0, 80)


def test_a_stall_is_timed_although_no_read_fails():
    seen = measure(1.9)
    assert (seen.stall, seen.stalled_at, seen.at_most, seen.failed) == (1.91, 5, 2.16, 0)


def test_the_bounds_enclose_the_stall():
    for stall, frozen_at, frozen in product((0, 2, 9, 11, 30), (0, 4, 5, 6, 13, 34), (0, 3, 30)):
        seen = measure(stall, frozen_at, frozen)
        assert round(seen.stall, 1) <= stall <= seen.at_most, (stall, frozen_at, frozen)
        assert seen.at_most >= frozen


def test_a_short_freeze_hides_no_long_stall():
    assert measure(30, 13, 3).stall > 10


def test_time_before_the_first_read_and_after_the_last_may_be_a_stall():
    server, reads = ServerReads("192.0.2.1:6443"), [Read(12, 12, Answer.OK)]
    assert sum_up_reads(server, reads, 0, 13).at_most == 12
    assert sum_up_reads(server, reads, 11, 30).at_most == 18
