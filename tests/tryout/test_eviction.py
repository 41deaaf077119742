"""``chaosd try`` from its question to its result, in real time."""

import signal
import sys
from datetime import timedelta

import pytest
import yaml

from chaosd.sandbox import scenarios
from chaosd.sandbox.pods import WARM_UP
from tests.measure.front_door.routes import ingress, install
from tests.support.sandbox import Rule
from tests.support.waiting import until
from tests.tryout.laptop import CONTEXT, WEB, Laptop

pytestmark = pytest.mark.realtime
needs_pod_addresses = pytest.mark.skipif(sys.platform != "linux", reason="needs 127.0.0.0/8")
API_SERVER = "127.0.0.1"


def test_without_a_url_it_calls_nothing_and_suggests_one(laptop: Laptop) -> None:
    laptop.mark("annotations", "chaosd.io/check-path", "/")
    laptop.mark("annotations", "chaosd.io/slow-path", "/slow")
    backend = {"service": {"name": "web", "port": {"name": "http"}}}
    paths = [{"path": "/x?a&b", "pathType": "Prefix", "backend": backend}]
    spec = {"rules": [{"host": "shop.localhost", "http": {"paths": paths}}]}
    scenarios.add(laptop.cluster, "ingresses.networking.k8s.io", "shop", "web", {"spec": spec})
    with laptop.terminal() as terminal:
        assert laptop.writes == []
        terminal.enter(CONTEXT)
        answer = terminal.finish()
    headline, cost, step, hint = answer.out.splitlines()
    assert headline == f"RECOVERED  shop/Deployment/web, eviction of {terminal.pod}"
    assert "didn't test whether it kept serving" in cost
    assert step.endswith("add --url 'http://shop.localhost/x?a&b'")
    assert hint.endswith("add --no-strict.")
    before_the_question = answer.err.partition("Type the context name")[0]
    assert "Not checked: whether an installed chaosd is halted" in before_the_question
    assert "Not checked: whether the pod's node has opted out" in before_the_question
    assert (answer.code, laptop.writes, terminal.dialed) == (4, ["eviction"], {API_SERVER})


@needs_pod_addresses
@pytest.mark.timeout(300)
def test_failures_at_the_url_end_in_the_patch(laptop: Laptop) -> None:
    with laptop.terminal("--url", laptop.url) as terminal:
        terminal.enter(CONTEXT)
        answer = terminal.finish()
    assert answer.code == 3, answer
    patch = "\n".join(line for line in answer.out.splitlines() if line.startswith("    "))
    (container,) = yaml.safe_load(patch)["spec"]["template"]["spec"]["containers"]
    assert container["lifecycle"]["preStop"]["sleep"]["seconds"] > 6
    assert "chaosd report" not in answer.out
    assert (laptop.writes, terminal.dialed) == (["eviction"], {API_SERVER, laptop.ip})


@needs_pod_addresses
@pytest.mark.timeout(300)
def test_a_new_pod_that_fails_while_the_old_one_sleeps_is_ready_too_early(laptop: Laptop) -> None:
    container = {
        "ports": [scenarios.HTTP],
        "readinessProbe": {"httpGet": {"path": "/ready", "port": scenarios.HTTP["containerPort"]}},
        "lifecycle": {"preStop": {"sleep": {"seconds": 20}}},
    }
    spec = scenarios.service(laptop.cluster, "shop", "cold")["spec"]
    with laptop.cluster.backdated(timedelta(minutes=1)):
        laptop.deploy("cold", container=container)
    with laptop.cluster.edit("deployments.apps", "shop", "cold") as item:
        item["spec"]["template"]["metadata"]["annotations"] = {WARM_UP: "14"}
    url = f"http://{spec['clusterIP']}:{spec['ports'][0]['port']}/products"
    answer = laptop.say("try", "shop/Deployment/cold", "--confirm", CONTEXT, "--url", url)
    assert answer.code == 3, answer
    assert "Make the readiness probe of container" in " ".join(answer.out.split())


@pytest.mark.timeout(300)
def test_a_url_that_never_fails_passes(laptop: Laptop) -> None:
    """It survives even without a readiness probe, when endpoints alone would show nothing."""
    scenarios.service(laptop.cluster, "shop", "unprobed")
    laptop.deploy("unprobed")
    url = f"{laptop.server.url}/healthz"
    options = ("--confirm", CONTEXT, "--url", url, "-o", "json")
    answer = laptop.say("try", "shop/Deployment/unprobed", *options)
    assert (answer.code, answer.json["verdict"]["result"]) == (0, "survived"), answer
    assert "chaosd.io/" not in answer.out


