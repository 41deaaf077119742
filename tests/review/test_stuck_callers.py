"""A daemon meets a caller that stays on frozen pods, over several days.

The sandbox's helper reports the sockets. Only the result of the Service check is scripted.
"""

from datetime import timedelta

import pytest

from chaosd.config.model import Action, Select
from chaosd.daemon.explain import explain
from chaosd.history.answer import Place
from chaosd.ledger.rules import note_forgiven
from chaosd.ledger.shown import Shown
from chaosd.measure.callers.watch import CallerWatch
from chaosd.notify.notifications import SentLog, Situation, compose_messages, pending_notifications
from chaosd.risks.cluster import name_owner
from chaosd.risks.evidence import read_evidence
from chaosd.sandbox.callers import CALLS, KEEPALIVE, REDIALS
from chaosd.sandbox.objects import key_of
from chaosd.schedule.times import Every
from tests.evidence.stuck import FRONTEND, GRPC
from tests.support import scenarios
from tests.support.scenes.cluster_side import NAMESPACE
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.scene import Scene, configured, policy

ADS, CART, PAY = BACKENDS = [f"shop/Deployment/{name}" for name in ("ads", "cart", "pay")]


def fill(cluster):
    scenarios.namespace(cluster, HELPERS)
    container = {"ports": [{"name": "grpc", "containerPort": 9000}]}
    for name in ("ads", "cart", "pay"):
        scenarios.deployment(cluster, "shop", name, 2, opt_in=True, container=container)
        scenarios.service(cluster, "shop", name, ports=[{"name": "grpc", "port": 9000}])
    scenarios.deployment(cluster, "front", "frontend", 2, opt_in=True)


class Shop:
    def __init__(self, **keys):
        freezes = policy(
            action=Action.FREEZE,
            hold=timedelta(seconds=45),
            deadline=timedelta(minutes=5),
            schedule=Every(timedelta(days=3000)),
            select=Select(min_age=timedelta(0), namespaces=("shop",)),
            **{"draw": "evidence", "spare_failed": True, **keys},
        )
        self.scene = Scene(configured(freezes, helper=HELPER), fill)
        self.sent = SentLog()
        self.start()
        self.release()

    def start(self):
        self.process = process = self.scene.leader(name=f"p{len(self.scene.processes)}", dozes=True)
        watch = CallerWatch(process.context, process.connection.api, lambda do: do(), name_owner)
        process.context.instruments.callers = watch

    def restart_after(self, days):
        """Afterwards, only the history knows the earlier freezes."""
        self.scene.run(700)
        self.process.stop()
        self.scene.clock.advance(timedelta(days=days))
        self.start()
        self.scene.run(20)
        assert not [*self.scene.ledger().all_intents()]

    def release(self, *, is_fixed=False, calls="shop/ads,shop/cart,shop/pay"):
        annotations = {CALLS: calls, "built": str(self.scene.now())}
        with self.scene.cluster.edit("deployments.apps", "front", "frontend") as item:
            keepalive = {KEEPALIVE: "12"} if is_fixed else {}
            item["spec"]["template"]["metadata"]["annotations"] = annotations | keepalive
        self.scene.run(5)

    def freeze(self, **slot):
        """Return the workload that an attempt froze, if any."""
        if (intent := self.process.attempt(**slot).intent) is None:
            return None
        self.process.wakes["observe"] = self.process.boot()
        self.scene.run(50)
        self.process.context.showed(intent.id, Shown(checks={intent.workload: GRPC}))
        self.scene.run(30)
        return intent.workload

    def freeze_all(self):
        return sorted(filter(None, (self.freeze() for _ in BACKENDS)))

    def forgive(self, workload):
        self.scene.store().change(lambda ledger: note_forgiven(ledger, workload, self.scene.now()))
        self.scene.run(2)

    def report(self, target=""):
        api, history = self.process.connection.api, self.process.connection.history
        ledger, place = self.scene.ledger(), Place.parse(target)
        return read_evidence(api, NAMESPACE, history, ledger, self.scene.configuration, place)

    def why_not(self, workload):
        scene, connection = self.scene, self.process.connection
        answer = explain(workload, connection, scene.configuration, scene.ledger(), {"web": ()}, {})
        return " ".join(reason.detail for reason in answer.policies[0].workloads[0].reasons)

    def read_news(self):
        """Each namespace is an owner. Returns who is told what."""
        now = self.scene.now() + timedelta(minutes=10)
        pending = pending_notifications(Situation(now, self.scene.ledger()), self.sent)
        owned = [(each, each.workload.partition("/")[0]) for each in pending]
        for message in compose_messages(owned, self.sent, ("front", "shop"), now):
            self.sent = self.sent.plus(message, now)
        return sorted((owner, each.title) for each, owner in owned)


