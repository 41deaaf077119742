"""``chaosd undo`` and ``chaosd halt`` end freezes and cuts while the daemon is dead."""

import pytest

from chaosd.daemon.wiring import build_context
from chaosd.kill.attempt import Attempts
from chaosd.kill.lead import Lead
from chaosd.ledger.ledger import Ledger
from chaosd.loading.load import FileSettings
from chaosd.sandbox.freeze_helpers import kill_helper
from chaosd.schedule.times import Slot
from tests.cli.shop import WEB, Shop
from tests.support import scenarios
from tests.support.consent import consent
from tests.support.sandbox import Denial
from tests.support.scenes.cuts import allow_cuts
from tests.support.tape import Tape
from tests.support.waiting import until

HELPERS = "chaosd-helper"
FILE = f"""
dryRun: false
windows: {{allow: always}}
helper: {{namespace: {HELPERS}, image: "chaosd@sha256:{"0" * 64}"}}
policies: [{{name: ice, target: pod, action: freeze, schedule: {{every: 1h}}}}]
"""


def is_frozen(shop: Shop) -> bool:
    return bool(shop.cluster.freezer.frozen(shop.cluster.now()))


def attempt(shop: Shop, configuration: str) -> None:
    scenarios.namespace(shop.cluster, HELPERS)
    shop.file.write_text(configuration)
    consent(shop.cluster, str(WEB))
    context = build_context(shop.connect(), FileSettings(shop.file, {}), Tape(), "chaosd-0.test")
    context.reload()
    Lead(context).step()
    slot = Slot("ice", WEB, context.clock.now())
    assert Attempts(context).run(slot, slot.action_id(0)).result == "unknown"


@pytest.fixture
def pod(shop: Shop) -> str:
    """The pod that stays frozen, as ``namespace/name``."""
    attempt(shop, FILE)
    until(lambda: is_frozen(shop))
    (intent,) = shop.ledger().intents.values()
    kill_helper(shop.cluster, HELPERS, f"chaosd-helper-{intent.id}", "OOMKilled")
    return intent.victim.path


@pytest.mark.realtime
@pytest.mark.parametrize("words", [("halt",), ("undo", "--all")], ids=" ".join)
def test_the_installed_command_thaws(shop: Shop, pod: str, words: tuple[str, ...]) -> None:
    answer = shop.run(*words, "--file", shop.file)
    assert (answer.code, is_frozen(shop)) == (0, False), answer


def test_it_is_listed_and_thawed_by_its_name(shop: Shop, pod: str) -> None:
    assert f"To thaw it now: chaosd undo {pod}" in shop.say("undo").out
    assert [entry["pod"] for entry in shop.say("undo", "-o", "json").json["frozen"]] == [pod]
    assert is_frozen(shop)
    answer = shop.say("undo", pod)
    assert (answer.code, is_frozen(shop)) == (0, False)
    assert f"of pod {pod} was thawed by a second helper" in answer.out
    again = shop.say("undo", pod)
    assert again.code == 0
    assert "neither the ledger nor a helper" in again.err
    assert shop.say("undo", "shop/nothing").code == 2


@pytest.mark.parametrize("everything", [False, True])
def test_it_is_thawed_without_a_ledger(shop: Shop, pod: str, everything: bool) -> None:
    """With --all the command still fails, because it can't know which nodes are owed."""
    shop.cluster.remove("configmaps", "chaosd", "chaosd-ledger")
    answer = shop.say("undo", "--all" if everything else pod)
    assert (answer.code, is_frozen(shop)) == (int(everything), False)
    assert f"pod {pod} is not frozen any more" in answer.out


@pytest.mark.realtime
def test_an_unconfirmed_thaw_fails_and_says_what_to_do(shop: Shop, pod: str) -> None:
    shop.server.api.access.deny(Denial("create", "", "pods"))
    answer = shop.say("undo", pod, "--timeout", "1")
    assert (answer.code, is_frozen(shop)) == (1, True)
    assert f"kubectl delete pod -n {pod.replace('/', ' ')}" in answer.err
    assert shop.say("halt", "--timeout", "1").code == 1


def is_cut(shop: Shop) -> bool:
    return any(cut.holds(shop.cluster.now()) for cut in shop.cluster.cuts.values())


@pytest.fixture
def cut_pod(shop: Shop) -> str:
    """The pod that is cut off from DNS, as ``namespace/name``."""
    allow_cuts(shop.cluster, "dns")
    attempt(shop, FILE.replace("freeze", "cut"))
    until(lambda: is_cut(shop))
    (intent,) = shop.ledger().intents.values()
    return intent.victim.path


@pytest.mark.parametrize("loss", ["deleted", "emptied", "replaced", "deleted, bad configuration"])
def test_a_cut_is_found_and_ended_without_a_ledger(shop: Shop, cut_pod: str, loss: str) -> None:
    if "deleted" in loss:
        shop.cluster.remove("configmaps", "chaosd", "chaosd-ledger")
    else:
        shop.write("" if loss == "emptied" else Ledger())
    if "bad configuration" in loss:
        shop.file.write_text("nonsense: true")
    assert f"To end it now: chaosd undo {cut_pod}" in shop.say("undo").out
    assert [entry["pod"] for entry in shop.say("undo", "-o", "json").json["cut"]] == [cut_pod]
    assert is_cut(shop)
    answer = shop.say("undo", cut_pod)
    assert (answer.code, is_cut(shop)) == (0, False)
    assert f"pod {cut_pod} is not cut off from " in answer.out
    assert "cut" not in shop.say("undo", "-o", "json").json


def test_a_cut_that_the_ledger_knows_is_listed_once(shop: Shop, cut_pod: str) -> None:
    (cut,) = shop.say("undo", "-o", "json").json["cut"]
    assert (cut["pod"], cut["dependency"]) == (cut_pod, "dns")


def test_a_pod_that_imitates_the_helper_of_a_cut_is_left_alone(shop: Shop) -> None:
    shop.write(Ledger())
    shop.file.write_text("nonsense: true")
    container = {
        "name": "x",
        "image": "x:1",
        "args": ["cut", "--not-after", "2999-01-01T00:00:00Z"],
    }
    labels = {"chaosd.io/helper": "cut", "chaosd.io/intent": "x"}
    spec = {"containers": [container]}
    scenarios.pod(shop.cluster, "shop", "chaosd-helper-x", pod_labels=labels, pod_spec=spec)
    assert "found no node or pod to restore" in shop.say("undo", "--all").out


def test_the_image_of_a_pod_that_imitates_a_helper_is_never_run(shop: Shop) -> None:
    """Without a valid configuration, all namespaces are searched, with a person's permissions."""
    shop.write(Ledger())
    shop.file.write_text("nonsense: true")
    container = {"name": "x", "image": "tenant:1", "args": ["freeze", "--container-id", "0" * 64]}
    labels = {"chaosd.io/helper": "freeze", "chaosd.io/intent": "x"}
    spec = {"containers": [container], "nodeName": shop.cluster.all("nodes")[0]["metadata"]["name"]}
    scenarios.pod(shop.cluster, "shop", "chaosd-helper-x", pod_labels=labels, pod_spec=spec)
    with shop.cluster.edit("pods", "shop", "chaosd-helper-x") as item:
        item["status"]["phase"] = "Failed"
    assert "frozen" not in shop.say("undo", "-o", "json").json
    assert shop.say("undo", "--all", "--timeout", "1").code == 0
