"""``chaosd check --cluster`` and ``chaosd plan`` with a cluster, over HTTP."""

from datetime import timedelta

import msgspec
import pytest

from chaosd.ledger.ledger import LastKill, Ledger, Result, Verdict, workload_hash
from tests.cli.shop import WEB, Shop
from tests.support.sandbox import Denial

FROM = "2027-01-04T00:00:00Z"


def test_check_describes_what_the_configuration_would_do(shop: Shop) -> None:
    """Permissions are fine, and each policy says what it would take down how often."""
    answer = shop.say("check", shop.file, "--cluster")
    assert answer.code == 0
    assert "It has all the permissions it needs." in answer.out
    assert "web: kills one pod every 1h, within PodDisruptionBudgets" in answer.out
    assert "Candidates now: 1 of 2 workloads" in answer.out
    assert "kills nothing until" not in answer.out
    assert "mean: DRY RUN, would kill one pod" in answer.out


def test_check_in_the_pod_asks_for_its_config_map(shop: Shop) -> None:
    shop.server.api.access.deny(Denial("get", "", "configmaps", "chaosd"))
    answer = shop.say("check", shop.file, "--cluster", "-o", "json", POD_CONFIG_MAP="mine")
    missing = {need["name"]: need["required"] for need in answer.json["missing"]}
    assert (answer.code, missing["mine"]) == (1, True)


def test_check_prints_json(shop: Shop) -> None:
    """The numbers behind the words."""
    answer = shop.say("check", shop.file, "--cluster", "-o", "json").json
    assert (answer["mistakes"], answer["missing"]) == ([], [])
    web, mean = answer["outlook"]["policies"]
    assert (web["workloads"], web["eligible"], mean["eligible"]) == (2, 1, 1)
    assert (mean["aWeek"], mean["counts"]["disruptionBudget"]) == (7, 1)


def test_a_missing_permission_names_its_rule(shop: Shop) -> None:
    """What a live policy needs: exit 1, with the command that grants it."""
    shop.server.api.access.deny(Denial("create", "", "pods/eviction"))
    answer = shop.say("check", shop.file, "--cluster")
    assert answer.code == 1
    words = " ".join(answer.out.split())
    assert "chaosd may not create pods/eviction in the whole cluster" in words
    assert "kubectl create clusterrole chaosd-create-pods-eviction" in words


def test_a_missing_optional_permission(shop: Shop) -> None:
    """It is named, and the exit code stays 0."""
    shop.server.api.access.deny(Denial("create", "", "events"))
    answer = shop.say("check", shop.file, "--cluster", "-o", "json")
    assert answer.code == 0
    assert {permission["required"] for permission in answer.json["missing"]} == {False}
    assert answer.json["outlook"]["policies"]


def test_configuration_errors_come_before_any_request(shop: Shop) -> None:
    """A broken file is the same wrong input with a cluster."""
    shop.file.write_text("dryRun: maybe\n")
    answer = shop.say("check", shop.file, "--cluster", "-o", "json")
    assert answer.code == 2
    assert answer.json["mistakes"][0]["path"] == "dryRun"


def test_a_plan_asks_the_cluster_for_seed_and_workloads(shop: Shop) -> None:
    """It is the one that the same seed gives by hand."""
    shop.file.write_text(shop.file.read_text().replace("seed: abc\n", ""))
    span = ("--days", 10, "--from", FROM, "-o", "json")
    asked = shop.say("plan", shop.file, *span)
    assert asked.code == 0
    kube_system = shop.cluster.get("namespaces", "", "kube-system")
    assert kube_system is not None
    shop.file.write_text(f"seed: {kube_system['metadata']['uid']}\n{shop.file.read_text()}")
    by_hand = shop.say("plan", shop.file, *span)
    assert asked.json == by_hand.json
    workloads = {item["workload"] for item in asked.json}
    assert workloads == {"*", WEB, "shop/Deployment/api"}


@pytest.mark.parametrize("is_open", [True, False])
def test_a_plan_includes_past_kills(shop: Shop, is_open: bool) -> None:
    """A gap that began lately holds back the first kill of its workload; what is still open, and
    would stop everything, is not counted."""
    first = next(
        item
        for item in shop.say("plan", shop.file, "-o", "json", "--days", 20).json
        if item["workload"] == WEB
    )
    at = shop.now - timedelta(seconds=10)
    ledger = shop.unrecovered() if is_open else Ledger()
    kills = {workload_hash(WEB): LastKill(int(at.timestamp()), 5)}
    # Long enough that the first kill falls into it.
    shop.file.write_text(shop.file.read_text().replace("1d, minGap: 3h", "60d, minGap: 20d"))
    shop.write(msgspec.structs.replace(ledger, last_dry_kills=kills))
    again = shop.say("plan", shop.file, "-o", "json", "--days", 19).json
    assert first["time"]
    assert WEB not in {item["workload"] for item in again}
    assert "*" in {item["workload"] for item in again}


def test_a_plan_counts_past_kills_against_limits(shop: Shop) -> None:
    """Kills of the last hours leave less for the next ones."""
    shop.file.write_text(shop.file.read_text() + "limits: {perDay: 3, perHour: 3}\n")
    args = ("plan", shop.file, "--days", 1, "-o", "json")
    before = [item for item in shop.say(*args).json if item["policy"] == "web"]
    at = shop.now - timedelta(minutes=5)
    closed = [
        msgspec.structs.replace(
            shop.intent(0),
            id=f"{number:020x}",
            steps=(),
            reserved_at=at,
            result=Result.KILLED,
            settled_at=at,
            verdict=Verdict.RECOVERED,
            verdict_at=at,
            closed_at=at,
        )
        for number in (1, 2)
    ]
    shop.write(Ledger(outcomes={item.id: item for item in closed}))
    after = [item for item in shop.say(*args).json if item["policy"] == "web"]
    assert len(before) == 3
    assert len(after) < len(before)


def test_check_says_that_its_forecast_needs_an_eligible_workload(shop: Shop) -> None:
    shop.file.write_text(shop.file.read_text().replace('names: "^web$"', "minReplicas: 5"))
    assert "kills nothing until one is eligible" in shop.say("check", shop.file, "--cluster").out
