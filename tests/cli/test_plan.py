"""``chaosd plan`` without a cluster."""

import json
from datetime import datetime, timedelta
from itertools import pairwise
from pathlib import Path

import pytest
from msgspec.structs import replace

from chaosd.kill.forecast import forecast
from chaosd.ledger.ledger import Verdict
from chaosd.ledger.shown import Bystanders, Hurt, Shown
from chaosd.loading.load import load
from tests.cli.shop import WEB, Shop
from tests.cli.support import chaosd, config
from tests.support import scenarios

FILE = """
dryRun: false
timezone: Europe/Berlin
seed: abc
windows: {allow: [{weekly: {days: Mon-Fri, from: "09:00", to: "17:00"}}]}
policies:
  - name: tuesdays
    target: pod
    action: evict
    schedule: {cron: "0 10 * * TUE"}
"""
MEAN = FILE.replace('{cron: "0 10 * * TUE"}', "{meanTimeBetweenKills: 2d, minGap: 12h}")
FROM = "2026-11-23T00:00:00Z"


def test_the_plan_equals_the_forecast(tmp_path: Path) -> None:
    """The same function that the daemon plans with."""
    answer = chaosd("plan", config(tmp_path, FILE), "--from", FROM, "--days", 30, "-o", "json")
    loaded = load(tmp_path / "chaosd.yaml", {}).configuration
    assert loaded is not None
    start = datetime.fromisoformat(FROM)
    kills = list(forecast(loaded, "abc", {}, start, start + timedelta(days=30)))
    assert len(kills) == 5
    assert answer.json == [
        {
            "time": f"{kill.at:%Y-%m-%dT%H:%M:%SZ}",
            "policy": "tuesdays",
            "workload": "*",
            "dryRun": False,
            "drill": False,
            "failure": None,
        }
        for kill in kills
    ]


def test_a_long_list_is_summed_up(tmp_path: Path) -> None:
    """The first hundred kills, and how many there are of each policy."""
    text = """
seed: abc
windows: {allow: always}
limits: {perHour: 50, perDay: 500}
policies:
  - {name: often, target: pod, action: evict, schedule: {every: 10m}}
  - {name: daily, target: pod, action: evict, schedule: {every: 1d}}
"""
    answer = chaosd("plan", config(tmp_path, text), "--from", FROM, "--days", 10)
    assert answer.code == 0
    assert "1,450 attempts in 10 days" in answer.out
    assert "often: With few candidates, its cooldown allows fewer kills." in answer.out
    assert "daily: " not in answer.out
    assert "by policy: often 1440, daily 10" in answer.out
    assert answer.out.count(" any") == 70


def test_text_is_a_table_with_a_sum(tmp_path: Path) -> None:
    """Times are local, and a draw to come is said in words."""
    answer = chaosd("plan", config(tmp_path, FILE), "--from", FROM)
    assert answer.out.splitlines() == [
        "time (Europe/Berlin)     policy    workload",
        "Tue 2026-11-24 10:00:00  tuesdays  any",
        '"any" means that chaosd chooses the victim at that time.',
        "Planned: 1 kill in 7 days from Mon 2026-11-23 01:00:00 Europe/Berlin",
    ]


@pytest.mark.realtime
@pytest.mark.parametrize(
    ("text", "words"),
    [
        (FILE.replace("seed: abc\n", ""), "a seed:"),
        (MEAN, "lacks workloads"),
    ],
)
def test_the_plan_names_what_it_cannot_know_without_a_cluster(
    tmp_path: Path, text: str, words: str
) -> None:
    """It is said, with exit 2; an address where nobody listens is no cluster either."""
    kubeconfig = tmp_path / "kubeconfig"
    kubeconfig.write_text(
        '{"apiVersion": "v1", "kind": "Config", "current-context": "c",'
        ' "clusters": [{"name": "c", "cluster": {"server": "http://127.0.0.1:9"}}],'
        ' "contexts": [{"name": "c", "context": {"cluster": "c", "user": "c"}}],'
        ' "users": [{"name": "c", "user": {}}]}'
    )
    for environ in ({}, {"KUBECONFIG": str(kubeconfig)}):
        answer = chaosd("plan", config(tmp_path, text), **environ)
        assert (answer.code, answer.out) == (2, "")
        assert words in answer.err


@pytest.mark.parametrize("args", [("--days", "0"), ("--days", "x"), ("--from", "soon")])
def test_invalid_days_and_times(tmp_path: Path, args: tuple[str, str]) -> None:
    """Wrong input, exit 2."""
    assert chaosd("plan", config(tmp_path, FILE), *args).code == 2


