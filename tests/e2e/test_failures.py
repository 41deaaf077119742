"""Freezes, leaders, outages and cascades. The truth table covers what callers see."""

import json
import sys
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import pytest

from tests.e2e.cluster import PATIENCE, Cluster, is_ready, restarts
from tests.e2e.logs import complete_lines
from tests.e2e.manifests import Json, Workload, python
from tests.e2e.outside import kill_helper, run_outside
from tests.e2e.release import Release
from tests.support.waiting import until

pytestmark = pytest.mark.full

WEB = Workload("web", python(), replicas=3)
LONG_FREEZE = {"hold": "5m", "deadline": "15m"}
"""Longer than a test waits, so only a thaw can end it in time."""


def ask_verdict(chaosd: Release, policy: str, workload: Workload) -> tuple[int, Json]:
    """Kill, and return the exit code and what the kill showed, with any ``refusals``."""

    def ask() -> tuple[int, Json] | None:
        target = workload.key(chaosd.shop)
        code, text = run_outside(
            chaosd, "attempt", policy, "--target", target, "--verdict", "--output=json"
        )
        answer = json.loads(text)
        is_busy = "unsettledIntent" in [reason["code"] for reason in answer["reasons"]]
        return None if is_busy else (code, {**answer["verdict"], "refusals": answer["reasons"]})

    return until(ask, f"the turn of {workload.name}", PATIENCE)


def list_stopped(chaosd: Release, workload: Workload) -> list[str]:
    """The pods whose main process is stopped, by the kernel's own account."""
    stopped = []
    for pod in chaosd.cluster.pods(chaosd.shop, f"app={workload.name}"):
        name = pod["metadata"]["name"]
        stat = chaosd.cluster.kubectl("-n", chaosd.shop, "exec", name, "--", "cat", "/proc/1/stat")
        if stat.rpartition(") ")[2].startswith("T"):
            stopped.append(name)
    return stopped


def freeze_web(chaosd: Release) -> str:
    """Freeze one pod of WEB, and return its name."""
    chaosd.run("attempt", "freeze", "--target", WEB.key(chaosd.shop))
    (name,) = until(lambda: list_stopped(chaosd, WEB), "a frozen pod", PATIENCE)
    return name


def wait_until_thawed(chaosd: Release) -> None:
    until(lambda: not list_stopped(chaosd, WEB), "the thaw", PATIENCE)
    until(lambda: not chaosd.ask("status")["openIntents"], "the end of the freeze", PATIENCE)


def test_a_freeze_ends_by_a_halt_and_when_its_helper_dies(
    cluster: Cluster, chaosd: Release
) -> None:
    before = cluster.deploy(chaosd.shop, WEB)
    chaosd.install(chaosd.live(chaosd.policy("freeze", **LONG_FREEZE)))

    freeze_web(chaosd)
    chaosd.run("halt", "--reason", "a test")
    wait_until_thawed(chaosd)

    chaosd.run("resume")
    cluster.pod_uids(chaosd.shop, WEB)
    freeze_web(chaosd)
    kill_helper(chaosd)
    wait_until_thawed(chaosd)
    assert cluster.pod_uids(chaosd.shop, WEB) == before


def test_a_freeze_ends_when_the_other_pod_fails(cluster: Cluster, chaosd: Release) -> None:
    pair = Workload("web", python(), is_probe_quick=True)
    cluster.deploy(chaosd.shop, pair)
    chaosd.install(chaosd.live(chaosd.policy("freeze", **LONG_FREEZE)))
    frozen = freeze_web(chaosd)
    until(lambda: "ChaosFrozen" in cluster.event_reasons(chaosd.shop), "its report", PATIENCE)
    (other,) = {pod["metadata"]["name"] for pod in cluster.pods(chaosd.shop, "app=web")} - {frozen}

    cluster.kubectl("-n", chaosd.shop, "exec", other, "--", "touch", "/dev/shm/failing")
    path = f"/api/v1/namespaces/{chaosd.shop}/pods/{other}"
    until(lambda: not is_ready(cluster.get(path)), "the other pod's failure", PATIENCE)
    failed_at = datetime.now(UTC)
    until(lambda: not list_stopped(chaosd, pair), "the thaw", PATIENCE)
    sys.stdout.write(f"thawed {datetime.now(UTC) - failed_at} after the other pod failed\n")
    until(lambda: "[lastServingPod]" in chaosd.log(), "the reason in the log", PATIENCE)


