"""What chaosd reads from Traefik's metrics, against what a client of that Traefik met."""

import re
import time
from collections.abc import Mapping
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.e2e.cluster import Cluster
from tests.e2e.disturbance import Mismatch, Referee
from tests.e2e.manifests import SLEEP, Json, Workload, bare_pod, python
from tests.e2e.release import Release, new_release
from tests.e2e.truth import ingress
from tests.e2e.truth.callers import CONTROL, Client, judge
from tests.support.waiting import until

_START_SECONDS = 40
SOUND = Workload("sound", pre_stop=8, cpu="100m")
CRASHED = Workload("crashed", python(refuse=_START_SECONDS), probe=None)
"""Its restarted container is Ready, and refuses connections for longer than a crash may cost."""
BACKEND = Workload("backend", replicas=1, pre_stop=8, has_peers=True)
PROXY = Workload("proxy", ("nginx", "-c", "/srv/nginx-proxy.conf"), 1, probe_path="/ready")
"""It keeps the address that the pod of BACKEND had when it started, and stays Ready."""
QUIET = Workload("quiet", replicas=1, cpu="100m")
ROUTES = {SOUND: 8001, CRASHED: 8002, PROXY: 8003, QUIET: 8004}
_CALM_SECONDS = 220
"""An eviction is only judged after 3 minutes of traffic, from the second scrape on."""
_COUNT_SECONDS = 360
"""chaosd asks Prometheus about other workloads four minutes after a kill."""


def install(cluster: Cluster, chaosd: Release) -> None:
    shop, image, node = chaosd.shop, cluster.extra_image("truth"), cluster.steady_nodes[0]
    cluster.apply(shop, ingress.manifests(shop, image, node, ROUTES))
    cluster.apply(shop, [bare_pod("client", image, SLEEP, node, cpu="300m")])
    for workload in (CONTROL, SOUND, CRASHED, QUIET, BACKEND, PROXY):
        cluster.apply(shop, workload.manifests(image, cluster.steady_affinity))
        cluster.pod_uids(shop, workload)
    cluster.wait_until_serving(shop, CRASHED)
    prometheus = {"url": f"http://prometheus.{shop}.svc.cluster.local:9090", "alerts": "none"}
    policies = (chaosd.policy("evict"), chaosd.policy("crash"))
    chaosd.install(chaosd.live(*policies, prometheus=prometheus))


def kill(chaosd: Release, policy: str, workload: Workload) -> str:
    answer = chaosd.ask("attempt", policy, "--target", workload.key(chaosd.shop))
    chaosd.wait_for_log("verdict reported", intent=answer["intent"])
    return answer["intent"]


def read_counted(chaosd: Release, *intents: str) -> list[Json] | None:
    """What these kills showed, once chaosd has counted the real traffic of all."""
    time.sleep(10)  # each call starts a program in chaosd's pod
    shown = {kill["id"]: kill.get("shown", {}) for kill in chaosd.kills()}
    is_counted = all(
        shown[intent].get("bystanders", {}).get("counted")
        and not any("due" in counts for counts in shown[intent].get("traffic", {}).values())
        for intent in intents
    )
    return [shown[intent] for intent in intents] if is_counted else None


def wait_for_counts(chaosd: Release, *intents: str) -> list[Json]:
    return until(lambda: read_counted(chaosd, *intents), chaosd.kills, _COUNT_SECONDS)


def errors_of_others(shown: Json) -> Mapping[str, int]:
    hurt = shown["bystanders"].get("hurt", ())
    return {other["workload"].rpartition("/")[2]: other.get("errors", 0) for other in hurt}


@pytest.mark.full
def test_real_traffic_shows_a_crash_and_names_a_caller_that_stays_ready(
    cluster: Cluster, referee: Referee, tmp_path: Path
) -> None:
    def play() -> list[Mismatch]:
        with new_release(cluster, tmp_path) as chaosd:
            return kill_and_compare(cluster, chaosd)

    referee.play(play)


def kill_and_compare(cluster: Cluster, chaosd: Release) -> list[Mismatch]:
    install(cluster, chaosd)
    met, errors = {}, {}

    def count_errors(workload: Workload, client: Client) -> None:
        met[workload] = judge("evict", **client.stop())
        errors[workload] = len(met[workload].failed_at)

    with ExitStack() as clients:
        for workload, port in ROUTES.items():
            script = ("client.py", "http", "traefik", str(port), CONTROL.name)
            clients.callback(count_errors, workload, Client(cluster, chaosd.shop, *script))
        time.sleep(_CALM_SECONDS)
        # Alone, because another kill in its namespace would leave the cause of its errors in doubt.
        (crashed,) = wait_for_counts(chaosd, kill(chaosd, "crash", CRASHED))
        evictions = kill(chaosd, "evict", SOUND), kill(chaosd, "evict", BACKEND)
        sound, backend = wait_for_counts(chaosd, *evictions)
    print(errors, sound, crashed, backend, sep="\n")

    # chaosd may report the errors that a sound workload really had.
    hurt = {workload.name: met[workload] for workload in (SOUND, QUIET) if errors[workload]}
    assert SOUND.name in hurt or "failsRequests" in sound["passed"]
    (said,) = (w["said"] for w in crashed["weaknesses"] if w["code"] == "keepsFailingRequests")
    counted = int(re.search(r"(\d+) errors", said)[1])
    assert counted == pytest.approx(errors[CRASHED], rel=0.1)
    others = errors_of_others(backend)
    assert 100 < others[PROXY.name] <= errors[PROXY]
    assert others.keys() - hurt.keys() == {PROXY.name}
    # The proxy's errors fall into both evictions, so the first names it, but gets no strike.
    assert errors_of_others(sound).keys() - hurt.keys() == {PROXY.name}
    (fall,) = (it for it in sound["bystanders"]["hurt"] if it["workload"] == PROXY.key(chaosd.shop))
    assert "calm" not in fall
    assert "failsCallers" not in [weakness["code"] for weakness in sound.get("weaknesses", ())]
    return [
        Mismatch(f"requests for {name} failed: {calls.errors}", calls.disturbance)
        for name, calls in hurt.items()
    ]
