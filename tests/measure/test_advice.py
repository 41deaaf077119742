"""A suggested fix makes no workload worse, and hides no weakness that remains."""

from typing import Any

import pytest
import yaml
from msgspec import convert

from chaosd.evidence.fixes.patches import common_remedy
from chaosd.evidence.weakness_table import (
    CUTS_REQUESTS,
    DROPS_CONNECTIONS,
    DROPS_WORK,
    IGNORES_SIGTERM,
    NO_READY_ENDPOINT,
    READY_TOO_EARLY,
)
from chaosd.history.old_records import upgrade_shown
from chaosd.ledger.shown import SECOND_REPLICA, Shown, Weakness
from chaosd.measure.freeze.readiness import suggest_probe
from chaosd.measure.service.containers import Patchable, ServingPod
from chaosd.measure.service.pod_as_written import read_patchable
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request
from chaosd.measure.shutdown.advice import fit_advice
from chaosd.measure.shutdown.readiness_fix import delay_readiness
from chaosd.measure.shutdown.stop_and_start import describe_dropped_connections
from tests.measure.kills import EVICT, PROBED, Kills, web
from tests.measure.pods import META, pod
from tests.support.scenes.scene import Scene, configured, policy

WEB = Serving("web", 8080, "main")
DROPS = describe_dropped_connections(WEB, "it stopped")
EARLY = Weakness(READY_TOO_EARLY, "it was early")
ORDERS = Request("/orders", "web.shop.svc")
PROBE = {"httpGet": {"path": "/ready", "port": 9090}}


def fix(weakness: Weakness, *, keeps_data: bool = False, **container: Any) -> str:
    shown = fit_advice(Shown((weakness,)), pod(**container), WEB, None, keeps_data=keeps_data)
    return shown.weaknesses[0].remedy


def patched(remedy: str) -> Any:
    return yaml.safe_load(remedy)["spec"]["template"]["spec"]


@pytest.mark.parametrize("sleeps", [0, 15])
def test_a_longer_sleep_takes_no_time_from_the_program(sleeps: int) -> None:
    hook = {"preStop": {"sleep": {"seconds": sleeps}}} if sleeps else {}
    spec = patched(fix(DROPS, lifecycle=hook))
    assert spec["terminationGracePeriodSeconds"] == 40
    assert spec["containers"][0]["lifecycle"] == {"preStop": {"sleep": {"seconds": sleeps + 10}}}


def test_a_hook_that_does_something_is_not_replaced() -> None:
    remedy = fix(DROPS, lifecycle={"preStop": {"exec": {"command": ["deregister"]}}})
    assert remedy.startswith("Make the preStop hook of container main wait 10 s longer")


def test_a_probe_is_not_replaced() -> None:
    assert patched(fix(EARLY))["containers"][0]["readinessProbe"] == {"tcpSocket": {"port": 8080}}
    (container,) = patched(fix(EARLY, readinessProbe=PROBE))["containers"]
    assert container.keys() == {"name", "startupProbe"}
    assert container["startupProbe"]["tcpSocket"] == {"port": 8080}
    assert "\n" not in fix(EARLY, readinessProbe=PROBE, startupProbe=PROBE)


@pytest.mark.parametrize("has_plain_probe", [False, True])
def test_a_new_probe_names_the_host_that_was_seen_to_work(has_plain_probe: bool) -> None:
    server = pod(livenessProbe={"httpGet": {"port": 8080}} if has_plain_probe else None)
    for remedy in (
        delay_readiness(server, WEB, ORDERS, Patchable()),
        suggest_probe(server.own_containers[0], 8080, ORDERS, 30, is_blind=True),
    ):
        get = patched(remedy)["containers"][0]["readinessProbe"]["httpGet"]
        host = {"name": "Host", "value": "web.shop.svc"}
        assert get.get("httpHeaders") == (None if has_plain_probe else [host])


def test_probes_that_differ_only_in_their_service_are_one_fix_for_a_chart() -> None:
    requests = (ORDERS, Request("/orders", "api.cafe.svc"))
    web, api = (delay_readiness(pod(), WEB, request, Patchable()) for request in requests)
    assert common_remedy([web, web]) == web
    patch, note = common_remedy([web, api]).split("# ")
    assert patch == web.replace("web.shop", "SERVICE.NAMESPACE")
    assert note.startswith("Replace SERVICE and NAMESPACE")


def test_members_that_may_need_each_other_get_no_patch_for_a_probe() -> None:
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "web", "uid": "1"}
    metadata = {**META, "name": "web-1", "ownerReferences": [owner | {"controller": True}]}
    for remedy in (
        delay_readiness(convert({"metadata": metadata}, ServingPod), WEB, None, Patchable()),
        suggest_probe(pod().own_containers[0], 8080, ORDERS, 30, is_blind=True, has_peers=True),
    ):
        assert "\n" not in remedy
        assert "publishNotReadyAddresses" in remedy