def test_a_freeze_ends_without_the_daemon(cluster: Cluster, chaosd: Release) -> None:
    before = cluster.deploy(chaosd.shop, WEB)
    chaosd.install(chaosd.live(chaosd.policy("freeze", hold="45s")))
    freeze_web(chaosd)
    chaosd.kubectl("scale", "deployment/chaosd", "--replicas=0")
    until(lambda: not chaosd.pods(), "the daemon's end", PATIENCE)
    until(lambda: not list_stopped(chaosd, WEB), "the helper's own clock", PATIENCE)
    assert cluster.pod_uids(chaosd.shop, WEB) == before


def test_undo_thaws_when_helper_and_daemon_are_dead(cluster: Cluster, chaosd: Release) -> None:
    before = cluster.deploy(chaosd.shop, WEB)
    chaosd.install(chaosd.live(chaosd.policy("freeze", **LONG_FREEZE)))
    frozen = freeze_web(chaosd)
    chaosd.kubectl("scale", "deployment/chaosd", "--replicas=0")
    until(lambda: not chaosd.pods(), "the daemon's end", PATIENCE)
    kill_helper(chaosd)
    assert list_stopped(chaosd, WEB) == [frozen]
    assert f"chaosd undo {chaosd.shop}/{frozen}" in run_outside(chaosd, "status")[1]

    assert run_outside(chaosd, "undo", "--all")[0] == 0
    assert list_stopped(chaosd, WEB) == []
    assert cluster.pod_uids(chaosd.shop, WEB) == before


def test_uninstall_thaws(cluster: Cluster, chaosd: Release) -> None:
    cluster.deploy(chaosd.shop, WEB)
    chaosd.install(chaosd.live(chaosd.policy("freeze", **LONG_FREEZE)))
    freeze_web(chaosd)
    chaosd.helm("uninstall", "chaosd")
    assert list_stopped(chaosd, WEB) == []


