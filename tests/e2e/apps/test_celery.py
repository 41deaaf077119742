"""A shell keeps SIGTERM from a real Celery worker. ``-rP`` shows each result."""

from dataclasses import replace

import pytest

from tests.e2e.cluster import PATIENCE
from tests.e2e.manifests import Json, Workload
from tests.e2e.release import Release
from tests.support.waiting import until

pytestmark = pytest.mark.full

# After it has looked for other workers, Celery can hang in a read from Redis, and take no job.
CELERY = "celery -A receipts worker --concurrency 2 --without-mingle"
QUEUE = Workload(
    "queue", ("redis-server", "--port", "8080", "--protected-mode", "no"), 1, "tcp", cpu="50m"
)
BY_SHELL = Workload(
    "receipts", ("sh", "-c", f"{CELERY}; exit $?"), 1, None, has_service=False, cpu="200m"
)
BY_EXEC = replace(BY_SHELL, command=("sh", "-c", f"exec {CELERY}"))


def deploy(chaosd: Release, workload: Workload) -> str:
    """Roll out a workload, and return the name of its pod."""
    cluster = chaosd.cluster
    manifests = workload.manifests(cluster.extra_image("apps"), cluster.steady_affinity)
    cluster.apply(chaosd.shop, manifests)
    rollout = ("rollout", "status", f"deployment/{workload.name}", f"--timeout={PATIENCE}s")
    cluster.kubectl("-n", chaosd.shop, *rollout)
    (pod,) = cluster.ready_pods(chaosd.shop, f"app={workload.name}", 1)
    return pod["metadata"]["name"]


def count_jobs(chaosd: Release, state: str, pod: str) -> int:
    command = ("exec", "deployment/queue", "--", "redis-cli", "-p", "8080", "hget", state, pod)
    return int(chaosd.cluster.kubectl("-n", chaosd.shop, *command).strip() or 0)


def evict_while_busy(chaosd: Release, workload: Workload) -> tuple[Json, int]:
    """Return the verdict of an eviction, and how many jobs the victim left unfinished."""
    pod = deploy(chaosd, workload)
    chaosd.cluster.kubectl("-n", chaosd.shop, "exec", pod, "--", "python", "receipts.py", "500")
    until(lambda: count_jobs(chaosd, "began", pod), "the first job", PATIENCE)
    key = workload.key(chaosd.shop)
    verdict = chaosd.ask("attempt", "evict", "--target", key, "--verdict", "--no-strict")
    unfinished = count_jobs(chaosd, "began", pod) - count_jobs(chaosd, "ended", pod)
    print(verdict["verdict"]["account"], f"Unfinished jobs: {unfinished}")
    print(chaosd.run("report", workload.key(chaosd.shop), check=False).stdout)
    return verdict["verdict"], unfinished


def test_a_worker_that_was_cut_off_is_spared_until_its_next_release(chaosd: Release) -> None:
    key = BY_SHELL.key(chaosd.shop)
    chaosd.install(chaosd.live(chaosd.policy("evict", draw="evidence", spareFailed=None)))
    deploy(chaosd, QUEUE)

    verdict, unfinished = evict_while_busy(chaosd, BY_SHELL)
    assert unfinished > 0
    assert (verdict["result"], verdict["weaknesses"]) == ("recovered", ["ignoresSigterm"])
    assert "(exit code 137)" in verdict["account"]["cost"]

    before = chaosd.cluster.pod_uids(chaosd.shop, BY_SHELL)
    refusal = chaosd.ask("attempt", "evict", "--target", key, check=False)
    print(refusal["reasons"])
    assert "uncleanExit" in [reason["code"] for reason in refusal["reasons"]]
    assert chaosd.cluster.pod_uids(chaosd.shop, BY_SHELL) == before

    verdict, unfinished = evict_while_busy(chaosd, BY_EXEC)
    assert (verdict["result"], verdict["weaknesses"], unfinished) == ("recovered", [], 0)
    assert "exited with code 0" in verdict["account"]["cost"]
    (entry,) = chaosd.ask("report", key)["workloads"]
    assert (entry["status"], entry["toFix"], entry["fixed"]) == ("unjudged", [], [])
