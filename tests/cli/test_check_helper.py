"""``chaosd check --cluster`` of a policy that needs the helper pod."""

from tests.cli.shop import Shop
from tests.support import scenarios
from tests.support.sandbox import Denial

CRASH = f"""
dryRun: false
seed: abc
windows: {{allow: always}}
helper: {{namespace: chaosd-helper, image: "registry.example.com/chaosd@sha256:{64 * "a"}"}}
policies:
  - {{name: crash, target: pod, action: crash, schedule: {{every: 1h}}}}
"""


def test_it_says_what_needs_the_helper_and_what_is_missing(shop: Shop) -> None:
    """First the namespace, then nothing; the trial leaves no pod behind."""
    shop.file.write_text(CRASH)
    answer = shop.say("check", shop.file, "--cluster")
    assert answer.code == 0
    assert "Helper pods run for crash: as root of the node" in answer.out
    assert "NO HELPER POD can be created" in answer.out
    assert "kubectl create namespace chaosd-helper" in answer.out
    scenarios.namespace(shop.cluster, "chaosd-helper")
    result = shop.say("check", shop.file, "--cluster", "-o", "json").json
    assert result["helper"][1] == "A helper pod could be created in namespace chaosd-helper now."
    assert shop.cluster.all("pods", "chaosd-helper") == []


def test_a_permission_that_helper_pods_need(shop: Shop) -> None:
    """It is asked for in the helper's namespace alone."""
    shop.file.write_text(CRASH)
    scenarios.namespace(shop.cluster, "chaosd-helper")
    shop.server.api.access.deny(Denial("create", "", "pods", "chaosd-helper"))
    answer = shop.say("check", shop.file, "--cluster")
    assert answer.code == 1
    assert "may not create pods in namespace chaosd-helper" in " ".join(answer.out.split())


def test_a_workload_that_has_not_earned_a_crash_is_no_candidate(shop):
    shop.file.write_text(CRASH.replace("action: crash", "action: crash, after: [evict]"))
    scenarios.service(shop.cluster, "shop", "web")
    answer = shop.say("check", shop.file, "--cluster")
    assert "Candidates now: 0 of" in answer.out
    assert "notEarned" in answer.out