@pytest.mark.slow
def test_from_the_outage_to_the_confirmed_fix():
    shop = Shop()
    assert shop.freeze_all() == BACKENDS
    stayed = "front/frontend stayed connected to a frozen pod of shop/"
    assert shop.read_news() == [("front", stayed + name) for name in ("ads", "cart", "pay")]

    shop.restart_after(days=3)
    assert shop.freeze() is None
    assert f"{FRONTEND} kept sending to a frozen pod of {CART}" in shop.why_not(CART)
    for report in (shop.report(), shop.report(FRONTEND), shop.report().of_owner("front")):
        [cause] = report.overview.causes
        assert cause.title == "frontend keeps calling hung pods of 3 services"
    assert not shop.report("shop").overview.causes
    [blocked] = shop.report().overview.blocked
    assert (blocked.code, sorted(blocked.workloads)) == ("failed", BACKENDS)
    [obstacle] = shop.report(CART).workloads[0].next_test.obstacles
    assert (obstacle.code, f"chaosd forgive {FRONTEND}" in obstacle.why) == ("stuckCaller", True)

    shop.release()
    assert len(shop.freeze_all()) == 1
    assert shop.read_news() == []

    shop.restart_after(days=3)
    shop.release(is_fixed=True, calls="")
    assert shop.freeze() is None
    assert f"For another, run chaosd forgive {FRONTEND}" in shop.why_not(CART)
    shop.forgive(FRONTEND)
    assert shop.freeze()
    overview = shop.report().overview
    assert (overview.fixed, overview.counts.passed, overview.counts.recovered) == (0, 0, 0)
    assert shop.read_news() == []

    shop.release(is_fixed=True)
    retested = shop.freeze()
    overview = shop.report().overview
    assert (overview.fixed, overview.counts.recovered, overview.counts.changed) == (1, 1, 2)
    [(owner, title)] = shop.read_news()
    assert (owner, title.endswith("(your fix works)")) == ("front", True)

    shop.restart_after(days=3)
    assert sorted((retested, shop.freeze(), shop.freeze())) == BACKENDS
    overview = shop.report().overview
    assert (overview.fixed, overview.counts.recovered, overview.causes) == (1, 3, ())


def test_a_release_earns_one_retest_even_while_that_is_under_way():
    shop = Shop()
    assert shop.freeze(workload=ADS)
    assert shop.freeze(workload=CART)
    assert shop.freeze(workload=ADS) is None
    shop.release()
    assert shop.process.attempt(workload=ADS).intent
    assert "Its retest has confirmed no fix" in shop.why_not(CART)


def test_explain_counts_a_retest_of_another_backend_whose_callers_were_not_recorded():
    shop = Shop()
    assert shop.freeze(workload=ADS)
    assert shop.freeze(workload=CART)
    shop.release()
    shop.process.context.instruments.callers = None
    assert shop.freeze(workload=ADS)
    shop.restart_after(days=3)
    assert shop.freeze(workload=CART) is None
    assert "Its retest has confirmed no fix" in shop.why_not(CART)


@pytest.mark.slow
def test_a_release_that_redials_is_not_called_fixed_when_it_is_lucky():
    def retest(redials):
        for caller in list(shop.scene.cluster.all("pods", "front")):
            with shop.scene.cluster.edit("pods", *key_of(caller)) as pod:
                pod["metadata"]["annotations"][REDIALS] = redials
        assert shop.freeze(workload=ADS)
        assert shop.read_news() == []
        assert not shop.report().overview.fixed

    shop = Shop()
    assert shop.freeze(workload=ADS)
    assert shop.read_news()
    shop.release(is_fixed=True)
    retest("true")
    assert "connected to the frozen pod again" in shop.why_not(ADS)
    shop.forgive(FRONTEND)
    retest("false")


def test_the_retest_comes_before_untested_workloads():
    shop = Shop()
    stuck = shop.freeze()
    shop.release(is_fixed=True)
    assert shop.freeze() == stuck


def add_a_probe(shop):
    with shop.scene.cluster.edit("deployments.apps", "shop", "ads") as item:
        item["spec"]["template"]["spec"]["containers"][0]["livenessProbe"] = {
            "grpc": {"port": 9000}
        }
    shop.scene.run(5)


def begin_a_rollout(shop):
    with shop.scene.cluster.edit("deployments.apps", "front", "frontend") as item:
        item["spec"]["template"]["spec"]["nodeSelector"] = {"pool": "none"}
    shop.release()


def hide_the_caller(shop):
    shop.release()
    shop.scene.fault(do="status", status=500, path="/namespaces/front")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "is_spared"),
    [
        (add_a_probe, False),
        (lambda shop: shop.forgive(ADS), False),
        (lambda shop: shop.restart_after(days=89), True),
        (lambda shop: shop.restart_after(days=91), False),
        (begin_a_rollout, True),
        (hide_the_caller, True),
    ],
    ids=["new setup", "forgiven", "89 days", "91 days", "rollout", "unreadable caller"],
)
def test_what_ends_the_sparing(change, is_spared):
    shop = Shop()
    assert shop.freeze(workload=ADS)
    change(shop)
    assert (FRONTEND in shop.why_not(ADS)) is is_spared
    assert (shop.freeze(workload=ADS) is None) is is_spared
    assert shop.freeze(workload=ADS) is None


@pytest.mark.parametrize("has_opted_in", [True, False])
def test_no_policy_consents_for_a_caller(has_opted_in):
    shop = Shop(spare_failed=False)
    with shop.scene.cluster.edit("deployments.apps", "front", "frontend") as item:
        if not has_opted_in:
            del item["metadata"]["labels"]["chaosd.io/enabled"]
    assert [shop.freeze(workload=ADS) for _ in range(2)] == [ADS, None]
    assert f"{FRONTEND} kept sending" in shop.why_not(ADS)
    shop.release(is_fixed=True)
    assert [shop.freeze(workload=ADS) for _ in range(2)] == [ADS, ADS]