@pytest.mark.timeout(300)
def test_a_url_that_an_ingress_rewrites_to_the_health_check_earns_no_pass(laptop: Laptop) -> None:
    probe = {"httpGet": {"path": "/", "port": scenarios.HTTP["containerPort"]}}
    scenarios.service(laptop.cluster, "shop", "site")
    laptop.deploy("site", container={"ports": [scenarios.HTTP], "readinessProbe": probe})
    to_root = {"nginx.ingress.kubernetes.io/rewrite-target": "/"}
    install(laptop.cluster, ingress(path="/healthz", service="site", notes=to_root))
    options = ("--confirm", CONTEXT, "--url", f"{laptop.server.url}/healthz", "-o", "json")
    answer = laptop.say("try", "shop/Deployment/site", *options)
    assert answer.json["verdict"]["result"] == "recovered", answer


def test_a_url_that_fails_beforehand_stops_it(laptop: Laptop) -> None:
    answer = laptop.say(*WEB, "--confirm", CONTEXT, "--url", f"{laptop.server.url}/missing")
    assert (answer.code, laptop.writes) == (1, []), answer
    assert "404" in answer.out


def test_a_url_that_was_never_tried_stops_it_too(laptop: Laptop) -> None:
    # The check begins with three such reads or more, and chaosd waits 20 s for it.
    laptop.api.faults.add(Rule("delay", path="/endpointslices|/services", seconds=8))
    answer = laptop.say(*WEB, "--confirm", CONTEXT, "--url", f"{laptop.server.url}/missing")
    assert (answer.code, laptop.writes) == (1, []), answer
    assert "[tooSlow]" in answer.out


def test_another_answer_confirms_nothing(laptop: Laptop) -> None:
    with laptop.terminal() as terminal:
        terminal.enter("yes")
        answer = terminal.finish()
    assert (answer.code, laptop.writes) == (1, []), answer


def test_no_other_pod_takes_the_place_of_the_confirmed_one(laptop: Laptop) -> None:
    with laptop.terminal() as terminal:
        with laptop.cluster.edit("pods", "shop", terminal.pod) as pod:
            pod["metadata"]["labels"]["chaosd.io/enabled"] = "false"
        terminal.enter(CONTEXT)
        answer = terminal.finish()
    assert (answer.code, laptop.writes) == (1, []), answer
    assert "[vetoed]" in answer.out


@pytest.mark.parametrize("is_confirmed", [False, True])
def test_ctrl_c_before_the_eviction_prevents_it(laptop: Laptop, is_confirmed: bool) -> None:
    with laptop.terminal() as terminal:
        if is_confirmed:
            laptop.api.faults.add(Rule("delay", path="/poddisruptionbudgets", seconds=60))
            terminal.enter(CONTEXT)
            terminal.wait_for("checking")
        terminal.process.send_signal(signal.SIGINT)
        answer = terminal.finish()
    assert (answer.code, laptop.writes) == (130, []), answer
    assert answer.out.startswith("NOT KILLED")


def test_ctrl_c_waits_for_the_answer_to_the_eviction(laptop: Laptop) -> None:
    laptop.api.faults.add(Rule("delay", "after", path="/eviction$", seconds=2))
    with laptop.terminal("--url", f"{laptop.server.url}/healthz", "-o", "json") as terminal:
        terminal.enter(CONTEXT)
        until(lambda: laptop.api.journal.removals)
        terminal.process.send_signal(signal.SIGINT)
        answer = terminal.finish()
    assert (answer.code, answer.json["result"], laptop.writes) == (130, "killed", ["eviction"])
    assert not answer.json["verdict"]["complete"]


@pytest.mark.parametrize(
    ("may_fence", "result", "code"), [(True, "failed", 1), (False, "unclear", 4)]
)
def test_a_lost_eviction_is_never_repeated(
    laptop: Laptop, may_fence: bool, result: str, code: int
) -> None:
    if may_fence:
        laptop.api.access.allow_all()
    laptop.api.faults.add(Rule("lost", path="/eviction$"))
    answer = laptop.say(*WEB, "--confirm", CONTEXT, "-o", "json")
    assert (answer.code, answer.json["result"]) == (code, result), answer
    assert laptop.writes.count("eviction") == 1
