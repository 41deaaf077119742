"""A worker's results, and what becomes of an unclean exit."""

from datetime import timedelta

from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.assessment import assess
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.fleet.standing import Standing
from chaosd.evidence.weakness_table import DROPS_WORK, IGNORES_SIGTERM
from chaosd.evidence.wording.account import tell
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import Shown, Weakness
from chaosd.ledger.worker import Hang, Worker
from tests.evidence.findings import showed
from tests.evidence.kills import API, DOWN, KEPT, NEW, NOW, OLD, WEB, checked, kill
from tests.evidence.sparing import open_failures
from tests.support.tables import named_rows

HEALTHY = replace(KEPT, worker=Worker())
THIRD, NEW_SETUP = Revision("6", OLD.setup), Revision("7", "bbbb")


def evicted(days, code, revision=OLD):
    check = replace(KEPT, worker=Worker("Celery", code))
    weaknesses = [Weakness(DROPS_WORK, "it exited")] if code else []
    passed = [DROPS_WORK] if code == 0 else []
    return showed(days, *weaknesses, check=check, passed=passed, revision=revision)


def test_a_health_port_earns_a_worker_no_pass_and_no_crash():
    account = tell(evicted(1, 0))
    assert account.word == "recovered"
    assert account.cost.startswith("The application exited with code 0 (a clean shutdown). It runs")
    assert "lost any work in progress. To test that, run a witness" in account.next_step
    assert not assess(evicted(1, 0)).workloads[WEB].has_withstood


@named_rows(
    ("worker", "said"),
    {
        "a database": (Worker(exit_code=0), None),
        "a database that fails": (Worker(exit_code=1), "may have cut off its work"),
        "a worker with a volume": (Worker("Celery", 0), "exited with code 0"),
    },
)
def test_a_store_is_not_described_as_running_jobs(worker, said):
    cost = tell(replace(checked(1, replace(KEPT, worker=worker)), with_data=(WEB,))).cost
    assert said in cost if said else "exited" not in cost


def test_only_a_killed_worker_is_told_that_its_jobs_may_need_more_time():
    killed = Weakness(IGNORES_SIGTERM, "it was killed", "Exit.")
    worker = showed(1, killed, check=replace(KEPT, worker=Worker("Celery", 137)))
    assert "jobs need more time, raise terminationGracePeriodSeconds" in tell(worker).next_step
    assert "jobs" not in tell(showed(1, killed, check=KEPT)).next_step


def test_only_a_hung_worker_without_a_liveness_probe_is_advised_one():
    for hang in (Hang.NO_PROBE, Hang.RESTARTED):
        step = tell(checked(1, replace(KEPT, worker=Worker(hang=hang)))).next_step
        assert ("liveness probe" in step) is (hang is Hang.NO_PROBE)


def test_a_failure_of_a_worker_stands():
    account = tell(checked(1, replace(DOWN, worker=Worker())))
    assert account.word == "not survived"
    assert "198 of 240" in account.cost


def test_a_worker_can_fix_a_failure_that_an_earlier_release_stored():
    kills = checked(2, DOWN), checked(1, HEALTHY, revision=NEW_SETUP)
    assert Progress.of_kills(WEB, kills, NOW).fixed


def test_a_drain_does_not_pass_a_worker():
    others, shown = {WEB: ("web-1",), API: ("api-1",)}, Shown(checks={WEB: HEALTHY, API: KEPT})
    drain = kill(1, 30, "Node/n1", action=Action.DRAIN, others=others, shown=shown)
    words = [tell(drain, name).word for name in (None, WEB, API)]
    assert words == ["recovered", "recovered", "survived"]


@named_rows(
    ("retest", "present", "standing", "is_spared"),
    {
        "no change": (None, OLD, Standing.OPEN, True),
        "an idle exit": ((0, OLD), OLD, Standing.OPEN, True),
        "a new release": (None, NEW, Standing.OPEN, False),
        "a clean retest": ((0, NEW), NEW, Standing.ABSENT, False),
        "a failed retest": ((1, NEW), THIRD, Standing.OPEN, True),
        "an unseen retest": ((None, NEW), THIRD, Standing.OPEN, True),
        "a new setup after the retest": ((1, NEW), NEW_SETUP, Standing.UNCONFIRMED, False),
        "a clean exit in a new setup": ((0, NEW_SETUP), NEW_SETUP, Standing.ABSENT, False),
    },
)
def test_an_unclean_exit_ends_only_after_a_change_and_is_never_fixed(
    retest, present, standing, is_spared
):
    kills = [evicted(3, 1), *([evicted(1, *retest)] if retest else [])]
    progress = Progress.of_kills(WEB, kills, NOW, present)
    assert (progress.standing_of_weakness(DROPS_WORK), progress.fixed) == (standing, ())
    assert bool(open_failures(kills[::-1] * 2, present)) is is_spared


def test_another_way_to_exit_uncleanly_earns_no_further_retest():
    first = evicted(3, 137)
    killed = replace(first.shown, weaknesses=(Weakness(IGNORES_SIGTERM, "it was killed"),))
    assert open_failures([replace(first, shown=killed), evicted(1, 1, NEW)], THIRD)


def test_a_clean_exit_ends_nothing_if_no_change_is_known():
    assert open_failures([evicted(3, 1, Revision()), evicted(1, 0, Revision())], Revision())


def test_forgiving_withdraws_an_unclean_exit_until_the_retest():
    forgiven = [int((NOW - timedelta(days=2)).timestamp())]

    def judge(*later):
        progress = Progress.of_kills(WEB, [evicted(3, 1), *later], NOW, OLD, forgiven)
        return progress.standing_of_weakness(DROPS_WORK)

    assert judge() is Standing.WITHDRAWN
    assert judge(evicted(1, 0)) is Standing.ABSENT
    assert judge(evicted(1, 1)) is Standing.OPEN
