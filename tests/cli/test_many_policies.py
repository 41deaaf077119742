"""Commands stay cheap and short with many workloads and policies, and keep their answers."""

from collections.abc import Iterator
from datetime import timedelta
from itertools import product
from pathlib import Path

import pytest

from chaosd.ledger.ledger import Ledger
from tests.cli.shop import Shop
from tests.cli.support import Answer, config
from tests.support import scenarios

pytestmark = pytest.mark.realtime

NAMESPACES = 60
POLICIES = 100
WORKLOAD = "team-1/Deployment/app-1"
SELECTORS = {
    "by label": "{{labels: app=app-{}}}",
    "by namespace": "{{namespaces: [team-{}]}}",
    "by glob": "{{namespaces: ['team-{}*']}}",
    "all": "{{}}",
}


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shop]:
    shop = Shop(tmp_path_factory.mktemp("shop"))
    with shop.cluster.backdated(timedelta(days=1)):
        scenarios.node(shop.cluster, "node-c", pods=1_000)
        for number in range(3 * NAMESPACES):
            namespace = f"team-{number % NAMESPACES}"
            scenarios.deployment(shop.cluster, namespace, f"app-{number}", 2, opt_in=True)
        scenarios.deployment(shop.cluster, "shop", "large", 120, opt_in=True)
        scenarios.settle(shop.cluster)
    with shop.server:
        shop.server.kubeconfig(shop.kubeconfig)
        shop.write(Ledger())
        yield shop


def write_policies(folder: Path, selector: str, count: int = POLICIES) -> Path:
    keys = "target: pod, action: evict, schedule: {every: 1h}, limits: {perDay: 9}"
    lines = (
        f"- {{name: p{n}, {keys}, select: {SELECTORS[selector].format(n)}}}" for n in range(count)
    )
    return config(folder, "\n".join(("policies:", *lines)))


def ask(shop: Shop, *arguments: object) -> tuple[Answer, int]:
    """Return the answer, and how many requests it took. Permissions are checked one by one."""
    journal = shop.server.api.journal
    journal.clear()
    answer = shop.say(*arguments)
    assert answer.code == 0, answer.err
    return answer, sum("accessreviews" not in request.path for request in journal.requests)


@pytest.mark.parametrize(
    ("command", "selector"),
    [
        *product(["explain", "check --cluster"], ["by label", "by namespace"]),
        ("plan", "by glob"),
        ("status", "all"),
    ],
)
def test_a_question_about_the_cluster_is_cheap_and_short(
    shop: Shop, tmp_path: Path, command: str, selector: str
) -> None:
    answer, requests = ask(shop, *command.split(), "-f", write_policies(tmp_path, selector))
    assert requests <= 80
    assert len(answer.out.splitlines()) <= 100
    assert "json" in answer.out or "--verbose" in answer.out  # how to get the rest


@pytest.mark.parametrize(
    ("name", "selector"),
    [(WORKLOAD, "all"), ("Deployment/app-1", "by label"), ("team-1/app-1", "by namespace")],
)
def test_a_question_about_one_workload_is_cheap_and_short(
    shop: Shop, tmp_path: Path, name: str, selector: str
) -> None:
    answer, requests = ask(shop, "explain", name, "-f", write_policies(tmp_path, selector))
    assert requests <= 30
    assert len(answer.out.splitlines()) <= 100
    assert f"{WORKLOAD}: eligible" in answer.out


def test_what_the_text_leaves_out_is_counted_and_can_be_shown(shop: Shop, tmp_path: Path) -> None:
    file = write_policies(tmp_path, "all", 1)
    short = ask(shop, "explain", "-f", file)[0].out
    assert "and 172 more: add --verbose" in short
    assert "shop/Deployment/api" in short  # the only one that is spared
    assert ask(shop, "explain", "--verbose", "-f", file)[0].out.count("/Deployment/app-") >= 180
    assert "and 110 more" in ask(shop, "explain", "shop/Deployment/large", "-f", file)[0].out


def test_json_counts_what_it_leaves_out_and_one_policy_is_whole(shop: Shop, tmp_path: Path) -> None:
    arguments = "explain", "-o", "json", "-f", write_policies(tmp_path, "by label")
    answer = ask(shop, *arguments)[0]
    among_many = answer.json["policies"][99]
    (alone,) = ask(shop, *arguments, "--policy", "p99")[0].json["policies"]
    assert "--policy NAME" in answer.err
    assert (len(alone["workloads"]), alone["unlisted"]) == (183, 0)
    assert (len(among_many["workloads"]), among_many["unlisted"]) == (11, 172)
    assert among_many["counts"] == alone["counts"] == {"eligible": 1, "labelsNotSelected": 182}
    assert all(workload in alone["workloads"] for workload in among_many["workloads"])
    assert answer.json["summary"]["spared"] == 83


def test_many_policies_share_the_checks_of_pods(shop: Shop, tmp_path: Path) -> None:
    file = write_policies(tmp_path, "all", 22)
    policies = ask(shop, "explain", "-o", "json", "-f", file)[0].json["policies"]
    checked = [sum(bool(it["victims"]) for it in policy["workloads"]) for policy in policies]
    assert checked == [50] * 20 + [1, 1]
    (alone,) = ask(shop, "explain", "-o", "json", "-f", file, "--policy", "p21")[0].json["policies"]
    assert sum(bool(it["victims"]) for it in alone["workloads"]) == 50


def test_the_table_does_not_promise_what_was_not_checked(shop: Shop, tmp_path: Path) -> None:
    text = ask(shop, "explain", "-f", write_policies(tmp_path, "by glob", 60))[0].out
    rows = {line.split()[0]: line for line in text.splitlines() if " of 183" in line}
    assert "  33 of 183" in rows["p1"]
    text = ask(shop, "explain", "-f", write_policies(tmp_path, "all", 60))[0].out
    assert text.count("up to 182 of 183") == 20
