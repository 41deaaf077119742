"""``chaosd undo``, over HTTP."""

import json
import re
from datetime import timedelta

import pytest

from chaosd.k8s.drain_mark import DRAIN_MARK
from chaosd.ledger.ledger import Ledger
from tests.cli.held_nodes import ID, drain, holding, taint, taints
from tests.cli.shop import Shop
from tests.cli.support import chaosd
from tests.support.sandbox import Denial, Rule


def test_without_names_it_lists_pending_undos(shop: Shop) -> None:
    """The node, since and until when, by which policy; nothing is changed."""
    holding(shop)
    answer = shop.say("undo")
    assert answer.code == 0
    assert re.search(r"node-a +weekly +held +(1m|[67]\ds) ago +in (4m|3m[45]\ds)", answer.out)
    assert "chaosd undo node-a" in answer.out
    assert taints(shop) == ["team", "chaosd.io/drain"]
    (owed,) = shop.say("undo", "-o", "json").json["owed"]
    assert (owed["node"], owed["intent"], owed["phase"]) == ("node-a", ID, "held")


@pytest.mark.parametrize("name", ["node-a", "Node/node-a", "node/node-a", ID])
def test_a_node_is_put_back_by_its_name_or_an_intent_id(shop: Shop, name: str) -> None:
    """Without a leader it is done from here; other taints stay; again it is nothing to do."""
    holding(shop)
    answer = shop.say("undo", name)
    assert (answer.code, taints(shop)) == (0, ["team"])
    assert f"node node-a takes pods again (intent {ID})" in answer.out
    intent = shop.ledger().intents[ID]
    assert not intent.owes_undo
    assert intent.ended_by == "ann@laptop"
    again = shop.say("undo", name)
    assert (again.code, "found no node or pod to restore" in again.out) == (0, True)


def test_undo_all_prints_json(shop: Shop) -> None:
    """Programs read what is back and what is not."""
    shop.write(shop.holding(drain(shop), drain(shop, "node-b", "b" * 20)))
    taint(shop)
    taint(shop, "node-b", "b" * 20)
    answer = shop.say("undo", "--all", "-o", "json")
    assert answer.code == 0
    assert [item["node"] for item in answer.json["undone"]] == ["node-a", "node-b"]
    assert answer.json["owed"] == []
    assert (taints(shop), taints(shop, "node-b")) == (["team"], ["team"])


def test_undo_can_halt_first(shop: Shop) -> None:
    """What uninstalls chaosd: nothing new starts, and all is put back."""
    holding(shop)
    answer = shop.say("undo", "--all", "--halt", "--reason", "helm uninstall")
    assert (answer.code, taints(shop)) == (0, ["team"])
    halt = shop.ledger().halt
    assert halt is not None
    assert halt.why == "helm uninstall"
    assert "chaosd resume" in answer.err


def test_nothing_is_pending_where_chaosd_never_started(shop: Shop) -> None:
    """An uninstall of what never ran must not fail."""
    answer = shop.say("undo", "--all", "--halt", "--reason", "helm uninstall")
    assert (answer.code, answer.out) == (0, "found no node or pod to restore\n")
    assert "has not started" in answer.err


@pytest.mark.realtime
def test_a_failed_undo_is_reported(shop: Shop) -> None:
    """The API server refuses: exit 1, and why."""
    holding(shop)
    shop.server.api.access.deny(Denial("patch", "", "nodes"))
    answer = shop.say("undo", "node-a", "--timeout", 1)
    assert answer.code == 1
    assert f"node-a is not back (intent {ID})" in answer.err
    assert "nodes" in answer.err
    assert shop.ledger().intents[ID].owes_undo


def test_an_unknown_name_is_an_error(shop: Shop) -> None:
    """Exit 2, and what is owed; a node that exists and owes nothing is fine."""
    holding(shop)
    answer = shop.say("undo", "node-x", "node-a")
    assert answer.code == 2
    assert f"there is no node and no intent node-x; out of service: node-a ({ID})" in answer.err
    assert taints(shop) != ["team"]
    fine = shop.say("undo", "node-b")
    assert fine.code == 0
    assert "node-b: not out of service" in fine.err


@pytest.mark.parametrize(
    ("args", "says"),
    [
        (("node-a", "--all"), "not both"),
        (("--halt", "--reason", "x"), "--halt needs --all"),
        (("--all", "--reason", "x"), "and --reason needs --halt"),
    ],
)
def test_options_that_do_not_go_together(args: tuple[str, ...], says: str) -> None:
    """Exit 2 before anything is asked of a cluster."""
    answer = chaosd("undo", *args)
    assert (answer.code, says in answer.err) == (2, True)


# ------------------------------------------------------------------ strays


def test_without_a_ledger_every_taint_is_a_stray(shop: Shop) -> None:
    """The ledger was lost: its taints must not stay forever."""
    taint(shop)
    answer = shop.say("undo", "node-a", "-o", "json")
    assert answer.code == 0
    assert [(item["node"], item["intent"]) for item in answer.json["undone"]] == [("node-a", ID)]
    assert answer.json["owed"] == []
    assert "every chaosd taint counts as stray" in answer.err


