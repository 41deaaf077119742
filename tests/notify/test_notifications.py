"""Who is notified of what, and how often."""

import random
from collections import Counter
from collections.abc import Iterator
from datetime import datetime, timedelta
from typing import Any

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.fixes.patches import write_container_patch
from chaosd.evidence.wording.account import tell_intent
from chaosd.history.records import pack, unpack
from chaosd.ledger.ledger import Halt, Intent, Ledger, Result, Revision, Verdict
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, Weakness
from chaosd.notify.notifications import SentLog, Situation, compose_messages, pending_notifications
from chaosd.notify.send import PLATFORM
from chaosd.risks.blockers.record import Blocker
from tests.ledger.ledgers import HOUR, NOW, WEB, intent
from tests.notify.messages import kill, remembered, tell

DAY = timedelta(days=1)
DROPS = Weakness("dropsConnections", "it stopped too early", "preStop: {sleep: {seconds: 10}}")
KEPT = Shown(checks={WEB: ServiceCheck(Served.YES, "web", Method.PATH, 140)})
DOWN = Shown(checks={WEB: ServiceCheck(Served.NO, "web", Method.CONNECTIONS, 240, 198, 19.8)})
EVICTION = f"{WEB}, eviction of web-1"
MONDAY = datetime.fromisoformat("2026-03-09T09:30:00Z")


def blocker(workload: str, owner: str, *, always: bool = True) -> Blocker:
    facts = {"owner": owner, "owner_from": "team", "workload": workload, "why": "a budget"}
    return Blocker(**facts, always=always, pods=1, nodes=1, run="kubectl delete pdb x")  # type: ignore[arg-type]


def test_a_workload_that_did_not_recover() -> None:
    """Its owner and those who run chaosd hear why, once. Without an owner's address there is one
    message."""
    failed = kill(verdict=Verdict.NOT_RECOVERED, seen="1 of 2 Ready: image x not found")
    known = Situation(NOW + HOUR, Ledger(intents={failed.id: failed}))
    sent, reported = tell(known)
    assert {request.to for request in sent} == {"shop", PLATFORM}
    for message in sent:
        assert message.title == f"NOT RECOVERED  {EVICTION}"
        assert message.text.startswith(
            "chaosd evicted this pod as a test."
            " It has not recovered: 1 of 2 Ready: image x not found."
        )
        assert "It had not recovered after 10 minutes." in message.text
        assert f"chaosd forgive {WEB}" in message.text
    assert tell(known, reported)[0] == []
    ((alone,), _) = tell(known, owners={})
    assert alone.text == sent[0].text


@pytest.mark.parametrize(
    ("fields", "limit", "blocked"),
    [
        ({}, 2, "in namespace shop until it recovers. To continue"),
        ({}, 1, "it kills nothing in the rest of the cluster either. To continue"),
        ({"locks": (WEB, "Etcd/main")}, 2, "in this cluster until it recovers. To continue"),
        ({"workload": "Node/n1"}, None, "in this cluster until it recovers. To continue"),
    ],
)
def test_a_message_says_how_far_kills_have_stopped(
    fields: dict[str, Any], limit: int | None, blocked: str
) -> None:
    failed = kill(verdict=Verdict.NOT_RECOVERED, **fields)
    sent, _ = tell(
        Situation(NOW + HOUR, Ledger(intents={failed.id: failed}), max_unrecovered=limit)
    )
    assert blocked in sent[0].text


def test_the_sent_log_keeps_its_stored_keys() -> None:
    """Otherwise an upgrade would send everything again."""
    stored = (
        '{"news":{"notRecovered a":"2026-03-09T09:30:00Z"},'
        '"letters":{"shop":"2026-03-09T09:30:00Z"}}'
    )
    log = SentLog.read(pack(stored))
    assert log == SentLog({"notRecovered a": MONDAY}, {"shop": MONDAY})
    assert unpack(log.encode()) == stored


def test_successful_kills_are_notified_only_on_request() -> None:
    """And not long afterwards."""
    ledger = remembered(kill())
    assert tell(Situation(NOW + HOUR / 2, ledger))[0] == []
    ((message,), _) = tell(Situation(NOW + HOUR / 2, ledger, kills=True))
    assert (message.to, message.title) == ("shop", f"NOT MEASURED  {EVICTION}")
    assert "It was Ready again in 12 s." in message.text
    assert tell(Situation(NOW + 2 * HOUR, ledger, kills=True))[0] == []


