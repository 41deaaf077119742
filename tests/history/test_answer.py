"""Was it chaosd? Yes with what it did, or a clear no."""

from datetime import UTC, datetime, timedelta
from typing import Any

import msgspec
import pytest

from chaosd.config.model import Action
from chaosd.evidence.wording.history_text import describe_answer
from chaosd.history.answer import Answer, KnownKills, Place, Question, answer
from chaosd.history.records import PERIOD, PIECES, Kill, Sum, Sums, period_of
from chaosd.ledger.callers import Caller, Conduct, RealCallers
from chaosd.ledger.dead_node import HungCaller, HungCallers
from chaosd.ledger.shown import Bystanders, Hurt, Method, Served, ServiceCheck, Shown
from tests.support.accounts import in_history

NOW = datetime(2026, 12, 3, 16, 0, tzinfo=UTC)
INTRO = "chaosd evicted this pod as a test."
TITLE = "shop/Deployment/web, eviction of web-1"
BEGAN = Sums(datetime(2026, 10, 1, 9, 0, tzinfo=UTC))
MINUTE = timedelta(minutes=1)
NAMESPACES = ("bank", "db", "logging", "payments", "sho", "shop", "store")
WATCHED = Bystanders(9, namespaces=NAMESPACES)


def kill(at: str, workload: str = "shop/Deployment/web", pod: str = "web-1", **more: Any) -> Kill:
    """A kill of today that took a minute to recover from."""
    then = datetime.fromisoformat(f"2026-12-03T{at}:00Z")
    usual = {"ended": then + MINUTE, "verdict": "recovered", "seconds": 60}
    shown = more.pop("shown", Shown())
    usual["shown"] = msgspec.structs.replace(shown, bystanders=shown.bystanders or WATCHED)
    where = f"{workload.partition('/')[0]}/{pod}"
    return Kill(f"{at}{pod}", then, "web", Action.EVICT, workload, where, **{**usual, **more})


API = kill("13:31", "payments/Deployment/api", "api-1")


def asked(
    place: str,
    *kills: Kill,
    at: str = "14:05",
    sums: Sums | None = BEGAN,
) -> Answer:
    """Whether anything of ``place`` was hit around that time of today."""
    then = datetime.fromisoformat(f"2026-12-03T{at}:00Z")
    question = Question(Place.parse(place), then - 15 * MINUTE, then + 15 * MINUTE)
    return answer(question, KnownKills({}, kills, sums), NOW)


def test_a_clear_no_names_the_nearest_kill() -> None:
    """That is what people need in an incident: it was not chaosd, which was elsewhere."""
    result = asked("shop", kill("09:00"), API, kill("15:50"))
    assert result.by_chaosd is False
    (line,) = describe_answer(result, NOW, "UTC")
    assert line == (
        "chaosd touched nothing in shop between 13:50 and 14:20 UTC; the nearest kill was"
        " payments/api at 13:31"
    )


@pytest.mark.parametrize(
    ("place", "hit"),
    [
        ("", True),
        ("shop", True),
        ("sho", False),
        ("shop/Deployment/web", True),
        ("shop/StatefulSet/web", False),
        ("shop/web", True),
        ("shop/web-1", True),
        ("shop/Pod/web-1", True),
        ("Deployment/web", True),
        ("payments/web", False),
        ("shop/Deployment/cart", True),
        ("shop/cart-7", True),
        ("shop/cart-8", False),
        ("node/n1", None),
    ],
)
def test_a_kill_is_found_by_each_pod_that_it_took(place: str, hit: bool | None) -> None:
    """Its namespace, workload and pod, and the pods that a drain took beside these."""
    others = {"shop/Deployment/cart": ("cart-7",)}
    assert asked(place, kill("14:00", others=others)).by_chaosd is hit


@pytest.mark.parametrize("ended", [datetime(2026, 12, 3, 13, 55, tzinfo=UTC), None])
def test_a_kill_counts_until_its_workload_has_recovered(ended: datetime | None) -> None:
    """Who asks at 14:05 why pods are missing has to hear of the kill at 13:20."""
    late = kill("13:20", ended=ended, verdict="notRecovered", seconds=None, why="0 of 1 pods Ready")
    (line,) = describe_answer(asked("shop", late), NOW, "UTC")
    assert line == "chaosd hit shop 1 time between 13:50 and 14:20 UTC"
    state = "did not recover in time" if ended else "has not recovered"
    assert in_history(late).startswith(
        f"NOT RECOVERED {TITLE} {INTRO} It {state}: 0 of 1 pods Ready."
    )
    assert asked("shop", kill("13:20")).by_chaosd is False


