"""The work of a scan grows no faster than its input, and a scan says where it met a limit."""

from collections.abc import Callable, Iterable
from typing import Any

import pytest

from chaosd.findings import Coverage, Finding
from chaosd.risks.blockers.blockers import forecast_upgrade
from chaosd.risks.blockers.survey import list_skipped
from chaosd.risks.files.manifests import judge_manifests
from chaosd.risks.rules import MAX_CONTAINERS
from chaosd.risks.rules.probes import MAX_ROUTES
from tests.risks import scans
from tests.risks.blockers.surveys import budget, pod, survey_of
from tests.risks.sandboxed import lab_with
from tests.risks.shop import NOW, SHOP, Json, located
from tests.support.tables import named_rows
from tests.support.work import count_calls

WEB = {"tier": "web"}
MAIN: Json = {"name": "main", "image": "web:1", "ports": [{"containerPort": 8080}]}
CROWDED = 200
"""So many budgets or Services that select the same workloads are beyond the limit."""


def manifest(kind: str, name: str, spec: Json, namespace: str = "shop") -> Json:
    return {**SHOP[kind], "metadata": {"name": name, "namespace": namespace}, "spec": spec}


def deployment(name: str, *containers: Json, replicas: int = 2, namespace: str = "shop") -> Json:
    labels = {"app": name, name: "", **WEB}
    template = {"metadata": {"labels": labels}, "spec": {"containers": containers or [MAIN]}}
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template}
    return manifest("Deployment", name, spec, namespace)


def deployments(count: int) -> list[Json]:
    return [deployment(f"app-{n}") for n in range(count)]


def service(name: str, ports: Iterable[int] = (8080,), namespace: str = "shop") -> Json:
    spec = {"selector": WEB, "ports": [{"name": f"p{port}", "port": port} for port in ports]}
    return manifest("Service", name, spec, namespace)


def pdb(name: str, allowed: int = 1, **selector: Any) -> Json:
    spec = {"selector": selector or {"matchLabels": WEB}, "maxUnavailable": allowed}
    return manifest("PodDisruptionBudget", name, spec)


def with_ports(containers: int, ports: int, replicas: int = 1) -> list[Json]:
    """A Service with so many ports, which the containers of one workload share out."""
    numbers = range(10_000, 10_000 + ports)
    declared = [{"containerPort": number} for number in numbers]
    each = ({**MAIN, "name": f"c{n}", "ports": declared[n::containers]} for n in range(containers))
    return [deployment("web", *each, replicas=replicas), service("web", numbers)]


def scan(manifests: Iterable[Json]) -> tuple[list[Finding], Coverage]:
    return judge_manifests(located(manifests), None, NOW)


def all_services(n: int) -> list[Json]:
    return [*deployments(n), *(service(f"s{k}") for k in range(n))]


def all_budgets(n: int, allowed: int = 1) -> list[Json]:
    return [*deployments(n), *(pdb(f"b{k}", allowed) for k in range(n))]


def budgets_by_key(n: int) -> list[Json]:
    rules = ({"key": f"app-{k}", "operator": "Exists"} for k in range(n))
    return [*deployments(n), *(pdb(rule["key"], matchExpressions=[rule]) for rule in rules)]


@pytest.mark.slow
@named_rows(
    ("make", "size"),
    {
        "one closed budget for all": (lambda n: [*deployments(n), pdb("all", 0)], 50),
        "budgets that select by a key": (budgets_by_key, 100),
        "Services of one workload": (
            lambda n: [deployment("web"), *(service(f"s{k}") for k in range(n))],
            250,
        ),
        "ports of one container": (lambda n: with_ports(1, n), 300),
        "containers and ports": (lambda n: with_ports(n, 12 * n), 25),
        "workloads and ports": (
            lambda n: [*deployments(n), service("all", range(10_000, 10_000 + 4 * n))],
            100,
        ),
        "each Service selects all": (all_services, CROWDED),
        "each budget selects all": (all_budgets, CROWDED),
        "each closed budget selects all": (lambda n: all_budgets(n, 0), CROWDED),
    },
)
def test_the_work_grows_with_the_manifests(make: Callable[[int], list[Json]], size: int) -> None:
    def count(n: int) -> int:
        objects = located(make(n))
        return count_calls(lambda: judge_manifests(objects, None, NOW))[0]

    assert count(4 * size) < 5 * count(size)