@pytest.mark.parametrize("code", [CUTS_REQUESTS, IGNORES_SIGTERM, DROPS_WORK])
@pytest.mark.parametrize(
    ("container", "advice"),
    [
        ({"command": ["npm", "start"]}, "package.json with exec"),
        ({"args": ["sh", "-c", "migrate && npm run serve"]}, "package.json with exec"),
        ({"image": "php:8.2-fpm-alpine"}, "process_control_timeout"),
        ({"command": ["/usr/sbin/php-fpm8.2"]}, "process_control_timeout"),
        ({"command": ["pnpm", "start"]}, None),
        ({"image": "php:8.2-apache"}, None),
    ],
)
def test_advice_on_stopping_fits_the_stack(code: str, container: Any, advice: str | None) -> None:
    remedy = fix(Weakness(code, "it stopped", "Drain."), **container)
    assert advice in remedy if advice else remedy == "Drain."


@pytest.mark.realtime
@pytest.mark.parametrize("strategy", ["Recreate", "RollingUpdate"])
def test_a_patch_warns_if_its_rollout_stops_all_pods(tmp_path, strategy: str) -> None:
    def fill(cluster) -> None:
        web(2, PROBED)(cluster)
        with cluster.edit("deployments.apps", "shop", "web") as deployment:
            deployment["spec"]["strategy"] = {"type": strategy}

    kills = Kills(tmp_path, fill, f"{EVICT}, spareFailed: false")
    with kills.site, kills.daemon:
        # A busy machine can hide the weakness.
        weaknesses = (weakness for _ in range(6) for weakness in kills.next().weaknesses)
        remedy = next(each.remedy for each in weaknesses if each.code == DROPS_CONNECTIONS)
    assert patched(remedy)["containers"]
    assert ("# The patch stops all its pods" in remedy) is (strategy == "Recreate")


def test_a_stored_patch_for_a_second_replica_is_put_into_words() -> None:
    stored = Weakness(NO_READY_ENDPOINT, "no pod", "spec:\n  replicas: 2\n")
    assert "if two pods may run at once" in upgrade_shown(Shown((stored,))).weaknesses[0].remedy


def test_a_store_is_not_told_to_simply_run_twice() -> None:
    alone = Weakness(NO_READY_ENDPOINT, "no pod", SECOND_REPLICA)
    assert fix(alone) == alone.remedy
    assert "only if the program replicates its data" in fix(alone, keeps_data=True)


@pytest.mark.parametrize("finished", [{}, {CUTS_REQUESTS: "it finished one"}])
def test_a_sleep_is_no_all_clear_for_requests_in_flight(finished: dict[str, str]) -> None:
    shown = Shown(passed={DROPS_CONNECTIONS: "it accepted connections"} | finished)
    seen = fit_advice(shown, pod(), WEB, None, keeps_data=False).passed[DROPS_CONNECTIONS]
    assert ("requests in flight not checked" in seen) is not bool(finished)


def test_a_pod_that_had_to_be_killed_is_not_cleared_of_cutting_requests() -> None:
    killed = Weakness(IGNORES_SIGTERM, "it was killed")
    shown = Shown((killed,), passed={CUTS_REQUESTS: "it finished one"})
    fitted = fit_advice(shown, pod(), WEB, None, keeps_data=False)
    assert (list(fitted.passed), list(fitted.unknown)) == ([], [CUTS_REQUESTS])


@pytest.mark.parametrize(
    ("version", "can_sleep"),
    [("v1.29.15-eks-1", False), ("v1.30.0+k3s1", True), ("v1.100.0", True)],
)
def test_the_sleep_action_needs_kubernetes_1_30(version: str, can_sleep: bool) -> None:
    scene = Scene(configured(policy()), lambda _: None)
    scene.cluster.version = version
    api = scene.process().start().connection.api
    assert read_patchable(api, pod()) == Patchable(("main",), can_sleep)


def test_an_injected_container_gets_no_patch_for_its_probe() -> None:
    other = Patchable(("other",))
    shown = fit_advice(Shown((EARLY,)), pod(), WEB, None, keeps_data=False, patchable=other)
    assert shown.weaknesses[0].remedy.startswith("Make the startup probe or the readiness probe")


def test_a_daemon_set_is_given_no_replicas() -> None:
    owner = {"apiVersion": "apps/v1", "kind": "DaemonSet", "name": "web", "uid": "1"}
    metadata = {**META, "name": "web-1", "ownerReferences": [owner | {"controller": True}]}
    alone = Shown((Weakness(NO_READY_ENDPOINT, "no pod", SECOND_REPLICA),))
    shown = fit_advice(
        alone, convert({"metadata": metadata}, ServingPod), WEB, None, keeps_data=False
    )
    assert "a second node" in shown.weaknesses[0].remedy
