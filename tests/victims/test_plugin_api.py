"""A plug-in that uses all of the public Python API keeps working."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.calls import ServerFault, Unanswered
from chaosd.config.model import Action, TargetKind
from chaosd.ledger.ledger import Verdict
from chaosd.loading.kinds import guard_plugin
from chaosd.reasons import Code
from tests.support.scenes.scene import Scene, codes, configured, only, policy
from tests.victims.plugin_of_all_types import FIELDS, QUEUE, REVISION, Consumers, Options

NAME = TargetKind("tests.example.com/queue")


def start(kind=Consumers):
    pauses = policy(
        target=NAME,
        action=Action("pause"),
        options=Options(),
        hold=timedelta(minutes=1),
        deadline=timedelta(minutes=5),
    )
    scene = Scene(configured(pauses))
    process = scene.leader()
    plugin = kind(None, "")
    process.context.targets[NAME] = guard_plugin(plugin)
    return scene, process, plugin.broker


@pytest.mark.parametrize("lost", [None, Unanswered, ServerFault])
def test_it_takes_its_steps_and_undoes_them(lost):
    scene, process, broker = start()
    broker.lose = lost
    process.attempt()
    scene.run(30)
    assert broker.paused == ["first", "second"]
    scene.run(90)
    assert broker.paused == []
    assert only(scene).verdict is Verdict.RECOVERED
    assert only(scene).revision == REVISION
    assert broker.read.keys() == FIELDS.keys()


def test_it_finds_what_it_has_chosen_in_the_intent():
    chosen = {str(QUEUE): "consumer-second"}

    class Choosing(Consumers):
        def examine(self, scope, candidate):
            return replace(super().examine(scope, candidate), chosen=chosen)

    scene, process, _ = start(Choosing)
    process.attempt()
    assert only(scene).chosen == chosen


def test_its_reasons_spare_its_victims():
    _, process, broker = start()
    broker.opted_in = False
    assert Code.NO_CANDIDATE in codes(process.attempt())
    assert broker.paused == []


def test_its_options_check_themselves():
    with pytest.raises(ValueError, match="write 1 or more"):
        Options(consumers=0)
