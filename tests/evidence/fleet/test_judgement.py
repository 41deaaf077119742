"""How the kills of a workload add up to its evidence."""

import tracemalloc
from datetime import timedelta
from typing import Any

import msgspec
import pytest

from chaosd.config.model import Action
from chaosd.evidence.fleet.report import Judgement, Running, judge_workloads
from chaosd.evidence.fleet.tally import Tally
from chaosd.history.records import Kill, Piece, Sum
from chaosd.history.revision import FULL_WORKLOAD_TYPES, release_of, releases_since, revision_of
from chaosd.k8s.workloads import WORKLOADS
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, Weakness
from tests.evidence.kills import API, DOWN, KEPT, NEW, NOW, WEB, checked, kill
from tests.support.tables import named_rows
from tests.support.traffic import counted

DROPS = Weakness("dropsConnections", "stopped accepting connections too soon", "preStop: ...")


def judged(*kills: Kill, revision: Revision = NEW, **more: Any) -> Judgement:
    """What these kills say of the only workload."""
    (workload,) = judge_workloads(
        Running({WEB: revision}, ("Deployment",), **more), kills, NOW
    ).workloads
    return workload


def test_kills_are_counted_by_outcome() -> None:
    """Survived 10 of 10, the last on Tuesday, 2 releases ago; back in 14 s, slowest 41 s."""
    item = judged(*(checked(days, KEPT) for days in range(2, 11)), checked(11, KEPT, seconds=41))
    last = NOW - timedelta(days=2)
    tally = Tally(Action.EVICT, 10, 10, 0, 0, 10, last, 2, 14, 41, (Method.PATH,))
    spots = item.by_action[0].blind_spots
    assert [spot.code for spot in spots] == ["inFlight"]
    tally = msgspec.structs.replace(tally, last_kill=kill(2).id, blind_spots=spots)
    counted = Judgement(WEB, 10, 10, last, 2, 14, 41, recovered=10, by_action=(tally,))
    assert item == msgspec.structs.replace(
        counted, status="passed", status_changes=item.status_changes
    )


OUTAGE = Weakness("noReadyEndpoint", "no pod of Service web was ready for 20 s")
ERRORS = {WEB: counted(90)}
BY_PATH = ServiceCheck(Served.YES, "web", Method.PATH, 140)


@named_rows(
    ("shown", "survived", "failed"),
    {
        "kept serving": (Shown(checks={WEB: KEPT}), 1, 0),
        "no Service": (Shown(checks={WEB: ServiceCheck(Served.NO_SERVICE)}), 0, 0),
        "drops connections": (Shown((DROPS,), checks={WEB: KEPT}), 1, 0),
        "user errors, path served": (Shown(traffic=ERRORS, checks={WEB: BY_PATH}), 0, 0),
        "down": (Shown(checks={WEB: DOWN}), 0, 1),
        "user errors and down": (Shown(traffic=ERRORS, checks={WEB: DOWN}), 0, 1),
        "outage without a check": (Shown((OUTAGE,)), 0, 1),
        "outage, not measured": (
            Shown((OUTAGE,), checks={WEB: ServiceCheck(why="too slow")}),
            0,
            0,
        ),
        "nothing shown": (Shown(), 0, 0),
        "only no outage": (Shown(passed={OUTAGE.code: "its Service always had a ready pod"}), 0, 0),
        "another workload served": (Shown(checks={API: KEPT}), 0, 0),
        "control failed": (Shown(checks={WEB: ServiceCheck(why="the control failed too")}), 0, 0),
        "user errors without a check": (Shown(traffic=ERRORS), 0, 0),
        "user errors, no path checked": (Shown(traffic=ERRORS, checks={WEB: KEPT}), 0, 0),
    },
)
def test_survived_means_recovered_and_kept_serving(
    shown: Shown, survived: int, failed: int
) -> None:
    item = judged(kill(1, shown=shown))
    (tally,) = item.by_action
    assert (item.kills, item.recovered, item.survived) == (1, 1, survived)
    assert (tally.failed, tally.unmeasured) == (failed, 1 - survived - failed)
    assert ("notServed" in {weakness.code for weakness in item.weaknesses}) == bool(failed)


def test_serving_does_not_make_up_for_not_recovering() -> None:
    item = judged(checked(1, KEPT, seconds=None))
    assert (item.survived, item.recovered, item.by_action[0].failed) == (0, 0, 1)