def test_a_member_of_etcd_is_found_by_its_pod() -> None:
    """What owns it has lost it, too; a static pod has no owner."""
    item = kill("14:00", "Etcd/main", pod="etcd-0", others={"db/StatefulSet/etcd": ("etcd-0",)})
    item = msgspec.structs.replace(item, victim="db/etcd-0")
    for place in ("db", "db/etcd-0", "db/etcd", "Etcd/main"):
        result = asked(place, item)
        assert result.by_chaosd
        assert result.kills == (item,)
    for place, hit in (("db/etcd-0", True), ("db/etcd-1", False), ("shop/etcd-0", False)):
        assert asked(place, msgspec.structs.replace(item, others={})).by_chaosd is hit


def test_before_the_history_began_nothing_is_known() -> None:
    question = Question(Place(), NOW - timedelta(days=80), NOW - timedelta(days=79))
    assert answer(question, KnownKills({}, (), BEGAN), NOW).by_chaosd is None
    assert asked("shop", sums=None).by_chaosd is None


def test_an_unbounded_no_says_when_the_history_begins() -> None:
    """chaosd may have been installed again."""
    question = Question.read("shop", "", "", NOW, "UTC")
    assert list(describe_answer(answer(question, KnownKills({}, (), BEGAN), NOW), NOW, "UTC")) == [
        "no kill is on record in shop since 2026-10-01 09:00 UTC; no other kill is known",
        "But the history begins at 2026-10-01 09:00 UTC",
    ]
    assert answer(question, KnownKills({}, (kill("14:00"),), BEGAN), NOW).unsure == ()


def test_a_kill_of_this_very_moment_counts_although_clocks_differ() -> None:
    now = NOW - timedelta(seconds=1)
    question = Question.read("shop", "", "1h", now, "UTC")
    assert answer(question, KnownKills({}, (kill("16:00"),), BEGAN), now).by_chaosd is True


def test_unclear_kills_are_counted_apart() -> None:
    result = asked("shop", kill("14:00"), kill("14:05", unclear=True))
    assert list(describe_answer(result, NOW, "UTC")) == [
        "chaosd hit shop 1 time between 13:50 and 14:20 UTC, and may have 1 more time",
        "But the outcome of 1 kill is not known",
    ]


@pytest.mark.parametrize(
    ("place", "by_chaosd"),
    [
        ("logging/agent-x7k", None),
        ("logging/DaemonSet/agent", None),
        ("logging", None),
        ("Etcd/main", None),
        ("ControlPlane/kube-apiserver", None),
        ("logging/DaemonSet.apps.kruise.io/agent", None),
        ("logging/Deployment/store", False),
        ("Node/n2", False),
    ],
)
def test_a_reboot_may_have_hit_pods_that_no_drain_evicts(
    place: str, by_chaosd: bool | None
) -> None:
    """Those of DaemonSets, and static pods."""
    reboot = msgspec.structs.replace(kill("14:00", "Node/n1"), action=Action.REBOOT, victim="n1")
    assert asked(place, reboot).by_chaosd is by_chaosd
    assert asked(place, reboot, at="15:00").by_chaosd is False


def test_a_kill_of_a_whole_workload_may_have_hit_its_pods() -> None:
    """A plug-in that scales a Deployment to zero names no pod."""
    scaled = kill("14:00", pod="web")
    assert asked("shop/web-7f9c-x2k4p", scaled).by_chaosd is None
    assert asked("shop/cart-7f9c-x2k4p", scaled).by_chaosd is False


def test_a_kill_in_a_group_gives_no_clear_no_about_its_set() -> None:
    """A LeaderWorkerSet and its leaders are called llm, and the workers of a group llm-0."""
    worker = kill("14:00", "shop/StatefulSet/llm-0", "llm-0-1")
    assert asked("shop/llm", worker).by_chaosd is None
    assert asked("shop/StatefulSet/llm", worker).by_chaosd is None
    assert asked("shop/Deployment/llm", worker).by_chaosd is False
    assert asked("bank/llm", worker).by_chaosd is False


