"""``chaosd report``, over HTTP."""

import re
from typing import Any

import msgspec

from chaosd.config.model import Action
from chaosd.ledger.ledger import Intent, Result, Verdict
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, Weakness
from chaosd.sandbox import scenarios
from tests.cli.shop import WEB, Shop
from tests.outputs.witness_stories import LOST, witnessed

API = "shop/Deployment/api"


def recovered(shop: Shop, number: int, **changes: Any) -> Intent:
    ended = dict.fromkeys(("settled_at", "verdict_at", "closed_at"), shop.now)
    over = {"result": Result.KILLED, "verdict": Verdict.RECOVERED, **ended}
    return shop.intent(-50, id=f"{number:020x}", steps=(), **over, **changes)


def test_which_workloads_survive_failure(shop: Shop) -> None:
    """With read-only permissions, in 80 columns; chaosd needn't be asked."""
    drops = Weakness("dropsConnections", "it stopped too soon", "lifecycle:\n  preStop: {}")
    kept = ServiceCheck(Served.YES, "web", Method.PATH, 140)
    down = ServiceCheck(Served.NO, "web", Method.PATH, 240, 90, 9.0)
    unknown = {"readyTooEarly": "it has no readiness probe"}
    eviction = Shown((drops,), {}, "istio-proxy accepts them", unknown, {WEB: kept})
    kills = (
        recovered(shop, 1, shown=eviction),
        recovered(shop, 2, action=Action.CRASH, shown=Shown(checks={WEB: down})),
        recovered(shop, 3, workload=API, shown=Shown(checks={API: ServiceCheck(why="it was off")})),
    )
    shop.write(msgspec.structs.replace(shop.holding(), outcomes={kill.id: kill for kill in kills}))

    answer = shop.say("report", "-f", shop.file, "--verbose")
    assert answer.code == 0, answer
    lines = answer.out.splitlines()
    assert max(map(len, lines)) <= 80
    rows = [line for line in lines if line.endswith((f"  {WEB}", f"  {API}"))]
    assert [row.partition("  ")[0] for row in rows] == [
        "1 of 1 survived",
        "not measured",
        "0 of 1 survived",
    ]
    caption = "Fix for what the eviction showed: Add a preStop sleep, so that the pod serves"
    caption += "\n    until traffic has moved away."
    assert (
        f"  It stopped too soon.\n  {caption}\n    lifecycle:\n      preStop: {{}}\n" in answer.out
    )
    for words in (
        "3 services: 1 needs a fix, 1 has no clear result, 1 is untested.",
        "Evictions: 1 service survived, 1 recovered (serving not measured), 1 untested.",
        "Crashes: 0 services survived, 1 did not, 2 untested.",
        "Checked by test requests for the path in chaosd.io/check-path",
        "90 of 240 test requests to Service web failed, over 9.0 s",
        "never shop/Deployment/shy",
        "not measured: istio-proxy accepts them. chaosd couldn't rule out",
        '"Ready before it serves": it has no readiness',
        f"{API} Recovered from 1 eviction, serving not measured: it was off",
    ):
        assert words in " ".join(answer.out.split()), answer

    result = shop.say("report", "shop/api", "-f", shop.file, "-o", "json").json
    assert (result["services"], result["survived"], result["recovered"]) == (1, 0, 0)
    assert result["overview"]["counts"]["unjudged"] == 1
    (api,) = result["workloads"]
    assert (api["kills"], api["survived"], api["recovered"]) == (1, 0, 1)
    for wrong in ("shop/wbe", "shpo"):
        answer = shop.say("report", wrong, "-f", shop.file)
        assert (answer.code, f"there is no workload {wrong}" in answer.err) == (2, True)


def test_it_says_when_the_records_begin_and_that_some_were_lost(shop: Shop) -> None:
    """Otherwise "never tested" would be a claim about a time of which nothing is known."""
    shop.write(shop.holding())
    shop.connect().history.record([recovered(shop, 1)], shop.now, print)
    answer = shop.say("report", "-f", shop.file)
    assert "The history begins at " in answer.out
    assert "may be missing" not in answer.err
    weeks = shop.say("report", "-f", shop.file, "-o", "json").json["overview"]["weeks"]
    assert len(weeks) in (1, 2)  # a week may have just begun

    names = [name for _, name in shop.cluster.keys("configmaps")]
    (piece,) = (name for name in names if re.fullmatch(r"chaosd-history-\d", name))
    with shop.cluster.edit("configmaps", "chaosd", piece) as item:
        item["binaryData"] = dict.fromkeys(item["binaryData"], "AAAA")
    assert "something may be missing: " in shop.say("report", "-f", shop.file).err
    assert shop.say("report", "-f", shop.file, "-o", "json").json["unread"]


def test_a_database_has_one_table_and_its_witness_is_no_service(shop: Shop) -> None:
    db = "orders/StatefulSet/db"
    scenarios.workload(shop.cluster, "statefulsets.apps", "orders", "db", replicas=2)
    scenarios.witness(shop.cluster, "statefulsets.apps", "orders", "db")
    seen = msgspec.structs.replace(LOST, checks_replicas=False)
    kills = (
        witnessed(recovered(shop, number, workload=db, action=action), seen, db)
        for number, action in enumerate((Action.EVICT, Action.CRASH))
    )
    shop.write(msgspec.structs.replace(shop.holding(), outcomes={kill.id: kill for kill in kills}))

    text = " ".join(shop.say("report", "orders").out.split())
    assert text.startswith("1 service: 1 needs a fix.")
    assert "untested" not in text.lower()
    assert text.count("It lost data in the") == 2
    for once in ("slowest", "by its witness", "persistent volume", "whether its replicas"):
        assert text.count(once) == 1, text
    workloads = shop.say("report", "orders", "-o", "json").json["workloads"]
    assert [workload["isWitness"] for workload in workloads] == [False, True]
    assert "a witness isn't tested" in shop.say("report", "orders/Deployment/db-witness").out


def test_a_service_that_calls_itself_a_witness_is_still_named(shop: Shop) -> None:
    with shop.cluster.edit("deployments.apps", "shop", "api") as item:
        item["spec"]["template"]["metadata"]["annotations"] = {"chaosd.io/witness-for": "x"}
    shop.write(shop.holding())
    text = " ".join(shop.say("report", "shop").out.split())
    assert f"Not counted, as test clients (chaosd.io/witness-for): {API}." in text