def test_kinds_of_failure_are_counted_apart() -> None:
    """Ten evictions that went well say nothing about a crash, and don't hide one."""
    kills = [checked(days, KEPT) for days in range(1, 11)]
    kills += [checked(12, DOWN, action=Action.CRASH), kill(13, action=Action("stop"))]
    evidence = judge_workloads(Running({WEB: NEW, API: NEW}), kills, NOW)
    web = evidence.workloads[0]
    assert [tally.summary for tally in web.by_action] == [
        "survived 0 of 1 crash",
        "survived 10 of 10 evictions",
        "recovered from 1 stop action, serving not measured",
    ]
    assert [weakness.said for weakness in web.weaknesses] == [
        (
            "it did not survive the crash on 3 December: 198 of 240 test connections to"
            " Service web failed, over 20 s"
        )
    ]
    assert [kind.in_short for kind in evidence.by_action] == [
        "Crashes: 0 services survived, 1 did not, 1 untested.",
        "Evictions: 1 service survived, 1 untested.",
        "Stop actions: 0 services survived, 1 recovered (serving not measured), 1 untested.",
    ]
    assert evidence.not_tried == "Not tested at all: freezes, drains."


def test_a_weaker_method_is_explained() -> None:
    check = ServiceCheck(Served.YES, "db", Method.ENDPOINTS, why="no port speaks HTTP")
    assert judged(checked(1, check)).open_questions == [
        "Evictions only checked by reading the Service's endpoints: no port speaks HTTP."
    ]


def test_an_open_doubt_is_reported_until_a_kill_settles_it() -> None:
    unsure = kill(3, shown=Shown(unknown={DROPS.code: "why"}, checks={WEB: KEPT}))
    assert judged(unsure).open_questions == [
        'chaosd couldn\'t rule out "Drops requests at each deploy": why.'
    ]
    assert judged(unsure, checked(2, KEPT)).unknown == {DROPS.code: "why"}
    assert judged(unsure, kill(2, shown=Shown(passed={DROPS.code: "no"}))).unknown == {}
    assert judged(unsure, kill(4, shown=Shown((DROPS,)))).unknown == {}


@pytest.mark.parametrize(
    "more",
    [{"verdict": "inconclusive", "seconds": None}, {"unclear": True}, {"verdict": "forgiven"}],
    ids=str,
)
def test_a_kill_that_proves_nothing_is_not_counted(more: dict[str, Any]) -> None:
    """Neither for the workload nor against it."""
    assert judged(kill(1, **more)) == judged()


def test_counting_restarts_after_a_relevant_change() -> None:
    """New probes do, a new image doesn't. What isn't known is taken for the same."""
    changed, unknown = Revision("4", "bbbb"), Revision()
    kills = kill(1), kill(2, revision=unknown), kill(3, revision=changed), kill(4)
    assert judged(*kills).kills == 2
    assert judged(*kills, revision=changed).kills == 0
    assert judged(*kills, revision=changed).last == kills[0].at
    assert judged(*kills, revision=unknown).kills == 2


def test_a_weakness_stays_until_a_later_kill_shows_the_fix() -> None:
    """Or until the workload is another one; a failure is a weakness, too."""
    shown, other = kill(3, shown=Shown((DROPS,))), Shown(passed={"readyTooEarly": "it wasn't"})
    assert judged(shown, kill(2)).weaknesses == (DROPS,)
    assert judged(shown, kill(2, shown=other)).weaknesses == (DROPS,)
    assert judged(shown, kill(2, shown=Shown(passed={DROPS.code: "no"}))).weaknesses == ()
    assert judged(shown, revision=Revision("6", "bbbb")).weaknesses == ()
    (failed,) = judged(kill(12, None, why="0 of 1 pods Ready"), kill(1)).weaknesses
    assert failed.said == "it did not recover from the eviction on 3 December: 0 of 1 pods Ready"


def test_an_inconclusive_kill_shows_no_weakness() -> None:
    """What was measured may have been the doing of a rollout, or of a lost node."""
    assert judged(kill(3, None, verdict="inconclusive", shown=Shown((DROPS,)))).weaknesses == ()


def test_the_report_says_why_connections_were_not_measured() -> None:
    """A kill that wasn't probed changes nothing about that."""
    blind = kill(3, shown=Shown(blind="a NetworkPolicy?"))
    assert judged(blind, kill(2), checked(1, KEPT)).blind == "a NetworkPolicy?"
    assert judged(blind, kill(2, shown=Shown((DROPS,)))).blind == ""


def test_a_drain_proves_something_of_others_only_if_all_recovered() -> None:
    """How long each took isn't known then."""
    taken: dict[str, Any] = {"action": Action.DRAIN, "others": {WEB: ("web-1",)}}
    drain = kill(1, 300, "Node/n1", shown=Shown(checks={WEB: KEPT}), **taken)
    (tally,) = judged(drain).by_action
    assert (tally.summary, tally.typical) == ("survived 1 of 1 drain", None)
    assert judged(kill(1, None, "Node/n1", shown=drain.shown, **taken)).kills == 0


def test_a_drain_no_longer_counts_after_the_workload_changed() -> None:
    shown = Shown(checks={WEB: DOWN})
    drain = kill(1, 300, "Node/n1", action=Action.DRAIN, others={WEB: ()}, shown=shown)
    assert judged(drain).by_action[0].failed == 1
    assert judged(drain, revision=Revision("6", "bbbb")).by_action == ()


