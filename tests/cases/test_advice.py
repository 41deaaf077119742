"""The cases in which chaosd's advice could do harm, and their relatives."""

import subprocess
import sys
from datetime import timedelta
from pathlib import Path

import pytest
from msgspec.structs import replace

from chaosd.config.model import Select
from chaosd.daemon.explain import explain
from chaosd.findings import Finding, Risks
from chaosd.k8s.meta import WorkloadKey
from chaosd.reasons import Code, Reason
from chaosd.risks.files.manifests import judge_manifests
from chaosd.risks.night import Night
from chaosd.sandbox import scenarios
from chaosd.tryout.advice import tell_refusal
from tests.cases import case_path, load_case
from tests.cli.shop import Shop, leading
from tests.risks.sandboxed import lab_with
from tests.risks.scans import scan
from tests.risks.shop import NOW, Json, has_no_doubt, located
from tests.support.scenes.scene import Scene, configured, policy
from tests.support.tables import named_rows

WORKER = "worker-with-dummy-service"
PORT = {"ports": [{"containerPort": 80}]}
UNKNOWN = {"command": ["/srv/run"]}


def changed(case: str, container: Json) -> list[Json]:
    manifests = load_case(case)
    manifests[0]["spec"]["template"]["spec"]["containers"][0].update(container)
    return manifests


def find(rule: str, manifests: list[Json]) -> Finding:
    """The finding of a rule, whose fix must be the same for files and for a cluster."""
    scans = judge_manifests(located(manifests), None, NOW)[0], scan(lab_with(manifests))[0]
    in_file, live = (finding for findings in scans for finding in findings if finding.rule == rule)
    assert (in_file.change, in_file.check) == (live.change, live.check)
    return live


def install(cluster, case: str) -> None:
    resources = {"Deployment": "deployments.apps", "Service": "services"}
    with cluster.backdated(timedelta(days=1)):
        for item in load_case(case):
            meta = item["metadata"]
            scenarios.add(cluster, resources[item["kind"]], meta["namespace"], meta["name"], item)
        scenarios.settle(cluster)


@named_rows(
    ("container", "doubt"),
    {
        "as it is": ({}, "every periodic job twice"),
        "beside a server": (
            PORT | {"command": ["sh", "-c", "celery beat & gunicorn app"]},
            "every periodic job twice",
        ),
        "known worker": (PORT | {"command": ["sidekiq"]}, "limits or orders its jobs"),
        "unknown worker": (UNKNOWN, "declares no port"),
        "unknown, with a port": (PORT | {"command": ["node", "scheduler.js"]}, '"scheduler"'),
    },
)
def test_a_scheduler_or_a_single_worker_is_not_doubled(container: Json, doubt: str) -> None:
    finding = find("one-replica", changed("second-scheduler", container))
    assert (finding.change, finding.create) == ((), ())
    assert doubt in finding.check


@named_rows(
    ("container", "doubt"),
    {
        "as it is": ({}, "It runs Celery"),
        "with its chart's port": (PORT, "It runs Celery"),
        "with its chart's variable": ({"env": [{"name": "PORT", "value": "80"}]}, "It runs Celery"),
        "unknown worker": (UNKNOWN, "Only Service receipts names port 80"),
        "a worker by its command": (PORT | {"command": ["node", "dist/worker.js"]}, '"worker"'),
        "a worker by its name": (PORT | UNKNOWN | {"name": "mail-consumer"}, '"consumer"'),
        "on loopback": (PORT | {"command": ["uvicorn", "--host", "127.0.0.1"]}, "can't reach it"),
    },
)
def test_a_port_that_may_be_closed_gets_no_probe(container: Json, doubt: str) -> None:
    finding = find("no-readiness", changed(WORKER, container))
    assert not finding.change
    assert doubt in finding.check


@pytest.mark.parametrize("rule", ["one-replica", "no-readiness"])
@pytest.mark.parametrize(
    "sign",
    [
        PORT,
        {"args": ["--port=80"]},
        {"livenessProbe": {"httpGet": {"port": 80}}},
        PORT | {"args": ["--workers", "4"]},
        PORT | {"name": "consumer", "command": ["gunicorn"]},
    ],
)
def test_a_server_that_shows_its_port_raises_no_doubt(rule: str, sign: Json) -> None:
    finding = find(rule, changed("second-scheduler", UNKNOWN | sign))
    assert has_no_doubt(finding) if rule == "one-replica" else finding.change


