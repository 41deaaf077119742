"""What ``chaosd report`` reads of a fleet: owners, obstacles, custom kinds and the round."""

from datetime import timedelta
from pathlib import Path

import pytest
from msgspec.structs import replace

from chaosd.api_client.documents import history_documents
from chaosd.history.records import Piece
from chaosd.ledger.ledger import UNKNOWN
from chaosd.ledger.shown import Method
from chaosd.sandbox import scenarios
from chaosd.sandbox.access import Denial
from chaosd.sandbox.faults import Rule
from tests.cli.shop import FILE
from tests.cli.support import config
from tests.evidence.kills import KEPT, checked
from tests.support.consent import TO_LOST_DATA
from tests.support.scenes.cluster_side import NAMESPACE

FLEET = (Path(__file__).parents[2] / "config/fleet.yaml").read_text()
LIVE = FLEET.replace("dryRun: true", "dryRun: false")
ROLLOUTS = LIVE.replace("# select: {kinds", "select: {kinds")


@pytest.fixture
def ask(shop):
    shop.write(shop.holding())
    return lambda *args, file=LIVE: shop.say("report", "-f", config(shop.folder, file), *args)


def words(answer):
    assert answer.code == 0, answer
    return " ".join(answer.out.split())


def spared(answer):
    return {each["workload"].split("/")[2]: each["spared"] for each in answer.json["workloads"]}


def test_it_says_why_a_service_is_never_killed(shop, ask):
    for name, options in {
        "typo": {"pod_annotations": {"chaosd.io/actions": "evcit"}},
        "harsh": {"pod_annotations": {"chaosd.io/actions": "crash"}},
        "gentle": {"pod_annotations": {"chaosd.io/actions": "evict"}},
        "vetoed": {"pod_opt_in": False},
        "starting": {"never_ready": True},
    }.items():
        scenarios.deployment(shop.cluster, "shop", name, 2, opt_in=True, **options)
    scenarios.pdb(shop.cluster, "shop", "starting", max_unavailable=1)
    scenarios.deployment(shop.cluster, "shop", "single", 1, opt_in=True)
    assert spared(ask("-o", "json")) == {
        "web": None,
        "api": "disruptionBudget",
        "shy": "notOptedIn",
        "typo": "badAnnotation",
        "harsh": "actionNotAccepted",
        "gentle": None,
        "vetoed": "vetoed",
        "starting": None,
        "single": "tooFewReplicas",
    }
    assert "never killed: 1 with an invalid annotation, 1 whose disruption budget" in words(ask())
    assert "1 whose disruption budget allows no eviction: shop/Deployment/api" in words(ask("shop"))
    bypassing = LIVE.replace("    action: evict", "    pdb: bypass\n    action: evict")
    assert spared(ask("-o", "json", file=bypassing))["api"] is None


def test_it_says_what_no_policy_may_kill_without_consent(shop, ask):
    for name in ("web", "api"):
        scenarios.service(shop.cluster, "shop", name)
    scenarios.deployment(shop.cluster, "shop", "jobs", 2, opt_in=True)
    scenarios.stateful_set(shop.cluster, "shop", "db", 3, opt_in=True)
    scenarios.stateful_set(shop.cluster, "shop", "cache", 3, opt_in=True, annotations=TO_LOST_DATA)
    only_crashes = LIVE.replace("    action: evict", "    action: crash")
    why = spared(ask("-o", "json", file=only_crashes))
    assert [name for name in sorted(why) if why[name] == "noConsent"] == ["db", "jobs"]
    assert "noConsent" not in spared(ask("-o", "json")).values()


@pytest.mark.parametrize(
    ("resource", "note"),
    [("poddisruptionbudgets", "disruption budgets"), ("namespaces", "why services are untested")],
)
def test_what_it_may_not_read_is_no_all_clear(shop, ask, resource, note):
    shop.server.api.access.deny(Denial(resource=resource))
    assert f"Not checked: {note}" in words(ask())
    assert ask("-o", "json").json["unread"] == []


def test_a_failing_list_of_budgets_does_not_cost_the_report(shop, ask):
    shop.server.api.faults.add(Rule(do="status", status=500, path="poddisruptionbudgets"))
    assert "Not checked: disruption budgets" in words(ask())


def test_a_dry_run_beside_live_policies_tests_nothing(shop, ask):
    assert spared(ask("-o", "json", file=FILE))["api"] == "notSelected"


def test_an_owner_gets_its_own_list(shop, ask):
    scenarios.deployment(shop.cluster, "shop", "find", 2, labels={"team": "search"})
    assert spared(ask("--owner", "search", "-o", "json")).keys() == {"find"}
    assert words(ask("--owner", "-")).startswith("3 services: 3 are untested.")
    for wrong, advice in (("serach", "did you mean search?"), ("", "the owners are search, shop")):
        answer = ask("--owner", wrong)
        assert (answer.code, advice in answer.err) == (2, True)


def test_untested_objects_of_a_selected_custom_kind_count(shop, ask):
    kind = scenarios.custom_kind(shop.cluster, "Rollout", "argoproj.io")
    labels = {"team": "search", "helm.sh/chart": "base-1.2.3"}
    scenarios.custom(shop.cluster, kind, "shop", "cart", opt_in=True, labels=labels)
    scenarios.custom(shop.cluster, kind, "shop", "unlabelled", labels=labels)
    (cart,) = ask("--owner", "search", "-o", "json", file=ROLLOUTS).json["workloads"]
    assert (cart["workload"], cart["chart"], cart["spared"]) == ("shop/Rollout/cart", "base", None)
    assert "cart" not in spared(ask("-o", "json"))
    shop.server.api.access.deny(Denial(resource="rollouts"))
    assert "Not checked: untested objects of kind Rollout" in words(ask(file=ROLLOUTS))


def test_the_round_follows_schedules_and_limits(shop, ask):
    for number in range(23):
        scenarios.deployment(shop.cluster, "shop", f"w{number}", 2, opt_in=True)
    assert words(ask()).count("At 80 evictions a week, 24 of 26 services are tested every 2 days.")
    assert "expire" not in words(ask())
    assert "Dry run. At 80 evictions a week, 24 of 26 services would be" in words(ask(file=FLEET))
    slow = words(ask(file=LIVE.replace("perDay: 36", "perDay: 1")))
    assert "At 5 evictions a week, 24 of 26 services are tested every 5 weeks. Results" in slow
    idle = "  - {name: idle, target: pod, action: evict, schedule: {every: 1h}, select: {names: x}}"
    assert "At 5 evictions" in words(ask(file=LIVE.replace("perDay: 36", "perDay: 1") + idle))
    assert "tested every" not in words(ask("shop"))  # the other namespaces were not read


def test_the_round_counts_services_that_meet_after_by_consent(shop, ask):
    notes = {"asked": {"chaosd.io/actions": "evict,crash"}, "silent": {}}
    for name, written in notes.items():
        scenarios.deployment(shop.cluster, "shop", name, 2, opt_in=True, annotations=written)
        scenarios.service(shop.cluster, "shop", name)
    health = replace(KEPT, method=Method.PROBE_PATH)
    kills = [
        replace(
            checked(days, health, f"shop/Deployment/{name}", revision=UNKNOWN),
            at=shop.now - timedelta(days=days),
        )
        for days, name in enumerate(notes, 1)
    ]
    history_documents(shop.connection.api, NAMESPACE)[0].create(Piece(0).plus(kills).encode(), {})
    rounds = {each["policy"]: each["services"] for each in ask("-o", "json").json["rounds"]}
    assert rounds.get("crash") == 1
    assert "freeze" not in rounds