def test_a_halted_file_plans_nothing_and_says_why(tmp_path: Path) -> None:
    """The list is empty, which needs an explanation."""
    answer = chaosd("plan", config(tmp_path, FILE + "halted: true\n"))
    assert answer.out.startswith("Planned: 0 kills")
    assert "halted: true" in answer.err


def test_an_offline_plan_equals_the_plan_in_a_cluster(shop: Shop) -> None:
    """Given the seed and the names of the workloads."""
    file = config(shop.folder, MEAN.replace("seed: abc\n", ""))
    words = ("plan", file, "--from", FROM, "--days", 30, "-o", "json")
    seed = shop.connect().api.seed()
    names = "# opted in\nshop/Deployment/web\n\nshop/Deployment/api\nshop/Deployment/web\n"
    offline = chaosd(*words, "--seed", seed, "--workloads", "-", stdin=names)
    assert (offline.code, offline.err) == (0, "")
    assert {kill["workload"] for kill in offline.json} == {WEB, "shop/Deployment/api"}
    assert offline.json == shop.say(*words).json
    assert offline.json == shop.say(*words, "--workloads", "-", stdin=names).json
    assert offline.json != chaosd(*words, "--seed", "other", "--workloads", "-", stdin=names).json


def open_budget(shop: Shop) -> None:
    with shop.cluster.edit("poddisruptionbudgets.policy", "shop", "api") as item:
        item["spec"]["minAvailable"] = 1
    with shop.cluster.lock:
        scenarios.settle(shop.cluster)


def test_a_workload_that_each_attempt_refuses_is_not_planned(shop: Shop) -> None:
    answer = shop.say("plan", config(shop.folder, MEAN), "--days", 30, "-o", "json")
    assert {planned["workload"] for planned in answer.json} == {WEB}
    assert "would refuse them: shop/Deployment/api" in " ".join(answer.err.split())


def test_the_plan_says_that_it_could_not_examine_a_workload_with_an_unready_pod(shop: Shop) -> None:
    words = ("plan", config(shop.folder, MEAN), "--days", 30, "-o", "json")
    assert "not examined" not in shop.say(*words).err
    with shop.cluster.lock:
        names = [pod["metadata"]["name"] for pod in shop.cluster.all("pods", "shop")]
    pod = next(name for name in names if name.startswith("api-"))
    scenarios.set_pod_ready(shop.cluster, "shop", pod, False)
    assert "1 candidate not examined, so there may be fewer kills" in shop.say(*words).err


def test_a_victim_that_hurts_others_is_not_planned_until_forgiven(
    shop: Shop,
) -> None:
    open_budget(shop)
    shy = "shop/Deployment/shy"
    fell = Bystanders(watched=1, hurt=(Hurt(shy, restarts=1, calm=86_400),), seconds=60)
    (kill,) = shop.unrecovered().intents.values()
    kill = replace(
        kill, verdict=Verdict.RECOVERED, closed_at=kill.verdict_at, shown=Shown(bystanders=fell)
    )
    kills = [replace(kill, id=f"{number:020x}") for number in (1, 2)]
    shop.write(replace(shop.holding(), outcomes={each.id: each for each in kills}))
    file = config(shop.folder, MEAN)
    words = ("plan", file, "--days", 30, "-o", "json")
    answer = shop.say(*words)
    assert {planned["workload"] for planned in answer.json} == {"shop/Deployment/api"}
    assert f"earlier kills spare {WEB}" in answer.err
    assert "hurtsOthers" in shop.say("check", file, "--cluster").out
    assert f"no longer spares {WEB} for {shy}" in " ".join(shop.say("forgive", shy).out.split())
    assert WEB in {planned["workload"] for planned in shop.say(*words).json}


def test_names_are_judged_as_in_a_cluster(tmp_path: Path) -> None:
    file = config(tmp_path, MEAN + '    select: {names: "^web"}\n')
    spared = ["kube-system/Deployment/web", "shop/Deployment/api", "Node/web"]
    workloads = config(tmp_path, "\n".join([WEB, *spared]), "workloads.txt")
    answer = chaosd("plan", file, "--days", 30, "--workloads", workloads, "-o", "json")
    assert {kill["workload"] for kill in answer.json} == {WEB}
    assert [name for name in spared if name not in answer.err] == []