@pytest.mark.parametrize("rule", ["one-replica", "no-readiness"])
@pytest.mark.parametrize("is_new", [False, True])
def test_an_older_nightly_scan_loses_these_patches(rule: str, is_new: bool) -> None:
    finding = find(rule, changed("second-scheduler", UNKNOWN | PORT))
    change = finding.change or ({"spec": {"minReplicas": 2}},)
    found = Risks(worst=(replace(finding, change=change),))
    stored = Night(found=found, has_safe_patches=True, knows_workers=is_new, knows_lone_stores=True)
    (finding,) = Night.read(stored.encode()).found.worst
    assert bool(finding.change or finding.create) is is_new


@pytest.mark.parametrize("spec", [{"replicas": 2}, {"minReplicas": 2, "maxReplicas": 2}])
def test_no_stored_scan_offers_a_second_pod_that_no_autoscaler_allows(spec: Json) -> None:
    finding = find("one-replica", changed("second-scheduler", UNKNOWN | PORT))
    found = Risks(worst=(replace(finding, change=({"spec": spec},)),))
    stored = Night(found=found, has_safe_patches=True, knows_workers=True, knows_lone_stores=True)
    assert Night.read(stored.encode()).found.worst[0].change == ()


def test_a_budget_that_may_guard_long_jobs_is_not_opened() -> None:
    worker, _ = load_case(WORKER)
    spec = {"maxUnavailable": 0, "selector": worker["spec"]["selector"]}
    closed = worker | {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "spec": spec}
    finding = find("budget-never-allows", [worker, closed])
    assert not finding.change
    assert "loses none of its jobs" in finding.check


@pytest.mark.parametrize(
    ("image", "cost"), [("nginx", "stops all its pods at once"), ("redis", "no volume keeps")]
)
def test_a_patch_says_what_its_rollout_costs(image: str, cost: str) -> None:
    manifests = changed("single-on-purpose", {"image": f"bitnami/{image}:1"})
    next(it for it in manifests if it["kind"] == "Deployment")["spec"]["replicas"] = 2
    finding = find("image-gone", manifests)
    assert finding.change
    assert cost in finding.check


def test_a_patch_for_a_stateful_set_with_recreate_warns_too() -> None:
    manifests = changed("single-on-purpose", {"image": "bitnami/nginx:1"})
    workload = next(it for it in manifests if it["kind"] == "Deployment")
    workload["kind"] = "StatefulSet"
    workload["spec"] |= {"replicas": 2, "updateStrategy": workload["spec"].pop("strategy")}
    assert "stops all its pods at once" in find("image-gone", manifests).check


@pytest.mark.parametrize("check", ["connections", "requests"])
def test_explain_asks_a_worker_for_a_witness_and_for_no_probe(check: str) -> None:
    kills = policy(select=Select(min_age=timedelta(0)), service_check=check)
    scene = Scene(configured(kills), lambda cluster: install(cluster, WORKER))
    connection = scene.leader(without=("plan",)).connection
    scene.run(2)
    answer = explain("", connection, scene.configuration, scene.ledger(), {"web": ()}, {})
    (worker,) = answer.policies[0].eligible
    assert "witness" in str(worker.at_best)
    assert "readiness" not in str(worker.at_best)


def test_a_pod_that_is_single_on_purpose_is_spared_as_such(tmp_path) -> None:
    shop = Shop(tmp_path)
    install(shop.cluster, "single-on-purpose")
    with shop.server:
        shop.server.kubeconfig(shop.kubeconfig)
        with leading(shop):
            answer = shop.say("attempt", "mean", "--target", "cafe-23/Deployment/rota")
    assert answer.code == 1
    assert "Recreate suggests that two pods must never run" in answer.err
    assert "next step: if it may be down for a while" in answer.err
    assert "add replicas" not in answer.err
    assert "scale it up" not in answer.err


def test_try_asks_for_no_second_pod_of_it() -> None:
    reason = Reason(Code.TOO_FEW_REPLICAS, "1 Ready", is_single_on_purpose=True)
    account = tell_refusal(WorkloadKey.parse("cafe-23/Deployment/rota"), reason)
    assert account.next_step == "Next: try another Deployment."


@pytest.mark.realtime
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux enforces ulimit -v")
def test_input_beyond_the_memory_is_refused() -> None:
    script = 'ulimit -v 500000; yes "$(cat "$0")" | "$@" --file -'
    case = case_path("input-beyond-memory")
    arguments = ["sh", "-c", script, case, Path(sys.executable).with_name("chaosd"), "risks"]
    ended = subprocess.run(arguments, capture_output=True, text=True, check=False)
    assert (ended.returncode, ended.stdout) == (2, "")
    assert "too large for the available memory" in ended.stderr
    assert "Traceback" not in ended.stderr
