"""Fixes that no setup shows are confirmed all the same, and a pass can be taken back."""

from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.weakness_table import IGNORES_SIGTERM
from chaosd.ledger.shown import CheckCause, Method, Routing, Served, ServiceCheck, Shown, Weakness
from tests.evidence.kills import NEW, NOW, WEB, checked, kill
from tests.support.tables import named_rows

PASSED = ServiceCheck(Served.YES, "web", Method.PATH, 200, pods=2)
FAILED = replace(PASSED, served=Served.NO, failed=90, seconds=12)
OVERLOADED = FAILED.with_why("a remaining pod hung", CheckCause.OVERLOAD)
LISTS_UNREADY = replace(FAILED, routing=(Routing.LISTS_UNREADY,))
NODE_LOCAL = ServiceCheck(
    Served.NO, "web", Method.ENDPOINTS, cause=CheckCause.NODE_LOCAL, routing=(Routing.NODE_LOCAL,)
)
SLOW_PODS = ServiceCheck(method=Method.PATH, why="they timed out", cause=CheckCause.SLOW_PODS)
SLOW_CHAOSD = ServiceCheck(method=Method.PATH, why="it had gaps", was_slow=True)


def progress_of(*kills):
    return Progress.of_kills(WEB, kills, NOW)


@named_rows(
    ("failure", "retest", "fixed"),
    {
        "a third replica": (OVERLOADED, replace(PASSED, pods=3), ["tooLittleCapacity"]),
        "a quiet hour": (OVERLOADED, PASSED, []),
        "the path is removed": (OVERLOADED, replace(PASSED, pods=3, method=Method.PROBE_PATH), []),
        "a scale-up after another failure": (FAILED, replace(PASSED, pods=3), []),
        "only Ready pods are listed": (LISTS_UNREADY, PASSED, ["listsUnreadyPods"]),
        "luck with the same Service": (
            LISTS_UNREADY,
            replace(LISTS_UNREADY, served=Served.YES),
            [],
        ),
        "other nodes may answer": (NODE_LOCAL, PASSED, ["noPodOnNode"]),
        "the Service is deleted": (NODE_LOCAL, ServiceCheck(Served.NO_SERVICE), []),
    },
)
def test_a_retest_confirms_only_a_real_fix(failure, retest, fixed):
    progress = progress_of(checked(2, failure), checked(1, retest, revision=NEW))
    assert [fix.code for fix in progress.fixed] == fixed
    assert (progress.status == "needsFix") is not bool(fixed)


@named_rows(
    ("later", "status"),
    {
        "its pods timed out": ([(SLOW_PODS, "evict")], "unjudged"),
        "and then it passed": ([(SLOW_PODS, "evict"), (PASSED, "evict")], "passed"),
        "and then it passed a crash": ([(SLOW_PODS, "evict"), (PASSED, "crash")], "unjudged"),
        "in a crash": ([(SLOW_PODS, "crash")], "passed"),
        "chaosd was slow": ([(SLOW_CHAOSD, "evict")], "passed"),
    },
)
def test_timeouts_of_the_remaining_pods_take_back_a_pass_of_that_kind(later, status):
    kills = [checked(5 - n, check, action=Action(kind)) for n, (check, kind) in enumerate(later)]
    progress = progress_of(checked(9, PASSED), *kills)
    assert progress.status == status
    assert progress.unjudged == ("slowPods" if status == "unjudged" else None)


@named_rows(
    ("failure", "retest"),
    {"a third replica": (OVERLOADED, replace(PASSED, pods=3)), "a Service": (NODE_LOCAL, PASSED)},
)
def test_a_fix_around_the_pods_confirms_none_inside_them(failure, retest):
    weak = Shown((Weakness(IGNORES_SIGTERM, "it was killed"),), checks={WEB: failure})
    lucky = Shown(passed={IGNORES_SIGTERM: "it exited"}, checks={WEB: retest})
    (fix,) = progress_of(kill(2, shown=weak), kill(1, shown=lucky)).fixed
    assert fix.code != IGNORES_SIGTERM
