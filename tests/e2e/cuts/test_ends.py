"""A cut ends without chaosd, and changes nothing outside its pod."""

import json
import signal
import time

import pytest

from tests.e2e.cluster import PATIENCE, is_ready
from tests.e2e.cuts.shops import calling, deploy_shop
from tests.e2e.manifests import SLEEP, bare_pod
from tests.e2e.outside import kill_helper, run_outside
from tests.e2e.stores.manifests import service
from tests.support.waiting import until

pytestmark = pytest.mark.full
HOLD = 40


def deploy_resolver(place):
    """An app that answers 503 after a second or two without DNS."""
    place.apply([service("primary", {"app": "db"}, {"postgresql": 5432})])
    deploy_shop(place, "resolver", "dns", RES_OPTIONS="timeout:1 attempts:1")
    place.wait_for("resolver", 2)


def begin_cut(chaosd):
    """Returns the victim, its node, and by when the cut had begun."""
    victim = json.loads(run_outside(chaosd, "attempt", "cut", "--output=json")[1])["victim"]
    pods = chaosd.cluster.pods
    (helper,) = until(lambda: [*filter(is_ready, pods(chaosd.helpers, ""))], "the cut", PATIENCE)
    return victim, helper["spec"]["nodeName"], time.time()


def last_failure(calls):
    assert [result for _, result in calls[-3:]] == ["ok"] * 3
    failures = [sent for sent, result in calls if result != "ok"]
    assert failures, "the cut had no effect"
    return max(failures)


def wait_out_the_hold(began):
    time.sleep(max(0, began + HOLD + 2 - time.time()))


def start_inspectors(place):
    """A pod in the network of each node, named like it."""
    for node in place.cluster.workers:
        pod = bare_pod(node, place.cluster.image, SLEEP, node, cpu="10m")
        pod["spec"]["hostNetwork"] = True
        context = {"runAsUser": 0, "capabilities": {"add": ["NET_ADMIN"]}}
        pod["spec"]["containers"][0]["securityContext"] = context
        place.apply([pod])
        place.wait_for(node)


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "stopped"])
def test_traffic_is_back_without_daemon_and_helper(play, number):
    def scene(chaosd, place):
        deploy_resolver(place)
        start_inspectors(place)
        # kube-proxy keeps changing the rules in its tables. A cut has rules only in one of its own.
        tables = {node: place.run(node, "nft", "list", "tables") for node in chaosd.cluster.workers}
        with calling(place, "resolver") as caller:
            victim, node, began = begin_cut(chaosd)
            assert place.run(node, "nft", "list", "tables") == tables[node]
            chaosd.kubectl("scale", "deployment/chaosd", "--replicas=0")
            until(lambda: not chaosd.pods(), "the daemon's end", PATIENCE)
            caller.wait_for_failure()
            kill_helper(chaosd, number)
            signalled = time.time()
            assert "MAY BE CUT OFF" in run_outside(chaosd, "status")[1]
            wait_out_the_hold(began)

        def check(calls):
            failed = last_failure(calls)
            print(f"signal by {signalled - began:.0f} s, last failure at {failed - began:.0f} s")
            assert failed <= began + HOLD
            assert (failed <= signalled) == (number is signal.SIGKILL)

        return caller.met.compare(victim, check)

    play(scene)


@pytest.mark.parametrize("command", [("halt", "--reason=a test"), ("undo", "--all")], ids=max)
def test_traffic_is_back_when_a_command_has_confirmed(play, command):
    def scene(chaosd, place):
        deploy_resolver(place)
        with calling(place, "resolver") as caller:
            victim, _, began = begin_cut(chaosd)
            caller.wait_for_failure()
            until(lambda: "ChaosCut" in place.cluster.event_reasons(place.namespace), "its report")
            assert run_outside(chaosd, *command)[0] == 0
            confirmed = time.time()

        def check(calls):
            assert last_failure(calls) <= confirmed < began + HOLD

        return caller.met.compare(victim, check)

    play(scene)
