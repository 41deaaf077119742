"""A clear "no" needs unbroken records of its time, whatever was lost and whoever saw it happen."""

from collections.abc import Callable
from contextlib import suppress
from datetime import datetime, timedelta

import pytest

from chaosd.api_client.documents import HistoryDocument
from chaosd.evidence.wording.history_text import describe_answer
from chaosd.history.answer import Answer, Place, Question, look_up
from chaosd.history.records import PIECES, Piece, period_of
from chaosd.history.store import NAMES
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.rules import prune
from chaosd.ledger.store import LedgerUnusable
from tests.support.accounts import in_history
from tests.support.daemon import Died
from tests.support.scenes import troubles as on
from tests.support.scenes.cluster_side import NAMESPACE, connection
from tests.support.scenes.drains import begun
from tests.support.scenes.process import Hook, Process, die
from tests.support.scenes.scene import START, Scene

MINUTE = timedelta(minutes=1)
DAY = 86_400
PIECE = NAMES[period_of(START) % PIECES]


def ask(scene: Scene, target: str, at: datetime) -> Answer:
    """About the minute before and after a time."""
    ledger = Ledger()
    with suppress(LedgerUnusable):
        ledger = scene.store().read().ledger
    history = connection(scene.sandbox, scene.clock).history
    question = Question(Place.parse(target), at - MINUTE, min(at + MINUTE, scene.now()))
    return look_up(question, history, ledger, scene.now(), "UTC")


def wait(scene: Scene, seconds: float) -> None:
    """Let time pass, in which a leader writes the history once."""
    scene.clock.advance(seconds)
    scene.run(25)


def start(scene: Scene, name: str) -> Process:
    """A daemon that leads, and kills only when the test says so."""
    process = scene.process(name, without=("plan",))
    scene.run(25)
    assert process.context.leading
    return process


def after_one_kill() -> tuple[Scene, Process, datetime]:
    """Half an hour was quiet; then came a kill, which is only in the ledger so far."""
    scene = Scene(fill=on.web(3, opt_in=True))
    process = start(scene, "a")
    wait(scene, 1800)
    at = scene.now()
    assert process.attempt().result == "killed"
    scene.run(5)
    return scene, process, at


def delete(scene: Scene, *names: str) -> None:
    for name in names:
        if scene.cluster.get("configmaps", NAMESPACE, name):
            scene.cluster.remove("configmaps", NAMESPACE, name)


def test_a_kill_whose_answer_never_came_may_have_happened() -> None:
    """The daemon died before it could write down the result, and nobody leads."""
    scene = Scene(fill=on.web(3, opt_in=True))
    hook = Hook("/configmaps/chaosd-ledger", die, on_request=None)
    process = scene.leader(through=hook)
    scene.cluster.subscribe(lambda change: setattr(hook, "left", int(change.resource == "pods")))
    with pytest.raises(Died):
        process.attempt()
    (victim,) = scene.victims()
    answer = ask(scene, victim, scene.now())
    assert (answer.by_chaosd, answer.unclear) == (None, 1)
    assert next(describe_answer(answer, scene.now(), "UTC")).startswith(
        f"chaosd may have hit {victim} 1"
    )
    assert "couldn't confirm that its action took effect" in in_history(answer.kills[0])


def test_a_pod_of_a_drain_whose_answer_never_came_may_have_been_evicted() -> None:
    """The node was tainted for certain."""
    scene, process = begun(through=Hook("/eviction", die))
    process.live("nodes", 10)
    (intent,) = scene.ledger().unsettled()
    answer = ask(scene, intent.steps[-1].victim.path, scene.now())
    assert (answer.by_chaosd, answer.unclear) == (None, 1)
    assert ask(scene, "Node/n1", scene.now()).by_chaosd is True


def test_after_a_reinstall_the_history_says_when_it_begins() -> None:
    scene, process, at = after_one_kill()
    process.stop()
    delete(scene, "chaosd-ledger", *NAMES)
    scene.cluster.remove("leases.coordination.k8s.io", NAMESPACE, "chaosd")
    scene.clock.advance(600)
    start(scene, "b")
    answer = ask(scene, "shop", at)
    assert (answer.by_chaosd, answer.unsure) == (
        None,
        ("the history begins at 2026-03-04 10:40 UTC",),
    )
    assert next(describe_answer(answer, scene.now(), "UTC")).startswith(
        "no kill is on record in shop "
    )
    wait(scene, 600)
    assert ask(scene, "shop", scene.now()).by_chaosd is False


@pytest.mark.parametrize("away", [600, 3 * DAY])
def test_a_ledger_that_is_deleted_while_no_daemon_runs_leaves_a_gap(away: int) -> None:
    """At once, and for good. What was copied before, and what comes later, is not in doubt."""
    scene, process, at = after_one_kill()
    process.stop()
    delete(scene, "chaosd-ledger")
    (why,) = ask(scene, "shop", at).unsure
    assert why.startswith(
        "kills from 2026-03-04 10:30 UTC to now may be missing, because the ledger"
    )
    scene.clock.advance(away)
    start(scene, "b")
    wait(scene, 2 * DAY)
    assert "may be missing" in ask(scene, "shop", at).unsure[0]
    assert ask(scene, "shop", at - 10 * MINUTE).by_chaosd is False
    assert ask(scene, "shop", scene.now()).by_chaosd is False


