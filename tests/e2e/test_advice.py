"""Advice on real kubelets: it unblocks a drain, and costs no more than it says."""

import json
import os
import re
from dataclasses import replace
from datetime import datetime

import pytest

from chaosd.measure.service.containers import Patchable
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.shutdown.sleep_fix import PRE_STOP_SLEEP, suggest_pod_sleep
from tests.e2e.cluster import PATIENCE, Cluster
from tests.e2e.manifests import SLEEP, Json, Workload, python
from tests.e2e.release import Release
from tests.measure.shapes import pod_of
from tests.risks.drains import Trial
from tests.risks.mixes import generate_mixes
from tests.support.waiting import until


@pytest.mark.full
@pytest.mark.skipif(
    "PYTEST_XDIST_WORKER" in os.environ, reason="it cordons every node: run it alone, without -n"
)
def test_blockers_agrees_with_a_drain_and_the_advice_unblocks_it(cluster: Cluster) -> None:
    """MIX_SEED draws other mixes."""
    seed = int(os.environ.get("MIX_SEED", "2"))
    mixes = generate_mixes(seed, 33, cluster.workload_image, cluster.workers)
    kubeconfig = cluster.environ["KUBECONFIG"]
    trial = Trial(mixes, "kubectl", kubeconfig, cluster.get, PATIENCE, drain_timeout=10)
    try:
        print(trial.run())
    finally:
        trial.remove()


@pytest.mark.full
def test_the_sleep_delays_a_restart_by_no_more_than_it_says(
    cluster: Cluster, chaosd: Release
) -> None:
    """No container ever listens. ``deaf`` ignores SIGTERM as a frozen one does; ``exits`` doesn't.

    ``control`` has the patch without the probe's own grace period.
    """
    deaf = Workload(
        "deaf", SLEEP, 1, None, grace=15, has_service=False, liveness_path="/", cpu="100m"
    )
    exits = replace(deaf, name="exits", command=python(refuse=3600))
    control = replace(
        deaf, name="control", pre_stop=PRE_STOP_SLEEP, grace=deaf.grace + PRE_STOP_SLEEP
    )

    def manifest_of(workload: Workload) -> Json:
        return workload.manifests(cluster.workload_image, cluster.steady_affinity, opt_in=False)[0]

    pod = pod_of(manifest_of(deaf)["spec"]["template"]["spec"])
    patch = suggest_pod_sleep(
        pod, pod.spec.containers[0], Serving(grace_seconds=deaf.grace), Patchable(("app",))
    )
    manifests = [manifest_of(workload) for workload in (deaf, exits, control)]
    for workload in (deaf, exits):
        copy = json.dumps(manifest_of(replace(workload, name=f"{workload.name}-patched")))
        patched = cluster.kubectl("patch", "--local", "-f", "-", "-ojson", "-p", patch, stdin=copy)
        manifests.append(json.loads(patched))
    cluster.apply(chaosd.shop, manifests)
    seconds: dict[str, float] = {}

    def have_all_stopped() -> bool:
        seconds.update(_read_seconds_to_stop(cluster, chaosd.shop) | seconds)
        return len(seconds) == len(manifests)

    until(have_all_stopped, lambda: repr(seconds), PATIENCE)
    print(seconds)
    margin = PRE_STOP_SLEEP / 2  # it tells "as long" from "longer by the sleep"
    cost = int(re.search(r"restart by up to (\d+) s", patch)[1])
    assert seconds["deaf-patched"] < seconds["deaf"] + margin < seconds["control"]
    assert seconds["exits-patched"] < seconds["exits"] + cost + margin


def _read_seconds_to_stop(cluster: Cluster, namespace: str) -> dict[str, float]:
    """By workload, from the kubelet's first kill to the container's last end, on its own clock."""
    events = cluster.get(f"/api/v1/namespaces/{namespace}/events", fieldSelector="reason=Killing")
    killed = {event["involvedObject"]["name"]: event["firstTimestamp"] for event in events["items"]}
    seconds = {}
    for pod in cluster.pods(namespace, "app"):
        began = killed.get(pod["metadata"]["name"])
        for status in pod["status"].get("containerStatuses", ()):
            if began and (end := status["lastState"].get("terminated")):
                took = datetime.fromisoformat(end["finishedAt"]) - datetime.fromisoformat(began)
                seconds[pod["metadata"]["labels"]["app"]] = took.total_seconds()
    return seconds