def test_a_recovery_is_reported_with_its_service_check() -> None:
    """The check is written up to a minute after the verdict, so the message waits for it."""
    soon = NOW + timedelta(seconds=30)
    assert tell(Situation(soon, remembered(kill()), kills=True))[0] == []
    ((message,), _) = tell(Situation(soon, remembered(kill(shown=DOWN)), kills=True))
    assert message.title == f"NOT SURVIVED  {EVICTION}"
    assert message.text.startswith(
        "chaosd evicted this pod as a test. 198 of 240 test connections failed, over 20 s."
    )
    ((message,), _) = tell(Situation(NOW + HOUR / 2, remembered(kill()), kills=True))
    assert "stored no result of a Service check." in message.text
    assert "\n\nTimeline: http://localhost:8081/kills/" in message.text


def test_a_message_links_to_its_kill() -> None:
    situation = Situation(NOW + HOUR / 2, remembered(kill()), kills=True, namespace="ops")
    ((message,), _) = tell(situation)
    assert message.text.endswith("run: kubectl -n ops port-forward deployment/chaosd 8081")
    ((message,), _) = tell(replace(situation, page_url="https://example.com/chaosd/"))
    assert message.text.endswith(f"Timeline: https://example.com/chaosd/kills/{kill().id}")


def test_an_owner_is_notified_once_for_each_kind_of_failure_not_survived() -> None:
    evict, crash = Action.EVICT, Action.CRASH
    story = [(evict, DOWN), (evict, DOWN), (crash, KEPT), (crash, DOWN), (evict, Shown())]
    reported, heard = SentLog(), list[str]()
    for hour, (action, shown) in enumerate([*story, (evict, KEPT), (evict, KEPT)]):
        item = kill(NOW + hour * HOUR, action=action, shown=shown)
        sent, reported = tell(Situation(item.reserved_at + HOUR / 2, remembered(item)), reported)
        heard += [f"{hour}: {message.title}" for message in sent]
    assert heard == [
        f"0: NOT SURVIVED  {EVICTION}",
        f"3: NOT SURVIVED  {WEB}, crash of web-1",
        f"5: SURVIVED  {EVICTION}",
    ]


def test_the_owner_of_a_workload_that_a_drain_took_down_is_notified() -> None:
    drain = kill(workload="Node/n1", action=Action.DRAIN, took={WEB: ("web-1",)}, shown=DOWN)
    drain = replace(drain, victim=replace(drain.victim, namespace="", name="n1"))
    ((message,), _) = tell(Situation(NOW + HOUR, remembered(drain)))
    assert (message.to, message.title) == ("shop", f"NOT SURVIVED  {WEB}, drain of n1")


def test_events_soon_after_a_message_go_into_the_next_one() -> None:
    """Nothing is lost by that."""
    first = kill(shown=Shown((DROPS,)))
    sent, reported = tell(Situation(NOW + HOUR, remembered(first)))
    assert DROPS.said in sent[0].text
    assert DROPS.remedy in sent[0].text
    more = [kill(workload=f"shop/Deployment/{name}", shown=Shown((DROPS,))) for name in "ab"]
    owners = dict.fromkeys((WEB, *(item.workload for item in more)), "shop")
    ledger = remembered(first, *more)
    soon = NOW + HOUR + timedelta(minutes=1)
    assert tell(Situation(soon, ledger), reported, owners)[0] == []
    ((message,), _) = tell(Situation(soon + HOUR, ledger), reported, owners)
    assert message.title.endswith(
        "  shop/Deployment/a, eviction of web-1 (weakness found), and 1 more message"
    )
    assert "  shop/Deployment/b, eviction of web-1" in message.text
    assert message.text.count(DROPS.said) == 2