def test_totals_give_no_clear_no_about_a_pod() -> None:
    then = NOW - timedelta(days=200)
    sums = Sums(then - PERIOD, periods={period_of(then) % PIECES: period_of(then)})
    question = Question(Place.parse("shop/web-1"), then, then + MINUTE)
    (why,) = answer(question, KnownKills({}, (), sums), NOW).unsure
    assert why.endswith("are known only as totals of workloads")
    assert asked("shop/web-1", sums=sums).by_chaosd is False


def test_older_kills_are_reported_as_totals() -> None:
    """Half a year ago: how many there were of the workload, and what became of them."""
    then = NOW - timedelta(days=200)
    item = Sum(4, 3, 1, 60, 30, int(then.timestamp()), int(then.timestamp()) + 86400)
    sums = Sums(then, workloads={"shop/Deployment/web": item, "shop/Deployment/api": item})
    result = answer(Question(Place.parse("shop/web"), then, NOW), KnownKills({}, (), sums), NOW)
    (line,) = describe_answer(result, NOW, "UTC")
    assert line == (
        "shop/Deployment/web was hit 4 times from 2026-05-17 to 2026-05-18 UTC: recovered 3, not"
        " recovered 1"
    )


@pytest.mark.parametrize(
    ("since", "until", "words"),
    [
        ("2026-12-02T11:23", "2026-12-02T12:23", "between 2026-12-02 11:23 and 12:23"),
        ("2026-12-01T11:23", "2026-12-02T12:23", "between 2026-12-01 11:23 and 2026-12-02 12:23"),
        ("2026-12-02T11:23", "2026-12-03T12:23", "between 2026-12-02 11:23 and 2026-12-03 12:23"),
    ],
)
def test_a_time_on_another_day_has_its_date(since: str, until: str, words: str) -> None:
    """Also one of today, when the span began before."""
    times = (datetime.fromisoformat(f"{at}Z") for at in (since, until))
    result = answer(Question(Place(), *times), KnownKills({}, (), BEGAN), NOW)
    assert words in " ".join(describe_answer(result, NOW, "UTC"))


_CART = "store/Deployment/cart"


@pytest.mark.parametrize("place", ["store", "store/cart", _CART])
@pytest.mark.parametrize(
    "shown",
    [
        Shown(bystanders=Bystanders(3, (Hurt(_CART, restarts=1),), namespaces=NAMESPACES)),
        Shown(hung_callers=HungCallers(1, (HungCaller(_CART, 9, 9),))),
        Shown(callers=RealCallers((Caller(Conduct.KEPT_SENDING, _CART),))),
    ],
    ids=["fell", "hung", "stuck"],
)
def test_a_workload_that_fell_with_a_victim_leads_to_that_kill(place: str, shown: Shown) -> None:
    result = asked(place, kill("14:00", shown=shown), kill("14:10"))
    assert (result.by_chaosd, [it.id for it in result.kills]) == (None, ["14:00web-1"])
    assert next(describe_answer(result, NOW, "UTC")).startswith(
        f"{place} had trouble during 1 kill"
    )
    assert asked("bank", kill("14:00", shown=shown)).by_chaosd is False


def test_a_kill_that_hurt_more_than_it_names_leaves_a_doubt() -> None:
    shown = Shown(bystanders=Bystanders(30, (Hurt(_CART, restarts=1),), more=2))
    assert asked("bank", kill("14:00", shown=shown)).by_chaosd is None


@pytest.mark.parametrize("place", ["shop/cart", "bank", "Node/n1", "Etcd/main"])
def test_an_open_kill_gives_no_clear_no_about_anything(place: str) -> None:
    result = asked(place, kill("14:00", ended=None))
    first, doubt = describe_answer(result, NOW, "UTC")
    assert (result.by_chaosd, first.startswith("no kill is on record")) == (None, True)
    assert doubt == (
        "But the kill of shop/Deployment/web at 2026-12-03 14:00 UTC is not over, and may be"
        f" affecting {place}"
    )


def test_an_open_kill_is_named_beside_the_kills_that_were_found() -> None:
    (doubt,) = asked("payments", API, kill("13:35", ended=None), at="13:40").unsure
    assert "is not over" in doubt