def test_days_without_a_daemon_are_no_gap() -> None:
    scene, process, at = after_one_kill()
    process.stop()
    scene.clock.advance(3 * DAY)
    quiet = scene.now() - timedelta(days=2)
    assert ask(scene, "shop", quiet).by_chaosd is False
    start(scene, "b")
    wait(scene, 700)
    assert not scene.ledger().outcomes
    assert [ask(scene, "shop", then).by_chaosd for then in (at, quiet)] == [True, False]


def test_a_ledger_that_is_put_back_from_a_backup_leaves_a_gap() -> None:
    """No daemon sees that it goes back."""
    scene = Scene(fill=on.web(3, opt_in=True))
    process = start(scene, "a")
    backup = scene.ledger()
    wait(scene, 700)
    process.attempt()
    wait(scene, 700)
    scene.run(120)
    at = scene.now()
    assert process.attempt().result == "killed"
    process.stop()
    scene.rewrite(lambda _: backup)
    assert ask(scene, "shop", at).by_chaosd is None
    start(scene, "b")
    assert ask(scene, "shop", at).by_chaosd is None


def test_a_history_that_could_not_be_written_for_days_catches_up() -> None:
    scene, _, at = after_one_kill()
    scene.fault(do="status", status=403, path="/configmaps/chaosd-history-")
    wait(scene, 2 * DAY)
    scene.sandbox.api.faults.clear()
    assert ask(scene, "shop", at).by_chaosd is True
    wait(scene, 700)
    assert not scene.ledger().outcomes
    assert ask(scene, "shop", at).by_chaosd is True


def test_kills_that_the_ledger_prunes_before_they_are_copied_leave_a_gap() -> None:
    """As `chaosd ledger` can, while no daemon runs."""
    scene, process, at = after_one_kill()
    process.stop()
    scene.clock.advance(2 * DAY)
    scene.rewrite(lambda ledger: prune(ledger, scene.now(), timedelta(0)))
    assert "because the history could not be written" in ask(scene, "shop", at).unsure[0]
    start(scene, "b")
    wait(scene, 700)
    assert ask(scene, "shop", at).by_chaosd is None
    assert ask(scene, "shop", scene.now()).by_chaosd is False


def overwrite(text: str) -> Callable[[Scene], object]:
    def write(scene: Scene) -> None:
        document = HistoryDocument(connection(scene.sandbox, scene.clock).api, NAMESPACE, PIECE)
        seen = document.read()
        assert seen is not None
        document.swap(seen, text)

    return write


HARMS: dict[str, Callable[[Scene], object]] = {
    "piece deleted": lambda scene: delete(scene, PIECE),
    "all deleted": lambda scene: delete(scene, *NAMES),
    "piece damaged": overwrite("bm90IHpsaWI="),
    "piece from a backup": overwrite(Piece(period_of(START)).encode()),
    "piece of an earlier period": overwrite(Piece(period_of(START) - PIECES).encode()),
    "line damaged": overwrite(Piece(period_of(START), ("{",)).encode()),
}


@pytest.mark.parametrize("harm", HARMS)
@pytest.mark.parametrize("next_kill_after", [700, 105 * DAY], ids=["same period", "next turn"])
def test_a_damaged_history_gives_no_clear_no(harm: str, next_kill_after: int) -> None:
    """Neither before the next kill is written to the same ConfigMap, nor after it."""
    scene, process, at = after_one_kill()
    wait(scene, 2 * DAY)
    HARMS[harm](scene)
    assert ask(scene, "shop", at).by_chaosd is None
    wait(scene, next_kill_after)
    assert process.attempt().result == "killed"
    scene.run(5)
    wait(scene, 700)
    assert ask(scene, "shop", at).by_chaosd is None
    wait(scene, 120)
    assert ask(scene, "shop", scene.now()).by_chaosd is False


def test_a_deleted_history_gets_back_what_the_ledger_still_has() -> None:
    scene, _, at = after_one_kill()
    wait(scene, 700)
    delete(scene, *NAMES)
    assert ask(scene, "Node/n9", at).by_chaosd is False
    wait(scene, 700)
    wait(scene, 2 * DAY)
    assert not scene.ledger().outcomes
    assert [ask(scene, place, at).by_chaosd for place in ("shop", "Node/n9")] == [True, False]


def test_damage_to_a_piece_and_to_the_sums_leaves_no_doubt_about_later_times() -> None:
    """The new sums don't know the piece, which may not be written again for months."""
    scene, _, at = after_one_kill()
    wait(scene, 2 * DAY)
    for name in (PIECE, NAMES[-1]):
        with scene.cluster.edit("configmaps", NAMESPACE, name) as item:
            item["binaryData"] = dict.fromkeys(item["binaryData"], "bm90IHpsaWI=")
    wait(scene, 1800)
    wait(scene, 1800)
    assert ask(scene, on.WEB, scene.now()).by_chaosd is False
    assert ask(scene, on.WEB, at).by_chaosd is None
