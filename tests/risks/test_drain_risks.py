"""Anti-affinity, loose budgets, operators and circles of webhooks: what a drain runs into."""

import json
from pathlib import Path

import pytest

from chaosd.findings import Finding
from chaosd.risks.cluster import HOSTNAME, ZONE, NodeSummary
from chaosd.risks.files.manifests import build_census
from chaosd.risks.pod_template import REQUIRED
from tests.risks import recorded
from tests.risks.repository import load
from tests.risks.sandboxed import lab_with
from tests.risks.scans import scan
from tests.risks.shop import SELECTOR, Json, findings, fixed, followed, located, pods, read, shop


def ask(case: str, command: str, folder: Path) -> Json:
    with recorded.serving(recorded.load(case), folder) as served:
        return served.ask(command, "--output", "json").json


@pytest.mark.parametrize("case", ["anti-affinity-by-zone", "softened-rollout-stuck"])
def test_a_softer_anti_affinity_can_be_rolled_out(case: str, tmp_path: Path) -> None:
    (finding,) = ask(case, "risks", tmp_path)["findings"]
    assert finding["rule"] == "fits-nowhere"
    assert finding["change"][0]["spec"]["strategy"] == {"rollingUpdate": {"maxUnavailable": 1}}


def test_rooks_budgets_are_temporary(tmp_path: Path) -> None:
    blockers = ask("operator-lifts-budget", "blockers", tmp_path)["outlook"]["blockers"]
    assert [(entry["always"], entry["change"]) for entry in blockers] == [(False, [])] * 2
    risks = ask("operator-lifts-budget", "risks", tmp_path)["findings"]
    assert "budget-never-allows" not in [finding["rule"] for finding in risks]


def test_a_pod_that_returns_to_its_node_is_named(tmp_path: Path) -> None:
    (blocker,) = ask("returns-to-drained-node", "blockers", tmp_path)["outlook"]["blockers"]
    assert blocker["workload"] == "tolerant/Deployment/netop"


def kept_apart(key: str, domains: str, **spec: object) -> list[Finding]:
    """Each letter of ``domains`` is the label of a node. A dash is a node without the label."""
    term = {"topologyKey": key, "labelSelector": SELECTOR}
    manifests = shop(pods(affinity={"podAntiAffinity": {REQUIRED: [term]}}))
    manifests["Deployment"]["spec"].update(spec)
    census = read(manifests)
    for number, value in enumerate(domains):
        census.cluster.nodes[str(number)] = NodeSummary(
            {key: value} if value != "-" else {}, (), ""
        )
    return findings(census)


@pytest.mark.parametrize("key", [ZONE, "example.com/rack"])
@pytest.mark.parametrize(("domains", "count"), [("aab", 1), ("aabb", 0), ("abc", 0), ("ab-", 0)])
def test_a_replacement_needs_a_free_domain_or_a_second_node(
    key: str, domains: str, count: int
) -> None:
    assert [finding.rule for finding in kept_apart(key, domains)] == ["fits-nowhere"] * count


@pytest.mark.parametrize(
    ("nodes", "replicas", "strategy", "limit"),
    [
        ("abcd", 4, {}, None),
        ("abc", 4, {}, 2),
        ("abcd", 4, {"rollingUpdate": {"maxUnavailable": "10%"}}, 1),
        ("abc", 3, {"rollingUpdate": {"maxUnavailable": 2}}, None),
        ("abc", 3, {"type": "Recreate"}, None),
    ],
)
def test_a_strategy_changes_only_if_it_would_be_stuck(
    nodes: str, replicas: int, strategy: Json, limit: int | None
) -> None:
    (finding,) = kept_apart(HOSTNAME, nodes, replicas=replicas, strategy=strategy)
    expected = limit and {"rollingUpdate": {"maxUnavailable": limit}}
    assert finding.change[0]["spec"].get("strategy") == expected


def test_no_rollout_is_advised_that_removes_the_only_running_pod() -> None:
    (finding,) = kept_apart(HOSTNAME, "a")
    assert (finding.change, finding.check) == ((), "Add a node.")


@pytest.mark.parametrize(
    ("replicas", "limit", "rules"),
    [
        (3, {"maxUnavailable": "100%"}, ["no-budget"]),
        (2, {"maxUnavailable": "51%"}, ["no-budget"]),
        (3, {"maxUnavailable": 3}, ["no-budget"]),
        (3, {"maxUnavailable": None, "minAvailable": "0%"}, ["no-budget"]),
        (1, {"maxUnavailable": 2}, ["one-replica"]),
        (3, {"maxUnavailable": 2}, []),
    ],
)
def test_a_loose_budget_is_tightened(replicas: int, limit: Json, rules: list[str]) -> None:
    manifests = shop(
        {"Deployment": {"spec": {"replicas": replicas}}, "PodDisruptionBudget": {"spec": limit}}
    )
    advice = findings(read(manifests))
    assert [finding.rule for finding in advice] == rules
    assert findings(build_census(located(followed(manifests.values(), advice)))) == []


def test_a_loose_budget_stays_if_replacements_could_not_start() -> None:
    manifests = shop({**pods(nodeName="a"), "PodDisruptionBudget": {"spec": {"maxUnavailable": 2}}})
    *_, finding = findings(read(manifests))
    assert (finding.rule, finding.change) == ("no-budget", ())


def webhook(name: str, admits: str, replicas: int = 1, **more: object) -> list[Json]:
    """A webhook in the namespace ``name``, for the pods of the namespace ``admits``."""
    text = json.dumps(load("webhooks-in-a-circle")[1:4])
    manifests = json.loads(text.replace("mesh", name).replace("inject", name))
    manifests[0]["spec"]["replicas"] = replicas
    selector = {"matchLabels": {"kubernetes.io/metadata.name": admits}}
    manifests[2]["webhooks"][0].update(namespaceSelector=selector, **more)
    return manifests


@pytest.mark.parametrize(
    ("others", "names"),
    [
        (webhook("b", "c") + webhook("c", "a") + webhook("d", "a"), "abc"),
        (webhook("b", "a", objectSelector={"matchLabels": {"app": "a"}}), "ab"),
        (webhook("b", "a", objectSelector={"matchLabels": {"app": "x"}}), ""),
        (webhook("b", "c"), ""),
        (webhook("b", "a", replicas=3), ""),
        (webhook("b", "a", failurePolicy="Ignore"), ""),
    ],
)
def test_only_a_closed_circle_of_fragile_webhooks_is_found(others: list[Json], names: str) -> None:
    manifests = webhook("a", "b") + others
    for advice in (findings(build_census(located(manifests))), scan(lab_with(manifests))[0]):
        circle = [finding for finding in advice if finding.rule == "webhook-blocks-pods"]
        assert "".join(finding.about[-1] for finding in circle) == names
        after = findings(build_census(located(fixed(manifests, circle))))
        assert "webhook-blocks-pods" not in [finding.rule for finding in after]