@pytest.mark.slow
@named_rows(
    ("budgets", "size"),
    {
        "one closed budget for all": (lambda _: [budget(spec={"minAvailable": 9999})], 100),
        "each budget selects all": (lambda n: [budget(f"b{k}") for k in range(n)], CROWDED),
    },
)
def test_the_work_of_blockers_grows_with_the_cluster(budgets: Any, size: int) -> None:
    def count(n: int) -> int:
        items = [
            *budgets(n),
            *(pod(kind=None, name=f"p{k}", labels={"n": str(k)}) for k in range(n)),
        ]
        return count_calls(lambda: forecast_upgrade(survey_of(*items)))[0]

    assert count(4 * size) < 5 * count(size)


def test_a_chart_whose_hundred_budgets_overlap_is_judged_in_full() -> None:
    findings, coverage = scan(all_budgets(100))
    assert [finding.rule for finding in findings] == ["two-budgets"] * 100
    assert "and 95 more all cover" in findings[-1].what
    assert len(findings[0].run.partition("delete pdb ")[2].split()) == 99
    assert not coverage.has_gaps


def test_too_many_overlapping_budgets_are_found_and_none_is_changed() -> None:
    """Of each budget, only a part of its pods is known."""
    findings, coverage = scan([*all_budgets(CROWDED, 0), pdb("last")])
    assert [finding.rule for finding in findings] == ["two-budgets"] * CROWDED
    assert not any(finding.run or finding.change for finding in findings)
    (gap,) = coverage.unjudged
    assert gap.startswith("In namespace shop, too many Services, budgets or workloads select")


def test_a_crowded_namespace_gets_no_guesses_and_spoils_no_other() -> None:
    other = [deployment("web", namespace="zoo"), service("web", namespace="zoo")]
    findings, coverage = scan([*all_services(CROWDED), *other])
    assert findings == [finding for finding in findings if finding.about == "zoo/Deployment/web"]
    assert [finding.rule for finding in findings] == ["no-readiness", "no-budget"]
    assert coverage.has_gaps


def test_one_service_with_many_ports_crowds_no_namespace() -> None:
    """Each pod of a StatefulSet has other labels, but the rules look at its ports only once."""
    relay = {**deployment("relay", replicas=25), "kind": "StatefulSet"}
    lab = lab_with([relay, service("relay", range(10_000, 11_000))])
    for number in range(25):
        with lab.cluster.edit("pods", "shop", f"relay-{number}") as item:
            item["metadata"]["labels"]["apps.kubernetes.io/pod-index"] = str(number)
    findings, coverage = scans.scan(lab)
    assert coverage.unjudged == ()
    assert "no-budget" in [finding.rule for finding in findings]


def test_a_service_with_many_ports_and_many_workloads_is_beyond_the_limit() -> None:
    _, coverage = scan([*deployments(25), service("all", range(10_000, 11_000))])
    (gap,) = coverage.unjudged
    assert gap.startswith("In namespace shop, too many")


def test_blockers_names_each_workload_of_a_crowded_namespace_and_the_gap() -> None:
    pods = [pod(kind=None, name=f"p{n}", labels={"n": str(n)}) for n in range(CROWDED)]
    survey = survey_of(*(budget(f"b{n}") for n in range(CROWDED)), *pods)
    reasons = [it.why for it in forecast_upgrade(survey).blockers if "same pods" in it.why]
    assert len(reasons) == CROWDED
    assert max(map(len, reasons)) < 200
    assert list_skipped(survey) == ["some budgets in shop (too many select the same pods)"]


def test_a_workload_with_too_many_containers_is_named() -> None:
    assert not scan(with_ports(MAX_CONTAINERS, 1))[1].has_gaps
    findings, coverage = scan(with_ports(MAX_CONTAINERS + 1, 1))
    assert findings == []
    assert coverage.unjudged == (
        "shop/Deployment/web was not checked, because it has more than 100 containers.",
    )


def test_among_too_many_ports_a_person_chooses_the_one_to_probe() -> None:
    assert scan(with_ports(1, MAX_ROUTES, replicas=2))[0][0].change
    finding = scan(with_ports(2, MAX_ROUTES + 1, replicas=2))[0][0]
    assert (finding.rule, finding.change) == ("no-readiness", ())
    assert "c0, c1" in finding.what
    assert "over 200 ports" in finding.check