@pytest.mark.parametrize("fresh", [True, False])
def test_a_stray_is_put_back_by_name(shop: Shop, fresh: bool) -> None:
    """The ledger was deleted during a drain, and chaosd has started again since or not."""
    if fresh:
        shop.write(Ledger())
    taint(shop, "node-b", "lost")
    listed = shop.say("undo").out
    assert "never by itself" in listed
    assert "chaosd undo node-b" in listed
    assert "chaosd undo lists them" in shop.say("undo", "--all").err
    assert "chaosd.io/drain" in taints(shop, "node-b"), "it may be another chaosd's"
    answer = shop.say("undo", "node-b")
    assert (answer.code, taints(shop, "node-b")) == (0, ["team"])
    assert "removed the drain taint lost from node node-b" in answer.out
    assert "found no node or pod to restore" in shop.say("undo").out


def marked(shop: Shop, node: str, **fields: str) -> None:
    """Taint a node as a drain does, for an intent that is named after it."""
    taint(shop, node, node)
    mark = json.dumps({"namespace": "chaosd", "intent": node} | fields)
    with shop.cluster.edit("nodes", "", node) as item:
        item["metadata"].setdefault("annotations", {})[DRAIN_MARK] = mark


@pytest.mark.parametrize("ledger", [Ledger(), ""], ids=["new ledger", "empty ledger"])
def test_all_includes_the_marked_nodes_of_this_installation(
    shop: Shop, ledger: Ledger | str
) -> None:
    shop.write(ledger)
    marked(shop, "node-a")
    marked(shop, "node-b", namespace="other")
    listed = shop.say("undo").out
    assert re.search(r"node-a .* at once", listed)
    assert "the chaosd in namespace other set it" in " ".join(listed.split())
    answer = shop.say("undo", "--all")
    assert (taints(shop), taints(shop, "node-b")) == (["team"], ["team", "chaosd.io/drain"])
    assert "removed the drain taint node-a" in answer.out
    assert answer.code == (1 if ledger == "" else 0)


def test_a_node_that_may_still_reboot_is_returned_only_by_name(shop: Shop) -> None:
    shop.write(Ledger())
    marked(shop, "node-a", keepUntil=(shop.now + timedelta(hours=1)).isoformat())
    answer = shop.say("undo", "--all")
    assert (answer.code, taints(shop)) == (1, ["team", "chaosd.io/drain"])
    assert "To return it anyway: chaosd undo node-a" in " ".join(answer.err.split())
    assert (shop.say("undo", "node-a").code, taints(shop)) == (0, ["team"])


def test_status_shows_strays(shop: Shop) -> None:
    """With the command that puts the node back; one that the ledger knows is shown once."""
    holding(shop)
    taint(shop, "node-b", "lost")
    held = shop.say("status", "-o", "json").json["nodesHeld"]
    shown = {item["node"]: (item["phase"], item["command"]) for item in held}
    assert shown == {
        "node-a": ("held", "chaosd undo node-a"),
        "node-b": ("stray", "chaosd undo node-b"),
    }
    assert "chaosd undo node-b" in shop.say("status").out


@pytest.mark.realtime
def test_status_works_without_access_to_nodes(shop: Shop) -> None:
    """They are slow to read, or can't be read now: all the rest is said."""
    holding(shop)
    shop.server.api.faults.add(Rule(do="status", status=500, path="/api/v1/nodes$"))
    answer = shop.say("status")
    assert (answer.code, "chaosd undo node-a" in answer.out) == (0, True)
    assert "can't check for nodes that a lost ledger left tainted" in answer.err


def test_a_stray_that_stays_is_reported(shop: Shop) -> None:
    """The API server refuses: exit 1, and why."""
    shop.write(Ledger())
    taint(shop, value="lost")
    shop.server.api.access.deny(Denial("patch", "", "nodes"))
    answer = shop.say("undo", "node-a")
    assert (answer.code, "node-a is not back" in answer.err) == (1, True)


@pytest.mark.realtime
def test_an_unreadable_stray_is_not_reported_as_restored(shop: Shop) -> None:
    """Nodes can't be listed now: the one that is named is read by itself, and has the taint."""
    shop.write(Ledger())
    taint(shop, value="lost")
    shop.server.api.faults.add(Rule(do="status", status=500, path="/api/v1/nodes$"))
    answer = shop.say("undo", "node-a")
    assert (answer.code, "kubectl taint node node-a chaosd.io/drain-" in answer.err) == (1, True)


def test_a_node_is_put_back_after_its_ledger_was_deleted(shop: Shop) -> None:
    """Its taint says that chaosd has it; the lease still names the ledger that is gone."""
    holding(shop)
    shop.cluster.remove("configmaps", "chaosd", "chaosd-ledger")
    assert "chaosd undo node-a" in shop.say("undo").out
    answer = shop.say("undo", "node-a")
    assert (answer.code, taints(shop)) == (0, ["team"])


def test_a_lost_ledger_points_to_strays(shop: Shop) -> None:
    """Without the ledger nobody knows what is owed, and the words say what to do."""
    shop.write("nonsense")
    answer = shop.say("undo", "--all")
    assert answer.code == 1
    assert "to see which nodes chaosd has tainted: chaosd undo" in answer.err