@pytest.mark.parametrize(
    ("path", "is_sent"), [("/products", True), ("/products?key=a", False), ('/a";key=a', False)]
)
def test_a_patch_with_the_parameters_of_a_path_is_not_sent(path: str, is_sent: bool) -> None:
    patch = write_container_patch("app", {"startupProbe": {"httpGet": {"path": path}}})
    early = Weakness("readyTooEarly", "it was Ready too early", patch)
    (message,), _ = tell(Situation(NOW + HOUR, remembered(kill(shown=Shown((early,))))))
    assert "key=" not in message.text
    assert (patch.strip() in message.text) is is_sent
    assert (f"Get it with: chaosd report {WEB}" in message.text) is not is_sent


def test_a_bundle_has_the_account_of_a_kill_once() -> None:
    slow = Weakness("ignoresSigterm", "it ignored the signal", "handle the signal")
    item = kill(shown=replace(DOWN, weaknesses=(DROPS, slow)))
    situation = Situation(NOW + HOUR / 2, remembered(item), kills=True)
    (message,), reported = tell(situation)
    account = tell_intent(item)
    assert len(message.notifications) > 2
    assert message.title == account.headline
    assert message.text.startswith("\n".join(account.body))
    for part in (*account.body, DROPS.said, DROPS.remedy, slow.said, slow.remedy, "Timeline: "):
        assert message.text.count(part) == 1, part
    assert list(pending_notifications(situation, reported)) == []


def test_a_bundle_keeps_two_kills_with_the_same_headline_apart() -> None:
    kills = [kill(NOW + timedelta(minutes=minute), shown=KEPT) for minute in (0, 5)]
    (message,), _ = tell(Situation(NOW + HOUR / 2, remembered(*kills), kills=True))
    assert message.title == f"SURVIVED  {EVICTION}, and 1 more message"
    assert [message.text.count(f"/kills/{item.id}") for item in kills] == [1, 1]