def deploy_electors(chaosd: Release, name: str) -> Workload:
    """Two controllers that share the Lease ``name``, which lasts 15 s."""
    metadata = {"metadata": {"name": name}}
    rbac = {"apiVersion": "rbac.authorization.k8s.io/v1", **metadata}
    rule = {"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["*"]}
    binding = {
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": name},
        "subjects": [{"kind": "ServiceAccount", "name": name, "namespace": chaosd.shop}],
    }
    manifests = [
        {"apiVersion": "v1", "kind": "ServiceAccount", **metadata},
        {"kind": "Role", **rbac, "rules": [rule]},
        {"kind": "RoleBinding", **rbac, **binding},
        {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", **metadata, "spec": {}},
    ]
    chaosd.cluster.apply(chaosd.shop, manifests)
    command = ("python3", "elector.py", name, "15")
    workload = Workload(name, command, probe=None, has_service=False, service_account=name)
    chaosd.cluster.deploy(chaosd.shop, workload)
    # Without a Service, it counts as a worker.
    consent = "chaosd.io/actions=evict,crash,freeze"
    chaosd.cluster.kubectl("-n", chaosd.shop, "annotate", f"deployment/{name}", consent)
    return workload


def read_wins(chaosd: Release, workload: Workload) -> list[tuple[float, str]]:
    """When which pod won the Lease, by the logs of the running containers, oldest first."""
    wins = []
    for pod in chaosd.cluster.pods(chaosd.shop, f"app={workload.name}"):
        name = pod["metadata"]["name"]
        log = chaosd.cluster.run("kubectl", "-n", chaosd.shop, "logs", name, check=False).stdout
        times = (line.split()[1] for line in complete_lines(log) if line.startswith("leading "))
        wins += [(float(time), name) for time in times]
    return sorted(wins)


def test_the_failover_time_is_what_the_controllers_saw(cluster: Cluster, chaosd: Release) -> None:
    actions = ("evict", "crash", "freeze")
    workloads = {action: deploy_electors(chaosd, action) for action in actions}
    policies = [chaosd.policy(action, member="leader") for action in actions]
    policies[-1]["hold"] = "40s"
    chaosd.install(chaosd.live(*policies))

    def kill_leader(action: str) -> None:
        workload = workloads[action]
        ((_, leader),) = until(lambda: read_wins(chaosd, workload), "a leader", PATIENCE)
        code, verdict = ask_verdict(chaosd, action, workload)
        (kill,) = chaosd.ask("history", workload.key(chaosd.shop))["kills"]
        won_at, successor = read_wins(chaosd, workload)[-1]
        true_seconds = won_at - datetime.fromisoformat(kill["at"]).timestamp()
        print(f"{action}: chaosd {verdict['failoverSeconds']} s, truth {true_seconds:.1f} s")
        assert kill["victim"].endswith(leader)
        assert kill["shown"]["failover"]["successor"] == successor
        # The history has whole seconds, and a helper takes some to start.
        assert -1 <= true_seconds - verdict["failoverSeconds"] <= (2 if action == "evict" else 10)
        # A leader that is evicted releases the Lease. The others let it expire.
        assert (verdict["failoverSeconds"] > 13) == (action != "evict")
        # A restarted leader may win its own Lease, which shows no failover.
        ending = (4, "inconclusive") if successor == leader else (0, "survived")
        assert (code, verdict["outcome"], verdict["kind"]) == (*ending, f"{action}Leader")

    with ThreadPoolExecutor() as pool:
        list(pool.map(kill_leader, actions))


def test_all_pods_go_only_with_their_owners_consent(cluster: Cluster, chaosd: Release) -> None:
    before = cluster.deploy(chaosd.shop, WEB)
    chaosd.install(chaosd.live(chaosd.policy("evict", take="all", pdb="bypass")))
    code, verdict = ask_verdict(chaosd, "evict", WEB)
    assert (code, verdict["outcome"]) == (1, "notKilled")
    assert "outageNotAllowed" in str(verdict["refusals"])
    assert cluster.pod_uids(chaosd.shop, WEB) == before

    cluster.kubectl("-n", chaosd.shop, "annotate", "deployment/web", "chaosd.io/allow-outage=true")
    code, verdict = ask_verdict(chaosd, "evict", WEB)
    assert (code, verdict["outcome"], verdict["kind"]) == (4, "inconclusive", "evictAll")
    assert verdict["result"] == "recovered"
    assert cluster.pod_uids(chaosd.shop, WEB).isdisjoint(before)


def wait_until_calm(chaosd: Release, *workloads: Workload) -> None:
    """Only pods that have been Ready for a minute are compared."""

    def is_calm(pod: Json) -> bool:
        (ready,) = (c for c in pod["status"]["conditions"] if c["type"] == "Ready")
        since = datetime.fromisoformat(ready["lastTransitionTime"])
        return is_ready(pod) and datetime.now(UTC) - since > timedelta(seconds=65)

    selector = f"app in ({','.join(workload.name for workload in workloads)})"
    until(lambda: all(map(is_calm, chaosd.cluster.pods(chaosd.shop, selector))), "calm", PATIENCE)


def test_a_dependent_is_named_and_its_quiet_neighbour_never(
    cluster: Cluster, chaosd: Release
) -> None:
    database = Workload("database", python(refuse=8), replicas=1)
    caller = Workload("caller", (*python(), "--needs=database"), liveness_path="/live")
    quiet = Workload("quiet", python())
    cluster.deploy(chaosd.shop, database)
    cluster.deploy(chaosd.shop, caller, opt_in=False)
    cluster.deploy(chaosd.shop, quiet, opt_in=False)
    chaosd.install(chaosd.live(chaosd.policy("evict")))
    for _ in range(2):
        wait_until_calm(chaosd, caller, quiet)
        before = sum(map(restarts, cluster.pods(chaosd.shop, "app=caller")))
        code, verdict = ask_verdict(chaosd, "evict", database)
        assert (code, verdict["outcome"]) == (3, "failed")
        assert sum(map(restarts, cluster.pods(chaosd.shop, "app=caller"))) > before
        assert verdict["alsoHurt"] == [caller.key(chaosd.shop)]
    accusations = {
        row["workload"]: [*row["weaknesses"], *row["coincidences"]]
        for row in chaosd.ask("report")["workloads"]
    }
    assert "at the same time as 2 of 2 evictions" in str(accusations[caller.key(chaosd.shop)])
    assert not accusations.get(quiet.key(chaosd.shop))