def test_older_kills_say_when_it_was_last_tested() -> None:
    """They don't count any more."""
    long_ago = NOW - timedelta(days=200)
    item = judged(kill(95), sums={WEB: Sum(1, 1, 0, 9, 9, 0, int(long_ago.timestamp()))})
    assert (item.kills, item.last) == (0, long_ago)


def test_worst_first_and_each_counted_once() -> None:
    """Of a kind that can't be listed, what was killed is known to be there."""
    names = ("down", "failed", "found", "never", "long-ago", "unmeasured", "some", "many")
    run = {f"shop/Deployment/{name}": NEW for name in names}
    down, failed, result, _, long_ago, unmeasured, some, many = run
    kills = [
        checked(2, DOWN, down),
        kill(1, None, failed),
        *(kill(days, 5, unmeasured) for days in range(1, 9)),
        checked(1, KEPT, some),
        *(checked(days, KEPT, many) for days in range(1, 9)),
        checked(1, KEPT, "shop/Rollout/cart"),
        kill(1, 5, "shop/Deployment/deleted"),
        kill(1, 5, "Node/n1"),
    ]
    sums = {long_ago: Sum(1, 1, 0, 9, 9, 0, 1)}
    running = Running(run, ("Deployment",), sums, {result: (DROPS,)})
    evidence = judge_workloads(running, kills, NOW)
    order = ["down", "failed", "unmeasured", "found", "never", "long-ago", "some", "cart", "many"]
    assert [workload.workload.rpartition("/")[2] for workload in evidence.workloads] == order
    assert (evidence.survived, evidence.recovered, evidence.weak) == (3, 0, 2)
    assert evidence.overview.with_risks == 1
    assert evidence.in_short == (
        "9 services: 2 need a fix, 3 passed, 1 has no clear result, 3 are untested."
    )


# ---- what a workload is like


def deployment(kind: str = "Deployment", replicas: int = 2, **spec: Any) -> Any:
    """A manifest, with changes of its pods' spec or first container."""
    container = {"name": "web", "image": "web:1", "readinessProbe": {"periodSeconds": 5}}
    container |= {key: spec.pop(key) for key in ("image", "readinessProbe") if key in spec}
    volumes = [{"name": "config", "configMap": {"name": "web-7f"}}]
    template = {"spec": {"containers": [container], "volumes": volumes, **spec}}
    note = {"deployment.kubernetes.io/revision": "7"}
    meta = {"name": "web", "creationTimestamp": "2026-01-01T00:00:00Z", "annotations": note}
    manifest = {"metadata": meta, "spec": {"replicas": replicas, "template": template}}
    return msgspec.convert(manifest, FULL_WORKLOAD_TYPES[kind])


@pytest.mark.parametrize(
    ("change", "same"),
    [
        ({"image": "web:2"}, True),
        ({"replicas": 9}, True),
        ({"volumes": [{"name": "config", "configMap": {"name": "web-8a"}}]}, True),
        ({"initContainers": [{"name": "migrate"}]}, True),
        ({"replicas": 1}, False),
        ({"readinessProbe": {"periodSeconds": 1}}, False),
        ({"volumes": []}, False),
        ({"initContainers": [{"name": "proxy", "restartPolicy": "Always"}]}, False),
        ({"terminationGracePeriodSeconds": 5}, False),
    ],
    ids=str,
)
def test_which_changes_matter_for_recovery(change: dict[str, Any], same: bool) -> None:
    """Each release may bring an image and ConfigMaps, and autoscalers change the replicas."""
    then, now = revision_of(deployment()), revision_of(deployment(**change))
    assert (then.setup == now.setup, then.stable_setup == now.stable_setup) == (same, same)


def test_releases_are_counted_where_they_have_numbers() -> None:
    """StatefulSets have names for them."""
    assert release_of(deployment()) == "7"
    assert revision_of(WORKLOADS["Deployment"](deployment().metadata)) == Revision("7")
    assert [releases_since("7", now) for now in ("7", "9", "1", "")] == [0, 2, 1, None]
    assert [releases_since("db-5f", now) for now in ("db-5f", "db-6a")] == [0, 1]


def test_the_assessments_of_all_workloads_are_never_in_memory_at_once() -> None:
    """Held at once, these 1,000 take over 1.5 MiB."""
    names = [f"shop/Deployment/web-{number}" for number in range(25)]
    piece = Piece(0).plus(checked(days, KEPT, name) for days in range(40) for name in names)
    tracemalloc.start()
    try:
        evidence = judge_workloads(Running(dict.fromkeys(names, NEW)), piece.kills(), NOW)
        assert tracemalloc.get_traced_memory()[1] < 2**20
    finally:
        tracemalloc.stop()
    assert [item.survived for item in evidence.workloads] == [40] * 25


def test_text_that_is_not_unicode_does_not_break_the_report() -> None:
    item = judged(kill(1, seconds=None, why="can't pull \udc80"))
    assert b"can't pull" in msgspec.json.encode(item)
