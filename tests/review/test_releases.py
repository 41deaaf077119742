"""Only another pod template earns a retest, or can confirm a fix: no upgrade, and no rollback."""

import pytest

from chaosd.evidence.weakness_table import READY_TOO_EARLY
from chaosd.history.answer import Place
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, Weakness
from chaosd.reasons import Code
from chaosd.risks.evidence import read_evidence
from tests.stored import stored
from tests.support import scenarios
from tests.support.scenes.cluster_side import NAMESPACE
from tests.support.scenes.scene import Scene, configured, policy

WEB = "shop/Deployment/web"
FAILED = Shown(
    (Weakness(READY_TOO_EARLY, "the new pod answered 503 for 8 s"),),
    checks={WEB: ServiceCheck(Served.NO, "web", Method.PATH, 160, 40, 8.0)},
)
PASSED = Shown(
    passed={READY_TOO_EARLY: "the new pod served at once"},
    checks={WEB: ServiceCheck(Served.YES, "web", Method.PATH, 160)},
)
STORIES = pytest.mark.parametrize(
    ("is_upgraded", "tags", "is_new"),
    [
        pytest.param(True, (), False, id="an upgrade from 0.6.0"),
        pytest.param(True, (2,), True, id="that upgrade and a release"),
        pytest.param(False, (2, 1), False, id="a rollback"),
        pytest.param(False, (2,), True, id="a release"),
    ],
)


def evict(scene, process, shown):
    intent = process.attempt().intent
    scene.run(20)
    process.context.showed(intent.id, shown)
    scene.run(2)


def after_failure(is_upgraded, tags, *, spare_failed):
    """A daemon after web has failed an eviction with the image tag 1, and rolled out these."""

    def fill(cluster):
        scenarios.deployment(cluster, "shop", "web", 3, opt_in=True, container={"image": "web:1"})

    scene = Scene(configured(policy(spare_failed=spare_failed)), fill)
    process = scene.leader(without=("plan",))
    if is_upgraded:
        process.stop()
        scene.clock.advance(60)
        scene.write(stored("ledger-4-c0165ff3-early.json"))
        process = scene.process("new", without=("plan",))
        scene.run(20)
    else:
        evict(scene, process, FAILED)
    for tag in tags:
        with scene.cluster.edit("deployments.apps", "shop", "web") as item:
            item["spec"]["template"]["spec"]["containers"][0]["image"] = f"web:{tag}"
        scene.run(20)
    return scene, process


@STORIES
def test_only_a_new_template_earns_a_retest(is_upgraded, tags, is_new):
    _, process = after_failure(is_upgraded, tags, spare_failed=True)
    ended = process.attempt()
    assert (ended.result == "killed") is is_new
    assert is_new or Code.NOT_SURVIVED in str(ended.reasons)


@STORIES
def test_only_a_pass_of_a_new_template_confirms_a_fix(is_upgraded, tags, is_new):
    scene, process = after_failure(is_upgraded, tags, spare_failed=False)
    evict(scene, process, PASSED)
    api, history = process.connection.api, process.connection.history
    evidence = read_evidence(
        api, NAMESPACE, history, scene.ledger(), scene.configuration, Place.parse(WEB)
    )
    (web,) = evidence.workloads
    assert (web.status, len(web.fixed)) == (("passed", 1) if is_new else ("needsFix", 0))
