"""What chaosd reads from Traefik's metrics, against what a client of that Traefik met."""

import re
import shlex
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

STOCK, PRICES = (
    Workload(name, python(unavailable=20), probe="tcp", pre_stop=8) for name in ("stock", "prices")
)
"""A new pod is Ready while it answers 503, which chaosd can't see without a path."""
_CALL_BOTH = """
daemon off; pid /tmp/nginx.pid; error_log stderr; events {}
http {
  access_log off;
  upstream both { server stock:80 max_fails=0; server prices:80 max_fails=0; }
  server {
    listen 8080;
    location /ready { return 200; }
    location / { proxy_pass http://both; proxy_next_upstream off; }
  }
}
"""
_START_CART = f"echo {shlex.quote(_CALL_BOTH)} >/tmp/cart.conf && exec nginx -c /tmp/cart.conf"
CART = Workload("cart", ("sh", "-c", _START_CART), 1, cpu="100m", probe_path="/ready")
_GAP_SECONDS = 150


def install(
    cluster: Cluster, chaosd: Release, routes: Mapping[Workload, int], *workloads: Workload
) -> None:
    shop, image, node = chaosd.shop, cluster.extra_image("truth"), cluster.steady_nodes[0]
    cluster.apply(shop, ingress.manifests(shop, image, node, routes))
    cluster.apply(shop, [bare_pod("client", image, SLEEP, node, cpu="300m")])
    for workload in (CONTROL, *workloads):
        cluster.apply(shop, workload.manifests(image, cluster.steady_affinity))
        cluster.pod_uids(shop, workload)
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
    install(cluster, chaosd, ROUTES, SOUND, CRASHED, QUIET, BACKEND, PROXY)
    cluster.wait_until_serving(chaosd.shop, CRASHED)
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


@pytest.mark.full
def test_two_faulty_backends_of_one_caller_are_suspects_after_one_kill_each(
    cluster: Cluster, tmp_path: Path
) -> None:
    with new_release(cluster, tmp_path) as chaosd:
        install(cluster, chaosd, {CART: 8001}, STOCK, PRICES, CART)
        for backend in (STOCK, PRICES):
            cluster.wait_until_serving(chaosd.shop, backend)
        client = Client(cluster, chaosd.shop, "client.py", "http", "traefik", "8001", CONTROL.name)
        try:
            time.sleep(60)  # without a baseline of three minutes, clear errors still count
            next_kill = time.monotonic() + _GAP_SECONDS
            first = kill(chaosd, "evict", STOCK)
            time.sleep(max(0, next_kill - time.monotonic()))
            print(wait_for_counts(chaosd, first, kill(chaosd, "evict", PRICES)))
        finally:
            met = judge("evict", **client.stop())
        entries = {it["workload"]: it for it in chaosd.ask("report", chaosd.shop)["workloads"]}
        text = chaosd.run("report", chaosd.shop).stdout

    counted = 0
    for backend in (STOCK, PRICES):
        (tally,) = entries[backend.key(chaosd.shop)]["byAction"]
        suspicion = tally["suspicion"]
        (caller,) = suspicion["whose"]
        assert (caller["workload"], caller["kills"]) == (CART.key(chaosd.shop), 1)
        assert "chaosd.io/check-path" in suspicion["step"]
        counted += caller["errors"]
    assert counted == pytest.approx(len(met.failed_at), rel=0.2)
    assert not entries[CART.key(chaosd.shop)]["toFix"]
    assert "Suspects:\n  2 in whose evictions other Services had errors" in text
