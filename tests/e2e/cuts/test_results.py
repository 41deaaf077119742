"""What chaosd says of a cut, against what a client met. The expectations follow from the rules."""

import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from functools import partial

import pytest

from tests.e2e.cluster import restarts
from tests.e2e.cuts.shops import calling, cut, deploy_shop
from tests.e2e.manifests import Workload
from tests.e2e.outside import run_outside
from tests.e2e.stores.stores import Patroni, eventually
from tests.e2e.stores.witnesses import PORT, read_metrics
from tests.e2e.stores.writer import Writer
from tests.e2e.truth import ingress

pytestmark = pytest.mark.full

BOTH = {"livenessNeedsDependency", "hangsWhileReady"}
SHOPS = {
    # style: dependency, the worst that the client meets, result, weaknesses
    "defaults": ("primary:5432", "hung", "survived", BOTH),
    "timeouts": ("primary:5432", "failed", "survived", set()),
    "stubborn": ("primary:5432", "failed", "failed", {"staysBroken"}),
    "idle": ("primary:5432", "ok", "unmeasured", set()),
    "resolver": ("dns", "hung", "survived", BOTH),
}


def start(place, store):
    place.apply(store.manifests(place.site))
    store.set_up(place)


def cut_shop(chaosd, place, style):
    with calling(place, style) as caller:
        verdict, kill = cut(chaosd, place, f"Deployment/{style}")
    pod = kill["shown"]["cutPod"]
    print(f"{style}:", kill["shown"]["cut"], pod)
    assert (verdict["result"], set(verdict["weaknesses"])) == SHOPS[style][2:], style
    assert pod.get("restarts", 0) == sum(map(restarts, place.pods(f"app={style}")))
    ended = datetime.fromisoformat(kill["at"]).timestamp() + kill["times"]["undone"]

    def check(calls):
        worst = max((result for _, result in calls), key=("ok", "failed", "hung").index)
        failed_for = max([0, *(sent - ended for sent, result in calls if result != "ok")])
        print(f"{style}: {worst} until {failed_for:.0f} s after the end")
        assert worst == SHOPS[style][1], style
        assert (failed_for > 60) == (verdict["result"] == "failed")
        assert failed_for <= pod.get("wellAfter", failed_for) + 3

    return caller.met.compare(kill["victim"], check)


def test_gunicorn_without_its_database_or_dns(play):
    def scene(chaosd, place):
        start(place, Patroni())
        for style, (dependency, *_) in SHOPS.items():
            deploy_shop(place, style, dependency)
        for style in SHOPS:
            place.wait_for(style, 2)
        with ThreadPoolExecutor(len(SHOPS)) as pool:
            for mismatches in pool.map(partial(cut_shop, chaosd, place), SHOPS):
                yield from mismatches
        assert "a request hung" in " ".join(run_outside(chaosd, "report", "--verbose")[1].split())

    play(scene)


def test_traefik_keeps_its_routes_without_the_api_server(play):
    play(cut_traefik)


def cut_traefik(chaosd, place):
    cluster = chaosd.cluster
    backend = Workload("backend")
    command = ingress.traefik_command(place.namespace, {backend: 8080})
    traefik = Workload("traefik", command, check_path="/", service_account="traefik", cpu="100m")
    cluster.deploy(place.namespace, backend, opt_in=False)
    place.apply([*ingress.permissions(), ingress.ingress_of(backend)])
    place.apply(traefik.manifests(cluster.extra_image("truth"), cluster.steady_affinity))
    place.annotate("Deployment/traefik", {"chaosd.io/cut": "apiserver"})
    with calling(place, "traefik", "/") as caller:
        verdict, kill = cut(chaosd, place, "Deployment/traefik")
    assert (verdict["result"], verdict["weaknesses"]) == ("survived", [])
    print("traefik:", kill["shown"]["cut"], kill["shown"]["cutPod"])

    def check(calls):
        assert {result for _, result in calls} == {"ok"}

    return caller.met.compare(kill["victim"], check)


@pytest.mark.parametrize("has_failsafe", [False, True])
def test_patroni_without_the_api_server(play, has_failsafe):
    play(partial(cut_patroni, has_failsafe=has_failsafe))


def cut_patroni(chaosd, place, has_failsafe):
    store = Patroni(is_synchronous=True)
    start(place, store)
    edit = ("patronictl", "-c", "/tmp/patroni.yaml", "edit-config", "--force", "--quiet")
    place.run("db-0", *edit, f"--set=failsafe_mode={has_failsafe}")
    place.apply(store.witness(place, replicas=2))
    witness = "postgresql-witness"
    annotations = {"chaosd.io/witness": f"{witness}:{PORT}", "chaosd.io/cut": "apiserver"}
    place.annotate(store.workload, annotations)
    eventually(lambda: read_metrics(place, witness).get("safe"), "a safe witness")
    writer, since = Writer(place, store), time.time()
    try:
        verdict, kill = cut(chaosd, place, store.workload, "primary")
    finally:
        met = writer.stop(since)
    (witnessed,) = kill["shown"]["witnesses"].values()
    outage = witnessed.get("outage", 0)
    print(
        f"failsafe {has_failsafe}: {met}, {outage}", kill["shown"]["cut"], kill["shown"]["cutPod"]
    )
    assert (verdict["result"], witnessed["lost"], met.lost) == ("survived", 0, 0)
    if has_failsafe:
        return met.expect_no_outage(outage)
    assert min(outage, met.outage) > 0
    return met.compare_outage(outage)