def test_a_working_fix_is_notified() -> None:
    """Is told once, if a later kill measured it, and so is the weakness if it comes back."""
    reported, heard = SentLog(), list[str]()
    kills = []
    drops, unmeasured = Shown((DROPS,)), Shown(passed={DROPS.code: "it accepted them for 11 s"})
    fine = replace(KEPT, passed=unmeasured.passed)
    blind = Shown(passed={"ignoresSigterm": "it ended within 2 s"}, blind="a proxy")
    for hour, shown in enumerate([drops, drops, Shown(), blind, unmeasured, fine, drops, fine]):
        item = kill(NOW + hour * HOUR, shown=shown, revision=Revision(str(hour // 4), "setup"))
        kills.append(item)
        sent, reported = tell(Situation(item.reserved_at + HOUR / 2, remembered(*kills)), reported)
        heard += [f"{hour}: {message.title.partition('  ')[2]}" for message in sent]
    lucky = f"{EVICTION} (weakness not seen again)"
    weak, fixed = f"{EVICTION} (weakness found)", f"{EVICTION} (your fix works)"
    assert heard == [f"0: {weak}", f"5: {fixed}", f"6: {weak}", f"7: {lucky}"]


@pytest.mark.parametrize("verdict", [None, Verdict.INCONCLUSIVE])
def test_no_weakness_is_reported_without_a_clear_verdict(verdict: Verdict | None) -> None:
    """Something else may have caused what was measured."""
    item = intent("web", WEB, NOW, result=Result.KILLED, verdict=verdict, shown=Shown((DROPS,)))
    assert tell(Situation(NOW + HOUR, remembered(item)))[0] == []


@pytest.mark.parametrize(("policy", "resume"), [("", "chaosd resume"), ("web", "--policy web")])
def test_a_halt_that_nobody_lifts(policy: str, resume: str) -> None:
    """After three days, unless it ends by itself."""
    halts = {policy: Halt("ann@laptop", "release", NOW)}
    assert tell(Situation(NOW + 2 * DAY, Ledger(), halts))[0] == []
    ((message,), reported) = tell(Situation(NOW + 3 * DAY, Ledger(), halts))
    assert message.to == PLATFORM
    assert message.title.endswith("for 3 days")
    assert "by ann@laptop on 4 March: release" in message.text
    assert message.text.endswith(resume)
    assert tell(Situation(NOW + 9 * DAY, Ledger(), halts), reported)[0] == []
    ends = {policy: Halt("ann", "release", NOW, NOW + 9 * DAY)}
    assert tell(Situation(NOW + 3 * DAY, Ledger(), ends))[0] == []


def test_upgrade_blockers_are_notified() -> None:
    """On Mondays: its own to each owner, everything to those who run the cluster."""
    result = (
        blocker(WEB, "shop"),
        blocker("x/Deployment/y", "x"),
        blocker("a/Job/b", "a", always=False),
    )
    assert tell(Situation(MONDAY - DAY, Ledger(), blockers=result))[0] == []
    assert tell(Situation(MONDAY, Ledger(), blockers=result[2:]))[0] == []
    sent, reported = tell(Situation(MONDAY, Ledger(), blockers=result))
    texts = {request.to: request.text for request in sent}
    assert texts.keys() == {"shop", PLATFORM}
    assert texts["shop"] == f"{WEB}: a budget\n  run: kubectl delete pdb x"
    assert "x/Deployment/y (x): a budget" in texts[PLATFORM]
    assert tell(Situation(MONDAY + HOUR, Ledger(), blockers=result), reported)[0] == []
    assert len(tell(Situation(MONDAY + 7 * DAY, Ledger(), blockers=result), reported)[0]) == 2


def quarter(dice: random.Random) -> Iterator[tuple[datetime, Intent]]:
    """90 days of 50 workloads in 10 teams, with 20 kills each working day. In `team-0` every tenth
    kill ends badly. Each other team has one workload that drops connections, until it fixes it a
    month later."""
    for day in range(90):
        start = NOW + day * DAY
        for number in range(20 if start.weekday() < 5 else 0):
            team, name = dice.randrange(10), dice.randrange(5)
            verdict = Verdict.RECOVERED
            if team == 0 and dice.random() < 0.1:
                verdict = Verdict.NOT_RECOVERED
            elif dice.random() < 0.05:
                verdict = Verdict.INCONCLUSIVE
            at = start + number * timedelta(minutes=20)
            drops = (DROPS,) if name == 0 and day < 30 else ()
            workload = f"team-{team}/Deployment/app-{name}"
            yield at, kill(at, workload, verdict, shown=Shown(drops), closed_at=at + HOUR)


@pytest.mark.slow
def test_a_healthy_team_rarely_gets_a_message() -> None:
    """Under two messages a month, in a quarter in which its neighbour has all kinds of trouble."""
    reported, sent, recent = SentLog(), Counter[str](), list[Intent]()
    teams = [f"team-{number}" for number in range(10)]
    bad = set[str]()
    for at, item in quarter(random.Random(1)):
        recent = [old for old in recent if at - old.reserved_at < DAY] + [item]
        bad |= {item.id} if item.verdict is Verdict.NOT_RECOVERED else set()
        known = Situation(
            at + HOUR, remembered(*recent), blockers=(blocker("team-0/Job/x", "team-0"),)
        )
        result = [
            (new, new.workload.partition("/")[0] or new.owner or PLATFORM)
            for new in pending_notifications(known, reported)
        ]
        for message in compose_messages(result, reported, (*teams, PLATFORM), known.now):
            reported = reported.plus(message, known.now)
            sent[message.to] += 1
    assert len(bad) > 10
    assert bad <= {
        key.split()[1] for key in reported.notifications if key.startswith("notRecovered")
    }
    assert sent["team-0"] > 20
    assert all(1 <= sent[team] < 6 for team in teams[1:])


@pytest.mark.parametrize(("keys", "length"), [(6000, 250), (2, 930_000)], ids=["many", "huge"])
def test_one_tenants_names_never_fill_the_log_of_messages(keys: int, length: int) -> None:
    """Nothing is sent while it can't be stored. An earlier release kept names of any length."""
    dice = random.Random(1)
    names = (dice.randbytes(length * 3 // 4).hex() for _ in range(keys))
    theirs = {f"weakness other/Thing/{name} dropsConnections": NOW - DAY for name in names}
    newest = {f"weakness {WEB} dropsConnections": NOW}
    text = SentLog(newest | theirs, {PLATFORM: NOW}).encode()
    assert len(text) * 3 // 4 < 1024 * 1024
    stored = SentLog.read(text)
    assert newest.items() <= stored.notifications.items()
    assert stored.last_message == {PLATFORM: NOW}
