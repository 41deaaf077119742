"""Samples add up to what a kill cost."""

from chaosd.ledger.ledger import EtcdCost
from chaosd.measure.aftermath.etcd_cost import Leaders, Reads, sum_up

READ = Reads(answered_at=0).add_answer(0.1)
LED = Leaders("a").add_leader("a", 0.1)


def test_what_was_not_sampled_has_no_cost() -> None:
    assert sum_up(Reads(answered_at=0), LED, 5) is None
    assert sum_up(READ, Leaders("a"), 5) is None


def test_a_pause_without_a_failed_read_is_no_gap() -> None:
    assert sum_up(READ.add_answer(3), LED, 5) == EtcdCost(reads=2)


def test_the_longest_gap_counts() -> None:
    reads = READ.add_failure().add_failure().add_answer(2.1).add_failure().add_answer(3)
    assert sum_up(reads, LED, 9) == EtcdCost(read_gap=2, reads=6, failed=3)


def test_times_without_a_leader_are_added_up() -> None:
    leaders = LED.add_no_leader(1).add_no_leader(1.5).add_leader("b", 2)
    leaders = leaders.add_no_leader(4).add_leader("b", 4.5)
    assert sum_up(READ, leaders, 9) == EtcdCost(leaderless=1.5, reads=1, leader_changes=1)


def test_an_ongoing_outage_counts_until_the_verdict() -> None:
    cost = sum_up(READ.add_failure(), LED.add_no_leader(1), 10.1)
    assert cost == EtcdCost(leaderless=9.1, read_gap=10, reads=2, failed=1)


def test_a_leader_that_moved_before_the_first_sample_is_a_change() -> None:
    assert Leaders("a").add_leader("b", 0).changes == 1
    assert Leaders(None).add_leader("b", 0).changes == 0