@pytest.mark.parametrize(
    ("options", "words"),
    [
        (("--workloads", "-"), "stdin:2: 'web' is not namespace/Kind/name"),
        (("--workloads", "/no/such.txt"), "can't be read"),
        (("--workloads", "/dev/zero"), "over 4 MiB"),
        (("--seed", "other"), "differs from the file's seed"),
    ],
)
def test_wrong_workloads_and_seeds(tmp_path: Path, options: tuple[str, str], words: str) -> None:
    answer = chaosd("plan", config(tmp_path, MEAN), *options, stdin=f"{WEB}\nweb\n")
    assert (answer.code, answer.out) == (2, "")
    assert words in answer.err


def test_workloads_in_another_encoding_are_reported_with_the_line(tmp_path: Path) -> None:
    names = f"{WEB}\n# café\n".encode("latin-1")
    answer = chaosd("plan", config(tmp_path, MEAN), "--workloads", "-", stdin=names)
    assert (answer.code, answer.out) == (2, "")
    assert "stdin:2: not UTF-8 text" in answer.err


OFTEN = FILE.replace('{cron: "0 10 * * TUE"}', "{every: 10m}") + "limits: {perDay: 99}\n"


def test_plan_and_check_agree_on_what_the_cooldown_leaves(shop: Shop) -> None:
    """Two workloads, each killed every 70 minutes: seven times in a working day."""
    open_budget(shop)
    file = config(shop.folder, OFTEN)
    plan = " ".join(shop.say("plan", file).out.split())
    check = " ".join(shop.say("check", file, "--cluster").out.split())
    sentence = "spares each for 1h after it recovers. That leaves about 70 kills a week."
    assert "attempts in 7 days" in plan
    assert sentence in plan
    assert sentence in check
    assert "Expect about 70 kills a week" in check


def test_without_a_cooldown_every_attempt_is_a_kill(shop: Shop) -> None:
    file = config(shop.folder, OFTEN.replace("limits:", "    cooldown: 0s\nlimits:"))
    assert "kills in 7 days" in shop.say("plan", file).out


def test_the_plan_says_if_a_policy_selects_nothing(shop: Shop) -> None:
    file = config(shop.folder, FILE + "    select: {names: absent}\n")
    assert "tuesdays: It selects no workload that it may kill" in shop.say("plan", file).out


RIVAL = '  - {name: rival, target: pod, action: evict, schedule: {cron: "0 10 * * TUE"}}\n'


def test_a_policy_that_selects_nothing_leaves_every_turn_to_the_others(shop: Shop) -> None:
    file = config(shop.folder, FILE + "    select: {names: absent}\n" + RIVAL)
    answer = shop.say("plan", file, "--from", FROM, "--days", "28", "--output", "json")
    assert [kill["policy"] for kill in json.loads(answer.out)].count("rival") == 4


def test_policies_that_take_turns_are_expected_to_share_their_kills(shop: Shop) -> None:
    answer = shop.say("check", config(shop.folder, FILE + RIVAL), "--cluster")
    assert "Expect about 1 kill a week" in answer.out


@pytest.mark.parametrize("schedule", ["{every: 1h}", "{meanTimeBetweenKills: 6h}"])
def test_a_take_in_percent_counts_the_pods_of_the_real_workloads(shop: Shop, schedule: str) -> None:
    scenarios.deployment(shop.server.cluster, "shop", "big", 10, opt_in=True)
    policy = "    take: 50%\n    select: {names: big, minAge: 0s}\n"
    text = FILE.replace('{cron: "0 10 * * TUE"}', schedule) + policy
    file = config(shop.folder, text + "limits: {concurrent: 5, perHour: 5, perDay: 5}\n")
    answer = shop.say("plan", file, "--from", FROM, "--days", "60", "--output", "json")
    times = [datetime.fromisoformat(kill["time"]) for kill in json.loads(answer.out)]
    gaps = [later - earlier for earlier, later in pairwise(times)]
    assert (min(gaps) > timedelta(hours=23), answer.err) == (True, "")


def test_without_a_cluster_the_plan_says_that_it_guesses_a_take(tmp_path: Path) -> None:
    answer = chaosd("plan", config(tmp_path, FILE + "    take: 50%\n"), "--seed", "abc")
    assert "tuesdays takes 1 or more pods" in answer.err


def test_an_empty_list_of_workloads_is_pointed_out(tmp_path: Path) -> None:
    answer = chaosd("plan", config(tmp_path, MEAN), "--workloads", "-", stdin="# none\n")
    assert "stdin lists no workload" in answer.err


def test_only_the_first_bad_workloads_are_reported(tmp_path: Path) -> None:
    answer = chaosd("plan", config(tmp_path, MEAN), "--workloads", "-", stdin="x\n" * 1_000_000)
    assert (answer.code, len(answer.err.splitlines())) == (2, 20)
