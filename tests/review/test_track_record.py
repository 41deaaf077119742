"""One cache of the history serves every policy."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.api_client.documents import history_documents
from chaosd.config.model import Action, Configuration
from chaosd.history.records import Piece
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Ledger, workload_hash
from chaosd.ledger.shown import Bystanders, Hurt, Shown
from chaosd.ledger.worker import Worker
from chaosd.review.track_record import QuestionRecords, TrackRecords
from chaosd.schedule.windows import Windows
from chaosd.victims.draw import lowest
from chaosd.victims.target import Candidate
from tests.evidence.kills import DOWN, KEPT, OLD, WEB, checked
from tests.outputs.stories import killed
from tests.support.scenes.cluster_side import NAMESPACE, connection
from tests.support.scenes.scene import Scene, configured, policy
from tests.support.traffic import counted

EVICT = policy(spare_failed=True)
CRASH = policy("crash", action=Action.CRASH, after=("evict",))
CONFIGURATION = configured(EVICT, CRASH)
CANDIDATE = Candidate(WEB, WorkloadKey.parse(WEB)).with_revision(OLD)


def after_evictions(*checks, traffic=()):
    """Return a scene whose history has an eviction of web on each of the last days, at noon.

    ``traffic`` has the real traffic of the last ones, newest first.
    """
    scene = Scene()
    noon = scene.now().replace(hour=12)
    kills = [
        replace(checked(days, check), at=noon - timedelta(days=days))
        for days, check in enumerate(reversed(checks), 1)
    ]
    for index, figures in enumerate(traffic):
        shown = replace(kills[index].shown, traffic={WEB: figures})
        kills[index] = replace(kills[index], shown=shown)
    connected = connection(scene.sandbox, scene.clock)
    history_documents(connected.api, NAMESPACE)[0].create(Piece(0).plus(kills).encode(), {})
    return scene, TrackRecords(connected.history, connected.clock)


def list_open(record, workload=WEB):
    """The failures for which a policy spares a workload, in some revision."""
    sparing = record.sparing
    return [*sparing.known.list_open(workload)] if workload in sparing.failed else []


def test_after_sees_a_failure_that_no_longer_spares():
    _, records = after_evictions(DOWN, KEPT)
    assert not list_open(records.of(EVICT, Ledger(), CONFIGURATION))
    (reason,) = records.of(CRASH, Ledger(), CONFIGURATION).reasons(CANDIDATE)
    assert "it fails sometimes" in reason.detail


def test_a_failure_is_dated_in_the_present_time_zone():
    scene, records = after_evictions(DOWN)
    today = scene.now().date()
    for zone, day in (("UTC", today - timedelta(days=1)), ("Pacific/Kiritimati", today)):
        configuration = Configuration(windows=Windows(zone), policies=(EVICT,))
        record = records.of(EVICT, Ledger(), configuration)
        (failure,) = list_open(record)
        assert f" on {day.day} {day:%B}" in failure.summary


def test_a_queue_still_has_the_last_history_if_reading_all_of_it_fails():
    scene, records = after_evictions(KEPT)
    records.of(EVICT, Ledger(), CONFIGURATION)
    scene.fault(do="status", status=500, path="chaosd-history", count=99)
    untested = [
        Candidate(name, WorkloadKey.parse(name)) for name in (f"{WEB}-{n}" for n in range(9))
    ]
    record = records.of(policy(draw="evidence"), Ledger(), CONFIGURATION)
    assert record.draw([CANDIDATE, *untested], "seed", "id", 10)[-1] == CANDIDATE


@pytest.mark.parametrize(
    ("traffic", "is_first"),
    [
        ([counted(90)], True),
        ([counted(0)], False),
        ([counted(0), counted(90)], False),
        ([counted(90, follows_harm=True), counted(90)], False),
    ],
)
def test_harm_in_real_traffic_earns_a_retest_with_every_default(traffic, is_first):
    _, records = after_evictions(KEPT, KEPT, traffic=traffic)
    names = (WEB, *(f"{WEB}-{n}" for n in range(30)))
    candidates = [Candidate(name, WorkloadKey.parse(name)) for name in names]
    record = records.of(policy(), Ledger(), configured(policy()))
    for action_id in "abcde":
        by_chance = lowest(candidates, "seed", action_id, 10)
        drawn = record.draw(candidates, "seed", action_id, 10)
        assert drawn[0].key == WEB if is_first else drawn == by_chance


def test_harm_earns_its_retest_before_the_history_has_it():
    _, records = after_evictions()
    harmed = killed(7, shown=Shown(checks={WEB: KEPT}, traffic={WEB: counted(90)}))
    others = [f"{WEB}-{n}" for n in range(30)]
    candidates = [Candidate(name, WorkloadKey.parse(name)) for name in (*others, WEB)]
    record = records.of(policy(), Ledger(outcomes={harmed.id: harmed}), configured(policy()))
    assert {record.draw(candidates, "seed", each, 10)[0].key for each in "abcde"} == {WEB}


def test_harm_in_the_ledger_costs_no_second_read_of_the_history():
    scene, records = after_evictions(KEPT)
    harmed = killed(7, shown=Shown(checks={WEB: KEPT}, traffic={WEB: counted(90)}))
    scene.sandbox.journal.clear()
    records.of(policy(), Ledger(outcomes={harmed.id: harmed}), configured(policy()))
    paths = [request.path for request in scene.sandbox.journal.requests]
    assert len(paths) == len(set(paths)) > 0


def test_one_fall_of_another_workload_earns_a_retest_and_spares_nobody():
    _, records = after_evictions()
    fell = Bystanders(1, (Hurt("shop/Deployment/till", restarts=1, calm=86_400),), seconds=60)
    intent = killed(7, shown=Shown(checks={WEB: KEPT}, bystanders=fell))
    others = [f"{WEB}-{n}" for n in range(30)]
    candidates = [Candidate(name, WorkloadKey.parse(name)) for name in (*others, WEB)]
    record = records.of(policy(), Ledger(outcomes={intent.id: intent}), configured(policy()))
    assert record.sparing.is_empty
    assert {record.draw(candidates, "seed", each, 10)[0].key for each in "abcde"} == {WEB}


def test_unreadable_totals_hide_no_unclean_exit_from_a_queue():
    scene, records = after_evictions(replace(KEPT, worker=Worker("Celery", 137)))
    scene.fault(do="status", status=500, path="chaosd-history-sums", count=99)
    (failure,) = list_open(records.of(policy(draw="evidence"), Ledger(), CONFIGURATION))
    assert failure.is_unclean_exit


def test_unreadable_totals_dont_stop_sparing_beside_a_queue():
    scene, records = after_evictions(DOWN)
    scene.fault(do="status", status=500, path="chaosd-history-sums", count=99)
    records.of(policy(draw="evidence"), Ledger(), CONFIGURATION)
    assert list_open(records.of(EVICT, Ledger(), CONFIGURATION))


def records_for_a_question(about=()):
    """Web and web-admin have each failed an eviction."""
    scene, _ = after_evictions(DOWN)
    connected = connection(scene.sandbox, scene.clock)
    other = replace(checked(2, DOWN), at=scene.now() - timedelta(days=2))
    line = Piece(1).plus([other]).lines[0].replace(WEB, f"{WEB}-admin")
    history_documents(connected.api, NAMESPACE)[1].create(Piece(1, (line,)).encode(), {})
    return scene, QuestionRecords(connected.history, connected.clock, about)


def test_the_policies_of_a_question_share_one_judgment_until_the_ledger_changes():
    scene, records = records_for_a_question()
    first, second = (
        records.of(policy(name, spare_failed=True), Ledger(), CONFIGURATION).sparing
        for name in ("first", "second")
    )
    assert first.failed == {WEB, f"{WEB}-admin"}
    assert second.known is first.known
    forgiven = Ledger(forgiven={workload_hash(WEB): int(scene.now().timestamp())})
    assert records.of(EVICT, forgiven, CONFIGURATION).sparing.failed == {f"{WEB}-admin"}


@pytest.mark.parametrize("asked", [EVICT, CRASH])
def test_a_question_about_one_workload_judges_only_its_kills(asked):
    whole, narrow = (
        records_for_a_question(about)[1].of(asked, Ledger(), CONFIGURATION)
        for about in ((), [CANDIDATE.workload])
    )
    own = list_open(whole)
    assert list_open(narrow) == own
    assert narrow.sparing.failed == whole.sparing.failed & {WEB}
    assert narrow.reasons(CANDIDATE) == whole.reasons(CANDIDATE)
    assert own or whole.reasons(CANDIDATE)


@pytest.mark.parametrize("status", [403, 500])
@pytest.mark.parametrize("asked", [EVICT, policy(draw="evidence")])
def test_unreadable_totals_hide_no_kill_from_a_question_about_one_workload(asked, status):
    scene, _ = after_evictions(replace(KEPT, worker=Worker("Celery", 137)))
    connected = connection(scene.sandbox, scene.clock)
    scene.fault(do="status", status=status, path="chaosd-history-sums", count=99)
    records = QuestionRecords(connected.history, connected.clock, [CANDIDATE.workload])
    (failure,) = list_open(records.of(asked, Ledger(), CONFIGURATION))
    assert failure.is_unclean_exit
