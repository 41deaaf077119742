"""``chaosd run`` kills real members in the pods of a sandbox, and reports the cost."""

from functools import partial

from tests.real.etcd_daemon import PODS, Running
from tests.support.waiting import until


def test_the_leader_is_killed_and_then_hands_over(running: Running) -> None:
    """Both recover. The kill takes one process; the handing over takes none."""
    before, leader = running.pids(), running.leader()
    answer = running.attempt("leader")
    line = running.verdict("leader")
    assert (answer["result"], line["verdict"]) == ("killed", "recovered")
    assert line["victim"] == f"etcd/{leader}"
    after = running.pids()
    assert {name for name in PODS if after[name] != before[name]} == {leader}
    led = until(running.leader)
    answer = running.attempt("move")
    line = running.verdict("move")
    assert (answer["result"], line["verdict"]) == ("killed", "recovered")
    assert (answer["victim"], line["victim"]) == (led, led)
    assert running.pids() == after
    moved = f"the leadership was moved from member {led}"
    events = partial(running.events, "ChaosRecovered", "Etcd")
    until(lambda: any(moved in item for item in events()), events)  # it follows the log line