@pytest.mark.parametrize(
    ("place", "bystanders"),
    [
        ("legacy", WATCHED),
        ("legacy/Deployment/ftp", WATCHED),
        ("shop/CronJob/mail", WATCHED),
        ("Etcd/main", WATCHED),
        ("shop/cart", Bystanders(why="chaosd restarted")),
        ("shop/cart", Bystanders(9)),  # as earlier releases stored it
        ("shop/cart", None),
    ],
)
def test_a_clear_no_needs_proof_that_chaosd_watched(
    place: str, bystanders: Bystanders | None
) -> None:
    other = msgspec.structs.replace(kill("14:00"), shown=Shown(bystanders=bystanders))
    (doubt,) = asked(place, other).unsure
    assert f"may not have watched {place} during the kill of shop/Deployment/web" in doubt
    assert asked(place, other, at="15:00").by_chaosd is False


@pytest.mark.parametrize(
    ("at", "since", "until"),
    [
        ("9:05", "2026-12-03 07:50:00", "2026-12-03 08:20:00"),
        ("2026-12-01 9:05", "2026-12-01 07:50:00", "2026-12-01 08:20:00"),
        ("2026-12-01", "2026-11-30 23:00:00", "2026-12-01 22:59:59"),
        ("2026-12-03", "2026-12-02 23:00:00", "2026-12-03 16:00:00"),
        ("today", "2026-12-02 23:00:00", "2026-12-03 16:00:00"),
        ("yesterday 2pm", "2026-12-02 12:45:00", "2026-12-02 13:15:00"),
        ("Oct 25, 02:30", "2026-10-25 00:15:00", "2026-10-25 01:45:00"),  # that hour came twice
    ],
)
def test_times_as_people_type_them(at: str, since: str, until: str) -> None:
    question = Question.read("", at, "", NOW, "Europe/Berlin")
    assert [f"{it.astimezone(UTC):%F %T}" for it in (question.since, question.until)] == [
        since,
        until,
    ]


def test_only_the_newest_of_many_kills_are_listed() -> None:
    """In memory for those, and each once: the ledger knows the last ones, too."""
    many = [kill("14:00", pod=f"web-{number:03}") for number in range(100)]
    question = Question(Place.parse("shop"), NOW - timedelta(hours=3), NOW)
    old = {f"shop/Deployment/{n}": Sum(1, 1, 0, 9, 9, n, 2_000_000_000) for n in range(9)}
    known = KnownKills({many[-1].id: many[-1]}, many, Sums(BEGAN.began, workloads=old))
    result = answer(question.paged(5, ""), known, NOW)
    assert result.count == 100
    assert [kill.victim for kill in result.kills] == [f"shop/web-{n:03}" for n in range(99, 94, -1)]
    words = list(describe_answer(result, NOW, "UTC"))
    assert words[1] == "and 95 more before"
    assert words[-1] == "and 4 more workloads before"


@pytest.mark.parametrize("text", ["shop/", "a/b/c/d", "shop/we b", "../x"])
def test_an_invalid_name_is_refused(text: str) -> None:
    """With what to write instead."""
    with pytest.raises(ValueError, match="write a namespace like shop"):
        Place.parse(text)


def test_a_kill_that_took_a_service_down_is_not_just_recovered() -> None:
    check = ServiceCheck(Served.NO, "web", Method.CONNECTIONS, tries=90, failed=40, seconds=4)
    shown = Shown(checks={"shop/Deployment/web": check})
    assert in_history(kill("14:00", shown=shown)).startswith(
        f"NOT SURVIVED {TITLE} {INTRO} 40 of 90 test connections failed, over 4.0 s."
        " The limit is 1 s. It was Ready again in 60 s"
    )
    assert in_history(kill("14:00")).startswith(f"NOT MEASURED {TITLE} ")


def test_a_node_that_ran_the_victim_was_touched() -> None:
    crash = kill("14:00", node="n1")
    (line,) = describe_answer(asked("node/n1", crash), NOW, "UTC")
    assert line == "chaosd hit Node/n1 or a pod on it 1 time between 13:50 and 14:20 UTC"
    assert asked("node/n2", crash).by_chaosd is False
    assert asked("node/n2", kill("14:00", "Node/n1", "n1")).by_chaosd is False


@pytest.mark.parametrize(
    "fields", [{}, {"node": "n1", "others": {"shop/Deployment/web": ("web-1", "web-2")}}]
)
def test_no_node_is_ruled_out_unless_that_of_each_pod_is_on_record(fields: dict[str, Any]) -> None:
    (doubt,) = asked("node/n2", kill("14:00", **fields)).unsure
    assert doubt.startswith("it isn't on record which nodes ran the pods of shop/Deployment/web")
